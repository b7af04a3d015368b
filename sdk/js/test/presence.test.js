// Tests presence when a push and a response arrive together.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from './cluster.js'
import { online, ScriptedNode } from './scripted.js'

/** @param {boolean} isOnline */
const phone = (isOnline) => ({ presence: { user: 'bob', device: 'phone', kind: 'app', online: isOnline } })

for (const isOnline of [true, false])
  test(`a response does not undo the push after it: online is ${isOnline}`, async (test) => {
    const node = new ScriptedNode({ presence: () => ({ bob: isOnline ? [] : [{ device: 'phone' }] }) })
    const roost = node.client()
    test.after(() => roost.close())
    await online(roost)
    const hear = node.socket.hear.bind(node.socket)
    // Both frames come from one read of the socket, so no promise settles between them.
    node.socket.hear = (/** @type {{ ok?: { bob?: object } }} */ envelope) => {
      hear(envelope)
      if (envelope.ok?.bob) hear(phone(isOnline))
    }
    await roost.watch(['bob'])
    assert.deepEqual(roost.online.value, { bob: isOnline })
  })

test('a push of a lost connection does not undo the response of the next', async (test) => {
  const node = new ScriptedNode({})
  const roost = node.client()
  test.after(() => roost.close())
  await online(roost)
  const watching = roost.watch(['bob'])
  await until('the request', () => node.count('presence'))
  node.socket.hear(phone(true))
  node.answers.presence = () => ({ bob: [] })
  node.socket.onclose({})
  await watching
  assert.deepEqual(roost.online.value, { bob: false })
})
