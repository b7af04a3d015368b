// What a client makes of its queue, where the nodes are scripted.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryStore } from '../src/index.js'
import { until } from './cluster.js'
import { bodies, item, message, online, ScriptedNode, withBob } from './scripted.js'

test('after a hole in the queue, conversations are read anew, and what was recalled meanwhile is gone', async () => {
  const store = new MemoryStore()
  const first = new ScriptedNode(withBob([message(1, 'kept'), message(2, 'recalled'), message(3, 'last')]))
  const before = first.client({ store })
  await until('all three', () => bodies(before).length === 3)
  await before.close()

  const second = new ScriptedNode({
    ...withBob([message(1, 'kept'), message(3, 'last')]),
    connect: ({ after }) => ({ resumed: after === 500, head: 400, tail: 500 }),
  })
  const after = second.client({ store })
  await online(after)
  await until('two', () => bodies(after).length === 2)
  assert.deepEqual(bodies(after), ['kept', 'last'])
  assert.equal(second.asked.filter(({ operation }) => operation === 'connect')[1].fields.after, 500)
  await after.close()
})

for (const retention of ['until_delivered', 'forever'])
  test(`after a hole in the queue, a device that knew \`${retention}\` still has what \`until_delivered\` released`, async () => {
    const [store, more] = [new MemoryStore(), { retention: 'until_delivered', tail: 2 }]
    const before = new ScriptedNode(
      withBob([message(1, 'released'), message(2, 'waiting')], { ...more, retention }),
    ).client({
      store,
    })
    await online(before)
    await until('it has both', () => bodies(before).length === 2)
    await before.close()
    const after = new ScriptedNode({
      ...withBob([message(2, 'waiting')], more),
      connect: ({ after }) => ({ resumed: after === 500, head: 400, tail: 500 }),
    }).client({ store })
    await online(after)
    await until('both count', () => after.conversations.value[0].unread === 2 && bodies(after).length === 2)
    assert.deepEqual(bodies(after), ['released', 'waiting'])
    await after.close()
  })

test("where the queue has a hole, a message is looked for among one's own before it is sent again", async () => {
  const store = new MemoryStore()
  const stored = await store.enqueue({
    conversation: '',
    to: 'bob',
    seq: 0,
    sender: 'alice',
    at_ms: Date.now(),
    body: 'stored',
    client_id: 'stored',
  })
  await store.enqueue({ ...stored, body: 'not yet', client_id: 'new' })
  const node = new ScriptedNode({
    ...withBob([message(1, 'stored', { sender: 'alice', client_id: 'stored' })]),
    send: () => ({ conversation: 'd-bob', seq: 2, at_ms: Date.now() }),
  })
  const roost = node.client({ store })
  await until('the second', () => roost.history({ to: 'bob' }).value[1]?.seq === 2)
  assert.deepEqual(bodies(roost), ['stored', 'not yet'])
  assert.deepEqual(
    node.asked.filter(({ operation }) => operation === 'send').map(({ fields }) => fields.body),
    ['not yet'],
  )
  await roost.close()
})

test('what is shown is acknowledged at once by a new device, and each second while more comes', async () => {
  const node = new ScriptedNode({ ...withBob([]), connect: () => ({ tail: 7 }), ack: () => ({}) })
  const acknowledged = () =>
    node.asked.filter(({ operation }) => operation === 'ack').map(({ fields }) => fields.seq)
  const roost = node.client()
  await online(roost)
  await until('where it begins', () => acknowledged().length === 1)
  assert.deepEqual(acknowledged(), [7])
  for (let seq = 8; acknowledged().length < 2; seq++) {
    assert.ok(seq < 40, 'a message every 100 ms is never acknowledged')
    node.push(item(seq, `${seq}`))
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
  const lazy = node.asked.filter(({ operation }) => operation === 'ack').map(({ fields }) => fields.lazy)
  assert.deepEqual(lazy.slice(0, 2), [false, true])
  await roost.close()
})

test('an item that stands for many moves the cursor by all of them, and what it hides is read again', async () => {
  const messages = [message(1, 'one')]
  const node = new ScriptedNode(withBob(messages))
  const roost = node.client()
  await online(roost)
  assert.equal(node.asked[0].fields.count, true)
  await until('one', () => bodies(roost).length === 1)
  for (let seq = 2; seq <= 41; seq++) messages.push(message(seq, `hidden ${seq}`))
  Object.assign(node.answers, withBob(messages))
  node.push(
    { seq: 40, count: 40, kind: 'skipped', conversation: 'd-bob' },
    { seq: 41, kind: 'message', conversation: 'd-bob', message: messages[40] },
  )
  await until('all', () => bodies(roost).length === 41)
  node.push({ seq: 90, count: 49, kind: 'expired' })
  await until('the acknowledgement', () =>
    node.asked.some(({ operation, fields }) => operation === 'ack' && fields.seq === 90),
  )
  assert.equal(node.count('connect'), 2)
  await roost.close()
})

test('the first messages of a conversation are all there, also when the network is gone right after', async () => {
  const messages = [message(1, 'one'), message(2, 'two'), message(3, 'three')]
  const node = new ScriptedNode({ ...withBob([]), conversations: () => ({ conversations: [], more: false }) })
  const roost = node.client()
  await online(roost)
  // Nothing but the list is answered from now on.
  Object.assign(node.answers, { ...withBob(messages), history: () => undefined })
  const items = messages.map((message, at) => ({
    seq: at + 1,
    kind: 'message',
    conversation: 'd-bob',
    message,
  }))
  node.push(items[0])
  await until('the first', () => bodies(roost).length === 1)
  node.push(items[1], items[2])
  await until('all', () => bodies(roost).length === 3)
  await roost.close()
})

test('the first message to somebody stays on the screen while its conversation comes', async () => {
  const node = new ScriptedNode({ ...withBob([]), conversations: () => ({ conversations: [], more: false }) })
  node.answers.send = () => ({ conversation: 'd-bob', seq: 1, at_ms: Date.now() })
  const roost = node.client()
  await online(roost)
  /** @type {number[]} */
  const lengths = []
  roost.history({ to: 'bob' }).subscribe(({ length }) => lengths.push(length))
  const { client_id } = await roost.send({ to: 'bob', body: 'hello' })
  const hello = message(1, 'hello', { sender: 'alice', client_id })
  Object.assign(node.answers, withBob([hello]))
  node.push({ seq: 1, kind: 'message', conversation: 'd-bob', message: hello })
  await until('the conversation', () => roost.history({ to: 'bob' }).conversation)
  await until('the end of its loading', () => !roost.history({ to: 'bob' }).more)
  assert.deepEqual(new Set(lengths.slice(1)), new Set([1]))
  await roost.close()
})

test('a node that skips an item is left, and nothing behind the hole is taken over', async () => {
  const node = new ScriptedNode(withBob([]))
  const roost = node.client()
  await online(roost)
  node.push({ seq: 2, kind: 'message', conversation: 'd-bob', message: message(1, 'behind a hole') })
  await until('another connection', () => node.count('connect') === 3)
  assert.deepEqual(bodies(roost), [])
  await roost.close()
})

test('the conversation where something happened last is the first, also a new group and one written to without a network', async () => {
  const node = new ScriptedNode(withBob([message(1, 'hello')]))
  const roost = node.client()
  const titles = () => roost.conversations.value.map(({ title }) => title)
  await online(roost)
  const [direct] = withBob([]).conversations().conversations
  const group = { ...direct, id: 'g-1', kind: 'group', tail: 0, with: undefined, name: 'Lunch' }
  node.answers.conversations = () => ({ conversations: [group, direct], more: false })
  node.push({ seq: 1, kind: 'member', conversation: 'g-1', user: 'alice', change: 'joined' })
  await until('the group', () => titles().length === 2)
  assert.deepEqual(titles(), ['Lunch', 'bob'])
  roost.send({ to: 'bob', body: 'no answer to this' })
  await until('the conversation with bob', () => titles()[0] === 'bob')
  assert.equal(roost.conversations.value[0].last?.body, 'no answer to this')
  await roost.close()
})

test('after a restore, everything begins anew under the new mark', async () => {
  const store = new MemoryStore()
  await store.commit({ position: { after: 900, mark: 'old', applied: 5_000 } })
  const node = new ScriptedNode({
    ...withBob([message(1, 'from the backup')]),
    connect: ({ mark }) =>
      mark === 'old' ? { resumed: false, restored: true, tail: 12, cursor: 9, mark: 'new' } : { tail: 12 },
  })
  const roost = node.client({ store })
  await online(roost)
  const { fields } = node.asked.filter(({ operation }) => operation === 'connect')[1]
  assert.deepEqual([fields.after, fields.mark, fields.applied], [9, 'new', 1])
  await roost.close()
})

test('messages vanish when their time is over', async () => {
  const node = new ScriptedNode(
    withBob([message(1, 'short', { expires_at_ms: Date.now() + 300 }), message(2, 'long')]),
  )
  const roost = node.client()
  await until('both', () => bodies(roost).length === 2)
  await until('one', () => bodies(roost).length === 1)
  await roost.close()
})

test('a reaction changes the message that it is for, wherever that is, and is none itself', async () => {
  const question = message(1, 'lunch?', { reactions: [{ text: '👍', count: 2 }] })
  const node = new ScriptedNode(withBob([question], { tail: 1 }))
  const roost = node.client()
  await online(roost)
  await until('the question', () => bodies(roost).length === 1)
  /** @type {string[]} */
  const heard = []
  for (const name of /** @type {const} */ (['message', 'reaction'])) roost.on(name, () => heard.push(name))
  const reaction = (/** @type {number} */ at, /** @type {object} */ told) => ({
    seq: at,
    kind: 'reaction',
    conversation: 'd-bob',
    reaction: { seq: 1, user: 'alice', text: '👍', on: true, count: 3, ...told },
  })
  const reactions = (at = 0) => roost.history({ to: 'bob' }).value[at]?.reactions
  node.push(reaction(1, {}))
  await until('her own', () => heard.length === 1)
  assert.deepEqual(reactions(), [{ text: '👍', count: 3, mine: true }])
  const second = reaction(4, { seq: 2, user: 'bob', text: '+1', count: 1 })
  node.push(
    reaction(2, { user: 'bob', count: 4 }),
    { ...item(2, 'now?'), seq: 3 },
    second,
    reaction(5, { user: 'bob', text: '+1', on: false, count: 0 }),
  )
  await until('all', () => heard.length === 5)
  assert.deepEqual(
    [reactions(), reactions(1)],
    [[{ text: '👍', count: 4, mine: true }], [{ text: '+1', count: 1 }]],
  )
  node.push(reaction(6, { on: false, count: 0 }))
  await until('the end of it', () => reactions()?.length === 0)
  assert.deepEqual(heard, ['reaction', 'reaction', 'message', 'reaction', 'reaction', 'reaction'])
  assert.equal(roost.conversations.value[0].last?.reactions?.length, 1)
  await roost.close()
})

test('silent messages are not unread, and mentions are told until they are read or taken back', async () => {
  const node = new ScriptedNode({ ...withBob([], { tail: 0, last: null }), read: () => ({ seq: 0 }) })
  const roost = node.client()
  await online(roost)
  const counts = () =>
    roost.conversations.value.map(({ tail, unread, mentions }) => [tail, unread, mentions])[0]
  const mentions = ['alice']
  node.push(
    item(1, 'are you there, alice?', { mentions }),
    item(2, '(away)', { silent: true }),
    item(3, 'alice?', { mentions }),
    item(4, 'bob has left', { system: true }),
    item(5, 'alice!', { mentions }),
  )
  await until('all', () => counts()[0] === 5)
  assert.deepEqual(counts(), [5, 3, 3])
  node.push({ seq: 6, kind: 'recall', conversation: 'd-bob', message: { seq: 2, sender: 'bob', at_ms: 1 } })
  node.push({ seq: 7, kind: 'recall', conversation: 'd-bob', message: { seq: 5, sender: 'bob', at_ms: 1 } })
  await until('the recalls', () => bodies(roost).length === 3)
  assert.deepEqual(counts(), [5, 2, 2])
  await roost.read({ conversation: 'd-bob', seq: 1 })
  assert.deepEqual(counts(), [5, 1, 1])
  await roost.read({ conversation: 'd-bob', seq: 3 })
  assert.deepEqual(counts(), [5, 0, 0])
  await roost.close()
})

test('what is said with a message is the same in each repetition, also after a restart', async () => {
  const store = new MemoryStore()
  const first = new ScriptedNode(withBob([message(1, 'lunch?')]))
  const before = first.client({ store })
  await online(before)
  const more = { reply_to: 1, mentions: ['bob'], data: { color: 'red' }, silent: true }
  const given = structuredClone(more)
  before.send({ conversation: 'd-bob', body: 'yes', ...given })
  given.mentions.push('carol')
  await until('the first try', () => first.count('send') === 1)
  const shown = await until('it in the history', () => before.history({ to: 'bob' }).value[1])
  assert.deepEqual([shown.reply_to, shown.data], [1, { color: 'red' }])
  await before.close()
  const second = new ScriptedNode(withBob([message(1, 'lunch?')]))
  const after = second.client({ store })
  await until('the second', () => second.count('send') === 1)
  const [one, other] = [first, second].map(({ asked }) => asked.find(({ operation }) => operation === 'send'))
  assert.deepEqual(one, other)
  const { client_id } = one?.fields ?? {}
  assert.deepEqual(one?.fields, { conversation: 'd-bob', client_id, body: 'yes', ...more })
  await after.close()
})

test('a message that comes after a later one was read is not unread', async () => {
  const node = new ScriptedNode({ ...withBob([], { tail: 0, last: null }), read: () => ({ seq: 2 }) })
  const roost = node.client()
  await online(roost)
  await roost.read({ conversation: 'd-bob', seq: 2 })
  node.push(item(1, 'earlier'), item(2, 'her own', { sender: 'alice' }))
  await until('both', () => roost.conversations.value[0].tail === 2)
  assert.equal(roost.conversations.value[0].unread, 0)
  await roost.close()
})

test('the order is asked for again if the list had a message, but the order from before it', async () => {
  const late = item(1, 'while the list was read')
  const [direct] = withBob([late.message], { tail: 1 }).conversations().conversations
  const group = { ...direct, id: 'g-1', kind: 'group', name: 'Lunch', tail: 0, unread: 0, last: null }
  const node = new ScriptedNode({ conversations: () => ({ conversations: [group, direct] }) })
  const roost = node.client()
  await online(roost)
  assert.equal(roost.conversations.value[0].title, 'Lunch')
  node.answers.conversations = () => ({ conversations: [direct, group] })
  node.push(late)
  await until('the other order', () => roost.conversations.value[0].title === 'bob')
  await roost.close()
})
