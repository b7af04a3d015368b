// Sends a streamed message, such as a bot's reply. The text goes to a node in `append` requests, and a final `edit`
// stores it.

import { pause } from './backoff.js'
import { RoostError } from './errors.js'
import { randomId } from './random.js'

/**
 * @typedef {import('./types.js').Message} Message
 * @typedef {AsyncIterable<string> | Iterable<string>} Pieces
 */

const MAX_BODY_BYTES = 65_536
/**
 * The maximum and minimum interval between `append`s, in milliseconds. The leader interrupts a stream after 15 idle
 * seconds.
 */
const [KEEP_ALIVE_MS, MIN_INTERVAL_MS] = [4_000, 40]

export class Stream {
  #roost
  #device
  /** @type {AsyncIterator<string> | Iterator<string>} */
  #iterator
  /** A UTF-8 buffer, whose first `#length` bytes are the text so far. */
  #bytes = new Uint8Array(MAX_BODY_BYTES)
  #length = 0
  /** Whether the input has ended or the stream was stopped. */
  #hasEnded = false
  /** Why the stream ended early, if it did. @type {{ error: unknown } | undefined} */
  #failure
  /** Whether someone else stopped the stream by setting the final body. */
  #isReplaced = false
  /** When the next keep-alive `append` is due. */
  #due = 0
  /** Wakes the current `#wait`. */
  #wake = () => {}

  /** @param {import('./roost.js').Roost} roost @param {import('./device.js').Device} device @param {Pieces} pieces */
  constructor(roost, device, pieces) {
    this.#roost = roost
    this.#device = device
    const given = /** @type {any} */ (pieces)
    // Hermes has no `Symbol.asyncIterator`; a generator that was compiled for it is its own iterator.
    const iterate = given[Symbol.asyncIterator] ?? given[Symbol.iterator]
    if (!iterate && !given.next) throw new TypeError('the pieces of a stream must be iterable')
    this.#iterator = iterate ? iterate.call(given) : given
  }

  /** @param {Promise<Message>} sending the message, without text @returns {Promise<Message>} the complete one */
  async write(sending) {
    const sent = await sending.catch((error) => {
      this.#stop(error)
      throw error
    })
    const { conversation, seq } = sent
    let hasReconnected = false
    // Opt out of replayed events, which would come late. If events were skipped, the next `append` reports the end.
    const live = { onSkip() {} }
    const stops = [
      this.#roost.on(
        'recall',
        (message) => {
          if (message.conversation === conversation && message.seq === seq)
            this.#stop(new RoostError('not_found', 'the message was recalled'))
        },
        live,
      ),
      this.#roost.on(
        'edit',
        (message) => {
          if (message.conversation !== conversation || message.seq !== seq || message.streaming) return
          this.#isReplaced = !message.interrupted
          if (this.#isReplaced) this.#stop(new RoostError('forbidden', 'this reply was stopped'))
          // The response to the next `append` shows whether the stream was stopped or only interrupted.
          this.#due = 0
          this.#wake()
        },
        live,
      ),
      this.#roost.status.subscribe(({ state, error }) => {
        hasReconnected ||= state !== 'online'
        if (state === 'closed') this.#stop(new RoostError(error?.code ?? 'closed', error?.message ?? ''))
      }),
    ]
    this.#read()
    await this.#append(sent).catch((error) => this.#stop(error))
    for (const stop of stops) stop()
    if (this.#isReplaced && this.#failure) throw this.#failure.error
    if (hasReconnected) {
      const found = await this.#roost.message(conversation, seq).catch(() => undefined)
      if (found && found.client_id !== sent.client_id)
        throw new RoostError('restored', 'the cluster was restored from a backup without this message')
    }
    return this.#finish(sent)
  }

  /** Reads the input into the buffer, without backpressure. */
  async #read() {
    /** The high surrogate of a pair that is split between two pieces. */
    let surrogate = ''
    try {
      for (;;) {
        const { done, value } = await this.#iterator.next()
        if (done || this.#hasEnded) break
        if (typeof value !== 'string') throw new TypeError('each piece of a stream must be a string')
        const all = surrogate + value
        surrogate = /[\ud800-\udbff]$/.test(all) ? all.slice(-1) : ''
        const piece = surrogate ? all.slice(0, -1) : all
        const bytes = this.#device.platform.encode(piece)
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

  /** Sends buffered text and keep-alives until the stream ends. @param {Message} sent */
  async #append({ conversation, seq }) {
    const { now } = this.#device.platform
    // Text was sent up to `offered` and accepted up to `offset`: the content filter may hold a piece back.
    let [offset, offered, tries, isInterrupted] = [0, 0, 0, false]
    while (!this.#hasEnded) {
      if ((isInterrupted || offered === this.#length) && now() < this.#due) {
        await this.#wait(this.#due - now(), true)
        continue
      }
      const end = isInterrupted ? offset : this.#length
      this.#due = now() + KEEP_ALIVE_MS
      // If this device has seen the message, `not_found` is final: a node that lags behind a device does not serve it.
      const isKnown = (this.#device.state.conversations.get(conversation)?.tail ?? 0) >= seq
      try {
        const body = this.#text(offset, end)
        const response = await this.#device.once('append', { conversation, seq, offset, body })
        const accepted = Math.min(response.offset, this.#length)
        // Nodes do not push a piece to the device that wrote it.
        if (accepted > offset)
          this.#device.notify({ piece: { conversation, seq, offset, body: this.#text(offset, accepted) } })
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
    return this.#device.platform.decode(this.#bytes.subarray(from, to))
  }

  /** Stores the text, or marks the message as interrupted. @param {Message} sent */
  async #finish({ streaming: _, ...sent }) {
    const { conversation, seq } = sent
    const body = this.#text(0, this.#length)
    const edit = (/** @type {{ body?: string, interrupted?: boolean }} */ change) =>
      this.#roost.request('edit', {
        conversation,
        seq,
        ...change,
        client_id: randomId(this.#device.platform),
      })
    try {
      await edit({ body, interrupted: this.#failure && true })
    } catch (error) {
      // A filter may have refused the text. If this fails too, the leader marks the message.
      await edit({ interrupted: true }).catch(() => {})
      this.#failure ??= { error }
    }
    if (this.#failure) throw this.#failure.error
    // Read the message back, since the content filter may have changed the text.
    return (await this.#roost.message(conversation, seq).catch(() => undefined)) ?? { ...sent, body }
  }
}
