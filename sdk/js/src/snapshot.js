// Replaces the stored conversations by the server's: on a new device, far behind, and where the queue has a gap.
// Messages are read again when they are on screen.

import { RESTORED, UNKNOWN_DEVICE } from './errors.js'
import { keptTo, readUpTo } from './items.js'
import * as lookups from './lookups.js'
import { usersOf } from './names.js'
import { isUnsafe } from './outbox.js'
import { differ, ranked } from './review.js'

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {{ head: number, tail?: number, cursor: number, mark?: string, applied?: number, resumed?: boolean, restored?: boolean,
 *   logout_key?: string, previous_owner_deleted_at_ms?: number, limits?: { dedup_window_ms: number } }} Start the response to `connect`
 */

/** Whether the store belongs to a deleted user whose name was reused. @param {import('./state.js').State} state @param {Start} start */
export function hasNewOwner({ position, conversations }, { cursor, previous_owner_deleted_at_ms = 0 }) {
  if (!position || cursor) return false
  const known =
    position.owner_since ??
    [...conversations.values()].reduce((ms, { last }) => Math.max(ms, last?.at_ms ?? 0), 0)
  return previous_owner_deleted_at_ms > known
}

/**
 * What the position records of a login. A node that issues no logout key reports no previous owner either.
 * @param {import('./state.js').State} state @param {Start} start
 */
export const loginOf = ({ position }, { logout_key, previous_owner_deleted_at_ms = 0 }) =>
  logout_key
    ? { logout_key, owner_since: Math.max(position?.owner_since ?? 0, previous_owner_deleted_at_ms) }
    : undefined

/**
 * @param {import('./sync.js').Sync} sync @param {Connection} connection @param {Start} start
 * @param {() => void} shown called if a part of the list is on screen while the rest is read
 * @returns {Promise<{ reused: Set<string>, refusal?: Error }>} the IDs that a restore gave to other groups, and why waiting
 *   calls that name a message must fail
 */
export async function takeSnapshot({ state, parts, outbox, names }, connection, start, shown) {
  const { head, tail = 0, cursor, mark, applied, restored } = start
  const isNewOwner = hasNewOwner(state, start)
  const resumed = start.resumed && !isNewOwner
  const stored = resumed ? state.position?.after : undefined
  const from = stored ?? (cursor && cursor >= head - 1 ? cursor : tail)
  const skips = tail - from > parts.maxBacklog
  const isForgotten = state.position && !resumed && !restored && !cursor
  let isFirst = true
  const listed = await lookups.all(connection, state.user, async (rows, more) => {
    if (isFirst) names.learn(await lookups.profiles(connection, [...new Set(rows.flatMap(usersOf))]))
    isFirst = false
    if (restored || isForgotten || !(more || skips || rows.some((row) => keptTo(row) && row.from > 1))) return
    await parts.commit(() => preview(state, rows))
    shown()
  })
  const isOther = (/** @type {Conversation} */ { id, kind, name, version }) => {
    const known = state.conversations.get(id)
    return known && (known.kind !== kind || (!known.version && !version && known.name !== name))
  }
  const others = new Set(restored ? listed.filter(isOther).map(({ id }) => id) : [])
  // A deletion removes the user's devices, queue and direct conversations.
  const mayBeAnotherUser =
    isNewOwner ||
    (isForgotten && !listed.some(({ id, kind }) => kind === 'direct' && state.conversations.has(id)))
  const refusal = restored ? RESTORED : mayBeAnotherUser ? UNKNOWN_DEVICE : undefined
  const now = Date.now() + parts.tokens.ahead_ms
  const load = (/** @type {Conversation} */ row) =>
    lookups.beginning(
      connection,
      row,
      isNewOwner || others.has(row.id) ? undefined : state.conversations.get(row.id),
      parts.page,
      now,
    )
  /** @type {import('./types.js').Message[][]} */
  const loaded = []
  for (let at = 0; at < listed.length; at += lookups.AT_A_TIME)
    loaded.push(...(await Promise.all(listed.slice(at, at + lookups.AT_A_TIME).map(load))))
  const window = resumed && start.limits?.dedup_window_ms
  const settled = await outbox.stored(connection, listed, window ? now - window / 2 : Infinity)
  if (isNewOwner) await parts.clearDrafts()
  await parts.commit(() => {
    const refused = [...state.outbox.values()]
      .filter((entry) => (restored && isUnsafe(entry, [...others])) || (mayBeAnotherUser && !entry.error))
      .filter((entry) => !settled.includes(entry.place))
      .map((entry) => ({ ...entry, error: refusal?.code, error_message: refusal?.message }))
    for (const [at, row] of listed.entries()) {
      // A row without a message takes the time of the one above it.
      row.active_ms ||= listed[at - 1]?.active_ms ?? Date.now()
      if (!refusal) keepRead(row, state.conversations.get(row.id))
    }
    const after = skips ? tail : from
    const replay = Math.min(from, restored || isNewOwner ? from : (state.position?.replay ?? from))
    const position = {
      ...state.position,
      ...loginOf(state, start),
      ...(restored && { restores: state.restores + 1, reused: [...others] }),
      after,
      mark,
      applied,
      replay: replay < after ? replay : undefined,
      review: undefined,
      emptied: undefined,
    }
    return {
      reset: true,
      position,
      conversations: ranked(listed, listed),
      messages: loaded.flat(),
      outbox: refused,
      settled,
    }
  })
  return { reused: others, refusal }
}

/** Carries over a read position that the server has not confirmed. @param {Conversation} row @param {Conversation} [known] */
function keepRead(row, known) {
  row.unsent = known?.unsent
  if (row.unsent) readUpTo(Object.assign(row, { unconfirmed: 'waiting' }), row.unsent)
}

/**
 * Shows the rows of a page that have new messages. It deletes nothing, and an interrupted snapshot starts again.
 * @param {import('./state.js').State} state @param {Conversation[]} rows @returns {import('./types.js').Changes}
 */
function preview({ conversations: stored, position }, rows) {
  const conversations = rows.flatMap((told) => {
    const known = stored.get(told.id)
    if (known && (known.tail === told.tail || differ(known.retention, told.retention))) return []
    if (known && known.delivered_to !== told.delivered_to) return []
    const row = { ...told, kept_to: known?.kept_to }
    keepRead(row, known)
    return row
  })
  return {
    position: position && { ...position, emptied: true },
    conversations,
    messages: conversations.flatMap(({ last }) => last ?? []),
    reloaded: conversations.map(({ id }) => id),
  }
}
