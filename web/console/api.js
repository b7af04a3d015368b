// The admin console's HTTP client: adds the admin token, fails over between nodes, and throws errors with a code.
//
//   const api = new Api(session)
//   await api.get('/v1/users/bob/devices')
//   await api.change('DELETE', path`/v1/conversations/${id}/members/${user}`)
//
// Without a quorum, reads ask for one node's local state, and fail soon if the node cannot give that either.
// A proxy may pass each request to another node, so a request that fails at the only address is repeated there.

import { ownUrl } from '../shared/address.js'

/** The timeout of a read at one node. */
const READ_TIMEOUT_MS = 6_000
/** The same without a quorum, for which some reads would wait. */
const LOCAL_TIMEOUT_MS = 2_000
/** Longer than the ten seconds after which a node itself reports that a write has no quorum. */
const WRITE_TIMEOUT_MS = 12_000
/** The error codes for a missing quorum or a timeout. */
const UNAVAILABLE_CODES = ['not_available', 'no_answer', 'deadline_exceeded']
/** The maximum attempts to update a setting that others change concurrently. */
const MERGE_ATTEMPTS = 10
/** The maximum attempts at an address that several nodes share. */
const SHARED_ATTEMPTS = 3

/** The `ETag` of the last response, which the next request sends as `If-Match`. @typedef {{ value?: string | null }} Tag */
/**
 * @typedef {{
 *   method?: string, body?: unknown, as?: 'json' | 'text' | 'blob', timeoutMs?: number, signal?: AbortSignal, tag?: Tag,
 * }} Options `timeoutMs` does not limit the body of a blob
 */

export class ApiError extends Error {
  /** @param {string} code @param {string} message @param {number} [status] @param {string} [reason] */
  constructor(code, message, status = 0, reason) {
    super(message)
    this.name = 'ApiError'
    this.code = code
    this.status = status
    this.reason = reason
  }
}

/**
 * A template tag that percent-encodes the IDs in a path.
 * @param {TemplateStringsArray} texts @param {(string | number)[]} ids
 */
export const path = (texts, ...ids) =>
  texts.map((text, index) => text + (index < ids.length ? encodeURIComponent(ids[index]) : '')).join('')

/** @param {unknown} error */
export const isNotFound = (error) => error instanceof ApiError && error.status === 404

export class Api {
  /** The nodes' origins in the order to try. The empty one is this page's own address. @type {string[]} */
  #origins
  /** It is aborted while the cluster has no quorum, which ends the reads that wait for one. */
  #quorum = new AbortController()
  /** @type {Omit<Reach, 'isAvailable'>} */
  #reach = { isHeard: false, isShared: false, unreachable: new Set() }

  /**
   * @param {{ token: string, nodes: string[] }} session
   * @param {(error: ApiError) => void} [onTokenRefused]
   */
  constructor({ token, nodes }, onTokenRefused = () => {}) {
    this.token = token
    this.onTokenRefused = onTokenRefused
    const others = nodes.filter((node) => node.split('/')[0] !== location.host)
    this.#origins = ['', ...others.map((node) => ownUrl('', node))]
    this.#reach.isShared = !others.length
  }

  /** Forgets the token. Later requests are never sent or answered, which ends all polling. */
  close() {
    this.token = ''
  }

  /** The origins that the session names, besides this page's own. Behind a proxy there are none. */
  get otherOrigins() {
    return this.#origins.filter(Boolean)
  }

  /**
   * @typedef {object} Reach
   * @property {boolean} isAvailable whether the cluster has a quorum. Without one, a node takes ten seconds to refuse.
   * @property {boolean} isHeard whether any node answers
   * @property {boolean} isShared whether several nodes share this page's address
   * @property {Set<string>} unreachable the origins to try last
   */

  /** Tells the client what the monitor has seen. @param {Reach} reach */
  steer({ isAvailable, ...reach }) {
    this.#reach = reach
    if (!isAvailable) this.#quorum.abort()
    else if (this.#quorum.signal.aborted) this.#quorum = new AbortController()
  }

  /** The address of a path at the node that answered last. @param {string} path */
  address(path) {
    return (this.#origins[0] || ownUrl()) + path
  }

  /** @param {string} path @returns {Promise<any>} */
  get(path) {
    const local = `${path}${path.includes('?') ? '&' : '?'}local=true`
    return this.#read((options) => this.#request(options.signal ? path : local, options))
  }

  /** A read that has a body. @param {string} path @param {object} body @returns {Promise<any>} */
  query(path, body) {
    return this.#read((options) =>
      this.#request(path, { ...options, method: 'POST', body: { ...body, local: !options.signal } }),
    )
  }

  /** @param {(options: Options) => Promise<unknown>} send without a signal, it reads local state */
  async #read(send) {
    const { signal } = this.#quorum
    try {
      if (!signal.aborted) return await send({ signal })
    } catch (error) {
      if (!(error instanceof ApiError) || !UNAVAILABLE_CODES.includes(error.code)) throw error
    }
    return send({ timeoutMs: this.#quorum.signal.aborted ? LOCAL_TIMEOUT_MS : READ_TIMEOUT_MS })
  }

  /** @param {string} path @param {AbortSignal} signal @returns {Promise<Blob>} */
  download(path, signal) {
    return this.#request(path, { as: 'blob', timeoutMs: WRITE_TIMEOUT_MS, signal })
  }

  /**
   * Sends a write. All of the console's writes are safe to retry.
   * @param {'POST' | 'PUT' | 'PATCH' | 'DELETE'} method @param {string} path @param {unknown} [body] @returns {Promise<any>}
   */
  change(method, path, body) {
    return this.#request(path, { method, body, timeoutMs: WRITE_TIMEOUT_MS })
  }

  /**
   * Updates some fields of a setting by compare-and-swap, which preserves concurrent changes to the others.
   * @param {string} path @param {object} fields @returns {Promise<any>}
   */
  async merge(path, fields) {
    for (let attempt = 1; ; attempt++) {
      const tag = {}
      const body = { ...(await this.#request(path, { tag })), ...fields }
      try {
        return await this.#request(path, { method: 'PUT', body, timeoutMs: WRITE_TIMEOUT_MS, tag })
      } catch (error) {
        if (!(error instanceof ApiError) || error.status !== 412 || attempt === MERGE_ATTEMPTS) throw error
      }
    }
  }

  /** The origins to try, in order. */
  #route() {
    const { isShared, unreachable } = this.#reach
    const rank = (/** @type {string} */ origin) => Number(unreachable.has(origin))
    const origins = [...this.#origins].sort((a, b) => rank(a) - rank(b))
    const repeats = isShared && !this.#quorum.signal.aborted ? SHARED_ATTEMPTS : 1
    return origins.flatMap((origin) => Array(origin ? 1 : repeats).fill(origin))
  }

  /** @param {string} path @param {Options} options */
  async #request(path, options) {
    // A browser resolves these segments, so the request would concern something else.
    if (/\/\.\.?(\/|\?|$)/.test(path.split('?')[0])) throw new ApiError('dot_id', path)
    /** @type {ApiError | undefined} */
    let failure
    for (const origin of this.#route()) {
      const { isHeard, unreachable } = this.#reach
      if (failure && (options.signal?.aborted || (unreachable.has(origin) && (failure.status || isHeard))))
        break
      try {
        const value = await this.at(origin, path, options)
        // The node that answers is asked first from now on.
        this.#origins = [origin, ...this.#origins.filter((other) => other !== origin)]
        return value
      } catch (error) {
        if (!(error instanceof ApiError)) throw error
        // An earlier attempt, whose outcome is unknown, deleted the resource.
        if (failure && options.method === 'DELETE' && error.status === 404) return {}
        if (error.status && error.status !== 503) throw error
        if (error.status || !failure) failure = error
      }
    }
    // A node that waits for a quorum is silent, but not down.
    const isWaiting = !failure?.status && this.#reach.isHeard && this.#quorum.signal.aborted
    throw isWaiting ? new ApiError('not_available', '') : failure
  }

  /**
   * One request to one address.
   * @param {string} origin empty for this page's own @param {string} path @param {Options} [options]
   */
  async at(
    origin,
    path,
    { method = 'GET', body, as = 'json', timeoutMs = READ_TIMEOUT_MS, signal, tag } = {},
  ) {
    if (!this.token) return new Promise(() => {})
    /** @type {Record<string, string>} */
    const headers = { Authorization: `Bearer ${this.token}` }
    if (body !== undefined) headers['Content-Type'] = 'application/json'
    if (tag?.value) headers['If-Match'] = tag.value
    const request = new AbortController()
    const abort = () => request.abort()
    const timer = setTimeout(abort, timeoutMs)
    signal?.addEventListener('abort', abort)
    let response
    let payload
    try {
      response = await fetch((origin || ownUrl()) + path, {
        method,
        headers,
        body: body === undefined ? undefined : JSON.stringify(body),
        signal: request.signal,
        cache: 'no-store',
      })
      if (response.ok && as === 'blob') clearTimeout(timer)
      payload = response.status === 204 ? {} : await response[response.ok ? as : 'json']()
    } catch {
      // A proxy's own error pages are not JSON.
      throw response?.status === 413 ? new ApiError('too_large', '', 413) : new ApiError('no_answer', '')
    } finally {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
    }
    if (response.ok && tag) tag.value = response.headers.get('ETag')
    if (response.ok) return payload
    const { code = 'internal', message = '', reason } = payload?.error ?? {}
    const error = new ApiError(code, message, response.status, reason)
    if (response.status === 401) this.onTokenRefused(error)
    throw error
  }
}
