// Which message another one answers, and how far messages count as read.

/** @typedef {import('../types.js').Message} Message */

/** The message with this sequence. @param {Message[]} messages @param {number} seq */
export function find(messages, seq) {
  // Those on their way are the last ones, whatever their sequence.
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
export function readable(messages, user, read) {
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

/** Messages that are quoted or start a thread, but are not among those loaded. */
export class Quoted {
  /** `null` for one that is gone, `undefined` while it is read. @type {Map<string, Message | null | undefined>} */
  #messages = new Map()
  /** For those that expire. @type {Map<string, ReturnType<typeof setTimeout>>} */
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
    const left = (message?.expires_at_ms ?? Infinity) - Date.now()
    if (left <= 0) return null
    clearTimeout(this.#timers.get(key))
    if (left < 2 ** 31) this.#timers.set(key, setTimeout(this.changed, left))
    return message
  }

  /** Reads a message again, if it is one of these. @param {{ conversation: string, seq: number }} place */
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
