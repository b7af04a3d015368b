// On a real node: a store that fails, pages that leave, restores, the background, and what is there offline.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { Roost } from '../src/index.js'
import { web } from '../src/platform.js'
import { Cluster, eventually, until } from './cluster.js'
import { Phone } from './phone.js'
import { FailingStore, pageOf } from './stores.js'
import { assertSame, onDevice, onServer } from './views.js'

/** @typedef {import('node:test').TestContext} Test */

const cluster = await Cluster.start(1)
await cluster.upgraded()
after(() => cluster.stop())
let count = 0

/** Bob's group with Ann, whose phone is online. @param {Test} test @param {Partial<import('../src/roost.js').Options>} [options] */
async function setUp(test, options) {
  const [ann, bob] = [`ann-${++count}`, `bob-${count}`]
  const create = async () =>
    (await cluster.act(bob, 'create_conversation', { kind: 'group', members: [ann] })).conversation
  const conversation = await create()
  const { token } = await cluster.call('POST', '/v1/tokens', { user: ann })
  const phone = new Phone({ nodes: cluster.addresses, token, user: ann, ...options })
  test.after(() => phone.roost.close())
  /** @type {Record<string, any>[]} */
  const requests = []
  phone.onrequest = (request) => requests.push(request)
  await phone.online()
  /** @param {string} operation @param {object} [fields] */
  const byBob = (operation, fields) => cluster.act(bob, operation, { conversation, ...fields })
  return {
    ...{ ann, bob, conversation, phone, requests, byBob, create },
    /** @param {number} length @param {object} [fields] */
    async sendMany(length, fields) {
      for (let from = 0; from < length; from += 50)
        await Promise.all(
          Array.from({ length: Math.min(50, length - from) }, () => byBob('send', { body: 'x', ...fields })),
        )
    },
    bodies: (id = conversation) => phone.roost.history(id).value.map(({ body }) => body),
    stored: async () => (await byBob('history')).messages.map((/** @type {any} */ { body }) => body),
    inSync: () =>
      eventually(async () =>
        assertSame(await onDevice(phone.roost), await onServer((...request) => cluster.act(ann, ...request))),
      ),
  }
}

/** @param {Roost} roost @param {boolean} durable */
const isDurable = (roost, durable) =>
  until(`durable: ${durable}`, () => roost.status.value.durable === durable)

test('a failing store stops neither direction, and only what it has is acknowledged', async (test) => {
  const { phone, requests, sendMany, conversation, inSync } = await setUp(test)
  const { roost, store } = phone
  await roost.sync()
  let heard = 0
  roost.on('message', () => heard++)
  store.fails = 'all'
  // More than a node pushes without an acknowledgement.
  await sendMany(300)
  await until('all messages', () => heard === 300)
  await roost.send({ conversation, body: 'yes', files: [new Uint8Array(3)] })
  await roost.setDraft({ conversation }, { body: 'and' })
  await inSync()
  assert.equal(roost.status.value.durable, false)
  assert.deepEqual(
    requests.filter(({ ack }) => ack?.seq > store.after),
    [],
  )
  store.fails = ''
  await roost.sync()
  await isDurable(roost, true)
  await until('the acknowledgement', () => requests.some(({ ack }) => ack?.seq > 300))
  phone.use('down')
  await phone.reload()
  assert.deepEqual(await phone.roost.draft({ conversation }), { body: 'and' })
  assert.deepEqual([heard, (await store.page(conversation, Infinity, Infinity)).length], [300, 301])
})

test('a message in memory says so, is accepted once it is stored, and keeps its turn', async (test) => {
  const { phone, conversation, stored } = await setUp(test)
  const { roost, store } = phone
  phone.use('down')
  /** @type {string[]} */
  const accepted = []
  const send = (/** @type {string} */ body) => {
    roost.send({ conversation, body }, { onAccepted: () => accepted.push(body) }).catch(() => {})
    return until(body, () => roost.outbox.value.find((entry) => entry.body === body))
  }
  await send('one')
  store.fails = 'all'
  const [two, never] = [await send('two'), await send('never')]
  await roost.discard(never)
  assert.deepEqual([two.durable, accepted, roost.status.value.durable], [false, ['one'], false])
  store.fails = ''
  await send('three')
  await isDurable(roost, true)
  assert.deepEqual(accepted.sort(), ['one', 'three', 'two'])
  await phone.reload()
  await phone.online()
  await phone.roost.sync()
  assert.deepEqual(await stored(), ['one', 'two', 'three'])
})

test('memory stays bounded while the store fails', async (test) => {
  const { phone, sendMany, conversation } = await setUp(test, { storageLimit: 20_000 })
  phone.store.fails = 'all'
  await sendMany(100, { body: 'x'.repeat(2_000) })
  await phone.roost.sync()
  await until('the eviction', () => phone.roost.conversations.value[0].from > 80)
  phone.store.fails = ''
  await phone.roost.sync()
  await isDurable(phone.roost, true)
  assert.ok((await phone.store.page(conversation, Infinity, Infinity)).length <= 20)
})

test('a store that opens late gets what was written meanwhile, behind its own outbox', async (test) => {
  const { ann, phone, conversation, stored } = await setUp(test)
  phone.use('down')
  await new Promise((resolve) =>
    phone.roost.send({ conversation, body: 'one' }, { onAccepted: () => resolve(0) }).catch(() => {}),
  )
  const { load } = phone.store
  phone.store.load = () => Promise.reject(new Error('EIO'))
  await phone.reload()
  const { roost } = phone
  await phone.online()
  await roost.setPush('token', 'test')
  await roost.send({ conversation, body: 'at once' })
  assert.equal(roost.status.value.durable, false)
  phone.use('down')
  const sent = roost.send({ conversation, body: 'two' })
  await until('the entry', () => roost.outbox.value.some(({ body }) => body === 'two'))
  phone.store.load = load
  await isDurable(roost, true)
  await phone.online()
  assert.deepEqual([(await sent).seq, await stored()], [3, ['at once', 'one', 'two']])
  await eventually(async () => {
    const { devices } = await cluster.call('GET', `/v1/users/${ann}/devices`)
    assert.equal(devices.length, 1)
    assert.match(JSON.stringify(devices), /push/)
  })
})

/** Opens a tab of a user whose store has tabs. @param {Test} test @param {string} user @param {FailingStore} shared @param {object} [options] */
async function openTab(test, user, shared, options) {
  const { token } = await cluster.call('POST', '/v1/tokens', { user })
  const store = pageOf(shared, true)
  const roost = new Roost({ nodes: cluster.addresses, token, store, ...options })
  test.after(() => void roost.close())
  await until('a connection', () => roost.status.value.state === 'online')
  return { roost, store }
}

for (const isFollowed of [false, true])
  test(`the leading tab sends what a tab stored as it left${isFollowed ? ', before a later message' : ''}`, async (test) => {
    const [user, shared] = [`tabs-${++count}`, new FailingStore()]
    const [first, second] = [await openTab(test, user, shared), await openTab(test, user, shared)]
    const history = first.roost.history({ to: 'zoe' })
    await new Promise((resolve) => {
      second.store.onenqueue = () => resolve(second.store.leave())
      second.roost.send({ to: 'zoe', body: 'one' })
    })
    second.roost.close()
    if (isFollowed) await first.roost.send({ to: 'zoe', body: 'two' })
    await until('all', () => history.value.filter(({ place }) => !place).length === (isFollowed ? 2 : 1))
    assert.equal(history.value[0].body, 'one')
  })

test('tabs share what is only in memory, and the next leader repeats no event', async (test) => {
  const [user, shared] = [`tabs-${++count}`, new FailingStore()]
  const first = await openTab(test, user, shared)
  shared.fails = 'all'
  await cluster.act('zoe', 'send', { to: user, body: 'one' })
  await first.roost.sync()
  const { roost } = await openTab(test, user, shared)
  const bodies = () =>
    roost
      .history({ to: 'zoe' })
      .value.map(({ body }) => body)
      .join()
  await until('the first message', () => bodies() === 'one')
  /** @type {unknown[]} */
  const heard = []
  roost.on('message', ({ body }) => heard.push(body))
  await roost.send({ to: 'zoe', body: 'two' })
  await cluster.act('zoe', 'send', { to: user, body: 'three' })
  await until('the third', () => heard.length)
  await first.roost.close()
  await cluster.act('zoe', 'send', { to: user, body: 'four' })
  await until('all', () => bodies() === 'one,two,three,four')
  assert.deepEqual(
    [heard.filter((body) => body !== 'one'), roost.status.value.durable],
    [['three', 'four'], false],
  )
})

test('with `backgroundWhenHidden`, the user is online until all tabs are hidden', async (test) => {
  const { bob, phone } = await setUp(test)
  const shared = new FailingStore()
  /** @type {Parameters<typeof web.watch>[0][]} */
  const tabs = []
  /** @type {typeof web.watch} */
  const watch = (listener) => {
    tabs.push(listener)
    return () => {}
  }
  const open = () => openTab(test, bob, shared, { backgroundWhenHidden: true, platform: { watch } })
  const [{ roost }, second] = [await open(), await open()]
  await phone.roost.watch([bob])
  const isOnline = (/** @type {boolean} */ is) =>
    until(`online: ${is}`, () => phone.roost.online.value[bob] === is)
  await isOnline(true)
  // Its answer follows the second tab's word that it is shown.
  await second.roost.unread()
  tabs[0](false, true)
  await roost.unread()
  assert.match(JSON.stringify(await phone.roost.request('presence', { users: [bob] })), /device/)
  tabs[1](false, true)
  await isOnline(false)
  await phone.roost.send({ to: bob, body: 'still connected' })
  await until('the message', () => second.roost.conversations.value[0]?.last?.body === 'still connected')
  tabs[1](false, false)
  await isOnline(true)
})

test('read ticks stay when somebody joins', async (test) => {
  const { phone, conversation, byBob } = await setUp(test)
  const { seq } = await phone.roost.send({ conversation, body: 'still for sale?' })
  await byBob('read', { seq })
  const row = () => phone.roost.conversations.value[0]
  await until('the tick', () => row().seen === seq)
  await byBob('add_members', { members: ['agent'] })
  await until('the agent', () => row().member_count === 3)
  assert.equal(row().seen, seq)
})

test('a skip keeps the history of unchanged chats and their names, but no recalled message', async (test) => {
  const { bob, phone, conversation, create, byBob, sendMany, bodies } = await setUp(test, { maxBacklog: 20 })
  const [renamed, recalled, busy] = [await create(), await create(), await create()]
  await cluster.act(bob, 'set_profile', { name: 'Bob Lee' })
  for (const id of [conversation, renamed, recalled])
    for (const body of ['a', 'b']) await byBob('send', { conversation: id, body })
  for (const id of [conversation, renamed, recalled]) await phone.roost.send({ conversation: id, body: 'c' })
  await phone.roost.sync()
  phone.use('down')
  await byBob('change_conversation', { conversation: renamed, name: 'Other' })
  await byBob('recall', { conversation: recalled, seq: 1 })
  await sendMany(30, { conversation: busy })
  await phone.online()
  await phone.roost.sync()
  phone.use('down')
  await phone.reload()
  await eventually(async () =>
    assert.deepEqual(
      [conversation, renamed, recalled].map((id) => bodies(id).join('')),
      ['abc', 'abc', 'c'],
    ),
  )
  assert.equal((await phone.store.page(recalled, Infinity, Infinity)).length, 1)
  assert.equal(phone.roost.profile(bob).value.name, 'Bob Lee')
})

test('a window of the list follows its order, with drafts and unsent messages', async (test) => {
  const { phone, conversation, create, byBob } = await setUp(test)
  const [second, third] = [await create(), await create()]
  for (const id of [conversation, second, third]) {
    const { at_ms } = await byBob('send', { conversation: id, body: 'hi' })
    // Within one millisecond, the order is by ID.
    await until('a later time', () => Date.now() > at_ms)
  }
  const { roost } = phone
  await roost.sync()
  const window = roost.list({ length: 2 })
  const shown = () => [window.value.map(({ id }) => id), window.more]
  assert.deepEqual(shown(), [[third, second], true])
  const [untouched] = window.value
  phone.use('down')
  await roost.setDraft({ conversation: second }, { body: 'half', reply_to: 1 })
  assert.deepEqual(window.value[1].draft, { body: 'half', reply_to: 1 })
  roost.send({ conversation, body: 'unsent' })
  await until('the unsent message', () => window.value.some(({ last }) => last?.body === 'unsent'))
  window.extend(1)
  assert.deepEqual([window.value.length, window.more, roost.badge().value], [3, false, 3])
  assert.ok(window.value.includes(untouched))
})

test('a return asks for no list, and only for the profiles on the screen', async (test) => {
  const { ann, phone, requests } = await setUp(test)
  await Promise.all(
    Array.from({ length: 80 }, (_, n) => cluster.act(`peer-${n}`, 'send', { to: ann, body: 'hi' })),
  )
  await phone.roost.sync()
  phone.use('down')
  await phone.reload()
  await cluster.act('stranger', 'send', { to: 'other', body: 'hi' })
  requests.length = 0
  await phone.online()
  await phone.roost.sync()
  assert.deepEqual(
    requests.filter((request) => request.conversations ?? request.conversation),
    [],
  )
  const { profiles } = await until('the watch', () => requests.find(({ profiles }) => profiles))
  assert.equal(profiles.users.length, 50)
})

test('the log has operations and codes, but no content', async (test) => {
  const { ann, phone, conversation } = await setUp(test)
  const { roost, options } = phone
  await roost.send({
    conversation,
    body: 'secret',
    files: [{ content: new Uint8Array(1), name: 'secret.txt' }],
  })
  await assert.rejects(roost.join('secret'))
  const log = roost.debugLog()
  const { version } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8'))
  assert.match(log, new RegExp(`^roost-im ${version}\n.* online 1\n.* send ok .* join [a-z_]+ `, 's'))
  assert.doesNotMatch(log, new RegExp(`secret|${ann}|${String(options.token).slice(-20)}`))
})

test('a restore is noticed if it lost only a page that was ahead of the queue, and drafts lose their places', async (test) => {
  const { phone, conversation, byBob, create, stored } = await setUp(test)
  const other = await create()
  await byBob('send', { body: 'kept' })
  await phone.roost.sync()
  // Neither its position nor any push is newer than the backup.
  await cluster.backUp()
  phone.dropsItems = true
  const { seq } = await byBob('send', { body: 'lost' })
  const ahead = await phone.roost.request('history', { conversation })
  assert.equal(ahead.messages[1].body, 'lost')
  await phone.roost.setDraft({ conversation }, { body: 'changed', edit: seq })
  await phone.roost.setDraft({ conversation: other }, { body: 'yes', reply_to: 1 })
  phone.use('down')
  phone.dropsItems = false
  await new Promise((resolve) =>
    phone.roost
      .send({ conversation, body: 'agreed', reply_to: seq }, { onAccepted: () => resolve(0) })
      .catch(() => {}),
  )
  await phone.reload()
  await cluster.restore()
  await byBob('send', { body: 'another' })
  await phone.online()
  const { roost } = phone
  await roost.sync()
  assert.deepEqual([roost.outbox.value[0]?.error, await stored()], ['restored', ['kept', 'another']])
  assert.deepEqual(await roost.draft({ conversation }), { body: 'changed' })
  assert.deepEqual(
    roost.conversations.value.map(({ draft }) => draft),
    [{ body: 'changed' }, { body: 'yes' }],
  )
})
