// Search against a real node: for users in each runtime, and for backends.

import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Backend } from '../src/backend.js'
import { Roost } from '../src/index.js'
import { Cluster, until } from './cluster.js'
import { PLATFORMS, Runtime } from './platforms/runtime.js'
import { ScriptedNode } from './scripted.js'

const cluster = await Cluster.start(1)
after(() => cluster.stop())
await cluster.upgraded()
await cluster.call('PUT', '/v1/search/settings', { enabled: true })
const nodes = cluster.addresses
const backend = new Backend({ nodes, token: cluster.token('shop', '1h', '--backend') })
await until('the index', async () => (await backend.search('anything', { everything: true })).complete)

/** @param {string | undefined} text @param {import('../src/index.js').SearchRange[]} ranges */
const marked = (text, ranges) => Array.from(ranges, (range) => text?.slice(...range))
/** @param {import('../src/index.js').SearchPage} page */
const bodies = ({ hits }) => hits.map(({ message }) => message.body)

/** @param {import('node:test').TestContext} test @param {string} user */
function client(test, user) {
  const roost = new Roost({ nodes, token: cluster.token(user) })
  test.after(() => roost.close())
  return roost
}

for (const platform of [undefined, ...PLATFORMS])
  test(`in ${platform ?? 'Node'}, ranges are string indices, and a hit's file can be read`, async (test) => {
    const user = `ann-${platform}`
    const runtime = platform && new Runtime(platform)
    test.after(() => runtime?.kill())
    const roost = runtime?.roost({ nodes, token: cluster.token(user) }) ?? client(test, user)
    const upload = (/** @type {string} */ name) => backend.upload(Buffer.from(name), { user: 'bob', name })
    const [body, name] = ['\ufeff👨‍👩‍👧 é𠮷去北京，ＣＡＦÉ 👍🏽 北京', '📎北京 plan.txt']
    await backend.send(body, {
      sender: 'bob',
      to: user,
      files: [await upload('other.txt'), await upload(name)],
    })
    await until('the message', () => roost.conversations.value[0]?.last)
    const { hits, more, complete } = await roost.search('北京 cafe 👍 pla*')
    assert.deepEqual([hits.length, more, complete], [1, false, true])
    const [{ conversation, message, ranges, files }] = hits
    assert.equal(message.conversation, conversation)
    assert.deepEqual(marked(body, ranges), ['北京', 'ＣＡＦÉ', '👍🏽', '北京'])
    assert.deepEqual([files.length, files[0].index, marked(name, files[0].ranges)], [1, 1, ['北京', 'plan']])
    assert.equal(String(Buffer.from(await roost.files.bytes(message.files?.[1] ?? { id: '' }))), name)
  })

test('pages and filters, for a user, for a backend as that user, and across everything', async (test) => {
  const roost = client(test, 'cat')
  /** @type {import('../src/backend.js').Sent[]} */
  const sent = []
  for (const [sender, to] of [
    ['cat', 'dan'],
    ['dan', 'cat'],
    ['eve', 'cat'],
    ['eve', 'dan'],
  ]) {
    const { at_ms = 0 } = sent.at(-1) ?? {}
    await until('a later time', () => Date.now() > at_ms)
    sent.push(await backend.send(`refund ${sent.length}`, { sender, to }))
  }
  assert.deepEqual(bodies(await backend.search('refund')), ['refund 3', 'refund 2', 'refund 1', 'refund 0'])
  /** @type {Roost['search'][]} */
  const searches = [
    (text, options) => roost.search(text, options),
    (text, options) => backend.search(text, { ...options, user: 'cat' }),
  ]
  for (const search of searches) {
    const first = await search('refund', { limit: 2 })
    const second = await search('refund', { limit: 2, after: first.next })
    assert.deepEqual([bodies(first), first.more], [['refund 2', 'refund 1'], true])
    assert.deepEqual([bodies(second), second.more, second.next], [['refund 0'], false, undefined])
    assert.deepEqual([second.hits[0].ranges, second.hits[0].files], [[[0, 6]], []])
    assert.deepEqual(bodies(await search('refund', { sender: 'dan' })), ['refund 1'])
    assert.deepEqual(bodies(await search('refund', { conversation: sent[2].conversation })), ['refund 2'])
    const { at_ms } = sent[1]
    assert.deepEqual(bodies(await search('refund', { from_ms: at_ms, to_ms: at_ms })), ['refund 1'])
    // Only a backend learns that the direct conversation exists.
    const code = search === searches[0] ? 'not_found' : 'not_a_member'
    await assert.rejects(search('refund', { conversation: sent[3].conversation }), { code })
    await assert.rejects(search('?!'), { code: 'bad_request' })
    await assert.rejects(search('文'.repeat(86)), { code: 'too_large' })
  }
})

test("a backend's search with a missing or misspelled user is refused", async () => {
  /** @type {object[]} */
  const mistakes = [
    { user: undefined },
    { user: null },
    { user: '' },
    { userId: 'cat' },
    { everything: false },
  ]
  for (const options of mistakes) await assert.rejects(backend.search('refund', options), TypeError)
})

test('a search that is rate limited is not repeated', async (test) => {
  const node = new ScriptedNode({
    search: () => ({ code: 'rate_limited', message: '', retry: true, retry_after_ms: 500 }),
  })
  const roost = node.client()
  test.after(() => roost.close())
  await assert.rejects(roost.search('word'), { code: 'rate_limited', retry_after_ms: 500 })
})
