// Message lookups for a pane: finds quoted messages, and the newest message that may be marked as read.

/** @typedef {import('../types.js').Message} Message */

/** Finds a message by `seq`, with a binary search. @param {Message[]} messages @param {number} seq */
export function findBySeq(messages, seq) {
  // Pending messages, which have a `place` in the outbox, sort last whatever their `seq`.
  const at = (/** @type {Message} */ message) => (message.place ? Infinity : message.seq)
  let [from, to] = [0, messages.length]
  while (from < to) {
    const middle = (from + to) >> 1
    if (at(messages[middle]) < seq) from = middle + 1
    else to = middle
  }
  const found = messages[from]
  return found && at(found) === seq ? found : undefined
}

/**
 * The newest message that may be marked as read: the one before the first that somebody else still streams.
 * @param {Message[]} messages @param {string} user @param {number} read how far the user has read
 */
export function newestReadable(messages, user, read) {
  let newest
  for (let at = messages.length - 1; at >= 0; at--) {
    const message = messages[at]
    if (message.place) continue
    if (message.seq <= read) break
    if (message.streaming && message.sender !== user) newest = undefined
    else newest ??= message
  }
  return newest
}

/** Fetches and caches the quoted messages and thread roots that are outside the loaded range. */
export class QuoteCache {
  /** `null` for a deleted message, and `undefined` while loading. @type {Map<string, Message | null | undefined>} */
  #messages = new Map()
  /** Timers that redraw when a cached message expires. @type {Map<string, ReturnType<typeof setTimeout>>} */
  #timers = new Map()

  /** @param {(conversation: string, seq: number) => Promise<Message | undefined>} read @param {() => void} changed */
  constructor(read, changed) {
    this.read = read
    this.changed = changed
  }

  /** @param {string} conversation @param {number} seq */
  get(conversation, seq) {
    const key = `${conversation} ${seq}`
    if (!this.#messages.has(key)) {
      this.#messages.set(key, undefined)
      this.renew({ conversation, seq })
    }
    const message = this.#messages.get(key)
    const remainingMs = (message?.expires_at_ms ?? Infinity) - Date.now()
    if (remainingMs <= 0) return null
    clearTimeout(this.#timers.get(key))
    if (remainingMs < 2 ** 31) this.#timers.set(key, setTimeout(this.changed, remainingMs))
    return message
  }

  /** Refetches a message if it is cached here. @param {{ conversation: string, seq: number }} place */
  async renew({ conversation, seq }) {
    const key = `${conversation} ${seq}`
    if (!this.#messages.has(key)) return
    const message = await this.read(conversation, seq).catch(() => undefined)
    if (!this.#messages.has(key)) return
    this.#messages.set(key, message ?? null)
    this.changed()
  }

  clear() {
    this.#messages.clear()
    for (const timer of this.#timers.values()) clearTimeout(timer)
    this.#timers.clear()
  }
}
