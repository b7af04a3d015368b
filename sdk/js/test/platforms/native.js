// Simulates the native side of a phone: its storage, files, network and timers.

import { request } from 'node:http'
import { buffer } from 'node:stream/consumers'

/**
 * @typedef {{ url: string, method: string, headers: Record<string, string>, body?: Buffer }} Sent
 * @typedef {{ status: number, headers: Record<string, string>, body: Buffer }} Received
 */

/** A key-value storage with WeChat's limits. It outlives the application. */
export class Disk {
  /** @type {Map<string, string>} */
  items = new Map()
  /** The file system, by path. @type {Map<string, Buffer>} */
  files = new Map()
  /** In bytes. */
  capacity = 10 * 2 ** 20
  /** How often a value was stored or removed. */
  writes = 0
  /** How often a value did not fit. */
  refusals = 0
  /** Called after each write. */
  onwrite = () => {}

  get bytes() {
    return [...this.items].reduce((sum, [key, value]) => sum + Buffer.byteLength(key + value), 0)
  }

  /** @param {string} key */
  getItem(key) {
    return this.items.get(key) ?? null
  }

  /** @param {string} key @param {string} value */
  setItem(key, value) {
    // Measured as WeChat may store it: as a JSON string.
    if (Buffer.byteLength(JSON.stringify(value)) > 2 ** 20) throw new Error('entry size limit reached')
    const old = this.items.get(key)
    const growth = Buffer.byteLength(key + value) - (old === undefined ? 0 : Buffer.byteLength(key + old))
    if (growth > 0 && this.bytes + growth > this.capacity) {
      this.refusals += 1
      throw new Error('exceed storage max size')
    }
    this.items.set(key, Buffer.from(value).toString())
    this.#written()
  }

  /** @param {string} key */
  removeItem(key) {
    this.items.delete(key)
    this.#written()
  }

  getAllKeys() {
    return [...this.items.keys()]
  }

  copy() {
    return Object.assign(new Disk(), { items: new Map(this.items), capacity: this.capacity })
  }

  #written() {
    this.writes += 1
    this.onwrite()
  }
}

export class Native {
  isAlive = true
  isInBackground = false

  /** The sockets that are open or opening. @type {Set<WebSocket>} */
  sockets = new Set()
  /**
   * Intercepts the application's HTTP requests.
   * @type {(sent: Sent, pass: () => Promise<Received>) => Promise<Received>}
   */
  via = (_, pass) => pass()
  /** @type {Record<'foreground' | 'background' | 'network', Set<(event?: any) => void>>} */
  listeners = { foreground: new Set(), background: new Set(), network: new Set() }
  /** @type {Map<number, NodeJS.Timeout>} */
  #timers = new Map()
  #lastTimer = 0
  /** @type {Set<import('node:http').ClientRequest>} */
  #requests = new Set()

  /** @param {Disk} disk @param {typeof WebSocket} Socket */
  constructor(disk, Socket) {
    this.disk = disk
    this.files = disk.files
    this.Socket = Socket
  }

  /** Timers with numbers for IDs, as on both platforms. */
  timers() {
    const start =
      (/** @type {boolean} */ repeats) =>
      (/** @type {() => void} */ call, ms = 0) => {
        const id = ++this.#lastTimer
        const fire = () => {
          if (!repeats) this.#timers.delete(id)
          call()
        }
        if (this.isAlive) this.#timers.set(id, repeats ? setInterval(fire, ms) : setTimeout(fire, ms))
        return id
      }
    const clear = (/** @type {number} */ id) => {
      clearTimeout(this.#timers.get(id))
      this.#timers.delete(id)
    }
    return { setTimeout: start(false), setInterval: start(true), clearTimeout: clear, clearInterval: clear }
  }

  /**
   * Does native work a little later, and reports its outcome; a killed application gets neither.
   * @template T
   * @param {() => T | Promise<T>} work @param {(result: T) => void} done @param {(error: Error) => void} failed
   */
  run(work, done, failed) {
    setImmediate(() => {
      if (!this.isAlive) return
      new Promise((resolve) => resolve(work())).then(
        (result) => this.isAlive && done(result),
        (error) => this.isAlive && failed(error),
      )
    })
  }

  /**
   * A WebSocket. As on phones, closing it does nothing before it is open.
   * @param {string} url @param {string} protocol
   * @param {{ open: () => void, message: (data: string) => void, close: () => void, fail: (why: string) => void }} on
   * @param {number} [timeout] for its handshake, in milliseconds
   */
  connect(url, protocol, on, timeout) {
    /** @type {WebSocket | undefined} */
    let open
    const begin = () => {
      const socket = new this.Socket(url, protocol)
      this.sockets.add(socket)
      if (timeout) setTimeout(() => open || socket.close(), timeout).unref()
      socket.onopen = () => {
        open = socket
        if (this.isAlive) on.open()
      }
      socket.onmessage = ({ data }) => this.isAlive && on.message(data)
      socket.onclose = () => {
        this.sockets.delete(socket)
        if (this.isAlive) open ? on.close() : on.fail('connection failed')
      }
    }
    this.run(
      begin,
      () => {},
      ({ message }) => on.fail(message),
    )
    return {
      isOpen: () => open?.readyState === 1,
      send: (/** @type {string} */ text) => open?.readyState === 1 && open.send(text),
      close: () => open?.readyState === 1 && open.close(),
    }
  }

  /** @param {Sent} sent @param {AbortSignal} signal @returns {Promise<Received>} */
  http(sent, signal) {
    return this.via(sent, async () => {
      const { url, method, headers, body } = sent
      /** @type {import('node:http').IncomingMessage} */
      const response = await new Promise((resolve, reject) => {
        const asked = request(url, { method, headers, signal, agent: false }, resolve).on('error', reject)
        this.#requests.add(asked.on('close', () => this.#requests.delete(asked)).end(body))
      })
      // Platforms differ in the case of names.
      const named = Object.entries(response.headers).map(([name, value]) => [
        name.toUpperCase(),
        String(value),
      ])
      return {
        status: response.statusCode ?? 0,
        headers: Object.fromEntries(named),
        body: await buffer(response),
      }
    })
  }

  /** @param {string} path */
  file(path) {
    const content = this.files.get(path)
    if (!content) throw new Error(`no such file or directory ${path}`)
    return content
  }

  /** @param {keyof Native['listeners']} event */
  emit(event) {
    if (event !== 'network') this.isInBackground = event === 'background'
    for (const listener of this.isAlive ? [...this.listeners[event]] : [])
      listener({ isConnected: true, networkType: 'wifi' })
  }

  /** Ends the application at once: nothing of it runs any more. */
  kill() {
    this.isAlive = false
    for (const asked of this.#requests) asked.destroy()
    for (const timer of this.#timers.values()) clearTimeout(timer)
    for (const socket of this.sockets) socket.close()
  }
}
