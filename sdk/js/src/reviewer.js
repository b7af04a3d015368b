// Schedules and runs reviews, which refetch the summaries of conversations whose local counts are estimates (see
// review.js).

import { addEnds, keptTo } from './items.js'
import * as lookups from './lookups.js'
import { addKept, hasExpired, ranked, reviewAt, reviewed } from './review.js'

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Message} Message
 * @typedef {object} Answers the server's responses for one conversation
 * @property {Conversation} [told] its summary
 * @property {Message[]} [unread] the oldest unread messages
 * @property {import('./lookups.js').Page} [older] messages that the device is about to have the only copy of
 */

/** How many stored messages are searched for the newest unexpired one. */
const SEARCHED = 200

export class Reviewer {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer

  /** @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'tokens' | 'page' | 'commit'>} parts */
  constructor(parts) {
    this.parts = parts
  }

  /** The server's time. */
  get now() {
    return Date.now() + this.parts.tokens.ahead_ms
  }

  /**
   * Refetches the conversations whose review is due, or all if `position.review` is set. The caller must not apply
   * queue items concurrently.
   * @param {Connection} connection
   */
  async review(connection) {
    const { state, commit } = this.parts
    const asked_ms = this.now
    const position = state.position?.review && { ...state.position, review: undefined }
    const listed = position ? await lookups.all(connection, state.user) : []
    /** @type {Map<string, Answers>} */
    const answers = new Map(listed.map((told) => [told.id, { told }]))
    const due = [...state.conversations.values()].filter((row) => reviewAt(row) <= asked_ms)
    const ask = async (/** @type {Conversation} */ row) =>
      answers.set(row.id, await this.#ask(connection, row))
    await Promise.all(due.slice(0, lookups.AT_A_TIME).map(ask))
    if (!position && !answers.size) return
    await commit(async () => {
      const [conversations, messages] = /** @type {[Conversation[], Message[]]} */ ([[], []])
      for (const [id, answer] of answers) {
        const known = state.conversations.get(id)
        if (known) conversations.push(await this.#reviewed(known, answer, asked_ms))
        else if (answer.told) conversations.push(answer.told)
        messages.push(...(answer.older?.messages ?? []))
        if (!known && answer.told?.last) messages.push(answer.told.last)
      }
      return { conversations: ranked(listed, conversations), messages, ...(position && { position }) }
    })
  }

  /** @param {Connection} connection @param {Conversation} row @returns {Promise<Answers>} */
  async #ask(connection, row) {
    const { id, from, read, unread, ends_known } = row
    /** @type {Answers} */
    const answers = {}
    if (lacks(row)) answers.older = await lookups.page(connection, id, { before: from })
    const summary = () => lookups.one(connection, id, this.parts.state.user)
    const told = await summary()
    if (!unread || ends_known || (told?.ends_known && told.tail >= row.tail)) return { ...answers, told }
    // Nodes up to 0.1.3 report no next expiry. The counts are read last, since a message may expire in between.
    answers.unread = (await lookups.page(connection, id, { after: read })).messages
    return { ...answers, told: await summary() }
  }

  /** @param {Conversation} known @param {Answers} answers @param {number} asked_ms */
  async #reviewed(known, { told, unread, older }, asked_ms) {
    const { state, page } = this.parts
    const row = reviewed(known, told, asked_ms)
    if (unread) {
      row.ends_known = true
      addEnds(row, unread, asked_ms)
    }
    if (older) row.from = Math.min(row.from, older.from)
    if (!keptTo(row)) return row
    const stored = await page(row.id, Infinity, Math.max(0, row.tail - row.read) + SEARCHED)
    const all = new Map([...stored, ...(older?.messages ?? [])].map((message) => [message.seq, message]))
    const sorted = [...all.values()].sort((a, b) => a.seq - b.seq)
    addEnds(row, addKept(row, sorted, state.user, asked_ms), asked_ms)
    // A summary from the list comes without the missing messages, so another review must fetch them.
    return { ...row, review: (!older && lacks(row)) || undefined }
  }

  /**
   * Schedules `due` for the next review. Until the client has caught up, only the expiry of a last message counts.
   * @param {boolean} isCaughtUp @param {() => void} due
   */
  plan(isCaughtUp, due) {
    this.stop()
    let next = Infinity
    for (const row of this.parts.state.conversations.values())
      next = Math.min(next, isCaughtUp ? reviewAt(row) : (row.last?.expires_at_ms ?? Infinity))
    if (next === Infinity) return
    const wait = Math.min(Math.max(next - this.now, 20), 2 ** 30)
    this.#timer = setTimeout(() => this.#dropExpired().then(due, () => {}), wait)
  }

  stop() {
    clearTimeout(this.#timer)
  }

  /** Replaces each newest message that has expired by the stored one before it. */
  async #dropExpired() {
    const { state, page, commit } = this.parts
    const { now } = this
    const expired = () => [...state.conversations.values()].filter(({ last }) => hasExpired(last, now))
    if (!expired().length) return
    await commit(async () => {
      const conversations = []
      for (const row of expired()) {
        const lasting = (await page(row.id, Infinity, SEARCHED)).filter(
          (message) => !hasExpired(message, now),
        )
        conversations.push({ ...row, last: lasting.pop() ?? null, review: true })
      }
      return { conversations }
    })
  }
}

/**
 * Whether the device must fetch more messages, to keep them past the server's deletion or to count the unread ones.
 * @param {Conversation} row
 */
const lacks = (row) => keptTo(row) > 0 && row.from > (keptTo(row) < Infinity ? row.read + 1 : 1)
