// When is a node that says nothing dead? A browser shows no WebSocket pings, so the client asks.
//
// It counts only time in which this program was awake: a hidden tab's timer may come a minute late,
// with the answer already waiting behind it. So a late look counts as half of the patience at most,
// and nobody is given up before the second look after a ping.
//
// Extra time: see "Slow links" in docs/protocol.md.

/** Silence after which an awaited node is asked for a sign of life, in milliseconds. */
const QUIET = 600
/** The same while nothing is awaited. */
const IDLE = 10_000
/** How long a sign of life may take at least, in milliseconds. */
export const PATIENCE = 800

/** At 30 kbit/s. */
const MIN_BYTES_PER_MS = 3
/** Extra time for a TLS record, the longest message and the longest frame. */
const EXTRA = [6_000, 40_000, 400_000]
/** How long extra time stays on a new connection, and after a silence that needed it. */
const [HOLD_NEW, HOLD_NEEDED] = [2_000, 60_000]

export class Pulse {
  /** Added to `patience`, on the next connection too. */
  extra = 0
  #heldUntil = 0
  #measured = false
  #heard = 0
  #looked = 0
  #waited = -1

  /**
   * @param {number} now in milliseconds, as all times here
   * @param {number} patience how long the first answer may take
   */
  constructor(now, patience) {
    this.#heard = this.#looked = now
    this.patience = patience
  }

  /** Anything came. @param {number} now */
  heard(now) {
    if (this.#waited >= this.patience) this.#heldUntil = now + HOLD_NEEDED
    this.#heard = now
    this.#waited = -1
  }

  /** `connect` was answered. @param {number} now */
  connected(now) {
    this.#heldUntil = now + HOLD_NEW
  }

  /** The node owes nothing that a new connection would ask for again. @param {number} now */
  relax(now) {
    if (now >= this.#heldUntil) this.extra = 0
  }

  /** An answer took so long. Far nodes get more time, and none keeps what one slow moment gave it. @param {number} took */
  answered(took) {
    const wanted = Math.max(PATIENCE, 4 * took)
    this.patience = this.#measured ? Math.min(this.patience, wanted) : wanted
    this.#measured = true
  }

  /**
   * What to do now.
   * @param {number} now
   * @param {number} asked when the oldest open request was sent; `Infinity` for none
   * @param {number} [bytes] of the longest open request, which a ping may wait behind
   * @returns {'ping' | 'dead' | 'wait'}
   */
  look(now, asked, bytes = 0) {
    const passed = now - this.#looked
    this.#looked = now
    if (this.#waited >= 0) {
      const timeout = this.patience + this.extra + Math.max(0, bytes / MIN_BYTES_PER_MS - QUIET)
      const pings = Math.floor(this.#waited / IDLE)
      this.#waited += Math.min(passed, timeout / 2)
      if (this.#waited >= timeout) {
        this.extra = EXTRA.find((extra) => extra > this.extra) ?? this.extra
        return 'dead'
      }
      // The node's own ping waits behind the frame, so it must hear from this side.
      return Math.floor(this.#waited / IDLE) > pings ? 'ping' : 'wait'
    }
    const quiet = asked === Infinity ? now - this.#heard >= IDLE : now - Math.max(this.#heard, asked) >= QUIET
    if (!quiet) return 'wait'
    this.#waited = 0
    return 'ping'
  }

  /** In how many milliseconds to look again. @param {boolean} waiting whether an answer is awaited */
  next(waiting) {
    return waiting || this.#waited >= 0 ? 200 : Math.max(200, this.#heard + IDLE - this.#looked)
  }
}
