// Deletes expired messages from the local store, using only its `page` and `commit`. The device's clock may be wrong,
// so it only schedules a purge. A node's clock decides which messages have expired.

import { NEVER, sizeOf } from './cache.js'
import { isPurged } from './review.js'

/** Expiry is tracked and purged in blocks of this many sequence numbers. */
const BLOCK = 200
/** The minimum delay before a purge, in milliseconds, so that deletions are batched. */
const PAUSE_MS = 1_000

export class Purger {
  /** The earliest expiry in each block that has one. @type {Map<string, { id: string, before: number, end: number }>} */
  #blocks = new Map()
  /** When the next purge is due, in the server's time. */
  #next = 0
  /**
   * The conversations whose stored messages are all indexed in `#blocks`. Each is scanned when its `purge_ms` is due.
   * @type {Set<string>}
   */
  #scanned = new Set()
  #isBusy = false
  /** @type {(() => Promise<number>) | undefined} */
  #clock
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer

  /** @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'tokens' | 'page' | 'commit'>} parts */
  constructor(parts) {
    this.parts = parts
  }

  /** Starts purging, or stops if `clock` is omitted. @param {() => Promise<number>} [clock] asks a node for its time */
  use(clock) {
    if (clock && this.#clock) return
    this.#clock = clock
    this.#schedule()
  }

  /** Indexes the expiry times of messages. @param {import('./types.js').Message[]} messages that are stored */
  note(messages) {
    const next = this.#next
    for (const message of messages) {
      const { conversation: id, seq, expires_at_ms: end } = message
      if (!end || !isPurged(message, this.parts.state.conversations.get(id), end)) continue
      const before = seq - (seq % BLOCK) + BLOCK
      const key = `${id} ${before}`
      if (end < (this.#blocks.get(key)?.end ?? Infinity)) this.#blocks.set(key, { id, before, end })
      this.#next = Math.min(this.#next, end)
    }
    if (this.#next < next) this.#schedule()
  }

  get #delay() {
    return this.#next - Date.now() - this.parts.tokens.ahead_ms
  }

  /** @param {number} [pause] */
  #schedule(pause = PAUSE_MS) {
    clearTimeout(this.#timer)
    if (!this.#clock || this.#isBusy || this.#next === Infinity) return
    this.#timer = setTimeout(() => this.run(), Math.min(Math.max(this.#delay, pause), 2 ** 30))
  }

  /** Purges what is due, and plans the next purge. */
  async run() {
    this.#isBusy = true
    try {
      await this.#scan()
      this.#findNext()
      if (this.#clock && this.#delay <= 0) await this.#purge(await this.#clock())
      this.#findNext()
    } catch {
      this.#next = 0
    }
    this.#isBusy = false
    this.#schedule(this.#next ? PAUSE_MS : 30 * PAUSE_MS)
  }

  #findNext() {
    this.#next = Infinity
    for (const { id, purge_ms = 0 } of this.parts.state.conversations.values())
      if (purge_ms < NEVER && !this.#scanned.has(id)) this.#next = Math.min(this.#next, purge_ms)
    for (const { end } of this.#blocks.values()) this.#next = Math.min(this.#next, end)
  }

  async #scan() {
    for (const { id, purge_ms = 0 } of [...this.parts.state.conversations.values()]) {
      if (this.#scanned.has(id) || purge_ms > Date.now() + this.parts.tokens.ahead_ms) continue
      for (let before = Infinity; before;) {
        if (!this.#clock) return
        const messages = await this.parts.page(id, before, BLOCK)
        this.note(messages)
        before = messages.length < BLOCK ? 0 : messages[0].seq
      }
      this.#scanned.add(id)
    }
  }

  /** @param {number} now a node's time */
  async #purge(now) {
    const { state, page, commit } = this.parts
    const clock = this.#clock
    for (const [key, block] of [...this.#blocks]) {
      if (block.end > now || !clock || clock !== this.#clock) continue
      // Read inside the transaction: an expiry may have changed since it was indexed.
      await commit(async () => {
        const messages = await page(block.id, block.before, BLOCK)
        const row = state.conversations.get(block.id)
        this.#blocks.delete(key)
        this.note(messages.filter((message) => !isPurged(message, row, now)))
        const expired = messages.filter((message) => isPurged(message, row, now))
        const recalled = expired.map(({ conversation, seq }) => ({ conversation, seq }))
        if (row?.bytes === undefined || !this.#scanned.has(row.id)) return { recalled }
        let purge_ms = NEVER
        for (const { id, end } of this.#blocks.values()) if (id === row.id) purge_ms = Math.min(purge_ms, end)
        return {
          recalled,
          conversations: [{ ...row, purge_ms, bytes: Math.max(0, row.bytes - sizeOf(expired, row)) }],
        }
      }).catch((error) => {
        this.#blocks.set(key, block)
        throw error
      })
    }
  }
}
