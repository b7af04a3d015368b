// Full resync: replaces the locally stored conversations (rows) with a snapshot of the server's list.
//
// A client takes a snapshot instead of applying its queue's items if it is new, if it is far behind, or if the queue
// has a gap. Conversations in which the node reports no change keep their messages. Those of the others are fetched
// again when they are displayed. The skipped items are replayed later. See docs/clients.md.

import { RESTORED, UNKNOWN_DEVICE } from './errors.js'
import { isPair, keptTo, react, readUpTo } from './items.js'
import * as lookups from './lookups.js'
import { usersOf } from './names.js'
import { isUnsafe } from './outbox.js'
import { matchesRetention, ranked, retentionDiffers } from './review.js'

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {{ head: number, tail?: number, cursor: number, mark?: string, applied?: number, resumed?: boolean, restored?: boolean,
 *   logout_key?: string, previous_owner_deleted_at_ms?: number, limits?: { dedup_window_ms: number },
 *   changes?: { messages?: string[], details?: string[] }, firstPage?: lookups.ListPage }} Start the response to `connect`.
 *   `head` and `tail` are the queue's bounds, `cursor` is this device's last acknowledged item, and
 *   `restored` means that the cluster was restored from a backup. `changes` are the conversations of the skipped items,
 *   and `firstPage` is that of the list, if it was asked for with `connect`
 */

/** Whether the store belongs to a deleted user whose name was reused. @param {import('./state.js').State} state @param {Start} start */
export function hasNewOwner({ position, conversations }, { cursor, previous_owner_deleted_at_ms = 0 }) {
  if (!position || cursor) return false
  const since =
    position.owner_since ??
    [...conversations.values()].reduce((ms, { last }) => Math.max(ms, last?.at_ms ?? 0), 0)
  return previous_owner_deleted_at_ms > since
}

/**
 * The fields of a `connect` response that are stored with the position. A node omits the key while it cannot issue one.
 * @param {import('./state.js').State} state @param {Start} start
 */
export const loginOf = ({ position }, { logout_key, previous_owner_deleted_at_ms = 0 }) =>
  logout_key
    ? { logout_key, owner_since: Math.max(position?.owner_since ?? 0, previous_owner_deleted_at_ms) }
    : undefined

/**
 * Fetches all conversations, and commits them with the new queue position. Outbox entries fail if a restore
 * or a new user has made them unsafe to send.
 * @param {import('./sync.js').Sync} sync @param {Connection} connection @param {Start} start
 * @param {() => void} onPreview called if a part of the list is on screen while the rest is read
 * @returns {Promise<{ reused: Set<string>, refusal?: Error }>} the conversation IDs that belong to different
 *   groups since a restore, and the error for pending calls that refer to a message
 */
export async function takeSnapshot({ state, parts, outbox, names }, connection, start, onPreview) {
  const { head, tail = 0, cursor, mark, applied, restored } = start
  const isNewOwner = hasNewOwner(state, start)
  const resumed = start.resumed && !isNewOwner
  const stored = resumed ? state.position?.after : undefined
  const from = stored ?? (cursor && cursor >= head - 1 ? cursor : tail)
  const skipsBacklog = tail - from > parts.maxBacklog
  const isUnknownDevice = state.position && !resumed && !restored && !cursor
  let isFirstPage = true
  /** @param {Conversation[]} rows @param {boolean} more */
  const onPage = async (rows, more) => {
    if (isFirstPage) names.learn(await lookups.fetchProfiles(connection, [...new Set(rows.flatMap(usersOf))]))
    isFirstPage = false
    if (
      restored ||
      isUnknownDevice ||
      !(more || skipsBacklog || rows.some((row) => keptTo(row) && row.from > 1))
    )
      return
    await parts.commit(() =>
      preview(state, rows, { ...loginOf(state, start), after: from }, Boolean(start.changes)),
    )
    onPreview()
  }
  const listed = await lookups.fetchConversations(connection, state.user, onPage, start.firstPage)
  const isReusedId = (/** @type {Conversation} */ row) => {
    const { id, kind, name, version } = row
    const local = state.conversations.get(id)
    if (local?.with && !isPair(row) && local.with !== row.with) return true
    return local && (local.kind !== kind || (!local.version && !version && local.name !== name))
  }
  const reusedIds = new Set(restored ? listed.filter(isReusedId).map(({ id }) => id) : [])
  // Deleting a user removes their devices, queue and direct conversations. So if the server knows neither this device
  // nor any stored direct conversation, the user ID may now belong to someone else.
  const mayBeAnotherUser =
    isNewOwner || (isUnknownDevice && !listed.some((row) => isPair(row) && state.conversations.has(row.id)))
  const refusal = restored ? RESTORED : mayBeAnotherUser ? UNKNOWN_DEVICE : undefined
  const now = Date.now() + parts.tokens.ahead_ms
  const changes = resumed ? start.changes : undefined
  const [changed, detailed] = [new Set(changes?.messages), new Set(changes?.details)]
  /** The conversations that keep their messages, each with the `seq` up to which the server shows none. @type {Map<string, number>} */
  const unchanged = new Map()
  const load = async (/** @type {Conversation} */ row) => {
    const { id } = row
    const local = isNewOwner || reusedIds.has(id) ? undefined : state.conversations.get(id)
    if (changes && local && !changed.has(id) && hasSameMessages(local, row))
      unchanged.set(
        id,
        detailed.has(id) && local.from < local.tail ? await lookups.fetchDeletedTo(connection, row) : 0,
      )
    return lookups.initialMessages(connection, row, local, parts.page, now)
  }
  /** @type {import('./types.js').Message[][]} */
  const loaded = []
  for (let at = 0; at < listed.length; at += lookups.CONCURRENCY)
    loaded.push(...(await Promise.all(listed.slice(at, at + lookups.CONCURRENCY).map(load))))
  const window = resumed && start.limits?.dedup_window_ms
  const settled = await outbox.stored(connection, listed, window ? now - window / 2 : Infinity)
  await parts.commit(async () => {
    for (const [at, row] of listed.entries()) {
      const [local, deleted_to] = [state.conversations.get(row.id), unchanged.get(row.id)]
      if (!local || deleted_to === undefined || local.from >= row.from) continue
      const first = Math.max(local.from, deleted_to + 1)
      const older = (await parts.page(row.id, row.from, Infinity)).filter(({ seq }) => seq >= first)
      // A retention that was changed and reverted has changed their expiry.
      if (detailed.has(row.id) && !older.every((message) => matchesRetention(message, row.retention)))
        continue
      loaded[at] = older.concat(loaded[at])
      row.from = local.from
      if (!detailed.has(row.id)) Object.assign(row, { reads: local.reads, seen: local.seen })
    }
    const refused = [...state.outbox.values()]
      .filter((entry) => (restored && isUnsafe(entry, [...reusedIds])) || (mayBeAnotherUser && !entry.error))
      .filter((entry) => !settled.includes(entry.place))
      .map((entry) => ({ ...entry, error: refusal?.code, error_message: refusal?.message }))
    for (const [at, row] of listed.entries()) {
      // A conversation without an activity time takes that of the previous one in the list.
      row.active_ms ||= listed[at - 1]?.active_ms ?? Date.now()
      if (!refusal) keepUnsentRead(row, state.conversations.get(row.id))
    }
    const after = skipsBacklog ? tail : from
    const replay = Math.min(from, restored || isNewOwner ? from : (state.position?.replay ?? from))
    const position = {
      ...state.position,
      ...loginOf(state, start),
      ...(restored && { restores: state.restores + 1, reused: [...reusedIds] }),
      after,
      mark,
      applied,
      replay: replay < after ? replay : undefined,
      review: undefined,
      has_labels: true,
      emptied: undefined,
      skips: undefined,
    }
    return {
      reset: true,
      ...(isNewOwner && { clearsDrafts: true }),
      position,
      conversations: ranked(listed, listed),
      messages: loaded.flat(),
      outbox: refused,
      settled,
    }
  })
  return { reused: reusedIds, refusal }
}

/**
 * Whether a conversation without skipped messages, edits, recalls or reactions still shows the stored ones.
 * One with only copies has its own rules, in `initialMessages`.
 * @param {Conversation} local @param {Conversation} row
 */
const hasSameMessages = (local, row) =>
  !keptTo(local) &&
  !keptTo(row) &&
  local.tail === row.tail &&
  local.cleared_to === row.cleared_to &&
  local.delivered_to === row.delivered_to &&
  local.terms?.history === row.terms?.history &&
  !retentionDiffers(local.retention, row.retention)

/** Carries over a read position that the server has not confirmed. @param {Conversation} row @param {Conversation} [local] */
function keepUnsentRead(row, local) {
  row.unsent = local?.unsent
  if (row.unsent) readUpTo(Object.assign(row, { unconfirmed: 'waiting' }), row.unsent)
}

/**
 * The transaction that shows one page's new or updated conversations while the rest loads. It deletes nothing, and sets
 * `emptied`, so that an interrupted snapshot starts again.
 * @param {import('./state.js').State} state @param {Conversation[]} rows
 * @param {import('./types.js').Position} first for a new device @param {boolean} skips
 * @returns {import('./types.js').Changes}
 */
function preview({ conversations: stored, position }, rows, first, skips) {
  const conversations = rows.flatMap((summary) => {
    const local = stored.get(summary.id)
    if (local && (local.tail === summary.tail || retentionDiffers(local.retention, summary.retention)))
      return []
    if (local && local.delivered_to !== summary.delivered_to) return []
    const row = { ...summary, kept_to: local?.kept_to }
    keepUnsentRead(row, local)
    return row
  })
  return {
    position: { ...(position ?? first), emptied: true, skips },
    conversations,
    messages: conversations.flatMap(({ last }) => last ?? []),
    reloaded: conversations.map(({ id }) => id),
  }
}

/**
 * Replays one page of the items that a snapshot skipped, or ends the replay if nothing needs it. They are needed for the
 * application's event listeners, and to apply edits, recalls and reactions to messages that only this device still has.
 * The caller must not apply queue items concurrently.
 * @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>} parts
 * @param {Connection} connection @param {boolean} hasListeners
 */
export async function replayPage({ state, page, commit }, connection, hasListeners) {
  const { after = 0, replay } = state.position ?? {}
  const isNeeded = hasListeners || [...state.conversations.values()].some(({ kept_to }) => kept_to)
  /** @type {import('./types.js').Item[]} */
  const items = isNeeded ? (await connection.request('pull', { after: replay, limit: 200 })).items : []
  const replayed = items.filter(({ seq }) => seq <= after)
  const reached = items[items.length - 1]?.seq ?? after
  await commit(async () => {
    const [rows, messages, recalled] = [
      new Map(),
      new Map(),
      /** @type {import('./roost.js').Place[]} */ ([]),
    ]
    for (const { kind, conversation = '', message, reaction } of replayed) {
      const [row, seq] = [state.conversations.get(conversation), (message ?? reaction)?.seq]
      if (!row || !seq || seq > keptTo(row) || kind === 'message') continue
      const key = `${conversation} ${seq}`
      const old = messages.get(key) ?? (await page(conversation, seq + 1, 1))[0]
      if (old?.seq !== seq) continue
      if (kind === 'recall') recalled.push({ conversation, seq })
      if (kind === 'edit') messages.set(key, { ...message, conversation })
      if (reaction) messages.set(key, react(old, reaction, state.user))
      rows.set(conversation, { ...row, review: true })
    }
    const position = { ...state.position, after, replay: reached < after ? reached : undefined }
    return {
      position,
      conversations: [...rows.values()],
      messages: [...messages.values()],
      recalled,
      replayed,
    }
  })
}
