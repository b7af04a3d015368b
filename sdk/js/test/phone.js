// A device for tests on real nodes: its network can be cut or stalled, and it can be reloaded.

import { Roost } from '../src/index.js'
import { until } from './cluster.js'
import { FailingStore, pageOf } from './stores.js'

/**
 * The runtime that hosts the client.
 * @typedef {object} Host
 * @property {(options: import('../src/roost.js').Options) => Roost} start
 * @property {(roost: Roost) => Promise<void>} stop
 * @property {(fails: FailingStore['fails']) => void} [fail] makes its own storage full, or frees it
 * @property {(network: Phone['network']) => void} [network] called on each network change
 */

/** @type {Host} */
const NODE = { start: (options) => new Roost(options), stop: (roost) => roost.close() }

/**
 * Pages that share the phone's store. A page leaves without closing its client.
 * @param {boolean} hasTabs @returns {Host}
 */
export function pages(hasTabs) {
  /** @type {WeakMap<Roost, ReturnType<typeof pageOf>>} */
  const stores = new WeakMap()
  return {
    start(options) {
      const store = pageOf(/** @type {FailingStore} */ (options.store), hasTabs)
      const roost = new Roost({ ...options, store })
      stores.set(roost, store)
      return roost
    },
    async stop(roost) {
      stores.get(roost)?.leave()
      // This only ends its timers and its socket, since the store no longer answers.
      roost.close()
    },
  }
}

export class Phone {
  store = new FailingStore()
  /** A stalled network delivers requests, but holds back the node's frames. @type {'up' | 'stalled' | 'down'} */
  network = 'up'
  /** Called with each request and its connection's start time. @type {(request: Record<string, any>, since: number) => void} */
  onrequest = () => {}
  /** Whether the queue's pushes are lost on their way. */
  dropsItems = false
  /** @type {Set<WebSocket>} */
  #sockets = new Set()
  /** @type {(() => void)[]} */
  #held = []

  /** @param {import('../src/roost.js').Options} options @param {Host} [host] */
  constructor(options, host = NODE) {
    this.host = host
    const phone = this
    class Socket extends WebSocket {
      #since = Date.now()

      /** @param {string | URL} url @param {string | string[]} [protocol] */
      constructor(url, protocol) {
        if (phone.network === 'down') throw new Error('no network')
        super(url, protocol)
        phone.#sockets.add(this)
        // A plain property, which only the listener below calls.
        Object.defineProperty(this, 'onmessage', { value: null, writable: true })
        this.addEventListener('message', (event) => {
          if (phone.dropsItems && event.data.startsWith('{"items"')) return
          if (phone.network === 'up') this.onmessage?.(event)
          else phone.#held.push(() => this.onmessage?.(event))
        })
      }

      /** @override @param {string} text */
      send(text) {
        phone.onrequest(JSON.parse(text), this.#since)
        super.send(text)
      }
    }
    this.options = { ...options, store: this.store, WebSocket: Socket }
    this.roost = this.host.start(this.options)
  }

  /** @param {Phone['network']} network */
  use(network) {
    this.network = network
    this.host.network?.(network)
    if (network === 'up') for (const deliver of this.#held.splice(0)) deliver()
    if (network !== 'down') return
    this.#held = []
    for (const socket of this.#sockets) socket.close()
    this.#sockets.clear()
  }

  online() {
    this.use('up')
    const status = () => this.roost.status.value
    return until('a connection', () => status().state === 'online').catch(({ message }) => {
      throw new Error(`${message}: ${JSON.stringify(status())}`)
    })
  }

  /** Closes the application, and opens it again with what it had stored. */
  async reload() {
    await this.host.stop(this.roost)
    this.roost = this.host.start(this.options)
  }
}
