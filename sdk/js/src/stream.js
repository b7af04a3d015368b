// Writes a streamed message: its text goes to a node piece by piece, and is stored as a whole at the end.

import { pause } from './backoff.js'
import { RoostError } from './errors.js'
import { randomId } from './random.js'

/**
 * @typedef {import('./types.js').Message} Message
 * @typedef {AsyncIterable<string> | Iterable<string>} Pieces
 */

/** The longest body, in bytes. */
const LONGEST = 65_536
/** The longest and the shortest time between two `append`s, in milliseconds. A message is interrupted after 15 seconds. */
const [KEEP_ALIVE_MS, PACE_MS] = [4_000, 40]

export class Stream {
  #roost
  #device
  /** @type {AsyncIterator<string> | Iterator<string>} */
  #iterator
  /** The text so far is the first `#length` of these. */
  #bytes = new Uint8Array(LONGEST)
  #length = 0
  /** No more text is taken. */
  #hasEnded = false
  /** Why, unless the text is complete. @type {{ error: unknown } | undefined} */
  #failure
  /** Somebody else has given the message its body. */
  #isReplaced = false
  /** When the next `append` is due without new text. */
  #due = 0
  /** Ends the present wait. */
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
    // A replay would deliver these late. After skipped items, the next `append` reports the end.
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
          // The next `append` tells a stop from an interruption.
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

  /** Takes the pieces as fast as they come. */
  async #read() {
    /** The first half of a character that is split between two pieces. */
    let half = ''
    try {
      for (;;) {
        const { done, value } = await this.#iterator.next()
        if (done || this.#hasEnded) break
        if (typeof value !== 'string') throw new TypeError('each piece of a stream must be a string')
        const all = half + value
        half = /[\ud800-\udbff]$/.test(all) ? all.slice(-1) : ''
        const piece = half ? all.slice(0, -1) : all
        const bytes = this.#device.platform.encode(piece)
        let fitting = Math.min(bytes.length, LONGEST - this.#length)
        // Only whole characters.
        while (bytes[fitting] >> 6 === 2) fitting -= 1
        this.#bytes.set(bytes.subarray(0, fitting), this.#length)
        this.#length += fitting
        if (fitting < bytes.length)
          throw new RoostError('too_large', `a streamed message can have at most ${LONGEST} bytes`)
        this.#wake()
      }
    } catch (error) {
      this.#stop(error)
    }
    this.#hasEnded = true
    this.#wake()
  }

  /** Gives up. The iterable is not waited for, since it may be waiting itself. @param {unknown} error */
  #stop(error) {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#failure = { error }
    this.#wake()
    Promise.resolve()
      .then(() => this.#iterator.return?.())
      .catch(() => {})
  }

  /** Waits so long, or until the end. @param {number} ms @param {boolean} [orText] or until there is more text */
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

  /** Keeps a node's text up to date, until all text is there. @param {Message} sent */
  async #append({ conversation, seq }) {
    const { now } = this.#device.platform
    // The node has the text up to `offset`, and was given it up to `offered`: a filter may hold a piece back.
    let [offset, offered, tries, isInterrupted] = [0, 0, 0, false]
    while (!this.#hasEnded) {
      if ((isInterrupted || offered === this.#length) && now() < this.#due) {
        await this.#wait(this.#due - now(), true)
        continue
      }
      const end = isInterrupted ? offset : this.#length
      this.#due = now() + KEEP_ALIVE_MS
      // A node that is behind this device's queue does not serve it.
      const isKnown = (this.#device.state.conversations.get(conversation)?.tail ?? 0) >= seq
      try {
        const body = this.#text(offset, end)
        const answer = await this.#device.once('append', { conversation, seq, offset, body })
        const has = Math.min(answer.offset, this.#length)
        // Nodes do not push a piece to the device that wrote it.
        if (has > offset)
          this.#device.notify({ piece: { conversation, seq, offset, body: this.#text(offset, has) } })
        offered = has < offset ? has : end
        offset = has
        tries = 0
        await this.#wait(PACE_MS)
      } catch (failed) {
        const { code, retry, retry_after_ms } = /** @type {RoostError} */ (failed)
        // The leader has interrupted it. It can still be completed, or stopped.
        isInterrupted ||= code === 'bad_request'
        if (code === 'bad_request') continue
        this.#due = 0
        if (!retry && (isKnown || code !== 'not_found' || tries > 8)) throw failed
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
    // A filter may have changed it.
    return (await this.#roost.message(conversation, seq).catch(() => undefined)) ?? { ...sent, body }
  }
}
