// Refetches the summaries of conversations whose local counts are estimates (see review.js).

import { addEnds, keptTo } from './items.js'
import * as lookups from './lookups.js'
import { addKept, hasExpired, mergeSummary, ranked, reviewAt } from './review.js'

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Message} Message
 * @typedef {object} Responses the server's responses for one conversation
 * @property {Conversation} [remote] its summary
 * @property {import('./lookups.js').Page} [older] messages that the device is about to have the only copy of
 */

/** How many stored messages are searched for the newest unexpired one. */
const SCAN_LIMIT = 200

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
    const requested_ms = this.now
    const position = state.position?.review && { ...state.position, review: undefined }
    const listed = position ? await lookups.fetchConversations(connection, state.user) : []
    /** @type {Map<string, Responses>} */
    const responses = new Map(listed.map((remote) => [remote.id, { remote }]))
    const due = [...state.timed].filter((row) => reviewAt(row) <= requested_ms)
    const fetch = async (/** @type {Conversation} */ row) =>
      responses.set(row.id, await this.#fetch(connection, row))
    await Promise.all(due.slice(0, lookups.CONCURRENCY).map(fetch))
    if (!position && !responses.size) return
    await commit(async () => {
      const [conversations, messages] = /** @type {[Conversation[], Message[]]} */ ([[], []])
      for (const [id, response] of responses) {
        const local = state.conversations.get(id)
        if (local) conversations.push(await this.#reviewed(local, response, requested_ms))
        else if (response.remote) conversations.push(response.remote)
        messages.push(...(response.older?.messages ?? []))
        if (!local && response.remote?.last) messages.push(response.remote.last)
      }
      return { conversations: ranked(listed, conversations), messages, ...(position && { position }) }
    })
  }

  /** @param {Connection} connection @param {Conversation} row @returns {Promise<Responses>} */
  async #fetch(connection, row) {
    const { id, from } = row
    /** @type {Responses} */
    const responses = {}
    if (needsBackfill(row)) responses.older = await lookups.fetchPage(connection, id, { before: from })
    return { ...responses, remote: await lookups.fetchConversation(connection, id, this.parts.state.user) }
  }

  /** @param {Conversation} local @param {Responses} responses @param {number} requested_ms */
  async #reviewed(local, { remote, older }, requested_ms) {
    const { state, page } = this.parts
    const row = mergeSummary(local, remote, requested_ms)
    if (older) row.from = Math.min(row.from, older.from)
    if (!keptTo(row)) return row
    const stored = await page(row.id, Infinity, Math.max(0, row.tail - row.read) + SCAN_LIMIT)
    const all = new Map([...stored, ...(older?.messages ?? [])].map((message) => [message.seq, message]))
    const sorted = [...all.values()].sort((a, b) => a.seq - b.seq)
    addEnds(row, addKept(row, sorted, state.user, requested_ms), requested_ms)
    // A summary from the list comes without the missing messages, so another review must fetch them.
    return { ...row, review: (!older && needsBackfill(row)) || undefined }
  }

  /**
   * Schedules `due` for the next review. Until the client has caught up, only the expiry of a last message counts.
   * @param {boolean} isCaughtUp @param {() => void} due
   */
  plan(isCaughtUp, due) {
    this.stop()
    let next = Infinity
    for (const row of this.parts.state.timed)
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
    const expired = () => [...state.timed].filter(({ last }) => hasExpired(last, now))
    if (!expired().length) return
    await commit(async () => {
      const conversations = []
      for (const row of expired()) {
        const unexpired = (await page(row.id, Infinity, SCAN_LIMIT)).filter(
          (message) => !hasExpired(message, now),
        )
        conversations.push({ ...row, last: unexpired.pop() ?? null, review: true })
      }
      return { conversations }
    })
  }
}

/**
 * Whether the device must fetch more messages, to keep them past the server's deletion or to count the unread ones.
 * @param {Conversation} row
 */
const needsBackfill = (row) => keptTo(row) > 0 && row.from > (keptTo(row) < Infinity ? row.read + 1 : 1)
