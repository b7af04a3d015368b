// Tests that the outbox's work for each entry does not grow with its length, and that its lanes keep their order.

import assert from 'node:assert/strict'
import { Session } from 'node:inspector/promises'
import { test } from 'node:test'

// V8 counts blocks only in code that it compiles from now on.
const session = new Session()
session.connect()
await session.post('Profiler.enable')
await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })
const { until } = await import('./cluster.js')
const { message, online, ScriptedNode, withBob } = await import('./scripted.js')

const SOURCE = new URL('../src/', import.meta.url).href

/** The blocks of the SDK that have run since the last call. */
async function blocksRun() {
  const { result } = await session.post('Profiler.takePreciseCoverage')
  const functions = result.filter(({ url }) => url.startsWith(SOURCE)).flatMap(({ functions }) => functions)
  return functions.flatMap(({ ranges }) => ranges).reduce((sum, { count }) => sum + count, 0)
}

/** The SDK's blocks that a task runs, plus the entries of the maps that it iterates: a copy runs no block. @param {() => Promise<unknown>} task */
async function workOf(task) {
  const { values, keys, [Symbol.iterator]: entries } = Map.prototype
  let iterated = 0
  /** @param {() => unknown} iterate */
  const counted = (iterate) =>
    /** @this {Map<unknown, unknown>} */
    function () {
      iterated += this.size
      return iterate.call(this)
    }
  await blocksRun()
  Object.assign(Map.prototype, {
    values: counted(values),
    keys: counted(keys),
    [Symbol.iterator]: counted(entries),
  })
  try {
    await task()
  } finally {
    Object.assign(Map.prototype, { values, keys, [Symbol.iterator]: entries })
  }
  return iterated + (await blocksRun())
}

/** A node that stores each send in the direct conversation, and pushes its item after the answer. */
function storingNode(users = 0) {
  const peers = ['bob', ...Array.from({ length: users }, (_, n) => `user-${n}`)]
  const rows = peers.map((user) => withBob([], { id: `d-${user}`, with: user }).conversation().conversation)
  let tail = 1
  const node = new ScriptedNode({
    ...withBob([]),
    connect: () => ({ cursor: 1, tail: 1 }),
    conversations: () => ({ conversations: rows, more: false }),
    ack: () => ({}),
    ping: () => ({}),
    pin: () => ({}),
    send({ to, conversation = `d-${to}`, body, client_id }) {
      const seq = ++tail
      const stored = message(seq, body, { sender: 'alice', client_id })
      setTimeout(() => node.push({ seq, kind: 'message', conversation, message: stored }), 2)
      return { conversation, seq, at_ms: stored.at_ms }
    },
  })
  return node
}

/** @param {InstanceType<typeof ScriptedNode>} node */
const sentBodies = (node) =>
  node.asked.flatMap(({ operation, fields }) => (operation === 'send' ? fields.body : []))

/** @type {Record<string, (roost: import('../src/index.js').Roost, n: number) => Promise<unknown>>} */
const WRITES = {
  'sends to one user': (roost, n) => roost.send({ to: 'bob', body: `${n}` }),
  'sends to many users': (roost, n) => roost.send({ to: `user-${n}`, body: `${n}` }),
  'pins in one conversation': (roost, n) => roost.pin({ conversation: 'd-bob', seq: n + 1 }),
}

for (const [name, write] of Object.entries(WRITES))
  test(`ten times as many ${name} take no more work each`, async (test) => {
    const each = []
    for (const length of [100, 1_000]) {
      const roost = storingNode(length).client()
      test.after(() => roost.close())
      await online(roost)
      const work = await workOf(async () => {
        await Promise.all(Array.from({ length }, (_, n) => write(roost, n)))
        await until('the outbox is empty', () => !roost.outbox.value.length)
      })
      each.push(Math.round(work / length))
      await roost.close()
    }
    test.diagnostic(`${each.join(' and ')} steps`)
    assert.ok(each[0] > 100 && each[1] < 1.3 * each[0], `${each.join(' and ')} steps`)
  })

test('a user and the direct conversation share a lane, from when it is known', async (test) => {
  const node = new ScriptedNode({ ping: () => ({}) })
  const roost = node.client()
  test.after(() => roost.close())
  await online(roost)
  for (const body of ['1', '2']) roost.send({ to: 'bob', body })
  await until('the first request', () => node.count('send'))
  // The item settles the first entry, but its request is still unanswered.
  Object.assign(node.answers, withBob([]))
  const { client_id } = roost.outbox.value[0]
  const first = message(1, '1', { sender: 'alice', client_id })
  node.push({ seq: 1, kind: 'message', conversation: 'd-bob', message: first })
  await until('the conversation', () => roost.conversations.value[0]?.last?.body === '2')
  roost.send({ conversation: 'd-bob', body: '3' })
  const last = roost.send({ to: 'bob', body: '4' })
  roost.send({ to: 'carol', body: 'other' })
  await until('another lane', () => sentBodies(node).includes('other'))
  assert.deepEqual(sentBodies(node), ['1', 'other'])

  let seq = 1
  node.answers.send = () => ({ conversation: 'd-bob', seq: ++seq, at_ms: Date.now() })
  // Each connection numbers its requests from 1.
  const asked = node.asked.map(({ operation }) => operation)
  const id = asked.indexOf('send') - asked.lastIndexOf('connect') + 1
  node.socket.hear({ id, ok: { conversation: 'd-bob', seq: 1, at_ms: first.at_ms } })
  await last
  assert.deepEqual(sentBodies(node), ['1', 'other', '2', '3', '4'])
})

test('a lane keeps its order through retryable refusals, and passes a refused entry', async (test) => {
  const node = storingNode()
  const { send } = node.answers
  const refusals = new Map([
    ['1', { code: 'not_available', retry: true }],
    ['2', { code: 'forbidden', retry: false }],
  ])
  node.answers.send = (fields) => {
    const refusal = refusals.get(fields.body)
    refusals.delete(fields.body)
    return refusal ?? send(fields)
  }
  const roost = node.client()
  test.after(() => roost.close())
  await online(roost)
  const targets = [{ to: 'bob' }, { conversation: 'd-bob' }]
  await Promise.allSettled([0, 1, 2, 3].map((n) => roost.send({ ...targets[n % 2], body: `${n}` })))
  assert.deepEqual(sentBodies(node), ['0', '1', '1', '2', '3'])
  await until('only the refused one is left', () => roost.outbox.value.length === 1)
  assert.equal(roost.conversations.value[0].refused, true)
  await roost.discard(roost.outbox.value[0])
  assert.equal(roost.conversations.value[0].refused, undefined)
})

test("the outbox's value is the same array until it changes, with or without a listener", async (test) => {
  const roost = new ScriptedNode({}).client()
  test.after(() => roost.close())
  const accepted = (/** @type {string} */ body) =>
    new Promise((resolve) => roost.send({ to: 'bob', body }, { onAccepted: () => resolve(undefined) }))
  await accepted('first')
  const { value } = roost.outbox
  assert.equal(new Proxy(roost.outbox, {}).value, value)
  /** @type {number[]} */
  const lengths = []
  roost.outbox.subscribe(({ length }) => lengths.push(length))
  await accepted('second')
  assert.deepEqual([value.length, lengths], [1, [1, 2]])
})
