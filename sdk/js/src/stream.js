// Sends a streamed message, such as a bot's reply. The text goes to a node in `append` requests, and a final `edit`
// stores it.

import { LONGEST_WAIT, pause, sleep } from './backoff.js'
import { RoostError } from './errors.js'
import { randomId } from './random.js'
import { REGENERABLE, SOURCES, STATUS, updated, without } from './reply.js'

/**
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./roost.js').Place} Place
 * @typedef {string | import('./reply.js').Update} Piece
 * @typedef {AsyncIterable<Piece> | Iterable<Piece>} Pieces
 * @typedef {{ body?: string, data?: Record<string, string>, interrupted?: boolean, streaming?: boolean, version?: number }} Change
 * @typedef {{ edited: (message: Message) => void, ended: (error: Error) => void, disconnected: () => void }} Watcher
 */

/**
 * How a stream reaches the cluster.
 * @typedef {object} Channel
 * @property {import('./platform.js').Platform} platform
 * @property {(fields: Place & Change & { client_id: string }) => Promise<{ at_ms: number, version?: number }>} edit is repeated until a node answers
 * @property {(piece: import('./texts.js').Piece) => Promise<{ offset: number }>} append
 * @property {(place: Place) => Promise<Message | undefined>} message
 * @property {(place: Place) => boolean} has whether the node has the message, so that its `not_found` is final
 * @property {(piece: import('./texts.js').Piece) => void} [show] is given each accepted piece
 * @property {(place: Place, watcher: Watcher) => (() => void)[]} [watch] returns the functions that end the watch
 */

const MAX_BODY_BYTES = 65_536
/**
 * The maximum and minimum interval between `append`s, in milliseconds. The leader interrupts a stream after 15 idle
 * seconds.
 */
const [KEEP_ALIVE_MS, MIN_INTERVAL_MS] = [4_000, 40]

/** The error that a node has for a reply that another writer has ended. @param {'stopped' | 'restarted'} how */
const replaced = (how) => new RoostError('forbidden', `this reply was ${how}`, { reason: `reply_${how}` })

export class Stream {
  #channel
  /** @type {AsyncIterator<Piece> | Iterator<Piece>} */
  #iterator
  /** A UTF-8 buffer, whose first `#length` bytes are the text so far. */
  #bytes = new Uint8Array(MAX_BODY_BYTES)
  #length = 0
  /** The message's data as the input wants it. @type {import('./reply.js').Data} */
  #data = {}
  /** Its data as stored. */
  #storedData = this.#data
  /** The version that the next edit depends on, if the message may be restarted meanwhile. @type {number | undefined} */
  #version
  /** Whether the input has ended or the stream was stopped. */
  #hasEnded = false
  /** Why the stream ended early, if it did. @type {{ error: unknown } | undefined} */
  #failure
  /** Whether someone else ended this run, by setting the final body or restarting the message. */
  #isReplaced = false
  /** When the next keep-alive `append` is due. */
  #due = 0
  /** Wakes the current `#wait`. */
  #wake = () => {}

  /** @param {Channel} channel @param {Pieces} pieces */
  constructor(channel, pieces) {
    this.#channel = channel
    const given = /** @type {any} */ (pieces)
    // Hermes has no `Symbol.asyncIterator`; a generator that was compiled for it is its own iterator.
    const iterate = given[Symbol.asyncIterator] ?? given[Symbol.iterator]
    if (!iterate && !given.next) throw new TypeError('the pieces of a stream must be iterable')
    this.#iterator = iterate ? iterate.call(given) : given
  }

  /**
   * Makes a message stream again, without its text, status and sources. The cluster restores them if no text follows.
   * @param {Message | undefined} message as it is now @param {string} [client_id] @returns {Promise<Message>}
   */
  async restart(message, client_id = randomId(this.#channel.platform)) {
    if (!message) throw new RoostError('not_found', 'there is no such message')
    const { conversation, seq, interrupted, ...rest } = message
    const data = without(message.data, STATUS, SOURCES)
    const edited = await this.#channel.edit({ conversation, seq, client_id, streaming: true, data })
    const { at_ms, version } = /** @type {Required<typeof edited>} */ (edited)
    const isRepeated = version <= (message.version ?? 0)
    // An earlier attempt was completed, or another run has followed it.
    if (isRepeated && (message.edited_at_ms !== at_ms || !(message.streaming || interrupted))) {
      this.skip()
      return message
    }
    return { ...rest, conversation, seq, body: '', streaming: true, data, version, edited_at_ms: at_ms }
  }

  /** Closes the input unread, so that `write` changes nothing. */
  skip() {
    this.#stop(undefined)
  }

  /** @param {Promise<Message>} sending the message, without text @returns {Promise<Message>} the complete one */
  async write(sending) {
    const sent = await sending.catch((error) => {
      this.#stop(error)
      throw error
    })
    if (this.#hasEnded) return sent
    this.#data = this.#storedData = sent.data ?? {}
    if (sent.edited_at_ms || this.#data[REGENERABLE]) this.#version = sent.version ?? 0
    let hasReconnected = false
    const stops = this.#channel.watch?.(sent, {
      edited: (message) => this.#edited(sent, message),
      ended: (error) => this.#stop(error),
      disconnected: () => {
        hasReconnected = true
      },
    })
    this.#read()
    await this.#append(sent).catch((error) => {
      this.#isReplaced ||= error.reason === 'reply_restarted'
      this.#stop(error)
      if (this.#isReplaced) this.#failure ??= { error }
    })
    for (const stop of stops ?? []) stop()
    if (this.#isReplaced && this.#failure) throw this.#failure.error
    if (hasReconnected) {
      const found = await this.#channel.message(sent).catch(() => undefined)
      if (found && found.client_id !== sent.client_id)
        throw new RoostError('restored', 'the cluster was restored from a backup without this message')
    }
    return this.#finish(sent)
  }

  /** @param {Message} sent @param {Message} message */
  #edited(sent, { version = 0, edited_at_ms, streaming, interrupted }) {
    const isEarlier = version < (sent.version ?? 0)
    if (isEarlier || (streaming && edited_at_ms === sent.edited_at_ms)) return
    this.#isReplaced = !interrupted
    if (this.#isReplaced) this.#stop(replaced(streaming ? 'restarted' : 'stopped'))
    // The response to the next `append` shows whether the stream was stopped or only interrupted.
    this.#due = 0
    this.#wake()
  }

  /** Reads the input into the buffer, without backpressure. */
  async #read() {
    /** The high surrogate of a pair that is split between two pieces. */
    let surrogate = ''
    try {
      for (;;) {
        const { done, value } = await this.#iterator.next()
        if (done || this.#hasEnded) break
        if (typeof value !== 'string') {
          this.#data = updated(this.#data, value, this.#channel.platform.encode)
          this.#wake()
          continue
        }
        const all = surrogate + value
        surrogate = /[\ud800-\udbff]$/.test(all) ? all.slice(-1) : ''
        const piece = surrogate ? all.slice(0, -1) : all
        const bytes = this.#channel.platform.encode(piece)
        let fitting = Math.min(bytes.length, MAX_BODY_BYTES - this.#length)
        // Truncate at a character boundary.
        while (bytes[fitting] >> 6 === 2) fitting -= 1
        this.#bytes.set(bytes.subarray(0, fitting), this.#length)
        this.#length += fitting
        if (fitting < bytes.length)
          throw new RoostError('too_large', `a streamed message can have at most ${MAX_BODY_BYTES} bytes`)
        this.#wake()
      }
    } catch (error) {
      this.#stop(error)
    }
    this.#hasEnded = true
    this.#wake()
  }

  /**
   * Aborts the stream. The iterator's `return` is not awaited, since the iterator may be blocked.
   * @param {unknown} error
   */
  #stop(error) {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#failure = { error }
    this.#wake()
    Promise.resolve()
      .then(() => this.#iterator.return?.())
      .catch(() => {})
  }

  /**
   * Sleeps for `ms`, or until the stream ends.
   * @param {number} ms @param {boolean} [orText] or until there is more text
   */
  #wait(ms, orText) {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, this.#hasEnded ? 0 : ms)
      this.#wake = () => {
        if (!orText && !this.#hasEnded) return
        clearTimeout(timer)
        resolve(undefined)
      }
    })
  }

  /** Sends buffered text, changed data and keep-alives until the stream ends. @param {Message} sent */
  async #append(sent) {
    const { conversation, seq, edited_at_ms } = sent
    const { now } = this.#channel.platform
    // Text was sent up to `offered` and accepted up to `offset`: the content filter may hold a piece back.
    let [offset, offered, tries, isInterrupted] = [0, 0, 0, false]
    while (!this.#hasEnded) {
      const data = this.#data
      if (data !== this.#storedData) {
        await this.#edit(sent, { data })
        this.#storedData = data
      } else if ((isInterrupted || offered === this.#length) && now() < this.#due) {
        await this.#wait(this.#due - now(), true)
        continue
      }
      const end = isInterrupted ? offset : this.#length
      this.#due = now() + KEEP_ALIVE_MS
      const isKnown = this.#channel.has(sent)
      try {
        const body = this.#text(offset, end)
        const response = await this.#channel.append({ conversation, seq, offset, body, edited_at_ms })
        const accepted = Math.min(response.offset, this.#length)
        if (accepted > offset)
          this.#channel.show?.({
            conversation,
            seq,
            offset,
            body: this.#text(offset, accepted),
            edited_at_ms,
          })
        offered = accepted < offset ? accepted : end
        offset = accepted
        tries = 0
        await this.#wait(MIN_INTERVAL_MS)
      } catch (error) {
        const { code, retry, retry_after_ms } = /** @type {RoostError} */ (error)
        // The leader has marked the message as interrupted. It can still be completed or stopped.
        isInterrupted ||= code === 'bad_request'
        if (code === 'bad_request') continue
        this.#due = 0
        if (!retry && (isKnown || code !== 'not_found' || tries > 8)) throw error
        await this.#wait(pause(Math.min(tries++, 3), retry_after_ms))
      }
    }
  }

  /** @param {number} from @param {number} to */
  #text(from, to) {
    return this.#channel.platform.decode(this.#bytes.subarray(from, to))
  }

  /** Edits the message, unless another run has begun. @param {Message} sent @param {Change} change */
  async #edit(sent, change) {
    const { conversation, seq, edited_at_ms } = sent
    for (let tries = 0; ; tries++) {
      const fields = { conversation, seq, ...change, version: this.#version }
      try {
        const { version } = await this.#channel.edit({
          ...fields,
          client_id: randomId(this.#channel.platform),
        })
        if (this.#version !== undefined) this.#version = version
        return
      } catch (error) {
        const { code, retry_after_ms } = Object(error)
        if (code === 'rate_limited') {
          await sleep(pause(tries, Math.min(retry_after_ms, LONGEST_WAIT)))
          continue
        }
        if (code !== 'already_exists') throw error
      }
      // An interruption changes the version too. The node may not have applied the change yet.
      if (tries) await sleep(pause(Math.min(tries, 3)))
      const found = await this.#channel.message(sent)
      if (!found) throw new RoostError('not_found', 'the message was recalled')
      if ((found.version ?? 0) < (this.#version ?? 0)) continue
      if (found.edited_at_ms !== edited_at_ms) throw replaced('restarted')
      this.#version = found.version ?? 0
    }
  }

  /** Stores the text, or marks the message as interrupted. @param {Message} sent */
  async #finish({ streaming: _, ...sent }) {
    const body = this.#text(0, this.#length)
    const isUnchanged = this.#data === this.#storedData && !(STATUS in this.#data)
    const isRestored = sent.edited_at_ms && !body.trim()
    const data = isUnchanged || isRestored ? undefined : without(this.#data, STATUS)
    try {
      await this.#edit(sent, { body, data, interrupted: this.#failure && true })
    } catch (error) {
      // A filter may have refused the text. If this fails too, the leader marks the message.
      await this.#edit(sent, { interrupted: true }).catch(() => {})
      this.#failure ??= { error }
    }
    if (this.#failure) throw this.#failure.error
    // Read the message back, since the content filter may have changed the text.
    return (
      (await this.#channel.message(sent).catch(() => undefined)) ?? { ...sent, body, ...(data && { data }) }
    )
  }
}
