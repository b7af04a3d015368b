// A review refetches a conversation's summary (row) from the server. See also reviewer.js.
//
// The effect of a recall, a partial read, a membership change or an expiry on the unread counts and the last message
// depends on data that the device may lack. So the client shows an estimate, and sets the row's `review` flag. A row's
// `ends` are the expiry times of its unread messages, and its rank is its sort key in the list.

import { addEnds, alerts, counts, keptTo, rank, readBy, readUpTo } from './items.js'

/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Retention} Retention
 */

const UNDELIVERED_MS = 30 * 86_400_000
/** A fraction of a millisecond: it ranks a conversation above another, but below any later activity. */
const RANK_STEP = 2 ** -10

/** Copied from the server's summary. @type {(keyof Conversation)[]} */
const REVIEWED = [
  'tail',
  'read',
  'unread',
  'mentions',
  'last',
  'hidden',
  'marked_unread',
  'member_count',
  'role',
  'may',
  'label',
  'pins',
]

/** @param {Retention} [retention] */
const lifetime = (retention = 'forever') =>
  retention === 'forever' ? Infinity : retention === 'until_delivered' ? UNDELIVERED_MS : retention.ttl_ms

/** @param {Retention} [a] @param {Retention} [b] */
export const retentionDiffers = (a = 'forever', b = 'forever') => JSON.stringify(a) !== JSON.stringify(b)

/** @param {Message | null} message @param {number} now */
export const hasExpired = (message, now) => (message?.expires_at_ms ?? Infinity) <= now

/** @param {Message} message @param {Retention} [retention] */
export const matchesRetention = ({ at_ms, expires_at_ms = Infinity }, retention) =>
  expires_at_ms === at_ms + lifetime(retention)

/**
 * Whether a stored message is to be deleted. The 30 days of `until_delivered` limit only the server's copy.
 * @param {Message} message @param {Conversation | undefined} row @param {number} now a time that the cluster has reached
 */
export function isPurged(message, row, now) {
  const isKept = row && message.seq <= keptTo(row) && typeof row.retention !== 'object'
  return hasExpired(message, now) && !(isKept && matchesRetention(message, 'until_delivered'))
}

/**
 * Whether the server accepted the row's read position, but the matching queue item has not arrived.
 * @param {Conversation} row
 */
export const isUnconfirmed = (row) => row.unconfirmed && !row.unsent

/** When a conversation needs its next review, in the server's time. @param {Conversation} row */
export function reviewAt(row) {
  if (row.review || (row.unread && !row.ends_known)) return 0
  const expiries = [
    (row.unread || row.mentions) && row.ends?.[0],
    row.last?.expires_at_ms,
    row.muted_until_ms,
  ]
  return Math.min(...expiries.map((end) => end || Infinity))
}

/**
 * @param {Conversation} local
 * @param {Conversation | undefined} summary the server's answer, if it gave one
 * @param {number} requested_ms when it was asked, in the server's time
 */
export function mergeSummary(local, summary, requested_ms) {
  const ends = local.ends?.filter((end) => end > requested_ms)
  const row = { ...local, review: undefined, ends, ends_known: true }
  if (summary && summary.tail >= row.tail) {
    Object.assign(row, Object.fromEntries(REVIEWED.map((name) => [name, summary[name]])))
    if (row.unconfirmed === 'overdue') row.unconfirmed = undefined
    // This device's read position may not have reached the server yet.
    else if (local.read > row.read) readUpTo(row, local.read)
    row.rank_ms = rank(row)
    row.active_ms = Math.max(row.active_ms, summary.active_ms)
    row.with = summary.with ?? row.with
    addEnds(
      row,
      (summary.ends ?? []).map((end) => ({ expires_at_ms: Math.max(end, requested_ms + 1) })),
    )
  }
  if (hasExpired(row.last, requested_ms)) row.last = null
  if ((row.muted_until_ms ?? Infinity) <= requested_ms) row.muted_until_ms = undefined
  return readBy(row, {})
}

/**
 * Corrects the server's unread counts and last message for the messages that only this device still has.
 * @param {Conversation} row just reviewed
 * @param {Message[]} stored its newest messages, in order
 * @param {string} user
 * @param {number} now
 */
export function addKept(row, stored, user, now) {
  const unexpired = stored.filter((message) => !hasExpired(message, now))
  const unread = unexpired.filter((message) => message.seq > row.read && counts(message, user))
  row.unread = Math.max(row.unread, unread.length)
  const mentions = unexpired.filter((message) => message.seq > row.read && alerts(message, user))
  row.mentions = Math.max(row.mentions, mentions.length)
  row.last ??= unexpired.filter(({ seq }) => seq <= keptTo(row)).pop() ?? null
  return unread
}

/**
 * Assigns ranks that reproduce the server's list order. That order also depends on times that the server does not
 * report: when the user joined, and when a since-deleted message was sent.
 * @param {Conversation[]} listed as the server lists them
 * @param {Conversation[]} changed the rows that the transaction writes
 * @param {Map<string, Conversation>} [others] the other stored rows
 */
export function ranked(listed, changed, others) {
  const rows = new Map(changed.map((row) => [row.id, row]))
  let [rank_ms, below] = [0, '']
  for (const { id, last } of [...listed].reverse()) {
    const row = rows.get(id) ?? others?.get(id)
    // Ties are ordered by ID.
    rank_ms = Math.max(rank_ms + (id < below ? 0 : RANK_STEP), last?.at_ms ?? 0, row ? rank(row) : 0)
    if (row && rank_ms > rank(row)) rows.set(id, { ...row, rank_ms })
    below = id
  }
  return [...rows.values()]
}

/**
 * Recomputes a stored message's expiry after a retention change. An expired message stays expired.
 * @param {Message} message @param {Retention | undefined} before @param {Retention | undefined} after
 * @param {number} now
 */
export function withRetention(message, before, after, now) {
  if (hasExpired(message, now)) return message
  const own = matchesRetention(message, before) ? Infinity : (message.expires_at_ms ?? Infinity)
  const end = Math.min(own, message.at_ms + lifetime(after))
  return { ...message, expires_at_ms: end < Infinity ? end : undefined }
}
