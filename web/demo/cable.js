// Simulates unplugging a demo user's network cable: closes the client's connections, and blocks new ones until it is
// plugged in again. The browser's own offline mode leaves open WebSockets connected.

export class Cable {
  /** @type {Set<WebSocket>} */
  #sockets = new Set()
  /** Aborts the in-flight requests. */
  #requests = new AbortController()
  isUnplugged = false

  constructor() {
    const cable = this
    /** Passed to the SDK in place of the browser's `WebSocket`. */
    this.WebSocket = class extends WebSocket {
      /** @param {string | URL} url @param {string | string[]} [protocols] */
      constructor(url, protocols) {
        if (cable.isUnplugged) throw new Error('the cable is out')
        super(url, protocols)
        cable.#sockets.add(this)
        this.addEventListener('close', () => cable.#sockets.delete(this))
      }
    }
  }

  /** Passed to the SDK in place of the browser's `fetch`. @param {string} url @param {RequestInit} init */
  fetch = (url, init) =>
    fetch(url, {
      ...init,
      signal: AbortSignal.any([this.#requests.signal, ...(init.signal ? [init.signal] : [])]),
    })

  unplug() {
    this.isUnplugged = true
    this.#requests.abort()
    for (const socket of this.#sockets) socket.close()
  }

  plug() {
    this.isUnplugged = false
    this.#requests = new AbortController()
    // The browser's `online` event makes the SDK skip its backoff and reconnect.
    dispatchEvent(new Event('online'))
  }
}
