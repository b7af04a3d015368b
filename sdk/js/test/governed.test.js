// Conditional edits, labels, keyed direct conversations and forwarding, on a real node.

import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Backend } from '../src/backend.js'
import { MemoryStore, Roost } from '../src/index.js'
import { Cluster, until } from './cluster.js'
import { online } from './scripted.js'

const cluster = await Cluster.start(1)
await cluster.upgraded()
const backend = new Backend({ nodes: cluster.addresses, token: cluster.token('shop', '1h', '--backend') })
after(async () => {
  backend.close()
  await cluster.stop()
})

/** @param {import('node:test').TestContext} test @param {string} user @param {MemoryStore} [store] */
async function connect(test, user, store) {
  const roost = new Roost({ nodes: cluster.addresses, token: (await backend.createToken(user)).token, store })
  test.after(() => roost.close())
  await online(roost)
  return roost
}

/** @param {string} conversation */
const newest = async (conversation) => (await backend.history(conversation, { limit: 1 })).items[0]

test('an old offline edit is a conflict that keeps its text, until it is overwritten or discarded', async (test) => {
  const conversation = await backend.createConversation(['ann', 'bob'])
  const { seq } = await backend.send('100', { sender: 'ann', conversation })
  const store = new MemoryStore()
  await (await connect(test, 'ann', store)).close()
  const offline = new Roost({
    nodes: cluster.addresses,
    user: 'ann',
    token: () => new Promise(() => {}),
    store,
  })
  offline.edit({ conversation, seq, body: '90' }).catch(() => {})
  await until('the entry', () => offline.outbox.value.length)
  await offline.close()
  await backend.act('ann', 'edit', { conversation, seq, body: '80' })

  const ann = await connect(test, 'ann', store)
  const conflict = () => until('the conflict', () => ann.outbox.value.find(({ error }) => error))
  const entry = await conflict()
  assert.deepEqual([entry.error, entry.fields?.body], ['already_exists', '90'])
  assert.deepEqual([(await newest(conversation)).body, ann.conversations.value[0].last?.body], ['80', '80'])
  await ann.overwrite(entry)
  assert.equal((await newest(conversation)).body, '90')
  await until('an empty outbox', () => !ann.outbox.value.length)

  const seen = await newest(conversation)
  await backend.editMessage(conversation, seq, { body: '70' })
  await assert.rejects(ann.edit({ ...seen, body: '60' }), { code: 'already_exists' })
  await ann.discard(await conflict())
  assert.deepEqual([ann.outbox.value, (await newest(conversation)).body], [[], '70'])
})

test("a device's own edits do not conflict with each other, and keep their place in the outbox", async (test) => {
  const cleo = await connect(test, 'cleo')
  const sent = await cleo.send({ to: 'bob', body: '0' })
  const edits = ['1', '2', '3'].map((body) => cleo.edit({ ...sent, body }))
  await Promise.all(edits)
  await until('an empty outbox', () => !cleo.outbox.value.length)
  await cleo.edit({ ...sent, body: '4' })
  assert.equal((await newest(sent.conversation)).body, '4')
  await Promise.all([cleo.edit({ ...sent, body: '5' }), cleo.recall(sent)])
})

test("a backend's conditional edit succeeds once, and `as_backend` has its permissions", async () => {
  const terms = /** @type {const} */ ({ pin: 'backend' })
  const conversation = await backend.createConversation(['ann', 'bob'], { managed: true, terms })
  assert.ok((await backend.members(conversation)).items.every(({ role }) => role === 'member'))
  const { seq } = await backend.sendSystem(conversation, 'an offer')
  const answer = (/** @type {string} */ state) =>
    backend.editMessage(conversation, seq, { data: { state }, version: 0 })
  assert.equal(await answer('accepted'), (await newest(conversation)).version)
  await assert.rejects(answer('withdrawn'), { code: 'already_exists' })
  await assert.rejects(backend.act('ann', 'pin', { conversation, seq }), { code: 'forbidden' })
  await backend.act('ann', 'pin', { conversation, seq }, { as_backend: true })
})

test('lists, totals and `may` follow labels and terms, and `to` avoids keyed conversations', async (test) => {
  const store = new MemoryStore()
  const dora = await connect(test, 'dora', store)
  const [buying, selling] = [{ label: 'buying' }, { label: 'selling' }]
  const lives = [dora.list(buying), dora.badge(buying), dora.badge(selling), dora.badge()]
  const shows = (/** @type {number[]} */ ...counts) =>
    until(`${counts}`, () => lives.map(({ value }) => Object(value).length ?? value).join() === counts.join())
  const own = await backend.send('hello', { sender: 'eve', to: 'dora' })
  const labels = { dora: 'buying', eve: 'selling' }
  const conversation = await backend.createConversation(['dora', 'eve'], {
    kind: 'direct',
    key: 'bike',
    labels,
  })
  await backend.send('a bike', { sender: 'eve', conversation })
  await shows(1, 1, 0, 2)
  assert.equal(await dora.unread(buying), 1)
  assert.equal(dora.history({ to: 'eve' }).conversation?.id, own.conversation)
  const { items } = await backend.conversations('eve', { newest_first: true, ...selling })
  assert.deepEqual([items.length, items[0].last?.body], [1, 'a bike'])

  assert.ok(dora.list(buying).value[0].may?.includes('react'))
  await backend.changeConversation(conversation, { labels: { dora: 'selling' }, terms: { react: 'backend' } })
  await shows(0, 0, 1, 2)
  assert.equal(dora.list(selling).value[0].may?.includes('react'), false)

  // A store of 0.1.4 has missed such changes.
  await dora.close()
  const { position, conversations } = await store.load()
  await store.commit({
    position: position && { ...position, has_labels: undefined },
    conversations: conversations.map((row) => ({ ...row, label: undefined, review: undefined })),
  })
  const upgraded = await connect(test, 'dora', store)
  await until('the label', () => upgraded.list(selling).value.length)
})

test('a message waits for slow mode, says so, and can be discarded', async (test) => {
  const conversation = await backend.createConversation(['bob', 'finn'], { terms: { slow_ms: 3_600_000 } })
  const finn = await connect(test, 'finn')
  await finn.send({ conversation, body: 'first' })
  const second = finn.send({ conversation, body: 'second' })
  const waiting = await until('the wait', () => finn.outbox.value.find(({ limited }) => limited))
  assert.deepEqual([waiting.limited?.limit, waiting.error], ['slow_ms', undefined])
  await finn.discard(waiting)
  await assert.rejects(second, { code: 'discarded' })
})

test('an edit conflicts only with a change of the field that it replaces', async (test) => {
  const ida = await connect(test, 'ida')
  const { conversation, seq } = await ida.send({ to: 'bob', body: 'teh bike', data: { title: '' } })
  const seen = await until('the message', () => ida.history(conversation).value.find(({ place }) => !place))
  await backend.editMessage(conversation, seq, { data: { title: 'A bike' } })
  await ida.edit({ ...seen, body: 'the bike' })
  const { body, data } = await newest(conversation)
  assert.deepEqual([body, data], ['the bike', { title: 'A bike' }])
})

test('a badge counts what the list shows, like the server', async (test) => {
  const jon = await connect(test, 'jon')
  const from = async (/** @type {string} */ sender) =>
    (await backend.send('hi', { sender, to: 'jon' })).conversation
  const [hidden, muted, marked] = [await from('h'), await from('q'), await from('m')]
  await until('all are unread', () => jon.badge().value === 3)
  await jon.arrange(hidden, { hidden: true })
  await jon.setNotifications(muted, false)
  await jon.read({ conversation: marked, seq: 1 })
  await jon.arrange(marked, { unread: true })
  await jon.send({ conversation: marked, body: 'later' })
  await jon.sync()
  const filters = [{}, { muted: false }]
  assert.deepEqual(
    filters.map((filter) => jon.badge(filter).value),
    [2, 1],
  )
  assert.deepEqual(await Promise.all(filters.map((filter) => jon.unread(filter))), [2, 1])
})

test('a message is forwarded with its files', async (test) => {
  const file = await backend.upload(Buffer.from('a plan'), { user: 'bob', name: 'plan.txt' })
  const data = { order: '17', 'roost.regenerate': '1' }
  const { conversation } = await backend.send('look', { sender: 'bob', to: 'gil', files: [file], data })
  const [gil, hal] = [await connect(test, 'gil'), await connect(test, 'hal')]
  const copy = await newest((await gil.forward(await newest(conversation), { to: 'hal' })).conversation)
  assert.deepEqual([copy.body, copy.data], ['look', { order: '17' }])
  assert.equal(Buffer.from(await hal.files.bytes(copy.files?.[0] ?? file)).toString(), 'a plan')
})
