// Tests conversation details, membership and relations between users, against a scripted node.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryStore } from '../src/index.js'
import { until } from './cluster.js'
import { bodies, item, message, online, ScriptedNode, withBob } from './scripted.js'

/** The node's summary of the conversation with Bob. @param {ScriptedNode} node */
const rowOf = (node) => /** @type {any} */ (node.answers.conversation({})).conversation

/** A queue item which reports that the conversation changed. @param {number} seq */
const changed = (seq) => ({ seq, kind: 'conversation', conversation: 'd-bob' })

test('each call asks what the protocol has, and gives what it answers', async () => {
  const terms = /** @type {const} */ ({ write: 'admins', history: 'joined' })
  const bob = { user: 'bob', contact: 'asked', text: "It's me" }
  const row = { ...(await withBob([]).conversations()).conversations[0], terms, pins: [7] }
  const night = { from_minute: 1_320, to_minute: 0, time_zone: 'Asia/Shanghai' }
  const node = new ScriptedNode({
    change_conversation: () => ({ version: 4, done: true, applied: 9 }),
    conversation: () => ({ conversation: row, banned: ['mallory'], applied: 9 }),
    unread: () => ({ unread: 12, applied: 9 }),
    profiles: ({ users }) => (users.includes('u7') ? { u7: { name: 'Seven' } } : {}),
    relations: ({ after }) =>
      after ? { relations: [{ user: 'carol' }], more: false } : { relations: [bob], more: true, next: 'bob' },
    browse: () => ({ conversations: [{ id: 'g' }], more: false }),
    notification: () => ({ notify: true, applied: 9 }),
    quiet_hours: () => ({ ...night, applied: 9 }),
    reactions: () => ({ reactions: [{ user: 'bob', texts: ['👍'] }], more: false, next: null }),
  })
  for (const name of [
    'set_role',
    'mute',
    'ban',
    'pin',
    'arrange',
    'set_profile',
    'set_relation',
    'set_retention',
    'set_notifications',
    'set_quiet_hours',
    'join',
  ])
    node.answers[name] = () => ({ applied: 9 })
  const roost = node.client()
  await online(roost)
  const messageRef = { conversation: 'g', seq: 7 }
  const people = Array.from({ length: 101 }, (_, index) => `u${index}`)

  /** @type {[() => Promise<unknown>, unknown, string, object][]} */
  const calls = [
    [
      () => roost.changeConversation('g', { version: 3, name: 'Dinner', terms }),
      { version: 4, done: true },
      'change_conversation',
      { conversation: 'g', version: 3, name: 'Dinner', terms },
    ],
    [() => roost.unread(), 12, 'unread', {}],
    [
      () => roost.arrange('g', { pinned: true, unread: false }),
      undefined,
      'arrange',
      { conversation: 'g', pinned: true, unread: false },
    ],
    [
      () => roost.setRole('g', 'bob', 'owner'),
      undefined,
      'set_role',
      { conversation: 'g', user: 'bob', role: 'owner' },
    ],
    [() => roost.mute('g', 'bob'), undefined, 'mute', { conversation: 'g', user: 'bob', on: true }],
    [
      () => roost.mute('g', 'bob', { until_ms: 5 }),
      undefined,
      'mute',
      { conversation: 'g', user: 'bob', until_ms: 5, on: true },
    ],
    [() => roost.ban('g', 'bob', false), undefined, 'ban', { conversation: 'g', user: 'bob', on: false }],
    [() => roost.pin(messageRef), undefined, 'pin', { ...messageRef, on: true }],
    [
      () => roost.reactions(messageRef),
      [{ user: 'bob', texts: ['👍'] }],
      'reactions',
      { ...messageRef, limit: 500 },
    ],
    [
      () => roost.setRetention('g', 'until_delivered'),
      undefined,
      'set_retention',
      { conversation: 'g', retention: 'until_delivered' },
    ],
    [
      () => roost.setNotifications('g', false, { mentions: true }),
      undefined,
      'set_notifications',
      { conversation: 'g', on: false, mentions: true },
    ],
    [() => roost.markUnread(messageRef), undefined, 'arrange', { conversation: 'g', unread: true }],
    [() => roost.join('g'), undefined, 'join', { conversation: 'g' }],
    [
      () => roost.browse({ text: 'ra' }),
      { conversations: [{ id: 'g' }], more: false },
      'browse',
      { text: 'ra' },
    ],
    [() => roost.notification(messageRef), true, 'notification', messageRef],
    [() => roost.quietHours(), night, 'quiet_hours', {}],
    [() => roost.setQuietHours(night), undefined, 'set_quiet_hours', night],
    [() => roost.setQuietHours(), undefined, 'set_quiet_hours', {}],
    [() => roost.setProfile({ name: 'Alice', kind: 'guest' }), undefined, 'set_profile', { name: 'Alice' }],
    [() => roost.profiles(people), { u7: { name: 'Seven' } }, 'profiles', { users: ['u100'] }],
    [
      () => roost.setRelation('bob', { contact: true, text: "It's me" }),
      undefined,
      'set_relation',
      { user: 'bob', contact: true, text: "It's me" },
    ],
    [() => roost.relations(), [bob, { user: 'carol' }], 'relations', { after: 'bob', limit: 500 }],
  ]
  for (const [call, answer, operation, fields] of calls) {
    assert.deepEqual(await call(), answer, operation)
    // A write in the outbox may be followed by a request for the queue's tail.
    assert.deepEqual(node.asked.filter((asked) => asked.operation === operation).at(-1), {
      operation,
      fields,
    })
  }
  const found = await roost.conversation('d-bob')
  assert.deepEqual([found.title, found.terms, found.pins, found.banned], ['bob', terms, [7], ['mallory']])
  await roost.close()
})

test('a conversation shows what somebody changed, and stands where the user wants it', async () => {
  const node = new ScriptedNode(withBob([message(1, 'hello')], { tail: 1, read: 1 }))
  const bob = rowOf(node)
  const lunch = { ...bob, id: 'g-1', kind: 'group', with: undefined, name: 'Lunch', last: null }
  node.answers.conversations = () => ({ conversations: [lunch, bob], more: false })
  node.answers.conversation = ({ conversation: id }) => ({ conversation: id === 'g-1' ? lunch : bob })
  const roost = node.client()
  await online(roost)
  const titles = () => roost.conversations.value.map(({ title }) => title)
  assert.deepEqual(titles(), ['Lunch', 'bob'])
  /** @type {object[]} */
  const told = []
  for (const name of /** @type {const} */ (['conversation', 'relation']))
    roost.on(name, (event) => told.push(event))

  /** @param {any} row @param {object} more */
  const change = async (row, more) => {
    Object.assign(row, more)
    const seq = told.length + 1
    node.push({ ...changed(seq), conversation: row.id })
    await until('word of it', () => told.length === seq)
  }
  await change(lunch, { name: 'Dinner' })
  assert.deepEqual(titles(), ['Dinner', 'bob'])
  await change(bob, { pinned: true, marked_unread: true })
  assert.deepEqual(titles(), ['bob', 'Dinner'])
  await change(lunch, { hidden: true })
  assert.deepEqual(titles(), ['bob'])

  node.push({ seq: 4, kind: 'relation', relation: { user: 'carol', contact: 'asks' } })
  node.push({ ...item(5, 'soup?'), conversation: 'g-1' })
  await until('it in the list again', () => titles().length === 2)
  assert.deepEqual(told.slice(2), [{ conversation: 'g-1' }, { user: 'carol', contact: 'asks' }])

  // Reading clears `marked_unread`, although there is no new message.
  node.answers.read = () => ({ seq: 1 })
  assert.equal(roost.conversations.value[0].marked_unread, true)
  await roost.read({ conversation: 'd-bob', seq: 1 })
  assert.equal(roost.conversations.value[0].marked_unread, undefined)
  assert.equal(node.count('read'), 1)
  await roost.close()
})

test('a reply names its conversation, since the name of the other user may go to somebody else', async () => {
  const node = new ScriptedNode(withBob([message(1, 'hello')], { tail: 1, read: 1 }))
  /** @type {unknown[]} */
  const targets = []
  node.answers.send = ({ to, conversation }) => {
    return { conversation: 'd-bob', seq: 1 + targets.push(to ?? conversation), at_ms: 1 }
  }
  const roost = node.client()
  await online(roost)
  await roost.send({ to: 'bob', body: 'hi' })
  await roost.send({ to: 'bob', body: 'hi again', reply_to: 1 })
  assert.deepEqual(targets, ['bob', 'd-bob'])
  await roost.close()
})

test('what the user cleared is gone from the screen and from what is stored, and nothing older is asked for', async () => {
  const store = new MemoryStore()
  const node = new ScriptedNode(withBob([message(1, 'one'), message(2, 'two')], { tail: 2 }))
  const roost = node.client({ store })
  await online(roost)
  await until('both', () => bodies(roost).length === 2)
  const bob = rowOf(node)
  node.answers.conversation = () => ({ conversation: { ...bob, last: null, cleared_to: 3 } })
  node.push({ ...item(3, 'three'), seq: 1 }, changed(2), { ...item(4, 'four'), seq: 3 })
  await until('what came after', () => bodies(roost)[0] === 'four')
  assert.deepEqual(bodies(roost), ['four'])
  assert.equal(roost.history({ to: 'bob' }).more, false)
  assert.deepEqual(
    (await store.page('d-bob', 9, 9)).map(({ body }) => body),
    ['four'],
  )
  await roost.close()
})

test('who is blocked is told so at once, and who is too fast waits as long as the node asks', async () => {
  const refusals = [{ code: 'rate_limited', message: '', retry: true, retry_after_ms: 300 }]
  const node = new ScriptedNode({
    ...withBob([]),
    send: () => ({ code: 'blocked', message: '', retry: false }),
    react: () => refusals.pop() ?? { applied: 9 },
  })
  const roost = node.client()
  await online(roost)
  await assert.rejects(roost.send({ to: 'bob', body: 'hi' }), { code: 'blocked' })
  const began = performance.now()
  await roost.react('d-bob', 1, '👍')
  assert.ok(performance.now() - began >= 299)
  assert.equal(node.count('react'), 2)
  await roost.close()
})

test('profiles that do not fit in one frame are read in smaller requests', async () => {
  const node = new ScriptedNode({
    profiles: ({ users }) =>
      users.length > 32
        ? { code: 'too_large', message: '', retry: false }
        : Object.fromEntries(users.map((/** @type {string} */ user) => [user, { name: user }])),
  })
  const roost = node.client()
  await online(roost)
  const users = Array.from({ length: 101 }, (_, index) => `u${index}`)
  assert.deepEqual(Object.keys(await roost.profiles(users)), users)
  await roost.close()
})
