// A device for tests on real nodes: its network can be cut or stalled, and it can be reloaded.

import { MemoryStore, Roost } from '../src/node.js'
import { NodeWebSocket } from '../src/node-websocket.js'
import { until } from './cluster.js'

/**
 * The runtime that hosts the client.
 * @typedef {object} Host
 * @property {(options: import('../src/roost.js').Options) => Roost} start
 * @property {(roost: Roost) => Promise<void>} stop
 * @property {(network: Phone['network']) => void} [network] called on each network change
 */

/** @type {Host} */
const NODE = { start: (options) => new Roost(options), stop: (roost) => roost.close() }

export class Phone {
  store = new MemoryStore()
  /** A stalled network delivers requests, but holds back the node's frames. @type {'up' | 'stalled' | 'down'} */
  network = 'up'
  /** Called with each request and its connection's start time. @type {(request: Record<string, any>, since: number) => void} */
  onrequest = () => {}
  /** Whether requests lose the fields that nodes up to 0.1.3 ignore. */
  hasOldNode = false
  /** @type {Set<NodeWebSocket>} */
  #sockets = new Set()
  /** @type {(() => void)[]} */
  #held = []

  /** @param {import('../src/roost.js').Options} options @param {Host} [host] */
  constructor(options, host = NODE) {
    this.host = host
    const phone = this
    /** @type {any} */
    const WebSocket = class extends NodeWebSocket {
      #since = Date.now()

      /** @param {string} url @param {string} protocol */
      constructor(url, protocol) {
        if (phone.network === 'down') throw new Error('no network')
        super(url, protocol)
        phone.#sockets.add(this)
        /** @type {NodeWebSocket['onmessage']} */
        let listener = null
        const receive = (/** @type {{ data: string }} */ event) =>
          phone.network === 'up' ? listener?.(event) : phone.#held.push(() => listener?.(event))
        Object.defineProperty(this, 'onmessage', { get: () => receive, set: (given) => (listener = given) })
      }

      /** @override @param {string} text */
      send(text) {
        phone.onrequest(JSON.parse(text), this.#since)
        super.send(phone.hasOldNode ? text.replace(/,"(times|max_backlog|logout_key)":\w+/g, '') : text)
      }
    }
    this.options = { ...options, store: this.store, WebSocket }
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
