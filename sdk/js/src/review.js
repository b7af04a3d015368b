// When a conversation is read from the server again.
//
// The effect of a recall, a partial read, a change of members or an expiry depends on what the device
// may not have. It shows an estimate, and stores a mark that the conversation needs a review.

import { readBy, readUpTo } from './items.js'

/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Retention} Retention
 */

const UNDELIVERED_MS = 30 * 86_400_000

/** @param {Retention} [retention] */
const lifetime = (retention = 'forever') =>
  retention === 'forever' ? Infinity : retention === 'until_delivered' ? UNDELIVERED_MS : retention.ttl_ms

/** @param {Retention} [a] @param {Retention} [b] */
export const differ = (a = 'forever', b = 'forever') => JSON.stringify(a) !== JSON.stringify(b)

/** Up to which message the device may hold the only copy. @param {Conversation} row */
export const keptTo = (row) => (row.retention === 'until_delivered' ? Infinity : (row.kept_to ?? 0))

/** @param {Message | null} message @param {number} now */
export const hasExpired = (message, now) => (message?.expires_at_ms ?? Infinity) <= now

/** When a conversation needs its next review, in the server's time. @param {Conversation} row */
export function reviewAt(row) {
  if (row.review) return 0
  // The device knows of no end for unread messages that it never loaded.
  const ends = row.unread
    ? (row.ends?.[0] ?? (row.reviewed_ms ?? 0) + Math.max(1_000, lifetime(row.retention) / 20))
    : Infinity
  return Math.min(ends, row.last?.expires_at_ms ?? Infinity)
}

/**
 * A conversation after its review.
 * @param {Conversation} known
 * @param {Conversation | undefined} told the server's answer, if it gave one
 * @param {number} asked_ms when it was asked, in the server's time
 */
export function reviewed(known, told, asked_ms) {
  const ends = known.ends?.filter((end) => end > asked_ms)
  const row = { ...known, review: undefined, reviewed_ms: asked_ms, ends }
  if (told && told.tail >= row.tail) {
    if (row.read >= keptTo(row)) {
      const { tail, read, unread, mentions, hidden } = told
      Object.assign(row, { tail, read, unread, mentions, hidden })
      // This device's own mark may not have arrived yet.
      if (known.read > read) readUpTo(row, known.read)
    }
    const isKept = row.last && row.last.seq <= keptTo(row)
    if (keptTo(row) < Infinity && (told.last || !isKept)) row.last = told.last
    row.active_ms = Math.max(row.active_ms, told.active_ms)
    row.member_count = told.member_count
    row.with = told.with ?? row.with
  }
  if (hasExpired(row.last, asked_ms)) row.last = null
  return readBy(row, {})
}

/**
 * A stored message under another retention.
 * @param {Message} message @param {Retention | undefined} before @param {Retention | undefined} now
 */
export function retained(message, before, now) {
  const { at_ms, expires_at_ms = Infinity } = message
  const own = expires_at_ms === at_ms + lifetime(before) ? Infinity : expires_at_ms
  const end = Math.min(own, at_ms + lifetime(now))
  return { ...message, expires_at_ms: end < Infinity ? end : undefined }
}
