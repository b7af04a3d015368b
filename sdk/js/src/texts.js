// The text that streaming messages have so far. It is in this tab's memory only: the store has what was sent.

import { variant } from './variant.js'

/**
 * @typedef {import('./types.js').Message} Message
 * @typedef {{ conversation: string, seq: number, offset: number, body: string }} Piece `offset` counts bytes of UTF-8
 * @typedef {object} Text
 * @property {string} conversation
 * @property {number} seq
 * @property {string} body
 * @property {number} bytes of `body`
 * @property {Piece[]} early pieces that came after a gap
 * @property {boolean} [isAsking]
 * @property {ReturnType<typeof setTimeout>} [timer] for the next `partial`
 */

/** A node is asked after so long without a piece, and after so long if its answer left a gap; in milliseconds. */
const [QUIET_MS, GAP_MS] = [3_000, 250]
/** Most pieces that wait for a gap to be filled. */
const EARLY = 256

/** @param {{ conversation?: string, seq: number }} message */
const key = ({ conversation, seq }) => `${conversation} ${seq}`

export class Texts {
  /** @type {Map<string, Text>} */
  #texts = new Map()
  #device
  #grew

  /** @param {import('./device.js').Device} device @param {(conversation: string) => void} grew */
  constructor(device, grew) {
    this.#device = device
    this.#grew = grew
  }

  /** A message with its text so far, which is followed from now on. @param {Message} message @returns {Message} */
  shown(message) {
    if (!message.streaming || !message.seq) return message
    let text = this.#texts.get(key(message))
    if (!text) {
      const { conversation, seq, body = '' } = message
      text = { conversation, seq, body, bytes: this.#device.platform.encode(body).length, early: [] }
      this.#texts.set(key(text), text)
      this.#ask(text)
    }
    return variant(message, { body: text.body })
  }

  /** @param {Piece} piece */
  take(piece) {
    const text = this.#texts.get(key(piece))
    if (!text) return
    if (piece.offset <= text.bytes) return this.#add(text, piece)
    if (text.early.length < EARLY) text.early.push(piece)
    if (text.early.length === 1) this.#ask(text)
  }

  /** Forgets the messages that have ended. @param {import('./types.js').Changes} changes */
  changed({ reset, gone = [], items = [] }) {
    for (const text of this.#texts.values()) if (reset || gone.includes(text.conversation)) this.#forget(text)
    for (const { conversation, message } of items)
      if (message && !message.streaming)
        this.#forget(this.#texts.get(key({ conversation, seq: message.seq })))
  }

  /** A new connection has missed pieces. */
  catchUp() {
    for (const text of this.#texts.values()) this.#ask(text)
  }

  /** @param {Text} [text] */
  #forget(text) {
    if (!text) return
    clearTimeout(text.timer)
    this.#texts.delete(key(text))
  }

  /** Adds what is new in a piece, and in those that waited for it. @param {Text} text @param {Pick<Piece, 'offset' | 'body'>} piece */
  #add(text, piece) {
    const { encode, decode } = this.#device.platform
    const before = text.bytes
    for (const { offset, body } of [piece, ...text.early]) {
      if (offset > text.bytes) continue
      const added = encode(body).subarray(text.bytes - offset)
      text.body += decode(added)
      text.bytes += added.length
    }
    text.early = text.early.filter(({ offset }) => offset > text.bytes)
    this.#plan(text, text.early.length ? GAP_MS : QUIET_MS)
    if (text.bytes > before) this.#grew(text.conversation)
  }

  /** @param {Text} text @param {number} ms */
  #plan(text, ms) {
    clearTimeout(text.timer)
    text.timer = setTimeout(() => this.#ask(text), ms)
  }

  /** @param {Text} text */
  async #ask(text) {
    if (text.isAsking) return
    text.isAsking = true
    clearTimeout(text.timer)
    const { conversation, seq } = text
    const answer = await this.#device.once('partial', { conversation, seq }).catch((error) => ({ error }))
    text.isAsking = false
    if (this.#texts.get(key(text)) !== text) return
    if (answer.streaming) this.#add(text, { offset: 0, body: answer.body })
    else if (answer.error && !answer.error.retry) this.#forget(text)
    // The `edit` item that ends it is on its way, or there is no connection.
    else if (answer.error) this.#plan(text, answer.error.code === 'lost' ? GAP_MS : QUIET_MS)
  }
}
