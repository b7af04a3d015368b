// Minimal `WebSocket`, `fetch` and `AbortController` polyfills for WeChat mini programs, on top of the `wx` API.

/// <reference path="../wx.d.ts" />

import { decode } from './mobile.js'

/** The handshake timeout. WeChat allows five sockets, and an abandoned one counts until its handshake ends. */
const HANDSHAKE_MS = 10_000

export class Socket {
  readyState = 0
  /** @type {(() => void) | null} */
  onopen = null
  /** @type {((event: { reason?: string }) => void) | null} */
  onclose = null
  /** @type {((event: { data: string | ArrayBuffer }) => void) | null} */
  onmessage = null
  #task

  /** @param {string} url @param {string} protocol */
  constructor(url, protocol) {
    // Deferred, since `connectSocket` may fail before the caller has set `onclose`.
    const fail = (/** @type {{ errMsg: string }} */ { errMsg }) =>
      Promise.resolve().then(() => this.#onClosed(errMsg))
    this.#task = wx.connectSocket({
      url,
      protocols: [protocol],
      tcpNoDelay: true,
      timeout: HANDSHAKE_MS,
      fail,
    })
    this.#task?.onOpen(() => {
      // A `close` during the handshake may have failed, so repeat it.
      if (this.readyState) return this.close()
      this.readyState = 1
      this.onopen?.()
    })
    this.#task?.onMessage((event) => this.readyState === 1 && this.onmessage?.(event))
    this.#task?.onClose(({ reason }) => this.#onClosed(reason))
    // An error is not always followed by a close event.
    this.#task?.onError(({ errMsg }) => this.#onClosed(errMsg))
  }

  /** @param {string} data */
  send(data) {
    this.#task.send({ data, fail: ({ errMsg }) => this.#onClosed(errMsg) })
  }

  close() {
    this.readyState = Math.max(this.readyState, 2)
    this.#task?.close({ code: 1000, fail() {} })
  }

  /** @param {string} [reason] */
  #onClosed(reason) {
    if (this.readyState === 3) return
    this.readyState = 3
    this.onclose?.({ reason })
  }
}

/**
 * Resolves when all of the response has arrived.
 * @param {string} url
 * @param {{ method?: string, headers?: Record<string, string>, body?: string | ArrayBuffer, signal?: AbortSignal }} init
 */
export const request = (url, { method = 'GET', headers, body, signal }) =>
  new Promise((resolve, reject) => {
    const abort = () => task?.abort()
    signal?.addEventListener('abort', abort)
    // `wx.request` has no PATCH.
    const isPatch = method === 'PATCH'
    const task = wx.request({
      url,
      method: /** @type {'GET' | 'HEAD' | 'POST' | 'DELETE'} */ (isPatch ? 'POST' : method),
      header: { ...headers, ...(isPatch && { 'x-http-method-override': method }) },
      data: body,
      dataType: 'other',
      responseType: 'arraybuffer',
      success({ statusCode: status, header, data }) {
        const received = new Map(
          Object.entries(header).map(([name, value]) => [name.toLowerCase(), String(value)]),
        )
        const bytes = data ? /** @type {ArrayBuffer} */ (data) : new ArrayBuffer(0)
        resolve({
          status,
          ok: status >= 200 && status < 300,
          headers: { get: (/** @type {string} */ name) => received.get(name) ?? null },
          arrayBuffer: async () => bytes,
          text: async () => decode(new Uint8Array(bytes)),
        })
      },
      fail: ({ errMsg }) => reject(new Error(errMsg)),
      complete: () => signal?.removeEventListener('abort', abort),
    })
  })

/** Cancels an upload or download. Mini programs have no built-in `AbortController`. */
export class AbortController {
  /** @type {Set<() => void>} */
  #listeners = new Set()
  /** @type {AbortSignal} */
  signal = /** @type {any} */ ({
    aborted: false,
    addEventListener: (/** @type {'abort'} */ _, /** @type {() => void} */ listener) =>
      this.#listeners.add(listener),
    removeEventListener: (/** @type {'abort'} */ _, /** @type {() => void} */ listener) =>
      this.#listeners.delete(listener),
  })

  /** @param {unknown} [reason] what the transfer rejects with; by default an error with the name `AbortError` */
  abort(reason) {
    if (this.signal.aborted) return
    Object.assign(this.signal, { aborted: true, reason })
    for (const listener of [...this.#listeners]) listener()
  }
}
