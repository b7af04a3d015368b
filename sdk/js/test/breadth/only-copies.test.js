// Tests `until_delivered` messages that the server has deleted on delivery, so that the device holds the only copy.

import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import { MemoryStore, Roost } from '../../src/index.js'
import { conversation as rowOf } from '../../src/items.js'
import { KeyValueStore } from '../../src/key-value-store.js'
import { Cluster, until } from '../cluster.js'
import { Disk } from '../platforms/native.js'
import { ScriptedNode } from '../scripted.js'
import { onDevice } from '../views.js'

const cluster = await Cluster.start(1)
await cluster.upgraded()
after(() => cluster.stop())
let count = 0

/**
 * A user who is a group's only member.
 * @param {import('node:test').TestContext} test @param {string} retention @param {boolean} [isReused] whether the name had an earlier owner
 */
async function setUp(test, retention, isReused) {
  const user = `ann-${++count}`
  const reuse = async () => {
    await cluster.call('DELETE', `/v1/users/${user}`)
    await until('the deletion', async () => (await cluster.call('GET', `/v1/users/${user}/deletion`)).done)
    await cluster.call('PUT', `/v1/users/${user}`)
  }
  if (isReused) await cluster.act(user, 'set_profile', { name: 'Ann' }).then(reuse)
  const { conversation } = await cluster.act(user, 'create_conversation', {
    kind: 'group',
    members: [],
    retention,
  })
  /** @param {string} operation @param {object} [fields] */
  const act = (operation, fields) => cluster.act(user, operation, { conversation, ...fields })
  const store = new MemoryStore()
  return {
    user,
    conversation,
    store,
    act,
    reuse,
    released: () => until('the release', async () => !(await act('history')).messages.length),
    /** @param {Partial<import('../../src/roost.js').Options>} [options] */
    async open(options) {
      const { token } = await cluster.call('POST', '/v1/tokens', { user })
      const roost = new Roost({ nodes: cluster.addresses, token, device: 'phone', store, ...options })
      test.after(() => roost.close())
      await roost.sync()
      return roost
    },
  }
}

/** @param {Roost} roost */
const bodies = async (roost) =>
  (await onDevice(roost)).flatMap(({ messages }) => messages.map(({ body }) => body))

/** Makes the store look like that of an older SDK, which recorded no owner. @param {MemoryStore} store */
async function forgetOwner(store) {
  const { position } = await store.load()
  await store.commit({ position: position && { ...position, owner_since: undefined } })
}

describe('only copies', { concurrency: true }, () => {
  for (const maxBacklog of [1, 1_000])
    test(`stay if the retention was set and unset while the device was away, with a backlog of ${maxBacklog}`, async (test) => {
      const { open, act, released, conversation } = await setUp(test, 'forever')
      const before = await open()
      await before.send({ conversation, body: 'released' })
      await before.sync()
      await before.close()
      await act('set_retention', { retention: 'until_delivered' })
      await released()
      await act('set_retention', { retention: 'forever' })
      await act('send', { body: 'later' })
      assert.deepEqual(await bodies(await open({ maxBacklog })), ['released', 'later'])
    })

  for (const isRecorded of [true, false])
    test(`outlast their device but not their user, ${isRecorded ? 'with' : 'without'} a recorded owner`, async (test) => {
      const { user, open, act, released, reuse, store, conversation } = await setUp(
        test,
        'until_delivered',
        true,
      )
      const clearDrafts = test.mock.fn(async () => {})
      Object.assign(store, { clearDrafts })
      const first = await open()
      await first.send({ conversation, body: 'secret' })
      await released()
      await first.close()
      await act('add_members', { members: ['bob'] })
      if (!isRecorded) await forgetOwner(store)
      await cluster.call('DELETE', `/v1/users/${user}/devices/phone`)
      const second = await open()
      assert.deepEqual([await bodies(second), clearDrafts.mock.callCount()], [['secret'], 0])
      await second.close()

      if (!isRecorded) await forgetOwner(store)
      await reuse()
      await cluster.act('bob', 'add_members', { conversation, members: [user] })
      await cluster.act('bob', 'send', { conversation, body: 'welcome' })
      assert.deepEqual([await bodies(await open()), clearDrafts.mock.callCount()], [['welcome'], 1])
    })

  test('all count as unread', async () => {
    const [store, id, tail] = [new MemoryStore(), 'g', 2_500]
    const told = { id, kind: 'group', tail, read: 0, unread: 0, retention: 'until_delivered' }
    await store.commit({
      conversations: [rowOf(told, 'alice')],
      messages: Array.from({ length: tail }, (_, at) => ({
        conversation: id,
        seq: at + 1,
        sender: 'bob',
        at_ms: 1,
      })),
    })
    // Separately, since this store trims the rows that are committed with a position.
    await store.commit({ position: { after: 0 } })
    const roost = new ScriptedNode({
      conversation: () => ({ conversation: told }),
      history: () => ({ messages: [] }),
    }).client({ store })
    const unread = await until('the count', () => roost.conversations.value[0]?.unread).finally(() =>
      roost.close(),
    )
    assert.equal(unread, tail)
  })

  test('stay in a full storage, and the server keeps further ones until the user clears some', async (test) => {
    const { open, act, released, conversation } = await setUp(test, 'until_delivered')
    const disk = new Disk()
    const events = { gone() {}, damaged() {} }
    const store = new KeyValueStore(disk, 'ann', { newDevice: async () => 'phone', events, limit: 20_000 })
    const roost = await open({ store })
    const send = () => act('send', { body: 'x'.repeat(10_000) })
    const stored = async () => (await store.page(conversation, Infinity, 99)).map(({ seq }) => seq)
    for (let sent = 0; sent < 20; sent++) await send().then(() => roost.sync())
    await released()
    disk.capacity = disk.bytes
    await send()
    await until('the refusal', () => !roost.status.value.durable)
    assert.deepEqual([(await stored()).length, (await act('history')).messages.length], [20, 1])
    await roost.arrange(conversation, { cleared_to: 19 })
    await released()
    assert.deepEqual(await stored(), [20, 21])
  })
})
