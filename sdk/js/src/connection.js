// One WebSocket to one node: its handshake, requests with their answers, pushes, and whether the node still lives.

import { lost, RoostError, refused } from './errors.js'
import { MARKED } from './marks.js'
import { PATIENCE, Pulse } from './pulse.js'

/**
 * @typedef {import('./platform.js').Platform} Platform
 * @typedef {object} Asked
 * @property {string} operation
 * @property {number} at
 * @property {number} bytes
 * @property {(ok: any) => void} resolve
 * @property {(error: Error) => void} reject
 */

/** Answers in a row that say "not now" before another node is tried. */
const TROUBLE = 4

/** The longest envelope that a node reads; one that is longer ends the connection. */
const LONGEST = 1_048_576
/** The longest request that is not measured. */
const SHORT = 512
/** After a change of network, a socket that is silent for this many milliseconds is replaced. */
export const PROBE_MS = 2_000
/** How long a handshake may take if the link may be slow. */
const SLOW_HANDSHAKE_MS = 4_000

/** @param {string} node @param {string} [reason] */
const noAnswer = (node, reason) => lost(`no answer from ${node}${reason ? `: ${reason}` : ''}`)

export class Connection {
  /** @type {Map<number, Asked>} */
  #asked = new Map()
  #last = 0
  #buffered = 0
  #trouble = 0
  /** How many requests were granted. */
  answered = 0
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #probe
  #resolve = () => {}
  /** Why it ended. @type {Error | undefined} */
  why
  /** Whether its user has caught up, and is in no series of requests. */
  isSettled = () => false
  /** Gets each response that has a mark, before its caller does. @type {((response: object) => void) | undefined} */
  onMark
  /** @type {import('./log.js').Log | undefined} */
  log

  /**
   * @param {WebSocket} socket open
   * @param {Platform} platform
   * @param {number} patience how long a sign of life may take, in milliseconds
   * @param {(push: any) => void} pushed
   */
  constructor(socket, platform, patience, pushed) {
    this.socket = socket
    this.platform = platform
    this.pushed = pushed
    this.pulse = new Pulse(platform.now(), patience)
    /** Settles when the connection has ended. @type {Promise<void>} */
    this.ended = new Promise((resolve) => (this.#resolve = resolve))
    socket.onclose = () => this.end()
    socket.onmessage = ({ data }) => this.#heard(JSON.parse(data))
    this.#schedule()
  }

  /**
   * @param {string} node
   * @param {typeof WebSocket} Socket
   * @param {Platform} platform
   * @param {number} patience
   * @param {(push: any) => void} pushed
   * @param {Promise<unknown>} [abandoned] ends the attempt
   * @returns {Promise<Connection>}
   */
  static open(node, Socket, platform, patience, pushed, abandoned) {
    const socket = new Socket(`${platform.base(node).replace(/^http/, 'ws')}/v1/ws`, 'roost.v1.json')
    return new Promise((resolve, reject) => {
      const fail = (/** @type {{ reason?: string } | undefined} */ event) => {
        clearTimeout(timer)
        socket.onclose = null
        // On phones, closing a socket that is not open yet may do nothing.
        socket.onopen = () => socket.close()
        socket.close()
        reject(noAnswer(node, event?.reason))
      }
      const timer = setTimeout(fail, patience)
      abandoned?.then(() => socket.onclose === fail && fail(undefined))
      socket.onerror = () => {}
      socket.onclose = fail
      socket.onopen = () => {
        clearTimeout(timer)
        socket.onopen = null
        resolve(new Connection(socket, platform, patience, pushed))
      }
    })
  }

  /** Ends it from here. What was asked may have been done. @param {Error} [why] */
  end(why = lost('the connection was lost')) {
    this.why ??= why
    clearTimeout(this.#probe)
    clearTimeout(this.#timer)
    this.socket.onmessage = this.socket.onclose = null
    this.socket.close()
    for (const { reject } of this.#asked.values()) reject(lost(why.message))
    this.#asked.clear()
    this.#resolve()
  }

  /** @param {string} operation @param {object} [fields] @returns {Promise<any>} */
  request(operation, fields = {}) {
    return new Promise((resolve, reject) => {
      if (this.socket.readyState !== 1) return reject(this.why ?? lost('the connection was lost'))
      const id = ++this.#last
      const mark = this.onMark && MARKED.includes(operation) && { mark: true }
      const text = JSON.stringify({ id, [operation]: mark ? { ...fields, ...mark } : fields })
      const bytes = text.length > SHORT ? this.platform.encode(text).length : text.length
      if (bytes > LONGEST)
        return reject(new RoostError('too_large', 'the request is longer than a node reads'))
      this.#asked.set(id, { operation, at: this.platform.now(), bytes, resolve, reject })
      this.socket.send(text)
      if (this.#asked.size === 1) this.#schedule()
    })
  }

  /** Ends the connection unless something arrives soon, whatever time a slow link was allowed. @param {Error} why */
  probe(why) {
    if (this.why) return
    this.request('ping').catch(() => {})
    this.#probe ??= setTimeout(() => this.end(why), PROBE_MS)
  }

  /** Checks that the node is alive. Tabs that are not hidden call it for one whose timers are late. */
  look = () => {
    const now = this.platform.now()
    // What still leaves this machine shows that somebody takes it.
    const { bufferedAmount } = this.socket
    if (bufferedAmount < this.#buffered) this.pulse.heard(now)
    this.#buffered = bufferedAmount
    const open = [...this.#asked.values()]
    const longest = open.reduce((most, { bytes }) => Math.max(most, bytes), 0)
    const verdict = this.pulse.look(now, open[0]?.at ?? Infinity, longest)
    if (verdict === 'dead') return this.end(lost('the node is silent'))
    if (verdict === 'ping') this.request('ping').catch(() => {})
    this.#schedule()
  }

  #schedule() {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(this.look, this.pulse.next(this.#asked.size > 0))
  }

  /** @param {any} envelope */
  #heard(envelope) {
    const now = this.platform.now()
    this.pulse.heard(now)
    clearTimeout(this.#probe)
    this.#probe = undefined
    const asked = this.#asked.get(envelope.id)
    if (envelope.id === undefined) {
      if (envelope.closing) this.why = refused({ ...envelope.closing, retry: envelope.closing.reconnect })
      else this.pushed(envelope)
    } else if (asked) {
      this.#asked.delete(envelope.id)
      this.pulse.answered(now - asked.at)
      if (asked.operation !== 'ping')
        this.log?.add(asked.operation, envelope.error?.code ?? 'ok', Math.round(now - asked.at), 'ms')
      if (envelope.ok && MARKED.includes(asked.operation)) this.onMark?.(envelope.ok)
      if (envelope.error) asked.reject(refused(envelope.error))
      else asked.resolve(envelope.ok)
      this.answered += envelope.ok ? 1 : 0
      this.#trouble = envelope.error?.code === 'not_available' ? this.#trouble + 1 : 0
      if (this.#trouble === TROUBLE) this.end(lost('the node cannot serve now'))
    }
    if (!this.#asked.size && this.isSettled()) this.pulse.relax(now)
  }
}

/**
 * Opens a socket to the first node that responds. A dead node and a slow link look the same at first, so the caller goes
 * on to the next node early, while the handshakes that have begun continue.
 */
export class Dialer {
  /** Each ends a handshake in progress. @type {Set<() => void>} */
  #attempts = new Set()
  /** The socket that opened first, until `dial` returns it. @type {{ node: string, connection: Connection } | undefined} */
  #opened
  /** That of the last connection, which has measured the link. @type {Pulse | undefined} */
  #pulse
  #endWait = () => {}
  #parts
  #pushed
  #onOpen

  /**
   * @param {{ Socket: typeof WebSocket, platform: Platform }} parts
   * @param {(push: any) => void} pushed
   * @param {() => void} onOpen a socket is ready for `dial`
   */
  constructor(parts, pushed, onOpen) {
    this.#parts = parts
    this.#pushed = pushed
    this.#onOpen = onOpen
  }

  /**
   * Begins a handshake with a node, and returns the first socket that opens, which may be that of an earlier call.
   * Fails if this node refuses, or none responds in time.
   * @param {string} node
   * @param {number} patience in milliseconds
   * @param {Promise<void>} abandoned ends all handshakes, and the call returns nothing
   */
  async dial(node, patience, abandoned) {
    if (this.#opened?.connection.why) this.#opened = undefined
    if (!this.#opened) {
      /** @type {ReturnType<typeof setTimeout> | undefined} */
      let timer
      await new Promise((resolve, reject) => {
        timer = setTimeout(() => reject(noAnswer(node)), patience)
        this.#endWait = () => resolve(undefined)
        abandoned.then(resolve)
        this.#attempt(node, patience).catch(reject)
      }).finally(() => clearTimeout(timer))
    }
    const opened = this.#opened
    this.#opened = undefined
    this.cancel()
    return opened
  }

  /** Whether a socket waits for `dial`. */
  get hasOpened() {
    return Boolean(this.#opened)
  }

  /** Ends all handshakes, and closes a socket that `dial` has not returned. */
  cancel() {
    for (const end of this.#attempts) end()
    this.#attempts.clear()
    this.#opened?.connection.end()
    this.#opened = undefined
  }

  /** @param {string} node @param {number} patience */
  async #attempt(node, patience) {
    const { Socket, platform } = this.#parts
    const began = platform.now()
    // A browser makes one handshake at a time with an address, such as a proxy's. So on a link that is known to be
    // fast, a silent one must make way for the next.
    const limit = this.#pulse?.patience === PATIENCE ? patience : Math.max(patience, SLOW_HANDSHAKE_MS)
    let end = () => {}
    const ended = new Promise((resolve) => (end = () => resolve(undefined)))
    this.#attempts.add(end)
    try {
      const connection = await Connection.open(node, Socket, platform, limit, this.#pushed, ended)
      if (this.#opened || !this.#attempts.has(end)) return connection.end()
      this.#pulse = connection.pulse
      this.#pulse.patience = Math.max(patience, Math.min(platform.now() - began, limit))
      this.#opened = { node, connection }
      this.#endWait()
      this.#onOpen()
    } finally {
      this.#attempts.delete(end)
    }
  }
}

/** What a node's HTTP paths are appended to. @param {string} node `host:port` or a URL */
export function base(node) {
  if (!node) throw new TypeError('which nodes? Pass their addresses as `nodes`')
  const scheme = globalThis.location?.protocol === 'https:' ? 'https' : 'http'
  const url = new URL(node.includes('://') ? node : `${scheme}://${node}`)
  return `${url.protocol.replace('ws', 'http')}//${url.host}${url.pathname.replace(/\/$/, '')}`
}
