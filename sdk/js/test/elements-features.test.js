// Tests the chat's features, the safe rendering of messages, and how the bundle is served. `breadth/` covers the other
// devices.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bob, cluster, NODE } from './embedding.js'
import { testFeatures } from './features.js'
import { Source } from './source.js'
import { testTeams } from './teams.js'
import { MARKDOWN, Visitor } from './visitor.js'

testFeatures(0)
testTeams(0)

test('the tag loads one compressed, cacheable file of at most 145 KB', async (test) => {
  const ann = await Visitor.create('desktop')
  await ann.receives('Hello')
  await ann.open()
  await ann.sees('Hello')
  const url = `http://${NODE}/sdk/elements.js`
  assert.deepEqual(
    await ann.page.evaluate(
      'performance.getEntries().map(({ name }) => name).filter((name) => name.includes("/sdk/"))',
    ),
    [url],
  )
  const [packed, plain] = await Promise.all(
    ['br, GZIP;q=0.5', 'gzip;q=0.0'].map((wanted) => fetch(url, { headers: { 'accept-encoding': wanted } })),
  )
  const headers = Object.fromEntries(packed.headers)
  test.diagnostic(`${headers['content-length']} bytes`)
  assert.ok(Number(headers['content-length']) <= 145_000)
  assert.deepEqual([headers['content-encoding'], plain.headers.get('content-encoding')], ['gzip', null])
  assert.equal(await packed.text(), await plain.text())
  assert.match(headers['cache-control'], /max-age=3600/)
  assert.match(headers.vary, /accept-encoding.*origin/)
  assert.equal((await fetch(url, { headers: { 'if-none-match': headers.etag } })).status, 304)
})

test('no message runs script, loads a resource or hides where a link goes', async () => {
  const ann = await Visitor.create('desktop')
  await ann.open()
  /** A body, its type, and the texts of its links. @type {[string, object, string[]][]} */
  const cases = [
    [
      '(https://a.test/x_(y)?z=1). javascript:void(0) www.b.test, 看https://c.test/路，好',
      {},
      ['https://a.test/x_(y)?z=1', 'www.b.test', 'https://c.test/路'],
    ],
    [
      '请看https://a.test了解，或www.b.test:81和https://c.test👍...https://d.test—see https://a.bücher.test',
      {},
      [
        'https://a.test',
        'www.b.test:81',
        'https://c.test',
        'https://d.test',
        'https://a.bücher.test (a.xn--bcher-kva.test)',
      ],
    ],
    [
      'https://bank.test@evil.test https://\u0430.test https://a.test/\u202etxt',
      {},
      ['https://\u0430.test (xn--80a.test)', 'https://a.test/'],
    ],
    [
      '[https://bank.test](https://evil.test/https://bank.test) [](https://a.test)',
      MARKDOWN,
      ['https://bank.test (evil.test)', ' (a.test)'],
    ],
    [
      '![cat](https://a.test/c.png) [write](mailto:a@b.test?cc=c@d.test)',
      MARKDOWN,
      ['cat (a.test)', 'write (a@b.test)'],
    ],
    [
      '[a](javascript:x) [b](java&#115;cript:x) [c](/logout) [d](//a.test) ![e](data:image/png;base64,AA)',
      MARKDOWN,
      [],
    ],
    [
      'https://a.test/__init__.py _https://b.test/x_',
      MARKDOWN,
      ['https://a.test/__init__.py', 'https://b.test/x'],
    ],
    ['<img src=x onerror=x><script>x</script><style>*{}</style><a href=x>a</a>', MARKDOWN, []],
    [`${'> '.repeat(5_000)}https://deep.test`, MARKDOWN, ['https://deep.test']],
    [`${'*'.repeat(9_000)}a${'*'.repeat(9_000)}`, MARKDOWN, []],
  ]
  for (const [index, [body, type, links]] of cases.entries()) {
    await ann.receives(`${body}\n\ncase ${index}`, type)
    const text = ann.page.locator('.text:not(.pending)', { hasText: `case ${index}` })
    await text.waitFor()
    assert.deepEqual(await text.locator('a').allTextContents(), links)
    assert.equal(await text.locator('[src], script, style, [href*="cc="]').count(), 0)
  }
})

test("a change that has the history read again keeps the reader's place", async () => {
  const ann = await Visitor.create('desktop')
  await ann.receivesMany(10)
  await ann.receives('Being read')
  await ann.receivesMany(25)
  // With an expiry of its own, any change of the conversation drops the stored messages.
  const { conversation, seq } = await ann.receives('Expires', { ttl_ms: 3_600_000 })
  await cluster.act(ann.user, 'read', { conversation, seq })
  await ann.open()
  await ann.page.locator('[aria-setsize="37"]').first().waitFor()
  await ann.scroll(-700)
  const row = await ann.log.getByText('Being read').elementHandle()
  const before = await row?.boundingBox()
  await bob.changeConversation(conversation, { name: 'Renamed' })
  await ann.sees('Renamed')
  await ann.receives('Afterwards')
  await ann.page.locator('[aria-setsize="38"]').first().waitFor()
  await ann.scroll(0)
  assert.deepEqual(await row?.boundingBox(), before)
})

test("a mention does not decide a message's direction", async () => {
  const ann = await Visitor.create('desktop')
  await ann.receives('@Ann مرحبا', { mentions: [ann.user] })
  await ann.open()
  await ann.page.locator('.content:dir(rtl) .mention:dir(ltr)').waitFor()
})

test('text survives a slow beforeSend, one that names no target, and a full storage', async () => {
  const ann = await Visitor.create('desktop')
  await ann.open()
  await ann.page.evaluate(
    'void (chat.beforeSend = () => new Promise((resolve) => (window.decide = resolve)))',
  )
  await ann.field.pressSequentially('one\ntwo')
  assert.equal(await ann.field.inputValue(), 'onetwo')
  await ann.page.evaluate('decide({ body: "ONE" })')
  await ann.delivered(({ body }) => body === 'ONE')
  assert.equal(await ann.field.inputValue(), 'two')
  await ann.page.evaluate(`IDBObjectStore.prototype.add = () => { throw new DOMException('', 'QuotaExceededError') }
    chat.beforeSend = undefined`)
  await ann.press('Send')
  await ann.delivered(({ body }) => body === 'two')
})

test('a reply whose thread is gone can be sent to the conversation', async () => {
  const ann = await Visitor.create('phone')
  const root = await ann.receives('Lunch?')
  await ann.open()
  await ann.choose('Open thread', 'Lunch')
  await bob.recall(root)
  await ann.sees('Message no longer available')
  await ann.write('Noon')
  await ann.press('Edit')
  await ann.press('Send')
  assert.equal((await ann.delivered(({ body }) => body === 'Noon')).thread, undefined)
})

test('emphasis ends at Chinese punctuation', async () => {
  const ann = await Visitor.create('desktop')
  await ann.receives('**注意：**请带上**“门票”**和水', MARKDOWN)
  await ann.open()
  await ann.page.locator('.markdown').waitFor()
  assert.deepEqual(await ann.page.locator('strong').allTextContents(), ['注意：', '“门票”'])
})

test('a product stays one while it streams', async () => {
  const ann = await Visitor.create('desktop')
  await ann.open()
  const source = new Source()
  const streamed = bob.stream(ann.conversation, source, MARKDOWN)
  source.push('It costs 2*3 euros')
  assert.equal(await ann.page.locator('.markdown', { hasText: 'euros' }).textContent(), 'It costs 2*3 euros')
  source.end()
  await streamed
})

test('a deleted user has a label in place of an ID', async () => {
  const ann = await Visitor.create('desktop')
  await cluster.act('zed', 'send', { to: ann.user, body: 'Goodbye' })
  await ann.open({ hasList: true })
  await cluster.call('DELETE', '/v1/users/zed')
  await ann.page.getByRole('option', { name: /Deleted user/ }).waitFor()
})
