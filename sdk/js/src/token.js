// Tokens: fetched when needed, kept while they are good, replaced before they end.

import { RoostError } from './errors.js'
import { web } from './platform.js'

/** A token is replaced this long before its end, or when a tenth of its life is left. */
const MARGIN = 60_000
/** How much earlier than this device a node may find that a token has expired. */
const CLOCK_ERROR_MS = 5_000

/**
 * What a JWT says of itself.
 * @param {string} token @param {import('./platform.js').Platform} platform
 * @returns {{ sub: string, exp: number, iat?: number }}
 */
export function claims(token, platform) {
  try {
    const text = platform.atob(token.split('.')[1].replace(/-/g, '+').replace(/_/g, '/'))
    return JSON.parse(platform.decode(Uint8Array.from(text, (char) => char.charCodeAt(0))))
  } catch {
    throw new RoostError('unauthorized', 'token() gave no token: a JWT is expected', { retry: true })
  }
}

/** Whose token it is; `undefined` if it is no token. @param {unknown} token */
export function userOf(token) {
  try {
    const { sub } = claims(/** @type {string} */ (token), web)
    return typeof sub === 'string' && sub ? sub : undefined
  } catch {
    return undefined
  }
}

export class Tokens {
  #token = ''
  #renew_ms = 0
  #expiry_ms = 0
  /** Whether the token that was dropped last had not yet expired, so that the user's access has ended. */
  wasWithdrawn = false
  /** Whose tokens they are: another's would mix two users' messages. */
  user = ''
  /** How far the nodes' clock is ahead of this machine's. */
  ahead_ms = 0

  /** @param {string | (() => string | Promise<string>)} source @param {import('./platform.js').Platform} [platform] */
  constructor(source, platform = web) {
    this.source = source
    this.platform = platform
  }

  /** A token that will be good for a while. */
  async get() {
    if (!this.#token || this.due() <= 0) {
      this.#expiry_ms = 0
      const token = typeof this.source === 'string' ? this.source : await this.source()
      const { sub, exp } = claims(token, this.platform)
      if (this.user && sub !== this.user)
        throw new RoostError('unauthorized', `the token is ${sub}'s, not ${this.user}'s`, { retry: true })
      const left = exp * 1000 - this.#now()
      this.#renew_ms = exp * 1000 - Math.max(0, Math.min(MARGIN, left / 10))
      this.#expiry_ms = exp * 1000
      this.#token = token
    }
    return this.#token
  }

  /** Milliseconds until the token should be replaced; never for a fixed one. */
  due() {
    return typeof this.source === 'string' ? Infinity : this.#renew_ms - this.#now()
  }

  /** A node did not take it. */
  drop() {
    this.wasWithdrawn = this.#expiry_ms - this.#now() > CLOCK_ERROR_MS
    this.#token = ''
  }

  #now() {
    return Date.now() + this.ahead_ms
  }
}
