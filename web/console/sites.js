// What the nodes say about sites: `GET /v1/sites` and `/v1/hub/refused`.

/**
 * @typedef {{
 *   name: string, state: 'invited' | 'up' | 'down' | 'paused' | 'diverged' | 'outdated' | 'revoked', people: string[],
 *   contact_ms: number | null, error: string | null, unsent: number, unsent_since_ms: number | null, incoming: number,
 *   current_to_ms: number | null, is_access_pending: boolean, refused: number, skipped: number,
 *   waiting_files: number, skew_ms: number | null, lost: { count: number | null } | null,
 * }} Site
 *
 * @typedef {{ hub: string | null, sites: Site[] }} Sites
 *
 * @typedef {{
 *   user: string, conversation: string | null,
 *   action: 'send' | 'edit' | 'recall' | 'react' | 'create' | 'add' | 'remove' | 'leave' | 'join' | 'change' | 'pin'
 *     | 'profile' | 'relation' | 'report' | 'delete_file',
 *   written_at_ms: number, refused_at_ms: number, reason: string, text: string | null,
 * }} RefusedWrite
 */

/** Positive if the first entry's node knows more about the link. @param {Site} one @param {Site} other */
const compareKnowledge = (one, other) =>
  Number(one.error !== null) - Number(other.error !== null) ||
  (one.contact_ms ?? 0) - (other.contact_ms ?? 0) ||
  Number(one.state === 'up') - Number(other.state === 'up')

/**
 * Takes each site's entry from the node that knows most about its link, as `roost site status` does.
 * @param {Sites[]} responses @returns {Sites}
 */
export function mergeSites(responses) {
  /** @type {Map<string, Site>} */
  const best = new Map()
  for (const site of responses.flatMap(({ sites }) => sites)) {
    const known = best.get(site.name)
    if (!known || compareKnowledge(site, known) > 0) best.set(site.name, site)
  }
  return { hub: responses.find(({ hub }) => hub)?.hub ?? null, sites: [...best.values()] }
}
