// Which handshakes a client begins, and which one it uses, with simulated time and sockets.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settle } from 'node:timers/promises'
import { Roost } from '../src/index.js'
import { token } from './scripted.js'

/** Three round trips of 600 ms. */
const SLOW_MS = 1_800
const STEP_MS = 50

/**
 * A client whose nodes finish a handshake after these times, and answer no request but `ping`.
 * @param {import('node:test').TestContext} test @param {Record<string, number>} handshakes_ms
 */
function dialling(test, handshakes_ms) {
  test.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: Date.now() })
  /** @type {Socket[]} */
  const sockets = []
  class Socket {
    readyState = 0
    began_ms = Date.now()
    /** @type {string[]} */
    requests = []
    /** @type {(() => void) | undefined} */ onopen
    /** @type {(() => void) | undefined} */ onclose
    /** @type {((event: { data: string }) => void) | undefined} */ onmessage

    /** @param {string} url */
    constructor(url) {
      this.node = new URL(url).host
      sockets.push(this)
      if (handshakes_ms[this.node] === Infinity) return
      setTimeout(() => {
        if (this.readyState) return
        this.readyState = 1
        this.onopen?.()
      }, handshakes_ms[this.node])
    }

    /** @param {string} text */
    send(text) {
      const { id, ...request } = JSON.parse(text)
      this.requests.push(...Object.keys(request))
      if (request.ping) setTimeout(() => this.onmessage?.({ data: JSON.stringify({ id, ok: {} }) }))
    }

    close() {
      this.readyState = 3
    }
  }
  const roost = new Roost({
    nodes: Object.keys(handshakes_ms),
    token: token('ann'),
    WebSocket: /** @type {any} */ (Socket),
    platform: { now: () => Date.now() },
  })
  test.after(() => roost.close())
  return {
    roost,
    sockets,
    /** @param {number} ms */
    async pass(ms) {
      for (let passed = 0; passed < ms; passed += STEP_MS) {
        await settle()
        test.mock.timers.tick(STEP_MS)
      }
      await settle()
    },
    /** The numbers of the sockets that have carried a `connect`. */
    used: () => sockets.flatMap(({ requests }, at) => (requests.includes('connect') ? at : [])),
    /** The same for those that are not closed. */
    live: () => sockets.flatMap(({ readyState }, at) => (readyState < 2 ? at : [])),
  }
}

for (const nodes of [['a'], ['a', 'b', 'c']])
  test(`on a slow link to ${nodes.length} nodes, the first handshake is used, and the others end`, async (test) => {
    const { pass, used, live } = dialling(test, Object.fromEntries(nodes.map((node) => [node, SLOW_MS])))
    await pass(SLOW_MS + 2 * STEP_MS)
    assert.deepEqual([used(), live()], [[0], [0]])
  })

test('a handshake that ends as the next one times out is used without a pause', async (test) => {
  test.mock.method(Math, 'random', () => 0.99)
  const { pass, used } = dialling(test, { a: SLOW_MS, b: SLOW_MS, c: SLOW_MS })
  await pass(SLOW_MS + 2 * STEP_MS)
  assert.deepEqual(used(), [0])
})

test('a silent node delays the next by a second at most, and is the next after that one', async (test) => {
  const { pass, used, live, sockets } = dialling(test, { a: Infinity, b: 0 })
  await pass(1_200)
  assert.deepEqual([used(), live()], [[1], [1]])
  sockets[1].onclose?.()
  await pass(300)
  assert.equal(sockets[2].node, 'a')
})

test('on a link that is known to be fast, a silent handshake ends before the next begins', async (test) => {
  const handshakes_ms = { proxy: 0 }
  const { pass, live, sockets } = dialling(test, handshakes_ms)
  await pass(200)
  handshakes_ms.proxy = Infinity
  sockets[0].onclose?.()
  await pass(300)
  while (sockets.length < 3) await pass(STEP_MS)
  assert.deepEqual(live(), [2])
})

test('a change of network, and closing the client, end the handshakes in progress', async (test) => {
  const { roost, pass, live, sockets } = dialling(test, { a: Infinity, b: Infinity })
  await pass(1_200)
  assert.deepEqual(live(), [0, 1])
  roost.reconnect()
  await pass(600)
  assert.deepEqual(live(), [sockets.length - 1])
  await roost.close()
  await pass(STEP_MS)
  assert.deepEqual(live(), [])
})
