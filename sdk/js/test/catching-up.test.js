// Regression tests on a real node: event sequences after which a device's view once differed from the server's.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Cluster, eventually, until } from './cluster.js'
import { Phone } from './phone.js'
import { assertSame, onDevice, onServer } from './views.js'

/** @type {Cluster} */
let cluster
before(async () => {
  cluster = await Cluster.start(1)
  await cluster.upgraded()
})
after(() => cluster.stop())

let count = 0

/** Creates Bob's group with Ann, and returns helpers to act in it. @param {import('node:test').TestContext} test @param {object} [params] */
async function group(test, params) {
  const [ann, bob] = [`ann-${++count}`, `bob-${count}`]
  const created = await cluster.act(bob, 'create_conversation', { kind: 'group', members: [ann], ...params })
  const { conversation } = created
  /** @param {string} user @returns {(operation: string, fields?: object) => Promise<any>} */
  const as = (user) => (operation, fields) => cluster.act(user, operation, { conversation, ...fields })
  return {
    ann,
    bob,
    conversation,
    byAnn: as(ann),
    byBob: as(bob),
    /** @param {object[]} messages */
    async sendAll(...messages) {
      for (const more of messages) await as(bob)('send', { body: 'hello', ...more })
    },
    async phone(user = ann) {
      const { token } = await cluster.call('POST', '/v1/tokens', { user })
      const phone = new Phone({ nodes: cluster.addresses, token })
      test.after(() => phone.roost.close())
      await phone.online()
      return phone
    },
    /** @param {Phone} phone */
    async assertInSync(phone) {
      await phone.online()
      await eventually(async () => assertSame(await onDevice(phone.roost), await onServer(as(ann))))
    },
  }
}

/** @typedef {Awaited<ReturnType<typeof group>>} Group @type {Record<string, (it: Group) => Promise<unknown>>} */
const WHILE_OFFLINE = {
  'a removal and a new invitation': async ({ ann, byBob, sendAll }) => {
    await byBob('remove_members', { members: [ann] })
    await byBob('add_members', { members: [ann] })
    await sendAll({})
  },
  'a shorter retention': ({ byBob }) => byBob('set_retention', { retention: { ttl_ms: 1 } }),
  'an edit of a cleared message': async ({ byAnn, byBob }) => {
    await byAnn('arrange', { cleared_to: 2 })
    await byBob('edit', { seq: 1, body: 'again' })
  },
  'a recall and a new member in a new group': async ({ ann, bob }) => {
    const { conversation } = await cluster.act(bob, 'create_conversation', { kind: 'group', members: [ann] })
    for (const body of ['one', 'two']) await cluster.act(bob, 'send', { conversation, body })
    await cluster.act(bob, 'recall', { conversation, seq: 1 })
    await cluster.act(bob, 'add_members', { conversation, members: ['cat'] })
  },
  'the owner leaving': ({ byBob }) => byBob('leave'),
}

for (const [what, action] of Object.entries(WHILE_OFFLINE))
  test(`a device that was offline catches up with ${what}`, async (test) => {
    const fixture = await group(test)
    await fixture.sendAll({}, {})
    const phone = await fixture.phone()
    await fixture.assertInSync(phone)
    phone.use('down')
    await action(fixture)
    await fixture.assertInSync(phone)
  })

test('a new device counts a partial read of messages that it never loaded', async (test) => {
  const { ann, sendAll, phone, byAnn } = await group(test)
  await sendAll({ mentions: [ann] }, {}, { silent: true }, { mentions: [ann] })
  const { roost } = await phone()
  await byAnn('read', { seq: 2 })
  await eventually(async () => {
    const [{ read, unread, mentions }] = roost.conversations.value
    assert.deepEqual({ read, unread, mentions }, { read: 2, unread: 1, mentions: 1 })
  })
})

test('messages stop counting when they expire, also those that a new device never loaded', async (test) => {
  const { ann, sendAll, phone } = await group(test)
  await sendAll({ ttl_ms: 3_000, mentions: [ann] }, {}, { ttl_ms: 2_000 })
  const { roost } = await phone()
  await eventually(async () => {
    const [{ unread, mentions, last }] = roost.conversations.value
    assert.deepEqual([unread, mentions, last?.seq], [1, 0, 2])
  })
})

test('a read mark that the server refuses is taken back', async (test) => {
  const fixture = await group(test)
  await fixture.sendAll({}, {})
  const phone = await fixture.phone()
  await assert.rejects(phone.roost.read({ conversation: fixture.conversation, seq: 9 }), {
    code: 'bad_request',
  })
  await fixture.assertInSync(phone)
})

test('a message that expires before its answer arrives leaves the outbox', async (test) => {
  const fixture = await group(test)
  const phone = await fixture.phone()
  await fixture.assertInSync(phone)
  phone.use('stalled')
  phone.roost.send({ conversation: fixture.conversation, body: 'ghost', ttl_ms: 1 })
  await until('it is stored', async () => (await fixture.byAnn('conversation')).conversation.tail === 1)
  phone.use('down')
  await fixture.sendAll({})
  await fixture.assertInSync(phone)
})

test("a user's first device keeps what its acknowledgement releases", async (test) => {
  const { bob, conversation, sendAll, phone, byAnn } = await group(test, { retention: 'until_delivered' })
  await phone(bob)
  await sendAll({ body: 'one' }, { body: 'two' }, { body: 'three' })
  const first = await phone()
  await until('all are released', async () => !(await byAnn('history')).messages.length)
  await byAnn('read', { seq: 1 })
  await first.reload()
  await eventually(async () => {
    const [{ row, messages }] = await onDevice(first.roost)
    assert.deepEqual([row.id, row.unread, row.last?.body], [conversation, 2, 'three'])
    assert.deepEqual(
      messages.map(({ body }) => body),
      ['one', 'two', 'three'],
    )
  })
})
