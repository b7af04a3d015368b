// Edge cases of the five client rules in docs/clients.md, on a real node. tests/sdk/scripts/rules has the main flows.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { after, test } from 'node:test'
import { Cluster, eventually, until } from './cluster.js'
import { Phone } from './phone.js'
import { Disk } from './platforms/native.js'
import { Runtime } from './platforms/runtime.js'
import { online } from './scripted.js'
import { assertSame, onDevice, onServer } from './views.js'

/** @typedef {Partial<import('../src/roost.js').Options>} Options */

const cluster = await Cluster.start(1)
await cluster.upgraded()
after(() => cluster.stop())
let count = 0

/** Ann's phone, in a group with Bob. @param {import('node:test').TestContext} test @param {Options} [options] @param {object} [group] */
async function setUp(test, options, group) {
  const [ann, bob] = [`ann-${++count}`, `bob-${count}`]
  const { conversation } = await cluster.act(bob, 'create_conversation', {
    kind: 'group',
    members: [ann],
    ...group,
  })
  const settings = { nodes: cluster.addresses, token: cluster.token(ann), ...options }
  const phone = new Phone(settings)
  test.after(() => phone.roost.close())
  await phone.roost.sync()
  /** @type {string[]} */
  const requests = []
  phone.onrequest = (request) => requests.push(Object.keys(request)[1])
  /** @param {string} operation @param {object} [fields] */
  const byBob = (operation, fields) => cluster.act(bob, operation, { conversation, ...fields })
  return {
    ann,
    bob,
    conversation,
    phone,
    settings,
    requests,
    byBob,
    async fill(length = 1) {
      for (let left = length; left > 0; left -= 50)
        await Promise.all(Array.from({ length: Math.min(50, left) }, () => byBob('send', { body: 'hello' })))
    },
    assertInSync: () =>
      eventually(async () =>
        assertSame(await onDevice(phone.roost), await onServer((...request) => cluster.act(ann, ...request))),
      ),
    /** @returns {Promise<any[]>} */
    devices: async () => (await cluster.call('GET', `/v1/users/${ann}/devices`)).devices,
  }
}

test('a local file can be read at once, and one past a limit is refused without blocking the outbox', async (test) => {
  const { phone, conversation, byBob } = await setUp(test)
  const { roost } = phone
  phone.use('down')
  const huge = new Blob(Array(101).fill(new Blob([new Uint8Array(2 ** 20)])))
  for (const files of [[huge], Array(11).fill(new Blob([]))])
    await assert.rejects(roost.send({ conversation, files }), { code: 'too_large' })
  await assert.rejects(roost.send({ conversation, files: [{}] }), TypeError)
  const sent = roost.send({
    conversation,
    files: [new File(['<svg/>'], 'a.svg', { type: 'image/svg+xml' }), new Blob([])],
  })
  roost.send({ conversation, body: 'bye' })
  const left = roost.leave(conversation)
  const [file] = await until('its row', () => roost.history(conversation).value[0]?.files)
  const url = await roost.files.url(file)
  const preview = await fetch(url)
  assert.deepEqual(
    [await preview.text(), preview.headers.get('content-type')],
    ['<svg/>', 'application/octet-stream'],
  )
  await phone.online()
  await left
  const { messages } = await byBob('history')
  assert.deepEqual([messages[0].files[0].id, messages[1].body], [(await sent).files?.[0].id, 'bye'])
  await roost.sync()
  await assert.rejects(fetch(url))
})

test('an expired upload is repeated, and a discarded one unblocks its conversation', async (test) => {
  let isStuck = false
  const { phone, conversation } = await setUp(test, {
    fetch: (url, init) => (isStuck && init.method === 'PATCH' ? new Promise(() => {}) : fetch(url, init)),
  })
  const { roost } = phone
  const stop = roost.outbox.subscribe(([entry]) => entry?.uploaded && phone.use('down'))
  const sent = roost.send({ conversation, files: [new Blob(['again'])] })
  const [first] = await until('the upload', () => roost.outbox.value[0]?.uploaded)
  stop()
  await roost.files.delete(first)
  phone.use('up')
  const { files = [] } = await sent
  assert.equal(await (await roost.files.blob(files[0])).text(), 'again')

  await roost.sync()
  isStuck = true
  const [stuck, next] = [
    roost.send({ conversation, files: [randomBytes(9)] }),
    roost.send({ conversation, body: 'next' }),
  ]
  await until('it has begun', () => Object.keys(roost.uploads.value).length)
  await roost.discard(roost.outbox.value[0])
  await assert.rejects(stuck, { code: 'discarded' })
  assert.deepEqual([(await next).seq, roost.uploads.value], [2, {}])
})

test('a refused edit is undone, and stays in the outbox only if its caller is gone', async (test) => {
  const { phone, conversation, fill, assertInSync } = await setUp(test)
  await fill()
  await assertInSync()
  const edit = { conversation, seq: 1, body: 'not hers' }
  await assert.rejects(phone.roost.edit(edit), { code: 'forbidden' })
  assert.equal(phone.roost.outbox.value.length, 0)
  phone.use('down')
  phone.roost.edit(edit).catch(() => {})
  await until('it shows', () => phone.roost.conversations.value[0].last?.body === edit.body)
  phone.use('up')
  await phone.reload()
  await phone.roost.sync()
  await assertInSync()
  assert.deepEqual(
    phone.roost.outbox.value.map(({ operation, error }) => `${operation} ${error}`),
    ['edit forbidden'],
  )
})

test('evicted messages stay live on screen, and a start reads no message', async (test) => {
  const { phone, conversation, fill, assertInSync, byBob } = await setUp(test, { storageLimit: 2_000 })
  const history = phone.roost.history(conversation)
  await fill(60)
  await assertInSync()
  await until('the eviction', async () => (await phone.store.page(conversation, Infinity, 99)).length < 15)
  assert.equal(history.value.length, 60)
  history.trim(30)
  await byBob('edit', { seq: 31, body: 'edited' })
  await byBob('react', { seq: 32, reaction: 'a' })
  await byBob('recall', { seq: 33 })
  await phone.roost.sync()
  await assertInSync()

  const { mock } = test.mock.method(phone.store, 'page')
  await phone.reload()
  await phone.roost.sync()
  await new Promise((resolve) => setTimeout(resolve, 1_200))
  assert.equal(mock.callCount(), 0)
  phone.use('down')
  await until('it is offline', () => phone.roost.status.value.error)
  const around = phone.roost.history(conversation, { around: 58 })
  await around.older()
  assert.deepEqual([around.value.at(-1)?.seq, around.more, around.moreNewer], [60, true, false])

  await phone.online()
  await assertInSync()
  await fill()
  await until('the eviction', () => phone.roost.conversations.value[0].from > 1)
  await phone.roost.arrange(conversation, { cleared_to: 60 })
  await assertInSync()
})

test('messages that only the device has survive eviction and skipping ahead', async (test) => {
  const { phone, bob, conversation, fill, byBob } = await setUp(
    test,
    { storageLimit: 500, maxBacklog: 5 },
    { retention: 'until_delivered' },
  )
  const other = new Phone({ nodes: cluster.addresses, token: cluster.token(bob) })
  test.after(() => other.roost.close())
  await other.online()
  for (const network of /** @type {const} */ (['up', 'down'])) {
    phone.use(network)
    await fill(20)
    await phone.online()
    await until('they are released', async () => !(await byBob('history')).messages.length)
  }
  assert.equal((await phone.store.page(conversation, Infinity, 99)).length, 40)
})

test('skipped items reach a listener once and in order across a restart, and are otherwise not downloaded', async (test) => {
  const { phone, fill, requests, assertInSync, devices } = await setUp(test, { maxBacklog: 10 })
  let skips = 0
  phone.roost.on('message', () => {}, { onSkip: () => skips++ })
  phone.use('down')
  await fill(20)
  await phone.online()
  await until('its acknowledgement', async () => (await devices())[0].cursor === 21)
  assert.deepEqual([skips, requests.includes('pull')], [1, false])

  /** @type {number[]} */
  const seen = []
  phone.use('down')
  await fill(250)
  phone.roost.on('message', ({ seq }) => seen.push(seq) && phone.use('down'))
  phone.use('up')
  await until('the first page', () => seen.length)
  await fill(5)
  await phone.reload()
  phone.roost.on('message', ({ seq }) => seen.push(seq))
  phone.use('up')
  await phone.roost.sync()
  assert.deepEqual(
    seen,
    Array.from({ length: 255 }, (_, at) => at + 21),
  )
  await assertInSync()
})

test('a new device shows its first page with names before the rest, and reads no history', async (test) => {
  const { ann, bob, settings } = await setUp(test)
  await cluster.act(bob, 'set_profile', { name: 'Bob' })
  await Promise.all(
    Array.from({ length: 120 }, (_, at) => cluster.act(`peer-${at % 60}`, 'send', { to: ann, body: 'hi' })),
  )
  await cluster.act(bob, 'send', { to: ann, body: 'newest' })
  const phone = new Phone(settings)
  test.after(() => phone.roost.close())
  let pages = 0
  phone.onrequest = ({ history }) => history && pages++
  const first = await new Promise((resolve) =>
    phone.roost.conversations.subscribe((list) => list.length && resolve(list)),
  )
  await phone.roost.sync()
  assert.deepEqual(
    [first.length, first[0].title, phone.roost.conversations.value.length, pages],
    [50, 'Bob', 62, 0],
  )
})

test('in the background, sync passes a full window and acknowledges nothing; a new sign-in cancels a pending logout', async (test) => {
  const { settings, phone, fill, devices } = await setUp(test, { device: 'phone' })
  await phone.roost.close()
  const runtime = new Runtime('react-native', new Disk())
  test.after(() => runtime.kill())
  const roost = runtime.roost(settings)
  await roost.setPush('a-token', 'apns')
  runtime.emit('background')
  await fill(300)
  await roost.sync()
  await until('it has disconnected', () => !runtime.sockets.size)
  assert.deepEqual([roost.conversations.value[0].unread, (await devices())[0].cursor], [300, 1])
  runtime.emit('foreground')
  await until('the acknowledgement', async () => (await devices())[0].cursor === 301)

  runtime.emit('background')
  runtime.via = () => Promise.reject(new Error('no network'))
  await roost.logout()
  const [record, ...rest] = runtime.disk.getAllKeys()
  assert.deepEqual(
    [rest, Object.keys(JSON.parse(runtime.disk.getItem(record) ?? ''))],
    [[], ['key', 'nodes', 'device']],
  )
  runtime.emit('foreground')
  await online(runtime.roost(settings))
  assert.deepEqual(
    [runtime.disk.getItem(record), (await devices()).map(({ push }) => push ?? null)],
    [null, [null]],
  )
})

test('an offline logout completes when the network returns, with no other client', async (test) => {
  let isDown = true
  const { phone, devices } = await setUp(test, {
    fetch: async (url, init) => (isDown ? new Response('<html>A captive portal') : fetch(url, init)),
  })
  phone.use('down')
  await phone.roost.logout()
  assert.equal((await devices()).length, 1)
  isDown = false
  await until('the device is gone', async () => !(await devices()).length)
})

test('reconnect ends the wait for a token that never comes', async (test) => {
  const tokens = [new Promise(() => {}), cluster.token('dan')]
  const { roost } = new Phone({ nodes: cluster.addresses, user: 'dan', token: () => tokens.shift() ?? '' })
  test.after(() => roost.close())
  await until('it has asked', () => tokens.length === 1)
  roost.reconnect()
  await online(roost)
})

test("a deleted user's outbox and read positions are not sent as the name's next owner", async (test) => {
  const { ann, bob, phone, conversation, byBob, fill } = await setUp(test, { maxBacklog: 2 })
  await fill()
  await phone.roost.sync()
  phone.use('down')
  phone.roost.read({ conversation, seq: 1 }).catch(() => {})
  phone.roost.send({ to: bob, body: 'unsent' }).catch(() => {})
  phone.roost.leave(conversation).catch(() => {})
  await until('they are stored', () => phone.roost.outbox.value.length === 2)
  await cluster.call('DELETE', `/v1/users/${ann}`)
  await until('the deletion', async () => (await cluster.call('GET', `/v1/users/${ann}/deletion`)).done)
  await cluster.call('PUT', `/v1/users/${ann}`)
  await byBob('add_members', { members: [ann] })
  await cluster.act(bob, 'send', { to: ann, body: 'welcome' })
  /** @type {object[]} */
  const writes = []
  phone.onrequest = (request) => (request.send || request.leave || request.read) && writes.push(request)
  phone.options.token = cluster.token(ann, '2h')
  await phone.reload()
  await phone.online()
  await phone.roost.sync()
  assert.deepEqual(writes, [])
  assert.deepEqual(
    phone.roost.outbox.value.map(({ error }) => error),
    Array(2).fill('unknown_device'),
  )
  assert.equal((await phone.roost.send({ to: bob, body: 'thanks' })).seq, 2)
})
