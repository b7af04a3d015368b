// Expired messages leave the store, by a node's time and never by the device's.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { conversation } from '../src/items.js'
import { KeyValueStore } from '../src/key-value-store.js'
import { Purger } from '../src/purger.js'
import { State } from '../src/state.js'
import { MemoryStore } from '../src/store.js'
import { Tokens } from '../src/token.js'
import { until } from './cluster.js'
import { Disk } from './platforms/native.js'
import { item, message, online, ScriptedNode, withBob } from './scripted.js'

const MONTH = 30 * 86_400_000

/** By the device's clock it expired in 1970. @param {number} seq @param {number} [expires_at_ms] */
const expiring = (seq, expires_at_ms) => ({ ...message(seq, ''), conversation: 'a', at_ms: 0, expires_at_ms })

/** A store that an earlier client wrote. @param {import('../src/types.js').Message[]} messages @param {object} [row] */
async function storeWith(messages, row) {
  const [store, state] = [new MemoryStore(), new State()]
  state.merge({ conversations: [conversation({ id: 'a', ...row }, 'ann')] })
  await store.commit({ messages })
  const purger = new Purger({
    state,
    tokens: new Tokens(''),
    page: store.page.bind(store),
    commit: async (change) => store.commit(await change()),
  })
  /** Runs a purge, and returns the `seq` of each remaining message. @param {() => Promise<number>} [clock] */
  const remaining = async (clock) => {
    purger.use(clock)
    await purger.run()
    purger.use()
    return (await store.page('a', Infinity, Infinity)).map(({ seq }) => seq)
  }
  return { store, remaining }
}

test("only a node's time deletes, however far back a message is", async () => {
  const many = Array.from({ length: 450 }, (_, at) => expiring(at + 3, 10))
  const { remaining } = await storeWith([expiring(1, 20), expiring(2), ...many])
  assert.equal((await remaining()).length, 452)
  assert.equal((await remaining(async () => 9)).length, 452)
  assert.deepEqual(await remaining(async () => 10), [1, 2])
  assert.deepEqual(await remaining(async () => 20), [2])
})

test('`until_delivered` messages stay, unless they have another lifetime', async () => {
  const remaining = async (/** @type {object} */ row) =>
    (await storeWith([expiring(1, MONTH), expiring(2, 10)], row)).remaining(async () => 2 * MONTH)
  assert.deepEqual(await remaining({ retention: 'until_delivered' }), [1])
  assert.deepEqual(await remaining({ retention: 'forever', kept_to: 2 }), [1])
  assert.deepEqual(await remaining({ retention: { ttl_ms: MONTH }, kept_to: 2 }), [])
})

test('a message stays if its lifetime was extended meanwhile', async () => {
  const { store, remaining } = await storeWith([expiring(1, 10), expiring(2, 10)])
  assert.deepEqual(await remaining(() => store.commit({ messages: [expiring(1)] }).then(() => 10)), [1])
})

test('a purge that failed is repeated', async (test) => {
  const { store, remaining } = await storeWith([expiring(1, 10)])
  test.mock.method(store, 'commit', () => Promise.reject(new Error('full')), { times: 1 })
  assert.deepEqual(await remaining(async () => 10), [1])
  assert.deepEqual(await remaining(async () => 10), [])
})

test("a running client removes expired text from a phone's storage", async (test) => {
  const disk = new Disk()
  const has = (/** @type {string} */ text) => [...disk.items.values()].some((value) => value.includes(text))
  const events = { gone() {}, damaged() {} }
  const store = new KeyValueStore(disk, 'roost//alice', { newDevice: async () => 'phone', events })
  const node = new ScriptedNode({
    ...withBob([message(1, 'lasting')], { tail: 1 }),
    ping: () => ({ server_time_ms: Date.now() }),
  })
  const roost = node.client({ store })
  test.after(() => roost.close())
  await online(roost)
  // The second arrives after the store was scanned.
  for (const seq of [1, 2]) {
    const stored = new Promise((resolve) => roost.on('message', resolve))
    node.push({ ...item(seq + 1, 'secret', { expires_at_ms: 1 }), seq })
    await stored
    await until('it is deleted', () => !has('secret'))
  }
  assert.ok(has('lasting'))
})
