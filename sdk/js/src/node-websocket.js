// A WebSocket client for Node 20, as much of RFC 6455 as talking to a Roost node takes: text both
// ways, no extensions.

import { createHash, randomBytes } from 'node:crypto'
import { get } from 'node:http'
import { get as getSecurely } from 'node:https'

const CONTINUED = 0
const TEXT = 1
const CLOSE = 8
const PING = 9
const PONG = 10
/** Longest message that is read; a longer one ends the connection. */
const MAX_MESSAGE_BYTES = 4 << 20
/** How long a closed connection waits for the other side. */
const LINGER_MS = 2_000

/** RFC 6455, section 1.3: what a server proves with that it understood. @param {string} key */
const accepted = (key) =>
  createHash('sha1').update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest('base64')

export class NodeWebSocket {
  readyState = 0
  /** @type {(() => void) | null} */
  onopen = null
  /** @type {((event?: { retry_after_ms: number }) => void) | null} */
  onclose = null
  /** @type {((event: { data: string }) => void) | null} */
  onmessage = null
  /** @type {import('node:stream').Duplex | undefined} */
  #socket
  /** @type {Buffer} */
  #unread = Buffer.alloc(0)
  /** @type {Buffer[]} */
  #fragments = []
  #fragmentBytes = 0
  /** What a proxy that refused it has asked for. Browsers and phones do not tell that. */
  #retry_after_ms = 0

  /** @param {string} url @param {string} protocol */
  constructor(url, protocol) {
    const key = randomBytes(16).toString('base64')
    const headers = {
      Connection: 'Upgrade',
      Upgrade: 'websocket',
      'Sec-WebSocket-Version': '13',
      'Sec-WebSocket-Key': key,
      'Sec-WebSocket-Protocol': protocol,
    }
    const request = (url.startsWith('wss:') ? getSecurely : get)(url.replace(/^ws/, 'http'), {
      headers,
      agent: false,
    })
    this.#abort = () => request.destroy()
    request.on('error', () => this.#ended())
    request.on('response', ({ headers }) => {
      this.#retry_after_ms = Math.min(Number(headers['retry-after']) * 1_000 || 0, 2 ** 30)
      request.destroy(new Error('no WebSocket'))
    })
    request.on('upgrade', ({ headers }, socket, head) => {
      if (headers['sec-websocket-accept'] !== accepted(key) || this.readyState !== 0) return socket.destroy()
      this.#socket = socket
      this.readyState = 1
      socket.on('error', () => {})
      socket.on('close', () => this.#ended())
      this.onopen?.()
      socket.on('data', (data) => this.#read(data))
      if (head.length) this.#read(head)
    })
  }

  #abort

  get bufferedAmount() {
    return this.#socket?.writableLength ?? 0
  }

  /** @param {string} text */
  send(text) {
    this.#write(TEXT, Buffer.from(text))
  }

  close() {
    if (this.readyState === 1) {
      this.#write(CLOSE, Buffer.from([0x03, 0xe8]))
      this.#socket?.end()
      // What is still on its way would compete with the next connection for a slow link.
      setTimeout(() => this.#socket?.destroy(), LINGER_MS).unref()
    } else this.#abort()
    this.readyState = 2
  }

  #ended() {
    if (this.readyState === 3) return
    this.readyState = 3
    this.onclose?.({ retry_after_ms: this.#retry_after_ms })
  }

  /** One frame, masked as a client must. @param {number} kind @param {Buffer} payload */
  #write(kind, payload) {
    const { length } = payload
    const mask = randomBytes(4)
    let head = Buffer.from([0x80 | kind, 0x80 | length])
    if (length > 65_535) {
      head = Buffer.alloc(10)
      head.writeUInt16BE(0x80ff | (kind << 8))
      head.writeBigUInt64BE(BigInt(length), 2)
    } else if (length > 125) {
      head = Buffer.alloc(4)
      head.writeUInt16BE(0x80fe | (kind << 8))
      head.writeUInt16BE(length, 2)
    }
    const masked = payload.map((byte, index) => byte ^ mask[index & 3])
    this.#socket?.write(Buffer.concat([head, mask, masked]))
  }

  /** @param {Buffer} data */
  #read(data) {
    this.#unread = this.#unread.length ? Buffer.concat([this.#unread, data]) : data
    for (let frame = this.#frame(); frame; frame = this.#frame()) {
      const { kind, payload, last } = frame
      if (kind === PING) this.#write(PONG, payload)
      else if (kind === CLOSE) this.#socket?.end()
      else if (kind === TEXT || kind === CONTINUED) {
        this.#fragments.push(payload)
        this.#fragmentBytes = last ? 0 : this.#fragmentBytes + payload.length
        if (last) this.onmessage?.({ data: Buffer.concat(this.#fragments.splice(0)).toString() })
      }
    }
  }

  /** The next whole frame of what was read. */
  #frame() {
    const data = this.#unread
    if (data.length < 2) return
    let length = data[1] & 0x7f
    const start = length === 127 ? 10 : length === 126 ? 4 : 2
    if (data.length < start) return
    if (length === 126) length = data.readUInt16BE(2)
    else if (length === 127) length = Number(data.readBigUInt64BE(2))
    if (this.#fragmentBytes + length > MAX_MESSAGE_BYTES) return void this.#socket?.destroy()
    if (data.length < start + length) return
    this.#unread = data.subarray(start + length)
    return { kind: data[0] & 15, last: data[0] > 127, payload: data.subarray(start, start + length) }
  }
}
