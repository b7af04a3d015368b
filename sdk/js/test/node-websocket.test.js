// Tests the WebSocket client for Node against a stub server.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { NodeWebSocket } from '../src/node-websocket.js'

test('a message past the limit ends the connection before it is read', { timeout: 30_000 }, async (test) => {
  const server = createServer().listen(0, '127.0.0.1')
  test.after(() => server.close())
  server.on('upgrade', ({ headers }, socket) => {
    test.after(() => socket.destroy())
    const key = `${headers['sec-websocket-key']}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`
    const accept = createHash('sha1').update(key).digest('base64')
    socket.on('error', () => {})
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n')
    socket.write(`Sec-WebSocket-Accept: ${accept}\r\n\r\n`)
    // The text "a", then the header of one of 4 GiB.
    socket.write(Buffer.from([0x81, 1, 0x61, 0x81, 127, 0, 0, 0, 1, 0, 0, 0, 0]))
  })
  await once(server, 'listening')
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  const socket = new NodeWebSocket(`ws://127.0.0.1:${port}`, 'roost.v1.json')
  /** @type {string[]} */
  const messages = []
  socket.onmessage = ({ data }) => messages.push(data)
  await new Promise((resolve) => (socket.onclose = () => resolve(undefined)))
  assert.deepEqual(messages, ['a'])
})
