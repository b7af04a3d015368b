// Sends what was written, in order for each conversation, until the cluster has it.
//
// A message leaves the outbox when the user's queue brings it back, in the same transaction that
// stores it. So one whose answer was lost is known to be there, however late this device is back;
// nodes know a `client_id` for a day only.

import { sendable } from './attachments.js'
import { pause, sleep } from './backoff.js'
import { RESTORED } from './errors.js'

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./errors.js').RoostError} RoostError
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {Partial<Outgoing> & { duplicate?: boolean }} Answer
 */

/** By how much clocks may differ, in milliseconds. */
const SKEW = 3_600_000

/** Whether a restore may have changed what a message refers to. @param {Outgoing} entry @param {string[]} [reused] conversation IDs */
export const isUnsafe = ({ reply_to, thread, conversation }, reused) =>
  Boolean(reply_to || thread || reused?.includes(conversation))

/** How such a message is refused. @type {Answer} */
export const AFTER_RESTORE = { error: RESTORED.code, error_message: RESTORED.message }

export class Outbox {
  /** @type {Set<Outgoing>} */
  #sending = new Set()
  /** @type {Connection | undefined} */
  #connection
  /** Counts the `expired` items and recalls of own messages: each may have stood for one that is under way. */
  passed = 0

  /** @param {import('./state.js').State} state @param {(change: () => Changes) => Promise<void>} commit */
  constructor(state, commit) {
    this.state = state
    this.commit = commit
  }

  /** Sends here, once the queue has told all that was sent before. @param {Connection} [connection] */
  use(connection) {
    this.#connection = connection
    this.pump()
  }

  /** Sends the next message of each conversation in which none is under way. */
  pump() {
    const connection = this.#connection
    if (!connection) return
    const busy = new Set([...this.#sending].map((entry) => this.state.lane(entry)))
    for (const entry of this.state.outbox.values()) {
      const lane = this.state.lane(entry)
      if (entry.seq || entry.error || busy.has(lane)) continue
      busy.add(lane)
      this.#send(connection, entry)
    }
  }

  /** @param {Connection} connection @param {Outgoing} entry */
  async #send(connection, entry) {
    this.#sending.add(entry)
    const passed = this.passed
    const { restores, position } = this.state
    // It was still being stored when the restore's changes refused the others.
    const isStale = (entry.restores ?? restores) < restores && isUnsafe(entry, position?.reused)
    let outcome = isStale ? AFTER_RESTORE : await ask(connection, entry)
    for (let tries = 0; outcome instanceof Error && outcome.code !== 'lost'; tries++) {
      await sleep(pause(tries, outcome.retry_after_ms))
      outcome = await ask(connection, entry)
    }
    const lost = outcome instanceof Error
    if (!lost) {
      const { duplicate, ...sent } = { ...entry, .../** @type {Answer} */ (outcome) }
      const change = () => {
        // The queue may have brought it meanwhile, or passed it as recalled or expired.
        if (!this.state.outbox.has(entry.place)) return {}
        const isPassed = sent.seq && (duplicate || passed !== this.passed)
        return { outbox: [sent], settled: isPassed ? [entry.place] : [] }
      }
      await this.commit(change).catch((error) => connection.end(error))
    }
    this.#sending.delete(entry)
    // A lost connection takes no more; the next one is offered all of it.
    if (!lost || connection !== this.#connection) this.pump()
  }

  /**
   * Which messages are among one's own already, where the queue no longer tells.
   * @param {Connection} connection
   * @param {Conversation[]} conversations
   */
  async stored(connection, conversations) {
    /** @type {number[]} */
    const places = []
    for (const entry of this.state.outbox.values()) {
      if (entry.seq || (await this.#find(connection, entry, conversations))) places.push(entry.place)
    }
    return places
  }

  /** @param {Connection} connection @param {Outgoing} entry @param {Conversation[]} conversations */
  async #find(connection, entry, conversations) {
    const conversation =
      entry.conversation || conversations.find((row) => row.kind === 'direct' && row.with === entry.to)?.id
    for (let before; conversation; ) {
      /** @type {{ messages: Message[], more?: boolean }} */
      const page = await connection
        .request('history', { conversation, before, limit: 200 })
        .catch((error) => {
          if (error.retry) throw error
          return { messages: [] }
        })
      if (
        page.messages.some(
          ({ client_id, sender }) => client_id === entry.client_id && sender === this.state.user,
        )
      )
        return true
      if (!page.more || page.messages[0].at_ms < entry.at_ms - SKEW) break
      before = page.messages[0].seq
    }
    return false
  }
}

/**
 * Sends a message once: what the node said of it, or why it said nothing that lasts.
 * @param {Connection} connection
 * @param {Outgoing} entry
 * @returns {Promise<Answer | RoostError>}
 */
async function ask(connection, entry) {
  const { to, conversation, client_id, body, body_base64, content_type, ttl_ms } = entry
  const { reply_to, thread, streaming, mentions, data, silent, files } = entry
  const target = to && !((reply_to || thread) && conversation) ? { to } : { conversation }
  try {
    const answer = await connection.request('send', {
      ...target,
      client_id,
      body,
      body_base64,
      content_type,
      ttl_ms,
      reply_to,
      thread,
      keep_unread: thread ? (entry.keep_unread ?? true) : undefined,
      streaming,
      mentions,
      data,
      silent,
      files: files?.map(sendable),
    })
    return {
      conversation: answer.conversation,
      seq: answer.seq,
      at_ms: answer.at_ms,
      duplicate: answer.duplicate,
    }
  } catch (failed) {
    const error = /** @type {RoostError} */ (failed)
    return error.retry ? error : { error: error.code, error_message: error.message }
  }
}
