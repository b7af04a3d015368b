// The client's HTTP transport for files: node selection, failover, inactivity timeouts and retries.

import { pause } from './backoff.js'
import { PROBE_MS } from './connection.js'
import { lost, RoostError } from './errors.js'

/**
 * @typedef {{ method?: string, headers?: Record<string, string>, body?: BodyInit }} Init
 * @typedef {object} Exchange a response whose body is still to be read
 * @property {Response} response
 * @property {<T>(step: Promise<T>) => Promise<T>} within fails with `lost` if the step fails or takes too long
 * @property {() => void} end frees the connection
 */

/** The inactivity timeout. It is longer than a node takes to report that it has no quorum. */
const IDLE_TIMEOUT_MS = 20_000

/**
 * Error codes by HTTP status, for responses without an error body: those to `HEAD`, and those from a proxy.
 * @type {Record<number, string>}
 */
const CODES = {
  401: 'unauthorized',
  403: 'forbidden',
  404: 'not_found',
  408: 'deadline_exceeded',
  413: 'too_large',
  429: 'rate_limited',
}

/** A response with an error status. */
export class HttpError extends RoostError {
  /** @param {{ status: number, headers: Pick<Headers, 'get'> }} response @param {string} body */
  constructor({ status, headers }, body) {
    const { code, message, retry, retry_after_ms, reason, values } = errorIn(body)
    super(
      code ?? CODES[status] ?? (status < 500 ? 'bad_request' : 'not_available'),
      message ?? `HTTP ${status}`,
      {
        retry: retry ?? (status >= 500 || status === 408 || status === 429),
        retry_after_ms: retry_after_ms ?? (Number(headers.get('retry-after')) * 1_000 || 0),
        reason,
        values,
      },
    )
    this.status = status
  }
}

/** @param {string} body @returns {Partial<RoostError>} */
function errorIn(body) {
  try {
    return JSON.parse(body).error ?? {}
  } catch {
    return {}
  }
}

/** Why a finished request's signal is aborted. It is shared, since each default reason captures a stack trace. */
const ENDED = Object.assign(new Error('the operation was aborted'), { name: 'AbortError' })

/** Why a signal was aborted; React Native's signals do not say. @param {AbortSignal} [signal] */
const reasonOf = (signal) =>
  signal?.reason ?? Object.assign(new Error('the operation was aborted'), { name: 'AbortError' })

/** @param {AbortSignal} [signal] */
export function throwIfAborted(signal) {
  if (signal?.aborted) throw reasonOf(signal)
}

/**
 * Settles as the promise does, or rejects as soon as the signal is aborted.
 * @template T
 * @param {Promise<T>} promise
 * @param {AbortSignal} [signal]
 * @returns {Promise<T>}
 */
export const unlessAborted = (promise, signal) =>
  new Promise((resolve, reject) => {
    const abort = () => reject(reasonOf(signal))
    if (signal?.aborted) abort()
    signal?.addEventListener('abort', abort)
    promise.then(resolve, reject).finally(() => signal?.removeEventListener('abort', abort))
  })

export class Http {
  #device
  #node
  /** In-flight requests and backoff sleeps, which `close` aborts. @type {Set<AbortController>} */
  #running = new Set()
  /**
   * Callbacks for when the WebSocket reconnects. They end backoff sleeps and shorten running timeouts.
   * @type {Set<() => void>}
   */
  #wakers = new Set()
  /** Why the client was closed. @type {RoostError | undefined} */
  #closed

  /** @param {import('./device.js').Device} device */
  constructor(device) {
    this.#device = device
    this.platform = device.platform
    this.#node = device.nodes[0]
  }

  /** A path's URL at the node that is in use. @param {string} path */
  url(path) {
    return this.platform.base(this.#node) + path
  }

  /**
   * Switches to the node that serves the WebSocket, and retries waiting requests immediately.
   * @param {string} [node]
   */
  follow(node = '') {
    if (this.#device.nodes.includes(node)) this.#node = node
    for (const wake of this.#wakers) wake()
  }

  /** Fails all requests, now and later. @param {RoostError} why */
  close(why) {
    this.#closed = why
    for (const controller of this.#running) controller.abort(why)
  }

  /**
   * Makes one attempt, and resolves when the response headers arrive.
   * @param {string} path @param {Init} init @param {AbortSignal} [signal] @returns {Promise<Exchange>}
   */
  async open(path, init, signal) {
    const { tokens, options } = this.#device
    const { fetch = this.platform.fetch ?? globalThis.fetch } = options
    const { controller, end } = this.#begin(signal)
    let node = this.#node
    /** @type {Exchange['within']} */
    const within = async (step) => {
      const giveUp = () => controller.abort(new Error('no answer'))
      let timer = setTimeout(giveUp, IDLE_TIMEOUT_MS)
      // After a reconnect, this request's socket may belong to the previous network, so time out sooner.
      const hurry = () => {
        this.#wakers.delete(hurry)
        clearTimeout(timer)
        timer = setTimeout(giveUp, PROBE_MS)
      }
      this.#wakers.add(hurry)
      try {
        return await unlessAborted(step, controller.signal)
      } catch (error) {
        this.#check(signal)
        this.#failOver(node)
        throw lost(`${node}: ${/** @type {Error} */ (error).message}`)
      } finally {
        this.#wakers.delete(hurry)
        clearTimeout(timer)
      }
    }
    try {
      const headers = {
        ...init.headers,
        authorization: `Bearer ${await unlessAborted(this.#token(), controller.signal)}`,
      }
      node = this.#node
      const response = await within(
        fetch(this.platform.base(node) + path, { ...init, headers, signal: controller.signal }),
      )
      if (response.ok) return { response, within, end }
      const error = new HttpError(response, await within(response.text()))
      if (error.code === 'unauthorized') {
        tokens.drop()
        error.retry = typeof options.token !== 'string'
      } else if (error.retry && error.code !== 'rate_limited') this.#failOver(node)
      throw error
    } catch (error) {
      end()
      throw error
    }
  }

  /**
   * Makes one attempt, and reads the whole response.
   * @param {string} path @param {Init} init @param {AbortSignal} [signal]
   */
  async once(path, init, signal) {
    const { response, within, end } = await this.open(path, init, signal)
    return { headers: response.headers, body: await within(response.text()).finally(end) }
  }

  /**
   * Retries `attempt` after retryable errors, with backoff and no deadline.
   * @template T
   * @param {() => Promise<T>} attempt
   * @param {AbortSignal} [signal]
   * @param {(error: RoostError) => void} [failed] called before each pause
   * @returns {Promise<T>}
   */
  async persist(attempt, signal, failed) {
    const { effort } = this.#device
    effort.renew()
    for (let tries = 0; ; tries++) {
      try {
        const result = await attempt()
        effort.renew()
        return result
      } catch (error) {
        this.#check(signal)
        if (!(error instanceof RoostError && error.retry)) throw error
        failed?.(error)
        await this.#sleep(effort.isSpent ? Infinity : pause(tries, error.retry_after_ms), signal)
      }
    }
  }

  async #token() {
    await this.#device.ready
    return this.#device.tokens.get().catch((error) => {
      throw new RoostError('unauthorized', error?.message ?? String(error), { retry: true })
    })
  }

  /** @param {AbortSignal} [signal] */
  #check(signal) {
    throwIfAborted(signal)
    if (this.#closed) throw this.#closed
  }

  /** Registers an operation that `signal` or `close` can abort. @param {AbortSignal} [signal] */
  #begin(signal) {
    this.#check(signal)
    return track(this.#running, signal, this.platform.abortController())
  }

  /** @param {number} ms @param {AbortSignal} [signal] */
  async #sleep(ms, signal) {
    const { controller, end } = this.#begin(signal)
    const timer = ms < Infinity ? setTimeout(end, ms) : undefined
    this.#wakers.add(end)
    await new Promise((resolve) => controller.signal.addEventListener('abort', resolve))
    this.#wakers.delete(end)
    clearTimeout(timer)
    end()
  }

  /** Fails over to the next node, unless a concurrent request already has. @param {string} failed */
  #failOver(failed) {
    const { nodes } = this.#device
    if (this.#node === failed) this.#node = nodes[(nodes.indexOf(failed) + 1) % nodes.length]
  }
}

/**
 * A controller that aborts with the signal, and is in `running` until `end` is called.
 * @param {Set<AbortController>} running @param {AbortSignal} [signal] @param {AbortController} [controller]
 */
export function track(running, signal, controller = new AbortController()) {
  const abort = () => controller.abort(signal?.reason)
  signal?.addEventListener('abort', abort)
  running.add(controller)
  const end = () => {
    signal?.removeEventListener('abort', abort)
    running.delete(controller)
    controller.abort(ENDED)
  }
  return { controller, end }
}
