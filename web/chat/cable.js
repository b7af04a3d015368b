// A person's network cable: pulled out, it really closes the connections, and lets none through until it is
// back. The browser's own offline switch leaves open WebSockets alone.

export class Cable {
  /** @type {Set<WebSocket>} */
  #sockets = new Set()
  /** Ends the requests that are under way. */
  #requests = new AbortController()
  out = false

  constructor() {
    const cable = this
    /** What the SDK takes in the place of the browser's own class. */
    this.WebSocket = class extends WebSocket {
      /** @param {string | URL} url @param {string | string[]} [protocols] */
      constructor(url, protocols) {
        if (cable.out) throw new Error('the cable is out')
        super(url, protocols)
        cable.#sockets.add(this)
        this.addEventListener('close', () => cable.#sockets.delete(this))
      }
    }
  }

  /** What the SDK takes in the place of the browser's own function. @param {string} url @param {RequestInit} init */
  fetch = (url, init) =>
    fetch(url, {
      ...init,
      signal: AbortSignal.any([this.#requests.signal, ...(init.signal ? [init.signal] : [])]),
    })

  pull() {
    this.out = true
    this.#requests.abort()
    for (const socket of this.#sockets) socket.close()
  }

  plug() {
    this.out = false
    this.#requests = new AbortController()
    // What the browser says when its network is back: who waits for the next try begins at once.
    dispatchEvent(new Event('online'))
  }
}
