// Tests a device's pending writes across a restart, a restore from backup, a refusal and a logout.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryStore } from '../src/index.js'
import { until } from './cluster.js'
import { bodies, item, message, online, ScriptedNode, withBob } from './scripted.js'

const conversation = 'd-bob'

test('after a restore, no pending write affects a message that reuses its seq', async () => {
  const node = new ScriptedNode(withBob([message(1, 'after the backup')]))
  const roost = node.client()
  await online(roost)
  const messageRef = { conversation, seq: 1 }
  const pending = [
    roost.recall(messageRef),
    roost.edit({ ...messageRef, body: 'other' }),
    roost.react(conversation, 1, 'yes'),
    roost.pin(messageRef),
    roost.arrange(conversation, { cleared_to: 1 }),
    roost.send({ conversation, body: 'an answer', reply_to: 1 }),
  ].map((call) => call.catch((error) => error.code))
  const [read, left] = [roost.read(messageRef), roost.leave(conversation)]
  await until('the first requests', () => node.count('recall') && node.count('read'))
  node.asked.length = 0
  Object.assign(node.answers, withBob([message(1, 'another')]), {
    connect: (/** @type {{ mark?: string }} */ { mark }) =>
      mark === 'new' ? {} : { resumed: false, restored: true, mark: 'new' },
    leave: () => ({}),
  })
  node.socket.onclose({})
  assert.deepEqual(await Promise.all(pending), Array(6).fill('restored'))
  await Promise.all([read, left])
  for (const operation of ['recall', 'edit', 'react', 'pin', 'arrange', 'send', 'read'])
    assert.equal(node.count(operation), 0, operation)
  await roost.close()
})

/** Restores a backup from before the resume token `lost`, while a recall is pending. @param {ScriptedNode} node @param {import('../src/index.js').Roost} roost */
async function assertRestoreIsDetected(node, roost) {
  await until('the message', () => roost.conversations.value[0]?.last?.body === 'after the backup')
  Object.assign(node.answers, withBob([message(10, 'another')], { tail: 10 }), {
    connect: (/** @type {{ mark?: string, cache_mark?: string }} */ { mark, cache_mark }) =>
      [mark, cache_mark].includes('lost') ? { resumed: false, restored: true } : {},
    recall: () => ({ code: 'wrong_message' }),
  })
  node.socket.onclose({})
  await assert.rejects(roost.recall({ conversation, seq: 10 }), { code: 'restored' })
  await roost.close()
}

for (const isNew of [true, false])
  test(`a restore is detected after ${isNew ? 'a new' : 'a known'} device has read only part of the list`, async () => {
    const node = new ScriptedNode(withBob([message(9, 'in the backup')]))
    const roost = node.client()
    if (!isNew) await online(roost)
    const page = withBob([message(10, 'after the backup')], { tail: 10 }).conversations()
    Object.assign(node.answers, {
      connect: () => ({ tail: 50_000, mark: 'lost' }),
      conversations: (/** @type {{ after?: string }} */ { after }) =>
        !after && { ...page, more: true, next: 'n', applied: 3, mark: 'lost' },
    })
    if (!isNew) node.socket.onclose({})
    await assertRestoreIsDetected(node, roost)
  })

test('a restore is detected when a summary was ahead of the applied items', async () => {
  const node = new ScriptedNode({})
  const roost = node.client()
  await online(roost)
  const page = withBob([message(10, 'after the backup')], { tail: 10 }).conversations()
  node.answers.conversations = () => {
    // This push is never applied, since the lookup of its conversation gets no response.
    const items = [{ ...item(2, 'later'), conversation: 'g-1' }]
    setTimeout(() => node.socket.hear({ items: { items, applied: 3, mark: 'lost' } }))
    delete node.answers.conversations
    return { ...page, applied: 3, mark: 'lost' }
  }
  node.push(item(1, 'in the backup'))
  await assertRestoreIsDetected(node, roost)
})

test('after a restore, no pending write goes to a group that reuses the ID of a lost one', async () => {
  const group = (/** @type {string} */ name) =>
    withBob([], { id: 'g-1', kind: 'group', name, with: undefined })
  const node = new ScriptedNode(group('Surprise party'))
  const roost = node.client()
  await online(roost)
  const pending = [
    roost.send({ conversation: 'g-1', body: 'secret' }),
    roost.leave('g-1'),
    roost.addMembers('g-1', ['cy']),
  ].map((call) => call.catch((error) => error.code))
  await until('both requests', () => node.count('send') && node.count('add_members'))
  Object.assign(node.answers, group('Work'), {
    connect: (/** @type {{ mark?: string }} */ { mark }) =>
      mark === 'new' ? {} : { resumed: false, restored: true, mark: 'new' },
  })
  node.socket.onclose({})
  assert.deepEqual(await Promise.all(pending), Array(3).fill('restored'))
  await online(roost)
  assert.deepEqual([node.count('send'), node.count('leave'), node.count('add_members')], [1, 0, 1])
  await roost.close()
})

for (const isKilled of [false, true])
  test(`writes made while a restore's changes are being stored are refused too${isKilled ? ', after a restart' : ''}`, async () => {
    const lists = (/** @type {string} */ name) => {
      const group = { id: 'g-1', kind: 'group', name, with: undefined }
      const both = [withBob([message(1, name)]), withBob([], group)]
      const conversations = both.flatMap((script) => script.conversations().conversations)
      return { ...both[0], conversations: () => ({ conversations, more: false }) }
    }
    const [node, store] = [new ScriptedNode(lists('Surprise party')), new MemoryStore()]
    let roost = node.client({ store })
    await online(roost)
    /** @type {Promise<void> | undefined} */
    let read
    store.commit = async (changes) => {
      if (changes.reset) {
        roost.send({ conversation, body: 'an answer', reply_to: 1 })
        roost.send({ conversation: 'g-1', body: 'secret' })
        roost.send({ conversation, body: 'harmless' })
        read = roost.read({ conversation, seq: 1 })
        await new Promise(setImmediate)
      }
      await MemoryStore.prototype.commit.call(store, changes)
      if (changes.reset && isKilled) roost.close()
    }
    Object.assign(node.answers, lists('Work'), {
      connect: (/** @type {{ mark?: string }} */ { mark }) =>
        mark === 'new' ? { mark } : { resumed: false, restored: true, mark: 'new' },
      send: () => ({ conversation, seq: 10, at_ms: Date.now() }),
    })
    node.socket.onclose({})
    if (isKilled) {
      await until('it is closed', () => roost.status.value.state === 'closed')
      roost = node.client({ store })
    }
    const outcomes = async () => (await store.load()).outbox.map(({ seq, error }) => error ?? seq)
    await until('three outcomes', async () => (await outcomes()).filter(Boolean).length === 3)
    assert.deepEqual(await outcomes(), ['restored', 'restored', 10])
    assert.deepEqual([node.count('send'), node.count('read')], [1, 0])
    await read
    await roost.send({ conversation, body: 'a later answer', reply_to: 1 })
    await roost.close()
  })

test('a client that is closed while it opens a connection does not replace its successor', async () => {
  const node = new ScriptedNode({})
  const roost = node.client()
  while (!node.socket) await Promise.resolve()
  await roost.close()
  await until('the socket is closed', () => node.socket.readyState === 3)
  assert.equal(node.count('connect'), 0)
})

test('an unconfirmed read position is resent after a restart, and cleared once confirmed', async () => {
  const store = new MemoryStore()
  const first = new ScriptedNode(withBob([message(1, 'hello')]))
  const before = first.client({ store })
  await online(before)
  before.read({ conversation, seq: 1 })
  await until('the first try', () => first.count('read'))
  await before.close()
  const second = new ScriptedNode({ ...withBob([message(1, 'hello')]), read: () => ({ seq: 1 }) })
  const after = second.client({ store })
  const { fields } = await until('the second', () =>
    second.asked.find(({ operation }) => operation === 'read'),
  )
  assert.deepEqual(fields, { conversation, seq: 1 })
  await until('it is forgotten', async () => !(await store.load()).conversations[0].unsent)
  await after.close()
})

for (const isRestarted of [false, true])
  test(`a read position lost in a restore before its queue item arrived is rolled back${isRestarted ? ', after a restart' : ''}`, async () => {
    const unread = withBob([message(1, 'hello')], { tail: 1, read: 0, unread: 1 })
    const [row] = unread.conversations().conversations
    const answers = { ...unread, conversation: () => ({ conversation: row }), read: () => ({ seq: 1 }) }
    const [node, store] = [new ScriptedNode(answers), new MemoryStore()]
    let roost = node.client({ store })
    await online(roost)
    await roost.read({ conversation, seq: 1 })
    assert.equal(roost.conversations.value[0].unread, 0)
    // The backup has the device's position, so the node resumes and reports no restore.
    if (isRestarted) {
      await roost.close()
      roost = node.client({ store })
    } else node.socket.onclose({})
    await until('it is unread again', () => roost.conversations.value[0]?.unread === 1)
    assert.deepEqual([roost.conversations.value[0].read, node.count('read')], [0, 1])
    await roost.close()
  })

test('a message whose answer was lost, and that was recalled meanwhile, leaves the screen', async () => {
  const node = new ScriptedNode(withBob([message(1, 'hello')], { tail: 1 }))
  const roost = node.client()
  await online(roost)
  const sent = roost.send({ conversation, body: 'ghost' })
  await until('it is shown', () => node.count('send') && bodies(roost).length === 2)
  node.answers.send = () => ({ conversation, seq: 2, at_ms: Date.now(), duplicate: true })
  node.socket.onclose({})
  assert.equal((await sent).seq, 2)
  assert.deepEqual(bodies(roost), ['hello'])
  await roost.close()
})

test('a refusal keeps its text and its reason', async () => {
  const refusal = { code: 'forbidden', message: 'no phone numbers here', reason: 'filtered' }
  const roost = new ScriptedNode({ ...withBob([]), send: () => refusal }).client()
  await assert.rejects(roost.send({ conversation, body: 'call me' }), refusal)
  const shown = await until('it is shown', () => roost.history({ conversation }).value[0])
  assert.deepEqual([shown.error, shown.error_message, shown.error_reason], Object.values(refusal))
  await roost.close()
})

test('a logout removes the push token first, and works without a network too', async () => {
  const node = new ScriptedNode({ ...withBob([]), set_push: () => ({}) })
  const roost = node.client()
  await online(roost)
  await roost.logout()
  assert.deepEqual(node.asked.find(({ operation }) => operation === 'set_push')?.fields, { token: null })
  const early = new ScriptedNode({ ...withBob([]), set_push: () => ({}) })
  await early.client().logout()
  assert.equal(early.count('set_push'), 1, 'even before the first connection is established')
  const offline = new ScriptedNode({ connect: () => ({ code: 'not_available', retry: true }) }).client()
  await until('a failed attempt', () => offline.status.value.error)
  await offline.logout()
  assert.equal(offline.status.value.error?.code, 'logged_out')
})

test('a conversation with a deleted user is not reused for the next owner of the name', async () => {
  const node = new ScriptedNode(withBob([message(1, 'hello')]))
  const roost = node.client()
  await online(roost)
  await until('the message', () => bodies(roost).length === 1)
  Object.assign(node.answers, withBob([message(1, 'hello')], { with: 'deleted-1' }))
  node.push({ seq: 1, kind: 'conversation', conversation })
  await until('the successor', () => roost.conversations.value[0].title === 'deleted-1')
  assert.deepEqual(bodies(roost), [])
  await roost.close()
})

test('a message that is discarded between two attempts is not sent', async (test) => {
  const node = new ScriptedNode({
    ...withBob([message(1, 'hello')]),
    send: () => ({ code: 'rate_limited', message: 'later', retry: true }),
  })
  const roost = node.client()
  test.after(() => roost.close())
  const regretted = roost.send({ conversation, body: 'regretted' }).catch((error) => error.code)
  await until('the first attempt', () => node.count('send'))
  await roost.discard(roost.outbox.value[0])
  assert.equal(await regretted, 'discarded')
  node.asked.length = 0
  node.answers.send = () => ({ conversation, seq: 10, at_ms: Date.now() })
  await roost.send({ conversation, body: 'next' })
  assert.deepEqual(
    node.asked.flatMap(({ fields }) => fields.body ?? []),
    ['next'],
  )
})

test('a message at a daily limit holds up later messages until it is discarded, and no recall', async () => {
  const node = new ScriptedNode(withBob([message(1, 'a mistake')]))
  const limit = {
    code: 'rate_limited',
    message: '…',
    reason: 'limit_reached',
    values: { limit: 'user_bytes_per_day' },
    retry: true,
    retry_after_ms: 3_600_000,
  }
  Object.assign(node.answers, {
    send: (/** @type {{ body: string }} */ { body }) =>
      body === 'long' ? limit : { conversation, seq: 3, at_ms: Date.now() },
    recall: () => ({ seq: 2 }),
  })
  const roost = node.client()
  await online(roost)
  roost.send({ conversation, body: 'long' }).catch(() => {})
  const short = roost.send({ conversation, body: 'short' })
  roost.recall({ conversation, seq: 1 }).catch(() => {})
  await until('the recall', () => node.count('recall'))
  assert.equal(node.count('send'), 1)
  await roost.discard(roost.outbox.value[0])
  assert.equal((await short).seq, 3)
  await roost.close()
})
