// Transmits messages, their files and other writes, in order within each conversation, until the cluster has them.
//
// A message leaves the outbox when the user's queue brings it back, in the same transaction that
// stores it. So one whose answer was lost is known to be there, however late this device is back;
// nodes know a `client_id` for a day only.
//
// `pump` looks only at lanes that have changed. So that none is forgotten, each address with a waiting entry is in
// `#due`, in `#behind` an entry that is under way, or in `#awaitingUpload`.

import { sendFields } from './attachments.js'
import { LONGEST_WAIT, pause, sleep } from './backoff.js'
import { RESTORED } from './errors.js'
import { isPair } from './items.js'
import { Lanes, withdraws } from './lanes.js'
import { isLocal, localFiles } from './local-files.js'
import { queueTail } from './lookups.js'

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./errors.js').RoostError} RoostError
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {import('./state.js').Target} Target
 * @typedef {Partial<Outgoing> & { duplicate?: boolean }} Answer
 */

/** By how much clocks may differ, in milliseconds. */
const SKEW = 3_600_000
/** Entries whose files are uploaded at a time. */
const MAX_UPLOADS = 2
/** So many failed operations stay for an application that does not discard them. */
const MAX_FAILED = 20
/** A wait for a limit is shown from this length on, in milliseconds. */
const SHOWN_WAIT = 2_000
/** The `seq` of an answered reaction or notification level, until the queue's tail is known. */
const UNKNOWN = Number.MAX_SAFE_INTEGER
/** The groups of a lane that are still to be sent. */
const WAITING = ['waiting writes', 'waiting withdrawals']

/** Whether a restore may have changed what a message refers to. @param {Omit<Outgoing, 'place'>} entry @param {string[]} [reused] conversation IDs */
export const isUnsafe = ({ reply_to, thread, conversation, fields }, reused) =>
  Boolean(fields?.seq || reply_to || thread || reused?.includes(conversation))

/** How such a message is refused. @type {Answer} */
const AFTER_RESTORE = { error: RESTORED.code, error_message: RESTORED.message }

export class Outbox {
  /** The entries that are under way, also if they have left the outbox. */
  #sending
  /** The addresses that wait for each of those. @type {Map<Outgoing, Set<Target>>} */
  #behind = new Map()
  /** The addresses that wait for one of `MAX_UPLOADS`. @type {Set<Target>} */
  #awaitingUpload = new Set()
  /** The addresses that the next `pump` looks at. @type {Set<Target>} */
  #due = new Set()
  /** The places of those that wait for their next attempt. @type {Set<number>} */
  #paused = new Set()
  /** @type {Connection | undefined} */
  #connection
  /** Counts the `expired` items and recalls of own messages: each may have stood for one that is under way. */
  passed = 0

  /** Cancels each upload, by its entry's place. @type {Map<number, AbortController>} */
  #uploads = new Map()

  /** @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'commit' | 'upload' | 'platform'>} parts */
  constructor(parts) {
    this.parts = parts
    this.state = parts.state
    this.#sending = new Lanes(parts.state)
  }

  /** Sends here, once the queue has told all that was sent before. @param {Connection} [connection] */
  use(connection) {
    const { outbox, lanes } = this.state
    if (connection !== this.#connection) {
      this.#due.clear()
      if (connection) for (const entry of outbox.values()) this.#due.add(entry)
      if (connection) lanes.watchers.add(this.#due)
      else lanes.watchers.delete(this.#due)
    }
    this.#connection = connection
    this.pump()
  }

  /** Starts the next entry of each idle conversation, and cancels the uploads of discarded ones. */
  pump() {
    for (const [place, aborter] of this.#uploads) if (!this.#isWaiting(place)) aborter.abort()
    const connection = this.#connection
    if (!connection) return
    for (const target of this.#awaitingUpload) {
      if (this.#uploads.size >= MAX_UPLOADS) break
      this.#awaitingUpload.delete(target)
      this.#advance(connection, target)
    }
    for (const target of this.#due) {
      this.#due.delete(target)
      this.#advance(connection, target)
    }
  }

  /** Starts a lane's next entry, unless one is under way. @param {Connection} connection @param {Target} target */
  #advance(connection, target) {
    const { outbox, lanes } = this.state
    const lane = lanes.of(target)
    const active = this.#sending
      .of(target)
      .all(...WAITING)
      .filter(({ place }) => outbox.has(place) || !this.#paused.has(place))
    // A recall or a leave passes the entries that a limit holds for long.
    const isHeld = lane.all('limited').some(waitsLong)
    for (const groups of isHeld ? WAITING.map((group) => [group]) : [WAITING]) {
      const next = lane.first(...groups)
      if (!next) continue
      const ahead = active.find((entry) => !isHeld || withdraws(entry) === withdraws(next))
      if (!ahead) this.#start(connection, next)
      const waiting = this.#behind.get(ahead ?? next) ?? this.#awaitingUpload
      for (const address of lane.addresses) waiting.add(address)
    }
  }

  /** Does nothing if the entry has to wait for other uploads. @param {Connection} connection @param {Outgoing} entry */
  #start(connection, entry) {
    const isReady = entry.uploaded || !localFiles(entry).length
    if (!isReady && this.#uploads.size >= MAX_UPLOADS) return
    this.#sending.replace(undefined, entry)
    this.#behind.set(entry, new Set())
    if (isReady) this.#send(connection, entry)
    else this.#upload(entry)
  }

  /** Has the next `pump` look at what waits for an entry. @param {Outgoing} entry */
  #release(entry) {
    for (const target of this.#behind.get(entry) ?? []) this.#due.add(target)
  }

  /** @param {Outgoing} entry */
  #finish(entry) {
    this.#release(entry)
    this.#behind.delete(entry)
    this.#sending.replace(entry)
  }

  /** @param {number} place */
  #isWaiting(place) {
    const entry = this.state.outbox.get(place)
    return entry && !entry.error
  }

  /** Shows which limit an entry waits for, or that it no longer does. @param {number} place @param {RoostError} [error] */
  async #showLimit(place, { limit, retry_after_ms = 0 } = Object()) {
    const limited =
      limit && retry_after_ms >= SHOWN_WAIT ? { limit, until_ms: Date.now() + retry_after_ms } : undefined
    if (!limited && !this.state.outbox.get(place)?.limited) return
    const change = () => {
      const entry = this.state.outbox.get(place)
      return entry && !entry.error && !entry.seq ? { outbox: [{ ...entry, limited }] } : {}
    }
    await this.parts.commit(change).catch(() => {})
  }

  /** Commits the files' IDs before the send, so that each repeat is the same request. @param {Outgoing} entry */
  async #upload(entry) {
    const { upload, commit, platform } = this.parts
    const aborter = platform.abortController()
    this.#uploads.set(entry.place, aborter)
    const onError = (/** @type {RoostError | undefined} */ error) => this.#showLimit(entry.place, error)
    /** @type {Answer} */
    let outcome
    try {
      const uploaded = []
      for (const file of entry.files ?? [])
        uploaded.push(
          isLocal(file)
            ? await upload(file, entry.reuploaded ? `${file.id}-2` : file.client_id, aborter.signal, onError)
            : file,
        )
      outcome = { uploaded }
    } catch (error) {
      const { code, message, reason } = /** @type {RoostError} */ (error)
      outcome = unlessExpired(entry, {
        error: typeof code === 'string' ? code : 'unreadable',
        error_message: message,
        error_reason: reason,
      })
    }
    // The entry waits for a client with a valid token.
    if (outcome.error === 'unauthorized') outcome = await sleep(pause(4)).then(() => ({}))
    this.#uploads.delete(entry.place)
    const change = () =>
      this.#isWaiting(entry.place) ? { outbox: [{ ...withoutLimit(entry), ...outcome }] } : {}
    await commit(change).catch((error) => this.#connection?.end(error))
    this.#finish(entry)
    if (!this.#connection?.why) this.pump()
  }

  /** @param {Connection} connection @param {Outgoing} entry */
  async #send(connection, entry) {
    const passed = this.passed
    const { restores, position } = this.state
    // It was still being stored when the restore's changes refused the others.
    const isStale = (entry.restores ?? restores) < restores && isUnsafe(entry, position?.reused)
    let outcome = isStale ? AFTER_RESTORE : await ask(connection, entry)
    for (let tries = 0; outcome instanceof Error && outcome.code !== 'lost'; tries++) {
      this.#paused.add(entry.place)
      if (!this.state.outbox.has(entry.place)) this.#release(entry)
      await this.#showLimit(entry.place, outcome)
      await sleep(pause(tries, Math.min(outcome.retry_after_ms, LONGEST_WAIT)))
      this.#paused.delete(entry.place)
      // The answer to a discarded entry is ignored below.
      outcome = this.state.outbox.has(entry.place) ? await ask(connection, entry) : {}
    }
    const lost = outcome instanceof Error
    if (!lost) {
      const answer = /** @type {Answer} */ (outcome)
      const { duplicate, ...sent } = {
        ...withoutLimit(entry),
        ...(entry.uploaded ? unlessExpired(entry, answer) : answer),
      }
      const change = () => {
        const { outbox, lanes, position } = this.state
        // The queue may have brought it meanwhile, or passed it as recalled or expired.
        if (!outbox.has(entry.place)) return {}
        const isPassed = entry.operation
          ? sent.seq <= (position?.after ?? 0)
          : duplicate || passed !== this.passed
        const failed = lanes.all('refused operations')
        const settled = failed.slice(0, -MAX_FAILED).map(({ place }) => place)
        return { outbox: [sent], settled: sent.seq && isPassed ? [entry.place, ...settled] : settled }
      }
      await this.parts.commit(change).catch((error) => connection.end(error))
      if (sent.seq === UNKNOWN) this.#locate(connection, sent).catch((error) => connection.end(error))
    }
    this.#finish(entry)
    // A lost connection takes no more; the next one is offered all of it.
    if (!lost || connection !== this.#connection) this.pump()
  }

  /** Some responses name no item, and a write that changes nothing has none. @param {Connection} connection @param {Outgoing} entry */
  async #locate(connection, entry) {
    const seq = await queueTail(connection).catch(() => 0)
    if (connection.why) return
    await this.parts.commit(() => {
      const { outbox, position } = this.state
      return outbox.has(entry.place) && seq > (position?.after ?? 0)
        ? { outbox: [{ ...entry, seq }] }
        : { settled: [entry.place] }
    })
  }

  /**
   * The places of the entries that the cluster has already, where their items are skipped.
   * @param {Connection} connection
   * @param {Conversation[]} conversations
   * @param {number} safe_ms a node still detects the repeat of an entry from after this time
   */
  async stored(connection, conversations, safe_ms) {
    /** @type {number[]} */
    const places = []
    for (const entry of this.state.outbox.values()) {
      const isInDoubt = !entry.operation && entry.at_ms - SKEW < safe_ms
      if (entry.seq || (isInDoubt && (await this.#find(connection, entry, conversations))))
        places.push(entry.place)
    }
    return places
  }

  /** @param {Connection} connection @param {Outgoing} entry @param {Conversation[]} conversations */
  async #find(connection, entry, conversations) {
    const conversation =
      entry.conversation || conversations.find((row) => isPair(row) && row.with === entry.to)?.id
    for (let before; conversation;) {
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

/** @param {Outgoing} entry */
const waitsLong = (entry) =>
  !withdraws(entry) &&
  entry.limited &&
  (entry.limited.limit.endsWith('_per_day') || entry.limited.until_ms - Date.now() > LONGEST_WAIT)

/** @param {Outgoing} entry @returns {Outgoing} */
const withoutLimit = ({ limited: _, ...entry }) => entry

/** Replaces a refusal by one more upload, if the first may have expired. @param {Outgoing} entry @param {Answer} answer @returns {Answer} */
const unlessExpired = ({ reuploaded, uploaded }, answer) =>
  !reuploaded && (answer.error === 'not_found' || (!uploaded && answer.error === 'client_id_reused'))
    ? { uploaded: undefined, reuploaded: true }
    : answer

/** Returns the queue position that shows the effect, if that is waited for. @param {Connection} connection @param {Outgoing} entry */
async function perform(connection, { operation, conversation, client_id, fields }) {
  const { seq, body, data, mentions, mention_all, version, follows, reaction, on } = fields ?? {}
  if (operation === 'edit') {
    const edit = { conversation, seq, body, data, mentions, mention_all, version, follows, client_id }
    return (await connection.request('edit', edit)).seq
  }
  if (operation === 'recall')
    return (await connection.request('recall', { conversation, seq, client_id })).seq
  if (operation === 'pin') return void (await connection.request('pin', { conversation, seq, on }))
  if (operation === 'mark_unread')
    return void (await connection.request('arrange', { conversation, unread: true }))
  if (operation === 'join') return void (await connection.request('join', { conversation }))
  if (operation === 'leave') return void (await connection.request('leave', { conversation }))
  if (operation === 'set_notifications')
    await connection.request(operation, { conversation, on, mentions: fields?.mentions_only })
  else await connection.request('react', { conversation, seq, reaction, on })
  return UNKNOWN
}

/**
 * Transmits an entry once. Returns the node's final answer, or an error to wait for.
 * @param {Connection} connection
 * @param {Outgoing} entry
 * @returns {Promise<Answer | RoostError>}
 */
async function ask(connection, entry) {
  const { to, conversation, client_id, body, body_base64, content_type, ttl_ms } = entry
  const {
    reply_to,
    thread,
    streaming,
    mentions,
    mention_all,
    data,
    silent,
    operation,
    uploaded: files = entry.files,
  } = entry
  const target = to && !((reply_to || thread) && conversation) ? { to } : { conversation }
  try {
    if (operation) return { seq: (await perform(connection, entry)) || 1 }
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
      mention_all,
      data,
      silent,
      files: files?.map(sendFields),
    })
    return {
      conversation: answer.conversation,
      seq: answer.seq,
      at_ms: answer.at_ms,
      duplicate: answer.duplicate,
      ...(files && { files }),
    }
  } catch (failed) {
    const error = /** @type {RoostError} */ (failed)
    const { retry, code, message, retry_after_ms, reason } = error
    return retry || retry_after_ms ? error : { error: code, error_message: message, error_reason: reason }
  }
}
