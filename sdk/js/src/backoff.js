// How long to wait before something is tried again: twice as long each time, and shortened by
// chance, so that clients do not come back all at once.

/** Longest pause, in milliseconds. */
const LONGEST = 15_000

/** @param {number} tries so far @param {number} [least] what the node asked for */
export const pause = (tries, least = 0) =>
  Math.max(least, Math.min(100 * 2 ** tries, LONGEST) * (0.5 + Math.random() / 2))

/** @param {number} ms */
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

/** The promise's result, or `undefined` if it fails or takes longer. @template T @param {number} ms @param {Promise<T>} promise @returns {Promise<T | undefined>} */
export const within = (ms, promise) =>
  new Promise((resolve) => {
    const timer = setTimeout(() => resolve(undefined), ms)
    promise.then(resolve, () => resolve(undefined)).then(() => clearTimeout(timer))
  })

/** Work in the background ends after this many milliseconds without progress. */
const EFFORT_MS = 25_000

/** Whether to keep trying. In the background that ends without progress, until a new call or another network. */
export class Effort {
  isInBackground = false
  #since
  #now

  /** @param {() => number} now */
  constructor(now) {
    this.#now = now
    this.#since = now()
  }

  get isSpent() {
    return this.isInBackground && this.#now() - this.#since > EFFORT_MS
  }

  renew() {
    this.#since = this.#now()
  }
}

/** The longest wait between two attempts at a limit, since a backend may raise it. */
export const LONGEST_WAIT = 60_000
