// Tests the chat inside a host site with a modal drawer and an expiring login, and the user's safety controls.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { transformSync } from 'esbuild'
import { until } from './cluster.js'
import { cluster, files, newTabs, ORIGIN, pageErrors } from './embedding.js'
import { MARKDOWN, Visitor } from './visitor.js'

test('in a modal drawer the wheel scrolls, and Escape closes only the inner dialog', async () => {
  const ann = await Visitor.create('desktop')
  await ann.receivesMany(100)
  await cluster.act(ann.user, 'read', { conversation: ann.conversation, seq: 100 })
  await ann.open()
  await ann.waitUntil(
    'chat.tabIndex === 0 && chat.shadowRoot.querySelector("[role=feed]")?.scrollHeight > 1500',
  )
  await ann.log.hover()
  await ann.page.mouse.wheel(0, -600)
  await ann.waitUntil('chat.shadowRoot.querySelector("[role=feed]").scrollTop < -300')
  await ann.press('Details')
  await ann.page.keyboard.press('Escape')
  await ann.waitUntil('!chat.shadowRoot.querySelector("dialog")')
})

test("the list's dialog stays usable when the window becomes too narrow for the list", async (test) => {
  const ann = await Visitor.create('desktop')
  const { page } = ann
  const size = page.viewportSize()
  assert.ok(size)
  test.after(() => page.setViewportSize(size))
  await ann.open({ hasList: true })
  const row = page.getByRole('option', { name: 'Team' })
  await row.click()
  await ann.field.waitFor()
  await ann.press('New group')
  const name = page.getByLabel('Group name')
  await name.fill('Night')
  await page.setViewportSize({ ...size, width: 400 })
  await row.waitFor({ state: 'hidden' })
  assert.ok(await name.isVisible())
  await name.click()
  assert.equal(await name.inputValue(), 'Night')
  await ann.dialog.getByRole('button', { name: 'Close', exact: true }).click()
  await ann.field.click()
})

test('a refused token closes the view until the user is back, and an outage does not', async () => {
  const ann = await Visitor.create('desktop')
  await ann.open()
  await ann.field.fill('a draft')
  /** @param {number} [status] */
  const answer = async (status) => {
    await ann.page.unrouteAll()
    if (status) await ann.page.route('**/token', (route) => route.fulfill({ status }))
    await Promise.all([
      ann.page.waitForResponse('**/token'),
      ann.page.evaluate('document.dispatchEvent(new Event("visibilitychange"))'),
    ])
  }
  await answer(503)
  await ann.receives('secret')
  await ann.message(/secret/).waitFor()
  await answer(401)
  await ann.sees('You have signed out')
  assert.equal(await ann.page.getByText('secret').count(), 0)
  await answer()
  await ann.waitUntil('chat.shadowRoot.querySelector("[part~=input]")?.value === "a draft"')
  assert.deepEqual(
    pageErrors.splice(0).filter((text) => !/401|503/.test(text)),
    [],
  )
})

test('a user blocks another in the details, and unblocks', async () => {
  const ann = await Visitor.create('desktop')
  ann.conversation = (await cluster.act('bob', 'send', { to: ann.user, body: 'hi' })).conversation
  await ann.open()
  await ann.press('Details')
  const toggle = (/** @type {boolean} */ checked) => ann.page.getByRole('switch', { name: 'Block', checked })
  await toggle(false).click()
  await toggle(true).waitFor()
  assert.equal((await cluster.act(ann.user, 'relations', {})).relations[0].blocked, true)
  await toggle(true).click()
  await toggle(false).waitFor()
})

test('a card keeps what was typed into it, however far it is scrolled away', async () => {
  const ann = await Visitor.create('desktop')
  await ann.receivesMany(100)
  await ann.receives('card', {}, ann.user)
  await ann.open()
  await ann.page.evaluate(
    'chat.renderMessage = ({ body }) => (body === "card" ? document.createElement("input") : undefined); 0',
  )
  await ann
    .message(/chatter/)
    .first()
    .waitFor()
  const card = ann.page.locator('input:not([type], [class])')
  await card.fill('typed')
  await ann.field.click()
  for (const pixels of [-2_000, -2_000, 9_000]) await ann.scroll(pixels)
  assert.equal(await card.inputValue(), 'typed')
})

test('no address is lost or lengthened, and no raw mark remains', async () => {
  const ann = await Visitor.create('desktop')
  await ann.receives('请看https://a.test/17这个和https://a.test/北京')
  await ann.receives('[order](/orders/17)\n\n| a |\n| - |\n| b<br>c |', MARKDOWN)
  const { seq } = await ann.receives('', { ...MARKDOWN, streaming: true })
  await cluster.call('PATCH', `/v1/conversations/${ann.conversation}/messages/${seq}`, {
    body: 'the **north rid',
    interrupted: true,
  })
  await ann.open()
  assert.equal(await ann.log.locator('strong').getByText('north').innerText(), 'north rid')
  await ann.sees('order (/orders/17)')
  assert.equal(await ann.log.locator('td').innerText(), 'b\nc')
  assert.deepEqual(await ann.log.locator('a').allInnerTexts(), ['https://a.test/17', 'https://a.test/北京'])
})

test('the read mark follows a reader through many unread messages', async () => {
  const ann = await Visitor.create('desktop')
  await ann.receivesMany(150)
  await ann.open()
  await ann.hasInView(ann.page.locator('[part~=unread-divider]'))
  await ann.log.hover()
  await ann.page.mouse.wheel(0, 900)
  await until('a part is read', async () => (await ann.summary()).read > 20)
  assert.ok((await ann.summary()).unread > 50)
})

test('a draft that another tab has sent leaves the field', async () => {
  const ann = await Visitor.create('desktop')
  const tabs = await newTabs(2)
  const [first, second] = tabs.map((tab) =>
    Object.assign(new Visitor('desktop', tab), { user: ann.user, conversation: ann.conversation }),
  )
  const draft = `chat.client.draft('${JSON.stringify({ conversation: ann.conversation })}')`
  await first.open()
  await first.field.fill('once')
  await first.waitUntil(draft)
  await second.open()
  await until('it has the draft', () => second.field.inputValue())
  await second.field.press('Enter')
  await first.waitUntil(`${draft}.then((stored) => !stored)`)
  await first.page.evaluate('dispatchEvent(new Event("focus"))')
  await until('it is empty', async () => !(await first.field.inputValue()))
})

test('an action bar covers no message, and no search is offered while that is off', async () => {
  const ann = await Visitor.create('desktop')
  for (const body of ['long '.repeat(60), 'short', 'wide '.repeat(60)]) await ann.receives(body)
  await ann.open()
  for (const width of ['100%', '320px'])
    for (const name of ['short', 'wide']) {
      await ann.page.evaluate(`chat.style.width = '${width}'`)
      await ann.message(name).hover()
      const boxOf = (/** @type {string} */ part) =>
        until(part, () => ann.message(name).locator(`[part~=${part}]`).boundingBox())
      const [bar, bubble] = [await boxOf('message-actions'), await boxOf('bubble')]
      assert.ok(
        bar.x >= bubble.x + bubble.width &&
          bar.y >= bubble.y &&
          bar.y + bar.height <= bubble.y + bubble.height + 1,
      )
    }
  const search = ann.page.getByRole('button', { name: 'Search this chat' })
  assert.equal(await search.count(), 0)
  await cluster.call('PUT', '/v1/search/settings', { enabled: true })
  await ann.open()
  await search.waitFor()
})

test('in a browser that is too old, the import succeeds and the element says so', async () => {
  // Without the feature, esbuild rewrites each literal that would be a syntax error.
  const compile = (/** @type {boolean} */ has) =>
    transformSync(files['/bundle.js'], { supported: { 'regexp-lookbehind-assertions': has } }).code
  assert.ok(compile(false) === compile(true))
  const [page] = await newTabs(1)
  await page.addInitScript(`
    delete ShadowRoot.prototype.adoptedStyleSheets
    CSSStyleSheet = function () { throw new TypeError('Illegal constructor') }
    RegExp = new Proxy(RegExp, { construct: (Real, input) => /\\(\\?<[!=]/.test(input[0]) ? new Real('(') : new Real(...input) })
    addEventListener('roost-error', ({ detail }) => (window.problem = detail.message))`)
  files['/old'] =
    '<script type="module" src="/bundle.js"></script><roost-chat id="chat" token-url="/token"></roost-chat>'
  await page.goto(`${ORIGIN}/old`)
  assert.match(await until('the event', () => page.evaluate('window.problem')), /unsupported browser/)
  assert.match(await page.evaluate('chat.shadowRoot.textContent'), /too old/)
})
