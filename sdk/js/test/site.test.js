// A client at a site: the progress of its messages, and what the hub refuses.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { waitsAt, writtenText } from '../src/elements/site.js'
import { translate } from '../src/elements/words.js'
import { MemoryStore } from '../src/index.js'
import { SITE_POLL_MS } from '../src/site.js'
import { until } from './cluster.js'
import { bodies, item, message, online, ScriptedNode, withBob } from './scripted.js'

const conversation = 'd-bob'
const origin = { id: 'hub.4.0badcafe', written_at_ms: 5 }

/** A site whose link is up until `cutAt` is set. @param {ReturnType<typeof message>[]} messages */
function siteWith(messages) {
  const link = { cutAt: Infinity }
  const progress = () => ({
    server_time_ms: Date.now(),
    site: { name: 'ship', relayed_to_ms: Math.min(link.cutAt, Date.now()) - 1 },
  })
  const node = new ScriptedNode({ ...withBob(messages, { tail: 1 }), connect: progress, ping: progress })
  node.answers.ack = () => ({})
  return { node, link }
}

/** @param {import('../src/index.js').Roost} roost */
const unrelayed = (roost) =>
  roost
    .history({ to: 'bob' })
    .value.filter((message) => roost.isUnrelayed(message))
    .map(({ body }) => body)

/** How often a client asks for the progress in the time of one poll and a half. @param {ScriptedNode} node */
async function polls(node) {
  const count = () =>
    node.asked.filter((it) => it.operation === 'ping' && !('background' in it.fields)).length
  const before = count()
  await sleep(1.5 * SITE_POLL_MS)
  return count() - before
}

/** @param {number} seq of the item @param {number} recalled @param {object} [fields] */
const refusal = (seq, recalled, fields) => ({
  seq,
  kind: 'recall',
  conversation,
  message: { seq: recalled, sender: 'alice', at_ms: 7, refused: true, ...fields },
})

test('a message is unrelayed until the link returns, also after a restart', async () => {
  const { node, link } = siteWith([message(1, 'before', { at_ms: 1 })])
  const store = new MemoryStore()
  const first = node.client({ store })
  await online(first)
  assert.equal(first.site.value?.name, 'ship')
  link.cutAt = Date.now()
  node.push({ ...item(2, 'here'), seq: 1 }, { ...item(3, 'from the hub', { origin }), seq: 2 })
  await until('the messages', () => bodies(first).length === 3)
  assert.deepEqual(unrelayed(first), ['here'])
  await first.close()

  const roost = node.client({ store })
  await online(roost)
  await until('the stored messages', () => bodies(roost).length === 3)
  assert.deepEqual(roost.history({ to: 'bob' }).value[2].origin, origin)
  assert.deepEqual(unrelayed(roost), ['here'])
  link.cutAt = Infinity
  await until('the hub has it', () => !unrelayed(roost).length, 3 * SITE_POLL_MS)
  assert.equal(await polls(node), 0)
  await roost.close()
})

test('a client does not poll a cluster that is no site', async () => {
  const node = new ScriptedNode({ ...withBob([message(1, 'hi')]), ping: () => ({}) })
  const roost = node.client()
  await online(roost)
  await until('the message', () => bodies(roost).length)
  assert.equal(await polls(node), 0)
  assert.equal(roost.site.value, undefined)
  assert.deepEqual(unrelayed(roost), [])
  await roost.close()
})

test('a client does not poll while it is hidden', async () => {
  const { node, link } = siteWith([message(1, 'here')])
  link.cutAt = 1
  /** @type {(isInBackground: boolean, isHidden?: boolean) => void} */
  let move = () => {}
  /** @param {typeof move} listener */
  const watch = (listener) => {
    move = listener
    return () => {}
  }
  const roost = node.client({ backgroundWhenHidden: true, platform: { watch } })
  await online(roost)
  await until('the message', () => unrelayed(roost).length)
  move(false, true)
  assert.equal(await polls(node), 0)
  move(false, false)
  await until('the connection is checked', () => node.asked.some(({ fields }) => fields.background === false))
  link.cutAt = Infinity
  await until('the hub has it', () => !unrelayed(roost).length, 3 * SITE_POLL_MS)
  await roost.close()
})

test('an own message that the hub refuses stays in the outbox once, with its text', async () => {
  const { node } = siteWith([message(1, 'mine', { sender: 'alice', mentions: ['bob'] })])
  const store = new MemoryStore()
  const first = node.client({ store })
  await online(first)
  /** @type {unknown[]} */
  const recalls = []
  first.on('recall', ({ seq, refused }) => recalls.push([seq, refused]))
  node.push(refusal(1, 1), refusal(2, 1), refusal(3, 2, { sender: 'bob' }))
  node.push(refusal(4, 3, { refused: undefined }), refusal(5, 4))
  await until('the recalls', () => recalls.length === 5)
  assert.deepEqual(recalls[0], [1, true])
  await first.close()

  const roost = node.client({ store })
  await online(roost)
  const [mine, unknown, ...others] = roost.outbox.value
  assert.deepEqual(
    [mine.body, mine.mentions, mine.error, mine.error_reason],
    ['mine', ['bob'], 'forbidden', 'refused_by_hub'],
  )
  assert.deepEqual([unknown.body, unknown.error_reason, others], ['', 'refused_by_hub', []])
  assert.equal(roost.conversations.value[0].refused, true)
  for (const entry of [mine, unknown]) await roost.discard(entry)
  assert.deepEqual(roost.outbox.value, [])
  assert.equal(node.count('send'), 0)
  await roost.close()
})

test('the elements mark a message only once it is overdue, and say when a late one was written', () => {
  const at_ms = new Date(2020, 0, 8, 12).getTime()
  const sent = { ...message(1, 'hi', { at_ms }), conversation, content_type: 'text/plain' }
  /** @type {any} */
  const context = { locale: 'en-GB', say: translate.bind(null, 'en', undefined) }
  const markAfter = (/** @type {number} */ ms) =>
    waitsAt({ ...context, site: { name: 'ship', relayed_to_ms: 0, checked_at_ms: at_ms + ms } }, sent)
  assert.deepEqual([500, SITE_POLL_MS].map(markAfter), ['', 'ship'])

  const textAfter = (/** @type {number} */ ms) =>
    writtenText(context, { ...sent, origin: { ...origin, written_at_ms: at_ms - ms } }).replace(
      /\p{Cf}/gu,
      '',
    )
  assert.deepEqual([5_000, 3_600_000, 86_400_000].map(textAfter), [
    '',
    'Written at 11:00',
    'Written on 7 Jan 2020 at 12:00',
  ])
})

test('a refused message stays also if its author is removed right afterwards', async () => {
  const { node } = siteWith([message(1, 'mine', { sender: 'alice' })])
  const roost = node.client()
  await online(roost)
  node.push(refusal(1, 1), { seq: 2, kind: 'member', conversation, user: 'alice', change: 'removed' })
  await until('the removal', () => !roost.conversations.value.length)
  assert.equal(roost.outbox.value[0].body, 'mine')
  await roost.close()
})
