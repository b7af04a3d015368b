// Evicts cached messages to keep the local store within its size limit. It needs only the store's `page` and `commit`.
//
// Each conversation's record (row) has the total size and the earliest expiry of its messages, so that startup reads no
// messages. Messages up to `keptTo(row)` are never evicted, since the server may have deleted them on delivery.

import { keptTo, rank } from './items.js'
import { isPurged } from './review.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Message} Message
 */

export const DEFAULT_LIMIT = 8 * 2 ** 20
/** A `purge_ms` that never comes. JSON has no infinity. */
export const NEVER = Number.MAX_SAFE_INTEGER
/** The newest messages of each conversation, about one screen, are evicted last. */
const SCREEN = 50
/** A full store lowers the limit at most to the first size, and takes no screen's messages below the second. */
const [MIN_LIMIT, MIN_SCREENS] = [2 ** 20, 2 ** 16]

/**
 * The total size of the evictable messages: those that the server can send again.
 * @param {Message[]} messages @param {Conversation} row
 */
export const sizeOf = (messages, row) =>
  messages.reduce((sum, message) => sum + (message.seq > keptTo(row) ? JSON.stringify(message).length : 0), 0)

/** @param {Message} message @param {Conversation} row */
const purgeAt = (message, row) => (isPurged(message, row, NEVER) && message.expires_at_ms) || NEVER

/**
 * Updates each row's `bytes` and `purge_ms` for a transaction's messages. A replaced or recalled message stays counted
 * until the next eviction.
 * @param {Changes} changes @param {Map<string, Conversation>} stored @returns {Changes}
 */
export function withSizes(changes, stored) {
  /** @type {Map<string, Conversation>} */
  const rows = new Map()
  for (const row of changes.conversations ?? []) {
    const { bytes, purge_ms } = (!changes.reset && stored.get(row.id)) || { bytes: 0, purge_ms: NEVER }
    rows.set(row.id, { bytes, purge_ms, ...row })
  }
  for (const message of changes.messages ?? []) {
    const old = stored.get(message.conversation)
    const row = rows.get(message.conversation) ?? (old && { ...old })
    if (row?.bytes === undefined) continue
    row.bytes += sizeOf([message], row)
    row.purge_ms = Math.min(row.purge_ms ?? 0, purgeAt(message, row))
    rows.set(row.id, row)
  }
  return rows.size ? { ...changes, conversations: [...rows.values()] } : changes
}

export class Evictor {
  /** The size at which to try again, after an eviction that could not get below the limit. */
  #threshold = 0
  /** It is lowered when the store is full. */
  #limit

  /** @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit' | 'limit'>} parts */
  constructor(parts) {
    this.parts = parts
    this.#limit = parts.limit
  }

  get #rows() {
    return [...this.parts.state.conversations.values()]
  }

  get #total() {
    return this.parts.state.bytes
  }

  /**
   * If the store exceeds its limit, evicts down to three quarters of the limit. Call this only when caught up, since an
   * unapplied queue item may change a conversation's retention.
   */
  async run() {
    const { state, commit } = this.parts
    const [unmeasured, limit] = [[...state.unmeasured].slice(0, 200), this.#limit]
    if (unmeasured.length) await commit(() => this.#sweep(unmeasured, Infinity, -Infinity))
    if (this.#total <= Math.max(limit, this.#threshold) || state.position?.review) return
    await this.#evict((limit * 3) / 4)
    this.#threshold = this.#total + limit / 4
  }

  /** Evicts half of the messages from a full store, and stays below its size from now on. */
  async makeRoom() {
    const total = this.#total
    if (this.#limit === Infinity || this.parts.state.position?.review) return
    this.#limit = Math.min(this.#limit, Math.max(MIN_LIMIT, (total * 3) / 4))
    this.#threshold = 0
    // The retention of a row under review may have changed.
    await this.#evict(total / 2, Math.max(total / 2, MIN_SCREENS), (row) => !row.review)
  }

  /** @param {number} target @param {number} [screens] the target once only screens are left @param {(row: Conversation) => boolean} [mayEvict] */
  async #evict(target, screens = target, mayEvict = () => true) {
    const { commit } = this.parts
    const above = (/** @type {number} */ keep) =>
      this.#rows.filter((row) => row.bytes && row.tail > keep && mayEvict(row))
    const largest = () => above(SCREEN).sort((a, b) => Number(b.bytes) - Number(a.bytes))
    await commit(() => this.#sweep(largest(), SCREEN, target))
    const leastActive = () => above(1).sort((a, b) => rank(a) - rank(b))
    if (this.#total > screens) await commit(() => this.#sweep(leastActive(), 1, screens))
  }

  /**
   * Measures rows, and evicts their oldest messages, until the total is at the target.
   * @param {Conversation[]} candidates @param {number} keep messages of each @param {number} target
   * @returns {Promise<Changes>}
   */
  async #sweep(candidates, keep, target) {
    const [conversations, recalled] = [
      /** @type {Conversation[]} */ ([]),
      /** @type {import('./roost.js').Place[]} */ ([]),
    ]
    let excess = this.#total - target
    for (const { id } of candidates) {
      const stored = this.parts.state.conversations.get(id)
      if (!stored || excess <= 0) continue
      const messages = await this.parts.page(id, Infinity, Infinity)
      const row = { ...stored, bytes: sizeOf(messages, stored), purge_ms: NEVER }
      excess += row.bytes - (stored.bytes ?? 0)
      for (const [at, message] of messages.entries()) {
        if (excess > 0 && at < messages.length - keep && message.seq > keptTo(row)) {
          const size = sizeOf([message], row)
          excess -= size
          row.bytes -= size
          row.from = Math.max(row.from, message.seq + 1)
          recalled.push({ conversation: id, seq: message.seq })
        } else row.purge_ms = Math.min(row.purge_ms, purgeAt(message, row))
      }
      conversations.push(row)
    }
    return { conversations, recalled, evicted: true }
  }
}
