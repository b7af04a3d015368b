// Tests reads from a lagging node, and queue items that race with its response.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { until } from './cluster.js'
import { item, message, online, ScriptedNode, withBob } from './scripted.js'

const ROOT = message(1, 'root')

/** @param {number} microtasks @param {() => void} action */
async function after(microtasks, action) {
  for (let left = microtasks; left > 0; left--) await undefined
  action()
}

test('a thread shows a reply that its first page lacks, however closely they arrive', async (test) => {
  const node = new ScriptedNode(withBob([ROOT], { tail: 1 }))
  const roost = node.client()
  test.after(() => roost.close())
  await online(roost)
  /** @type {number[]} */
  const pages = []
  const send = node.socket.send.bind(node.socket)
  node.socket.send = (/** @type {string} */ text) => {
    const { id, history } = JSON.parse(text)
    return history?.thread ? pages.push(id) : send(text)
  }

  const lost = []
  for (let lead = -50, seq = 1; lead <= 50; lead++, seq++) {
    const replies = roost.history('d-bob', { thread: 1 })
    await setImmediate()
    const id = await until('the request', () => pages.pop())
    after(lead, () => node.socket.hear({ id, ok: { messages: [], more: false } }))
    after(-lead, () => node.push({ ...item(seq + 1, 'reply', { thread: 1 }), seq }))
    await setImmediate()
    await until('the item', () => roost.conversations.value[0].tail === seq + 1)
    if (!replies.value.length) lost.push(lead)
    replies.close()
  }
  assert.deepEqual(lost, [])
})

/** @type {Record<string, (roost: import('../src/index.js').Roost) => Promise<{ body?: string } | undefined>>} */
const reads = {
  'by itself': (roost) => roost.message('d-bob', 2),
  'by a jump': async (roost) => {
    const around = roost.history('d-bob', { around: 2 })
    await around.older()
    return around.value[1]
  },
}
for (const [how, read] of Object.entries(reads)) {
  test(`a message that the node has not applied yet is found ${how}`, async (test) => {
    const applied = [ROOT]
    const node = new ScriptedNode({
      ...withBob(applied, { tail: 1 }),
      pull: ({ linearizable }) => {
        if (linearizable) applied.push(message(2, 'new'))
        return { items: [] }
      },
    })
    const roost = node.client()
    test.after(() => roost.close())
    await online(roost)
    await roost.message('d-bob', 1)
    assert.equal(node.count('pull'), 0)
    assert.equal((await read(roost))?.body, 'new')
  })
}
