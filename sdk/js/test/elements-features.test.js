// The chat's features, what a message cannot do, and how the script is delivered. `breadth/` has the other devices.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cluster, files, NODE } from './embedding.js'
import { testFeatures } from './features.js'
import { MARKDOWN, Visitor } from './visitor.js'

testFeatures(0)

test('the tag loads one compressed, cacheable file of at most 100 KB', async (test) => {
  const ann = await Visitor.create('desktop')
  await ann.gets('Hello')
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
  assert.ok(Number(headers['content-length']) <= 100_000)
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
    ['<img src=x onerror=x><script>x</script><style>*{}</style><a href=x>a</a>', MARKDOWN, []],
    [`${'> '.repeat(5_000)}https://deep.test`, MARKDOWN, ['https://deep.test']],
    [`${'*'.repeat(9_000)}a${'*'.repeat(9_000)}`, MARKDOWN, []],
  ]
  for (const [index, [body, type, links]] of cases.entries()) {
    await ann.gets(`${body}\n\ncase ${index}`, type)
    const text = ann.page.locator('.text:not(.pending)', { hasText: `case ${index}` })
    await text.waitFor()
    assert.deepEqual(await text.locator('a').allTextContents(), links)
    assert.equal(await text.locator('[src], script, style, [href*="cc="]').count(), 0)
  }
})

test("the next user finds nothing of the last, on the screen or in the browser's storage", async () => {
  const ann = await Visitor.create('desktop')
  await ann.gets('secret results')
  await ann.open()
  await ann.field.fill('secret draft')
  await ann.choose('Who has read it', 'secret')
  files['/token'] = cluster.token('next')
  await ann.page.evaluate('document.dispatchEvent(new Event("visibilitychange"))')
  await ann.sees('you are not a member')
  assert.deepEqual(
    await ann.page.evaluate('[chat.client.user, /secret|Cy Young/.test(chat.shadowRoot.innerHTML)]'),
    ['next', false],
  )
  assert.equal(await ann.field.inputValue(), '')
  await ann.holds(
    `indexedDB.databases().then((all) => !all.some(({ name }) => name.endsWith('/${ann.user}')))`,
  )
})
