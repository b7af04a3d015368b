// Assembles the partial text of incoming streamed messages from pushed pieces, and fills gaps with `partial` requests.
// The text stays in this tab's memory; the store has only the message as it was first sent.

import { variant } from './variant.js'

/**
 * @typedef {import('./types.js').Message} Message
 * @typedef {{ conversation: string, seq: number, offset: number, body: string, edited_at_ms?: number }} Piece `offset` counts bytes of UTF-8
 * @typedef {object} Text
 * @property {string} conversation
 * @property {number} seq
 * @property {number} [edited_at_ms] tells the runs of a restarted message apart
 * @property {string} body
 * @property {number} bytes of `body`
 * @property {Piece[]} early pieces that came after a gap
 * @property {boolean} [isFetching]
 * @property {ReturnType<typeof setTimeout>} [timer] for the next `partial`
 */

/** The delay before a `partial` request, in milliseconds: when no piece arrives, and when a gap remains. */
const [QUIET_MS, GAP_MS] = [3_000, 250]
const MAX_EARLY_PIECES = 256

/** @param {{ conversation?: string, seq: number, edited_at_ms?: number }} message */
const key = ({ conversation, seq, edited_at_ms }) => `${conversation} ${seq} ${edited_at_ms}`

export class Texts {
  /** @type {Map<string, Text>} */
  #texts = new Map()
  #device
  #onGrowth

  /** @param {import('./device.js').Device} device @param {(conversation: string) => void} onGrowth */
  constructor(device, onGrowth) {
    this.#device = device
    this.#onGrowth = onGrowth
  }

  /**
   * Returns a message with its partial text, and starts tracking that text.
   * @param {Message} message @returns {Message}
   */
  shown(message) {
    if (!message.streaming || !message.seq) return message
    let text = this.#texts.get(key(message))
    if (!text) {
      const { conversation, seq, edited_at_ms, body = '' } = message
      text = {
        conversation,
        seq,
        edited_at_ms,
        body,
        bytes: this.#device.platform.encode(body).length,
        early: [],
      }
      this.#texts.set(key(text), text)
      this.#fetchPartial(text)
    }
    return variant(message, { body: text.body })
  }

  /** @param {Piece} piece */
  take(piece) {
    const text = this.#texts.get(key(piece))
    if (!text) return
    if (piece.offset <= text.bytes) return this.#add(text, piece)
    if (text.early.length < MAX_EARLY_PIECES) text.early.push(piece)
    if (text.early.length === 1) this.#fetchPartial(text)
  }

  /** Forgets the runs that have ended. @param {import('./types.js').Changes} changes */
  changed({ reset, gone = [], items = [] }) {
    for (const text of this.#texts.values()) if (reset || gone.includes(text.conversation)) this.#forget(text)
    for (const { conversation, message } of items)
      for (const text of this.#texts.values()) {
        if (text.conversation !== conversation || text.seq !== message?.seq) continue
        if (!message.streaming || message.edited_at_ms !== text.edited_at_ms) this.#forget(text)
      }
  }

  /** Refetches all texts after a reconnect, since pieces were missed. */
  catchUp() {
    for (const text of this.#texts.values()) this.#fetchPartial(text)
  }

  /** @param {Text} text */
  #forget(text) {
    clearTimeout(text.timer)
    this.#texts.delete(key(text))
  }

  /**
   * Appends the new bytes of a piece, and of the buffered pieces that now follow without a gap.
   * @param {Text} text @param {Pick<Piece, 'offset' | 'body'>} piece
   */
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
    this.#scheduleFetch(text, text.early.length ? GAP_MS : QUIET_MS)
    if (text.bytes > before) this.#onGrowth(text.conversation)
  }

  /** @param {Text} text @param {number} ms */
  #scheduleFetch(text, ms) {
    clearTimeout(text.timer)
    text.timer = setTimeout(() => this.#fetchPartial(text), ms)
  }

  /** @param {Text} text */
  async #fetchPartial(text) {
    if (text.isFetching) return
    text.isFetching = true
    clearTimeout(text.timer)
    const { conversation, seq } = text
    const response = await this.#device.once('partial', { conversation, seq }).catch((error) => ({ error }))
    text.isFetching = false
    if (this.#texts.get(key(text)) !== text) return
    if (response.streaming && response.edited_at_ms !== text.edited_at_ms) this.#scheduleFetch(text, QUIET_MS)
    else if (response.streaming) this.#add(text, { offset: 0, body: response.body })
    else if (response.error && !response.error.retry) this.#forget(text)
    // Retry after a transient error. Without an error, the stream has ended and its final `edit` item will arrive.
    else if (response.error) this.#scheduleFetch(text, response.error.code === 'lost' ? GAP_MS : QUIET_MS)
  }
}
