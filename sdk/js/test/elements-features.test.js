// The chat's features, what a message cannot do, and how the script is delivered. `breadth/` has the other devices.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from './cluster.js'
import { bob, cluster, files, NODE, newPage, ORIGIN } from './embedding.js'
import { testFeatures } from './features.js'
import { Source } from './source.js'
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

test('a change of user between two page views deletes history and drafts', async () => {
  const ann = await Visitor.create('desktop')
  await ann.open()
  await ann.field.fill('secret draft')
  const name = `roost//${ann.user}`
  await ann.holds(`'${name}' in localStorage`)
  await ann.page.goto(`${ORIGIN}/full.css`)
  await ann.holds('navigator.locks.query().then(({ held }) => !held.length)')
  const next = await Visitor.create('desktop')
  await next.open()
  await next.holds(`!('${name}' in localStorage)`)
  await next.holds(`indexedDB.databases().then((all) => !all.some(({ name }) => name === '${name}'))`)
  await next.page.evaluate('chat.client.logout()')
  await next.holds(`!('roost//${next.user}' in localStorage)`)
})

for (const hasLocks of [true, false])
  test(`another user's \`token\` deletes the last one's data once no element shows it; Web Locks: ${hasLocks}`, async () => {
    const users = ['first', 'second', 'third'].map((name) => `${name}-${hasLocks}`)
    const page = await newPage({})
    if (!hasLocks) await page.addInitScript('delete Navigator.prototype.locks')
    files['/empty'] = '<script type="module" src="/bundle.js"></script>'
    await page.goto(`${ORIGIN}/empty`)
    const show = async (/** @type {string} */ id, /** @type {string} */ user) => {
      await page.evaluate(`{
        const chat = window.${id} ?? Object.assign(document.createElement('roost-chat'), { id: '${id}' })
        Object.assign(chat, { nodes: '${NODE}', token: '${cluster.token(user)}' })
        document.body.append(chat)
      }`)
      await until(user, () => page.evaluate(`'roost//${user}' in localStorage`))
    }
    const stored = () =>
      page.evaluate('indexedDB.databases().then((all) => all.map(({ name }) => name.slice(7)).sort().join())')
    await show('left', users[0])
    await show('right', users[1])
    await until('they are noted together', () => page.evaluate(`localStorage['roost//${users[1]}']`))
    await page.evaluate('left.client.setDraft("key", "kept")')
    await show('right', users[2])
    await until('only the replaced one goes', async () => (await stored()) === `${users[0]},${users[2]}`)
    // After a reload, the user who was beside it comes late. A stray store shows that the check has run.
    await until('they are noted together', () => page.evaluate(`localStorage['roost//${users[2]}']`))
    await page.reload()
    await page.evaluate('localStorage["roost//stray"] = ""')
    await show('right', users[2])
    await until('the stray one goes', () => page.evaluate('!("roost//stray" in localStorage)'))
    await show('left', users[0])
    assert.equal(await page.evaluate('left.client.draft("key")'), 'kept')
    await page.close()
  })

test("a change that has the history read again keeps the reader's place", async () => {
  const ann = await Visitor.create('desktop')
  await ann.getsMany(10)
  await ann.gets('Being read')
  await ann.getsMany(25)
  // With an expiry of its own, any change of the conversation drops the stored messages.
  const { conversation, seq } = await ann.gets('Expires', { ttl_ms: 3_600_000 })
  await cluster.act(ann.user, 'read', { conversation, seq })
  await ann.open()
  await ann.page.locator('[aria-setsize="37"]').first().waitFor()
  await ann.scroll(-700)
  const row = await ann.log.getByText('Being read').elementHandle()
  const before = await row?.boundingBox()
  await bob.changeConversation(conversation, { name: 'Renamed' })
  await ann.sees('Renamed')
  await ann.gets('Afterwards')
  await ann.page.locator('[aria-setsize="38"]').first().waitFor()
  await ann.scroll(0)
  assert.deepEqual(await row?.boundingBox(), before)
})

test("a mention does not decide a message's direction", async () => {
  const ann = await Visitor.create('desktop')
  await ann.gets('@Ann مرحبا', { mentions: [ann.user] })
  await ann.open()
  await ann.page.locator('.content:dir(rtl) .mention:dir(ltr)').waitFor()
})

test('a change of user keeps only the messages that have no other copy, for their own user', async () => {
  const ann = await Visitor.create('desktop')
  const { page, user } = ann
  const { conversation } = await cluster.act('bob', 'create_conversation', {
    kind: 'group',
    members: [user],
    retention: 'until_delivered',
  })
  await ann.gets('secret results')
  await ann.open()
  await bob.send({ conversation, body: 'only here' })
  const hasCopy = `chat.client.history('${conversation}').value[0]?.body === 'only here'`
  await ann.holds(hasCopy)
  await page.evaluate(`{
    const { send } = WebSocket.prototype
    WebSocket.prototype.send = function (frame) { frame.includes('unsent words') || send.call(this, frame) }
  }; window.first = chat.client; 0`)
  await ann.write('unsent words')
  await ann.message(/unsent words.*sending/).waitFor()
  await ann.field.fill('secret draft')
  files['/token'] = cluster.token('next')
  await page.evaluate('document.dispatchEvent(new Event("visibilitychange"))')
  await ann.sees('you are not a member')
  assert.doesNotMatch(await page.evaluate('chat.shadowRoot.innerHTML'), /secret|unsent/)
  await ann.holds('first.status.value.error?.code === "logged_out"')
  const stored = () =>
    page.evaluate(async (name) => {
      /** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
      const done = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)))
      const db = await done(indexedDB.open(name))
      const all = [...db.objectStoreNames].map((one) => done(db.transaction(one).objectStore(one).getAll()))
      db.close()
      return JSON.stringify(await Promise.all(all))
    }, `roost//${user}`)
  await until('history and draft are deleted', async () => !(await stored()).includes('secret'))
  assert.match(await stored(), /only here.*unsent words/)
  await ann.open()
  assert.equal((await ann.delivered(({ body }) => body === 'unsent words')).sender, user)
  await ann.sees('secret results')
  await ann.holds(hasCopy)
  assert.equal((await ann.summary()).tail, 2)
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
  await ann.sees('QuotaExceededError')
  assert.equal(await ann.field.inputValue(), 'two')
})

test('a reply whose thread is gone can be sent to the conversation', async () => {
  const ann = await Visitor.create('phone')
  const root = await ann.gets('Lunch?')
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
  await ann.gets('**注意：**请带上**“门票”**和水', MARKDOWN)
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
