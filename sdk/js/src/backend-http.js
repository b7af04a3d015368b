// The backend client's HTTP transport. A failed request is retried at the next node until its deadline. Retries are
// safe because every request that creates something has an idempotency key, its `client_id`.

import { sendText } from './backend-node.js'
import { pause } from './backoff.js'
import { base } from './connection.js'
import { closed, lost, RoostError } from './errors.js'
import { HttpError, track, unlessAborted } from './http.js'
import { web } from './platform.js'
import { Tokens } from './token.js'

/**
 * @typedef {import('./http.js').Init} Init
 * @typedef {Record<string, string | number | boolean | null | undefined>} Query
 * @typedef {object} Call
 * @property {object} [body]
 * @property {Query} [query]
 * @property {Record<string, string>} [headers]
 * @property {number} [wait_ms] the long-poll duration, sent as `wait`
 * @property {AbortSignal} [signal]
 */

/**
 * The part of a `Response` that `readText` and `HttpError` read.
 * @typedef {object} Reply
 * @property {boolean} ok
 * @property {number} status
 * @property {Pick<Headers, 'get'>} headers
 * @property {{ getReader(): { read(): Promise<{ done: true, value?: unknown } | { done?: false, value: Uint8Array }> } } | null} body
 */

/**
 * Sends one request, and resolves when the response headers arrive. `fetch` is such a function.
 * @template Body
 * @template {Reply} R
 * @typedef {(url: string, request: { method?: string, headers: Record<string, string>, body?: Body, redirect: 'manual', signal: AbortSignal }) => Promise<R>} Send
 */

/** @template {Reply} R @typedef {Omit<import('./http.js').Exchange, 'response'> & { response: R }} Exchange */

/** Inactivity timeouts before failing over to the next node, for API calls and for transfers, in milliseconds. */
const [RESPONSE_MS, STALL_MS] = [5_000, 10_000]
/** The backoff doubles this many times, up to about three seconds. */
const DOUBLINGS = 5
/** The longest response that is read, except a file or an export. */
const MAX_RESPONSE_BYTES = 16 << 20
/** Error codes after which the request may still have taken effect. */
const OUTCOME_UNKNOWN = ['lost', 'deadline_exceeded', 'internal']

/** Builds an API path, percent-encoding each segment. @param {(string | number)[]} parts */
export function path(...parts) {
  for (const part of parts) {
    // `fetch` resolves dot segments, so the request would reach another route.
    if (!['string', 'number'].includes(typeof part) || /^\.{0,2}$/.test(String(part)))
      throw new RoostError('bad_request', `${JSON.stringify(part)} cannot be an ID in a URL`)
  }
  return `/v1/${parts.map(encodeURIComponent).join('/')}`
}

/** @param {string} path @param {Query} [query] */
export function withQuery(path, query = {}) {
  const params = Object.entries(query).flatMap(([name, value]) =>
    value == null ? [] : [[name, String(value)]],
  )
  return params.length ? `${path}${path.includes('?') ? '&' : '?'}${new URLSearchParams(params)}` : path
}

/** The error for a 2xx response that is not valid for the Roost API. */
export const badResponse = () => new RoostError('bad_response', 'the response is not from the Roost API')

/** @param {string} text @returns {any} */
export function parse(text) {
  try {
    return text ? JSON.parse(text) : {}
  } catch {
    throw badResponse()
  }
}

/** Reads a response's body, and releases the connection. @param {Exchange<Reply>} exchange @param {number} [limit] in bytes */
export async function readText({ response, within, end }, limit = MAX_RESPONSE_BYTES) {
  const [reader, decoder] = [response.body?.getReader(), new TextDecoder()]
  let [text, bytes] = ['', 0]
  try {
    while (reader) {
      const { done, value } = await within(reader.read())
      if (done) break
      bytes += value.length
      if (bytes > limit) throw new RoostError('too_large', `the response has more than ${limit} bytes`)
      text += decoder.decode(value, { stream: true })
    }
    return text + decoder.decode()
  } finally {
    end()
  }
}

/** Sends requests with failover and retries. Unlike `Http` in http.js, it stops retrying at a deadline. */
export class Transport {
  platform = web
  #tokens
  #renewable
  #timeout_ms
  /** For API calls. @type {Send<string, Reply>} */
  #sendText
  /** For all other requests. @type {Send<BodyInit, Response>} */
  #fetch
  #closed = false
  /** In-flight requests and backoff sleeps, which `close` aborts. @type {Set<AbortController>} */
  #running = new Set()

  /** @param {import('./backend-types.js').BackendOptions} options */
  constructor({ nodes, token, timeout_ms = 30_000, fetch }) {
    /** The nodes' URLs. */
    this.nodes = [...new Set([nodes].flat().map(base))]
    if (!this.nodes.length) throw new TypeError('`nodes` needs at least one address')
    if (!token) throw new TypeError('`token` is required: see `roost token NAME --backend`')
    /** The URL of the node that is in use. */
    this.node = this.nodes[0]
    this.#renewable = typeof token !== 'string'
    this.#tokens = new Tokens(typeof token === 'string' ? token.trim() : async () => (await token()).trim())
    this.#timeout_ms = timeout_ms
    this.#sendText = fetch ?? sendText
    this.#fetch = fetch ?? ((url, request) => globalThis.fetch(url, request))
  }

  /** Fails all requests, now and later. */
  close() {
    this.#closed = true
    for (const controller of this.#running) controller.abort(closed())
  }

  /**
   * Sends a request with retries, and returns its JSON response.
   * @param {string} method @param {string} path @param {Call} [call] @returns {Promise<any>}
   */
  async call(method, path, { body, query, headers, wait_ms = 0, signal } = {}) {
    const init = {
      method,
      headers: {
        accept: 'application/json',
        ...(body && { 'content-type': 'application/json' }),
        ...headers,
      },
      body: body && JSON.stringify(body),
    }
    const end_ms = performance.now() + this.#timeout_ms + wait_ms
    const pollEnd_ms = performance.now() + wait_ms
    let isOutcomeUnknown = false
    const attempt = async () => {
      // A retried long poll waits only for the remaining time.
      const wait_s = Math.max(0, Math.ceil((pollEnd_ms - performance.now()) / 1_000))
      const target = withQuery(path, wait_s ? { ...query, wait: `${wait_s}s` } : query)
      const idle_ms = Math.min(RESPONSE_MS + wait_s * 1_000, Math.max(10, end_ms - performance.now()))
      try {
        return parse(await readText(await this.#exchange(this.#sendText, target, init, signal, { idle_ms })))
      } catch (error) {
        if (!(error instanceof RoostError)) throw error
        // An earlier attempt, whose outcome was unknown, deleted the resource.
        if (isOutcomeUnknown && method === 'DELETE' && error.code === 'not_found') return {}
        isOutcomeUnknown ||= OUTCOME_UNKNOWN.includes(error.code)
        throw error
      }
    }
    return this.persist(attempt, signal, undefined, end_ms)
  }

  /** One node's JSON response, without retries. @param {string} node @param {string} path */
  async readAt(node, path) {
    return parse(
      await readText(await this.#exchange(this.#fetch, path, {}, undefined, { node, idle_ms: RESPONSE_MS })),
    )
  }

  /**
   * Makes one attempt, and reads the whole response.
   * @param {string} path @param {Init} init @param {AbortSignal} [signal]
   */
  async once(path, init, signal) {
    const exchange = await this.open(path, init, signal)
    return { headers: exchange.response.headers, body: await readText(exchange) }
  }

  /**
   * Makes one attempt, and resolves when the response headers arrive.
   * @param {string} path @param {Init} init @param {AbortSignal} [signal]
   */
  open(path, init, signal) {
    return this.#exchange(this.#fetch, path, init, signal)
  }

  /**
   * @template Body
   * @template {Reply} R
   * @param {Send<Body, R>} send
   * @param {string} path
   * @param {Omit<Init, 'body'> & { body?: Body }} init
   * @param {AbortSignal} [signal]
   * @param {{ node?: string, idle_ms?: number }} [options]
   * @returns {Promise<Exchange<R>>}
   */
  async #exchange(send, path, init, signal, options = {}) {
    const { node = this.node, idle_ms = Math.min(STALL_MS, this.#timeout_ms) } = options
    const { controller, end } = this.#begin(signal)
    /** @type {Exchange<R>['within']} */
    const within = async (step) => {
      const timer = setTimeout(() => controller.abort(new Error('no response')), idle_ms)
      try {
        return await unlessAborted(step, controller.signal)
      } catch (error) {
        this.#throwIfStopped(signal)
        this.#failOver(node)
        const { message, cause } = /** @type {Error} */ (error)
        throw lost(`${node}: ${(cause instanceof Error && cause.message) || message}`)
      } finally {
        clearTimeout(timer)
      }
    }
    try {
      const token = await unlessAborted(this.#tokens.get(), controller.signal)
      const headers = { ...init.headers, authorization: `Bearer ${token}` }
      const request = send(node + path, { ...init, headers, redirect: 'manual', signal: controller.signal })
      const exchange = { response: await within(request), within, end }
      if (exchange.response.ok) return exchange
      const error = new HttpError(exchange.response, await readText(exchange))
      if (error.retry) this.#failOver(node)
      throw error
    } catch (error) {
      end()
      throw error
    }
  }

  /**
   * Retries `attempt` after retryable errors, with backoff, until `end_ms`.
   * @template T
   * @param {() => Promise<T>} attempt
   * @param {AbortSignal} [signal]
   * @param {(error: RoostError) => void} [onRetry] called before each pause
   * @param {number} [end_ms] by `performance.now()`
   * @returns {Promise<T>}
   */
  async persist(attempt, signal, onRetry, end_ms = performance.now() + this.#timeout_ms) {
    let [failures, pauses, renewed] = [0, 0, false]
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        this.#throwIfStopped(signal)
        if (!(error instanceof RoostError)) throw error
        if (error.code === 'unauthorized') {
          this.#tokens.drop()
          if (renewed || !this.#renewable) throw error
          renewed = true
          continue
        }
        if (!error.retry) throw error
        // A long outage may outlast the new token too.
        renewed = false
        const isLost = error.code === 'lost'
        const hasUntried = isLost && ++failures % this.nodes.length > 0
        const wait_ms = hasUntried ? 0 : pause(Math.min(pauses++, DOUBLINGS), error.retry_after_ms)
        if (performance.now() + wait_ms >= end_ms)
          throw isLost
            ? new RoostError('unreachable', `no node answered in time: ${error.message}`, { retry: true })
            : error
        onRetry?.(error)
        await this.#sleep(wait_ms, signal)
      }
    }
  }

  /** @param {AbortSignal} [signal] */
  #throwIfStopped(signal) {
    signal?.throwIfAborted()
    if (this.#closed) throw closed()
  }

  /** Registers an operation that `signal` or `close` can abort. @param {AbortSignal} [signal] */
  #begin(signal) {
    this.#throwIfStopped(signal)
    return track(this.#running, signal)
  }

  /** @param {number} ms @param {AbortSignal} [signal] */
  async #sleep(ms, signal) {
    const { controller, end } = this.#begin(signal)
    const timer = setTimeout(end, ms)
    await new Promise((resolve) => controller.signal.addEventListener('abort', resolve))
    clearTimeout(timer)
    end()
  }

  /** Fails over to the next node, unless a concurrent request already has. @param {string} failed */
  #failOver(failed) {
    if (this.node === failed) this.node = this.nodes[(this.nodes.indexOf(failed) + 1) % this.nodes.length]
  }
}
