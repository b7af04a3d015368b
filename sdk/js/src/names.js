// Copies users' names and pictures into the stored conversations (rows), so that lists and histories can show them
// after an offline start.

import { keptTo } from './items.js'

/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Profile} Profile
 */

/** A row has the profiles of so many of its newest senders. */
const MAX_SENDERS = 50
/** And of so many members, so that they can be mentioned. */
const MAX_MEMBERS = 20

/**
 * The users that a row shows: a direct conversation's peer, the senders of its stored messages, and a small group's members.
 * @param {Conversation} row
 */
export const usersOf = ({ with: peer, last, senders = [], reads = {} }) => [
  ...new Set(
    [
      peer ?? [],
      last?.sender ?? [],
      senders.map(([user]) => user),
      Object.keys(reads).slice(0, MAX_MEMBERS),
    ].flat(),
  ),
]

/**
 * Updates each row's `senders` for a transaction's messages, and drops those whose messages are no longer stored.
 * @template {import('./types.js').Changes} T
 * @param {T} changes with a row for each message @returns {T}
 */
export function withSenders(changes) {
  const rows = changes.conversations ?? []
  const newest = new Map(rows.map(({ id, senders }) => [id, new Map(senders)]))
  for (const { conversation, sender, seq } of changes.messages ?? []) {
    const seqs = newest.get(conversation)
    seqs?.set(sender, Math.max(seq, seqs.get(sender) ?? 0))
  }
  const conversations = rows.map((row) => {
    const isStored = (/** @type {number} */ seq) =>
      seq > (row.cleared_to ?? 0) && (seq >= row.from || seq <= keptTo(row))
    const senders = [...(newest.get(row.id) ?? [])].filter(([, seq]) => isStored(seq))
    return { ...row, senders: senders.sort((a, b) => b[1] - a[1]).slice(0, MAX_SENDERS) }
  })
  return rows.length ? { ...changes, conversations } : changes
}

export class Names {
  /** Empty for a user who has no profile. @type {Map<string, Profile>} */
  #profiles = new Map()
  /** The users whom a row shows, and about whom no node has answered. @type {Set<string>} */
  missing = new Set()

  /** Returns the users whose name, picture or kind is new. @param {[string, Profile][]} profiles */
  learn(profiles) {
    const changed = new Set()
    for (const [user, { name, picture, kind }] of profiles) {
      const profile = { ...(name && { name }), ...(picture && { picture }), ...(kind && { kind }) }
      if (JSON.stringify(profile) !== JSON.stringify(this.#profiles.get(user))) changed.add(user)
      this.#profiles.set(user, profile)
      this.missing.delete(user)
    }
    return changed
  }

  /**
   * Returns the row with current profiles, or the same object if none changed.
   * @param {Conversation} row @returns {Conversation}
   */
  named = (row) => {
    /** @type {[string, Profile][]} */
    const profiles = []
    for (const user of usersOf(row)) {
      const profile = this.#profiles.get(user)
      if (profile) profiles.push([user, profile])
      else this.missing.add(user)
    }
    return JSON.stringify(profiles) === JSON.stringify(row.profiles ?? []) ? row : { ...row, profiles }
  }
}
