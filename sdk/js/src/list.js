// The base class of live message lists. It hides expired messages, counts thread replies, and adds streamed text and
// the pending writes from the outbox.

import { amended } from './amend.js'
import { Live } from './live.js'
import { same, variant } from './variant.js'

/**
 * @typedef {import('./types.js').Message} Message
 * @typedef {{ conversation?: string, to?: string }} Target
 * @typedef {object} Extent which of a conversation's messages a list has, from its first one on
 * @property {number} [thread] only the replies in this thread
 * @property {number} [to] all up to here; all by default
 */

/** An observable list of messages in order, followed by pending sends. @extends {Live<Message[]>} */
export class MessageList extends Live {
  /** The arguments of the last `show` call. @type {[Message[], Extent]} */
  #input = [[], {}]
  /** The stored messages as displayed: without expired ones, and with pending edits applied. @type {Message[]} */
  #visible = []
  /** @type {Message[]} */
  #outgoing = []
  /** @type {import('./types.js').Outgoing[]} */
  #amendments = []
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #expiry

  /** @param {Target} target @param {import('./device.js').Device} device @param {import('./display.js').Display} display */
  constructor(target, device, display) {
    super([])
    this.target = target
    this.device = device
    this.display = display
  }

  /** This list's entry in `roost.conversations`. A direct conversation has none before its first message. */
  get conversation() {
    const row = this.device.state.shown(this.target)
    return row && this.display.conversation(row)
  }

  /** Internal: the messages that are hidden although the cluster has not confirmed their recall. */
  get recalling() {
    const [stored] = this.#input
    return this.#amendments.flatMap(({ operation, seq, fields: { seq: recalled = 0 } = {} }) => {
      const message = operation === 'recall' && !seq ? stored[find(stored, recalled)] : undefined
      return message?.seq === recalled ? message : []
    })
  }

  /** Whether there are newer messages than those shown: only with `around`. */
  get moreNewer() {
    return false
  }

  /**
   * Shows newer messages too.
   * @param {number} [_limit] how many, at most 200
   * @returns {Promise<void>}
   */
  async newer(_limit) {}

  /**
   * Internal: sets the messages to display.
   * @param {Message[]} stored in order; replaced with each change @param {Extent} [extent]
   */
  show(stored, extent = {}) {
    const [before, { to }] = this.#input
    this.#input = [stored, extent]
    this.#update(stored !== before || extent.to !== to || Boolean(this.#expiry))
  }

  /** Internal: recomputes the list after streamed text has grown or a message has expired. */
  refresh() {
    this.#update(true)
  }

  /** @param {boolean} isStale whether the stored messages may look different now */
  #update(isStale) {
    const [stored, { thread, to = Infinity }] = this.#input
    const { state } = this.device
    const lane = state.lanes.of(this.target)
    const amendments = lane.all('operations')
    isStale ||= !same(amendments, this.#amendments)
    this.#amendments = amendments
    const outgoing = (to === Infinity ? lane.all('messages', 'refused') : []).filter(
      (entry) => !entry.operation && (!thread || entry.thread === thread),
    )
    // Avoid duplicates: a confirmed send that is still in the outbox may also be in a page fetched since.
    const sent = new Set(outgoing.length ? stored.slice(-200).map(({ client_id }) => client_id) : [])
    const pending = outgoing.filter(({ seq, client_id }) => !seq || !sent.has(client_id))

    const visible = isStale ? this.#computeVisible(stored, to) : this.#visible
    if (same(pending, this.#outgoing) && (!isStale || same(visible, this.#visible))) return
    this.#outgoing = pending
    this.#visible = visible
    this.set(pending.length ? visible.concat(pending) : visible)
  }

  /**
   * Computes the visible messages, and schedules a refresh for the next expiry.
   * @param {Message[]} stored @param {number} to
   */
  #computeVisible(stored, to) {
    const now = Date.now() + this.device.tokens.ahead_ms
    let next = Infinity
    /**
     * The reply count and newest reply, by the `seq` of the thread's root.
     * @type {Map<number, { count: number, last: number }>}
     */
    const threads = new Map()
    const shown = []
    // Backwards, since replies follow the message that starts their thread.
    for (let at = stored.length - 1; at >= 0; at--) {
      let message = this.#amendments.length ? amended(stored[at], this.#amendments) : stored[at]
      if (!message) continue
      const { seq, thread, last_reply = 0, expires_at_ms: end = Infinity } = message
      if (end <= now) continue
      next = Math.min(next, end)
      if (thread) {
        const { count = 0, last = seq } = threads.get(thread) ?? {}
        threads.set(thread, { count: count + 1, last })
      } else if (last_reply <= to && (last_reply || threads.has(seq))) {
        const { count, last = 0 } = threads.get(seq) ?? {}
        message = variant(message, { reply_count: count, last_reply: Math.max(last, last_reply) })
      }
      shown.push(this.display.texts.shown(message))
    }
    clearTimeout(this.#expiry)
    this.#expiry = next - now < 2 ** 31 ? setTimeout(() => this.refresh(), next - now) : undefined
    return shown.reverse()
  }

  /** Internal: called when the client closes. */
  close() {
    clearTimeout(this.#expiry)
  }
}

/** Binary search: the index of `seq`, or its insertion point. @param {Message[]} messages @param {number} seq */
export function find(messages, seq) {
  let [from, to] = [0, messages.length]
  while (from < to) {
    const middle = (from + to) >> 1
    if (messages[middle].seq < seq) from = middle + 1
    else to = middle
  }
  return from
}

/**
 * Copies a sorted list, inserting or replacing the `added` messages.
 * @param {Message[]} messages @param {Message[]} added @param {{ seq: number }[]} [removed]
 */
export function merged(messages, added, removed = []) {
  const copy = messages.slice()
  for (const message of added) {
    const at = find(copy, message.seq)
    copy.splice(at, copy[at]?.seq === message.seq ? 1 : 0, message)
  }
  for (const { seq } of removed) {
    const at = find(copy, seq)
    if (copy[at]?.seq === seq) copy.splice(at, 1)
  }
  return copy
}
