// Emits `roost-notify` for a message that the user cannot see, in one of the user's tabs.
//
// A node decides whether a message notifies, by the rule for push. The tabs decide which of them emits the event: each
// bids, and the highest bid wins. A tab that shows the message bids so that none wins. Web Locks would need HTTPS.

import { textOf } from './facts.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {{ title: string, body: string, message: Message }} Notice
 */

/** How long a tab waits for the others' bids. It also collects a burst of messages. */
const BIDDING_MS = 300
/** The bid of a tab that shows the message, or has notified of it. */
const SETTLED = 2
/** The bids for so many messages are kept. */
const MAX_BIDS = 2_000
const MAX_BODY_LENGTH = 200

/** @param {{ conversation: string, seq: number }} message */
const keyOf = ({ conversation, seq }) => `${seq} ${conversation}`

export class Notifier {
  /** The highest bid for each message. @type {Map<string, number>} */
  #bids = new Map()
  /** The messages whose bidding runs, by conversation. @type {Map<string, Message[]>} */
  #waiting = new Map()
  /** Messages that notify when their text is complete. @type {Set<string>} */
  #streaming = new Set()
  /** Earlier messages were for push, and the user has just opened the page. */
  #startedAt = Date.now()
  #lot = Math.random()
  #context
  #isSeen
  #tabs
  #stops

  /** @param {import('./context.js').Context} context @param {(message: Message) => boolean} isSeen */
  constructor(context, isSeen) {
    const { client } = context
    this.#context = context
    this.#isSeen = isSeen
    this.#tabs = new BroadcastChannel(`roost-notify ${context.host.attribute('cluster')} ${client.user}`)
    this.#tabs.onmessage = ({ data: [key, bid] }) => this.#note(key, bid)
    /** @type {typeof client.on} */
    const on = (name, listener) => client.on(name, listener, { onSkip: () => this.#streaming.clear() })
    this.#stops = [
      on('message', (message) => {
        if (message.streaming) this.#streaming.add(keyOf(message))
        else this.#arrived(message, message.at_ms)
      }),
      on('edit', (message) => {
        if (!message.streaming && this.#streaming.delete(keyOf(message)))
          this.#arrived(message, message.edited_at_ms ?? message.at_ms)
      }),
    ]
  }

  close() {
    for (const stop of this.#stops.splice(0)) stop()
    this.#tabs.close()
  }

  /** @param {Message} message @param {number} at_ms */
  #arrived(message, at_ms) {
    const { client, nameOf } = this.#context
    const { conversation } = message
    if (document.hasFocus() && !document.hidden && this.#isSeen(message)) return this.#bid(message, SETTLED)
    if (at_ms - client.history(conversation).device.tokens.ahead_ms < this.#startedAt) return
    this.#bid(message, this.#ownBid)
    // The sender's profile loads meanwhile.
    nameOf(message.sender)
    const waiting = this.#waiting.get(conversation)
    if (waiting) return void waiting.unshift(message)
    this.#waiting.set(conversation, [message])
    setTimeout(() => this.#notifyOfNewest(conversation), BIDDING_MS)
  }

  /** A browser lets only a page that the user has touched play a sound. */
  get #ownBid() {
    return this.#lot + Number(navigator.userActivation?.hasBeenActive ?? false)
  }

  /** @param {string} conversation */
  async #notifyOfNewest(conversation) {
    const { client, host } = this.#context
    const messages = this.#waiting.get(conversation) ?? []
    this.#waiting.delete(conversation)
    const wins = (/** @type {Message} */ message) =>
      this.#stops.length > 0 && (this.#bids.get(keyOf(message)) ?? 0) <= this.#ownBid
    for (const message of messages) {
      // A busy tab hears the others' bids while it waits for the node.
      if (!wins(message) || !(await client.notification(message).catch(() => false)) || !wins(message))
        continue
      for (const covered of messages) this.#bid(covered, SETTLED)
      return void host.emit('roost-notify', this.#noticeOf(message))
    }
  }

  /** @param {Message} message @returns {Notice} */
  #noticeOf(message) {
    const context = this.#context
    const row = context.rowOf(message.conversation)
    const name = context.nameOf(message.sender)
    const text = [...textOf(context, message)].slice(0, MAX_BODY_LENGTH).join('')
    if (!row || row.kind === 'direct') return { title: name, body: text, message }
    return { title: context.subjectOf(row).title, body: context.say('said', { name, body: text }), message }
  }

  /** @param {Message} message @param {number} bid */
  #bid(message, bid) {
    this.#note(keyOf(message), bid)
    this.#tabs.postMessage([keyOf(message), bid])
  }

  /** @param {string} key @param {number} bid */
  #note(key, bid) {
    this.#bids.set(key, Math.max(bid, this.#bids.get(key) ?? 0))
    const [oldest] = this.#bids.keys()
    if (this.#bids.size > MAX_BIDS) this.#bids.delete(oldest)
  }
}
