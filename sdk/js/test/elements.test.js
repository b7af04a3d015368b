// Tests `<roost-chat>` and `<roost-conversations>`, embedded in a third-party page. `breadth/` has more.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from './cluster.js'
import {
  as,
  audit,
  bob,
  cluster,
  field,
  files,
  hasFocus,
  inputMethod,
  message,
  NODE,
  open,
  option,
  page,
  reach,
  sockets,
  stored,
  style,
} from './embedding.js'

test('a server can import the elements', async () => {
  assert.deepEqual(Object.keys(await import('../src/elements.js')), [
    'Roost',
    'RoostChat',
    'RoostConversations',
    'clearCache',
  ])
})

test("one script from a node and one tag are a chat, which the page's styles and shortcuts leave alone", async () => {
  files['/token'] = JSON.stringify({ token: cluster.token('ann') })
  await open('<roost-chat token-url="/token" to="bob"></roost-chat>', `http://${NODE}/sdk/elements.js`)
  await page.evaluate('window.keys = []; addEventListener("keydown", ({ key }) => keys.push(key))')
  await page.getByText('Nothing here yet').waitFor()
  await page.getByText('online', { exact: true }).waitFor()
  await audit('empty')
  await field.pressSequentially('a/b')
  await field.press('Enter')
  await until('it arrives', () => stored('ann')[0] === 'a/b')
  assert.deepEqual(await page.evaluate('keys'), [])

  const markup = '<img src=x onerror=alert(1)> **b**'
  await bob.send({ to: 'ann', body: markup })
  const text = message(/^Bob: <img/).getByText(markup)
  await text.waitFor()
  assert.equal(await page.locator('img').count(), 0)
  await page.locator('[aria-live]').getByText(`Bob: ${markup}`).waitFor({ state: 'attached' })
  await until('it is read', () => bob.history({ to: 'ann' }).conversation?.seen === 2)
  const looks = await Promise.all(
    ['color', 'font-size', 'font-style', 'letter-spacing'].map((name) => style(text, name)),
  )
  assert.deepEqual(looks, ['rgb(20, 32, 43)', '15px', 'normal', 'normal'])

  const chooser = page.waitForEvent('filechooser')
  await page.getByRole('button', { name: 'Attach files' }).click()
  await (await chooser).setFiles([
    { name: 'a.txt', mimeType: 'text/plain', buffer: Buffer.from('content') },
    { name: 'b.png', mimeType: 'image/png', buffer: await field.screenshot({ caret: 'initial' }) },
  ])
  for (const name of ['Remove a.txt', 'Remove b.png']) await page.getByRole('button', { name }).waitFor()
  await field.press('Enter')
  const url = await until('its URL', () => page.getByRole('link').getAttribute('href'))
  assert.equal(await (await fetch(url)).text(), 'content')
  const hasLoaded = (/** @type {import('playwright-core').Locator} */ image) =>
    until('the picture', () => image.evaluate((node) => /** @type {HTMLImageElement} */ (node).naturalWidth))
  const thumbnail = page.getByRole('button', { name: 'Open b.png' })
  await hasLoaded(thumbnail.locator('img'))
  await thumbnail.click()
  await hasLoaded(page.getByRole('dialog').getByRole('img', { name: 'b.png' }))
})

test('a lone chat has its own list, works by keyboard, and passes axe in each look', async () => {
  const conversation = await bob.createConversation({ name: '周末爬山', members: ['cy', 'dee'] })
  await bob.send({ conversation, body: '周六早上八点在地铁站见，记得带水。' })
  await cluster.act('dee', 'send', { to: 'cy', body: 'Could you send me the invoice?' })
  await bob.send({ to: 'cy', body: 'Lunch at noon?' })
  await open(`<roost-chat ${as('cy')}></roost-chat>`)
  await option(/^Bob.*Lunch at noon\?.*1 unread/).waitFor()
  await audit('unchosen')
  await reach('Tab', option(/^Bob/))
  await page.keyboard.press('ArrowDown')
  await hasFocus(option(/^dee/))
  await page.keyboard.press('Home')
  await page.keyboard.press('Enter')
  await reach('Tab', message(/Lunch at noon/))
  await reach('Tab', page.getByRole('button', { name: 'Reply' }))
  await page.keyboard.press('Enter')
  await page.keyboard.type('Yes')
  await page.keyboard.press('Shift+Enter')
  await page.keyboard.type('gladly')
  await page.keyboard.press('Enter')
  await message(/gladly .*stored, in reply to Bob/s).waitFor()
  // A stored message can be edited only once it has left the outbox.
  await until('the edit begins', async () => {
    await page.keyboard.press('ArrowUp')
    return page.getByRole('button', { name: 'Save', exact: true }).isVisible()
  })
  await page.keyboard.type('!')
  await page.keyboard.press('Enter')
  await until('the edit', () => stored('cy')[1] === 'Yes\ngladly!')
  await bob.react(bob.history({ to: 'cy' }).conversation?.id ?? '', 2, '🎉')
  await message(/edited.*🎉 1/).waitFor()

  const cdp = await page.context().newCDPSession(page)
  const { nodes } = await cdp.send('Accessibility.getFullAXTree')
  const tree = nodes
    .filter(({ ignored }) => !ignored)
    .map(({ role, name }) => `${role?.value} ${name?.value}`)
  for (const entry of [
    'region Chats of cy',
    'listbox Chats',
    'region Chat with Bob, as cy',
    'feed Messages with Bob',
    'textbox Message to Bob, as cy',
  ])
    assert.ok(tree.includes(entry), `${entry} is not in ${tree}`)
  await audit('wide-light')
  await page.emulateMedia({ colorScheme: 'dark' })
  assert.equal(await style(page.locator('.frame').first(), 'background-color'), 'rgb(20, 29, 38)')
  await audit('wide-dark')

  await page.setViewportSize({ width: 360, height: 640 })
  await page.getByRole('button', { name: /^Chats/ }).press('Enter')
  await hasFocus(option(/^Bob/))
  await audit('narrow-dark')
  await page.emulateMedia({ colorScheme: 'light' })
  await page.getByRole('button', { name: 'New group' }).press('Enter')
  await page.keyboard.type('Lunch club')
  await page.getByRole('textbox', { name: /^Other user IDs/ }).fill('bob， dee')
  await audit('narrow-dialog')
  await page.keyboard.press('Enter')
  await page.getByText('3 members').waitFor()
  await hasFocus(field)
  await page.getByRole('button', { name: /^Chats/ }).press('Enter')
  await option(/^周末爬山/).press('Enter')
  await hasFocus(field)
  await page.evaluate('document.documentElement.lang = "zh-Hans"')
  await page.getByRole('button', { name: '发送' }).waitFor()
  await message(/周六早上/).waitFor()
  await audit('narrow-chinese')
  assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 360)
  await page.setViewportSize({ width: 900, height: 640 })
})

test('keys during a composition belong to the input method, and nothing that is drawn ends it', async () => {
  await bob.send({ to: 'eve', body: '你好' })
  await open(`<roost-chat ${as('eve')} to="bob"></roost-chat>`)
  await message(/你好/).hover()
  await page.getByRole('button', { name: 'Reply' }).click()
  await page.evaluate('window.sends = 0; chat.addEventListener("roost-send", () => sends++)')
  const { compose, press, commit } = inputMethod

  await compose('ni')
  await press('Enter', 229)
  await press('Enter', 13)
  await press('Escape', 27)
  await bob.send({ to: 'eve', body: '在吗' })
  await message(/在吗/).waitFor()
  await page.evaluate(
    `chat.lang = 'zh'; chat.setAttribute('theme', 'dark'); chat.token = '${cluster.token('eve', '2h')}'`,
  )
  await page.getByText('正在回复 Bob').waitFor()
  // Had the composition ended, these would be appended to its letters.
  await compose('nihao')
  await commit('你好')
  // Safari's order: the composition has ended when the Enter that ended it arrives.
  await press('Enter', 229)
  assert.deepEqual([await field.inputValue(), await page.evaluate('sends')], ['你好', 0])
  await page.keyboard.press('Enter')
  await until('it arrives', () => stored('eve').length === 3)
  const { body, reply_to } = bob.history({ to: 'eve' }).value[2]
  assert.deepEqual([body, reply_to, await field.inputValue()], ['你好', 1, ''])
})

test('lists pair up with chats, share their connection, and take a theme', async () => {
  for (const to of ['fay', 'gus']) await bob.send({ to, body: `for ${to}` })
  await open(`
    <div class="pair"><roost-conversations></roost-conversations><roost-chat class="themed" theme="light" ${as('fay')}></roost-chat></div>
    <roost-conversations for="far" ${as('gus')}></roost-conversations><roost-chat id="far"></roost-chat>`)
  await page.emulateMedia({ colorScheme: 'dark' })
  await option(/for fay/).click()
  await page
    .locator('.themed')
    .getByRole('article', { name: /for fay/ })
    .waitFor()
  await field.fill('Thanks')
  await field.press('Enter')
  await option(/Thanks/).waitFor()
  const bubbles = page.locator('.themed [part~=bubble]')
  assert.equal(await style(bubbles.last(), 'background-color'), 'rgb(0, 110, 80)')
  assert.equal(await style(bubbles.last(), 'font-size'), '18px')
  assert.equal(await style(bubbles.first(), 'border-top-left-radius'), '3px')
  assert.equal(await style(page.locator('.themed .frame'), 'background-color'), 'rgb(255, 250, 240)')
  assert.equal(await style(page.locator('.pair .frame').first(), 'background-color'), 'rgb(255, 255, 255)')
  await audit('pair')
  await page.emulateMedia({ colorScheme: 'light' })

  await page.evaluate('addEventListener("roost-select", (event) => event.preventDefault(), { once: true })')
  await option(/for gus/).click()
  assert.equal(await page.evaluate('far.target'), undefined)
  // The chat is below the window: it shows the message, which stays unread until it is scrolled to.
  await page.evaluate('scrollTo(0, 0); far.open({ to: "bob" })')
  await page
    .locator('#far')
    .getByRole('article', { name: /for gus/ })
    .waitFor()
  await page.waitForTimeout(700)
  assert.equal(bob.history({ to: 'gus' }).conversation?.seen, 0)
  await page.locator('#far').scrollIntoViewIfNeeded()
  await until('it is read', () => bob.history({ to: 'gus' }).conversation?.seen === 1)
  assert.deepEqual([await page.getByRole('listbox').count(), sockets.size], [2, 2])
})

test('an expired message leaves IndexedDB, and is not called recalled', async () => {
  await bob.send({ to: 'hal', body: 'lasting' })
  const { conversation } = await bob.send({ to: 'hal', body: 'secret', ttl_ms: 3_600_000 })
  await open(`<roost-chat ${as('hal')} to="bob"></roost-chat>`)
  await message(/lasting/).waitFor()
  await message(/secret/).waitFor()
  await page.evaluate('chat.client.close()')
  /** Evaluates `work` with all stored `messages` and their `store`. @param {string} work */
  const inDatabase = (work) =>
    page.evaluate(`new Promise((resolve) => {
      indexedDB.open('roost//hal').onsuccess = ({ target: { result: db } }) => {
        const store = db.transaction(['messages', 'conversations'], 'readwrite').objectStore('messages')
        store.getAll().onsuccess = ({ target: { result: messages } }) => {
          const value = ${work}
          store.transaction.oncomplete = () => resolve(value)
        }
        db.close()
      }
    })`)
  // As if the hour had passed while the page was closed.
  await inDatabase('void store.put({ ...messages[1], expires_at_ms: 1 })')
  await inDatabase(`void (store.transaction.objectStore('conversations').openCursor().onsuccess =
    ({ target: { result: row } }) => row.update({ ...row.value, purge_ms: row.value.purge_ms - 3_600_000 }))`)
  await open(`<roost-chat ${as('hal')} conversation="${conversation}"></roost-chat>`)
  await page.getByText('A message is no longer available').waitFor()
  await until(
    'it is deleted',
    async () => (await inDatabase('messages.map(({ body }) => body).join()')) === 'lasting',
  )
})

test('a reply, its draft and an edit do not keep the text of a message that is gone', async () => {
  const first = await bob.send({ to: 'ida', body: 'first' })
  const second = await bob.send({ to: 'ida', body: 'second' })
  await open(`<roost-chat ${as('ida')} to="bob"></roost-chat>`)
  const bar = page.locator('.about')
  await message(/first/).waitFor()
  for (const sent of [second, first]) {
    const row = message(new RegExp(`${sent.body}`))
    await row.focus()
    await row.getByRole('button', { name: 'Reply', exact: true }).press('Enter')
    await bar.getByText(`Replying to Bob: ${sent.body}`).waitFor()
    await field.fill('my answer')
    if (sent === first) await page.evaluate('chat.open({ to: "ida" })')
    await bob.recall(sent)
    await page.evaluate('chat.open({ to: "bob" })')
    await bar.getByText('Message no longer available').waitFor()
  }
  await field.press('Enter')
  await message(/my answer.*stored$/).waitFor()
  await until('it has left the outbox', () =>
    page.evaluate('chat.client.history({ to: "bob" }).value.every(({ place }) => !place)'),
  )
  await field.press('ArrowUp')
  assert.equal(await field.inputValue(), 'my answer')
  await page.evaluate(`chat.client.recall({ conversation: '${first.conversation}', seq: 3 })`)
  await bar.waitFor({ state: 'hidden' })
  assert.equal(await field.inputValue(), '')
})

test('the focus stays in the chat when the user is removed from the open group', async () => {
  await open(`<roost-chat ${as('jo')}></roost-chat>`)
  const notice = page.getByText('You are no longer a member')
  for (const [before, after] of [
    [field, notice],
    [message(/welcome/), notice],
    [option(/^Club/), page.getByRole('button', { name: 'New chat' })],
  ]) {
    const conversation = await bob.createConversation({ name: 'Club', members: ['jo'] })
    await bob.send({ conversation, body: 'welcome' })
    await option(/^Club/).click()
    await message(/welcome/).waitFor()
    await before.focus()
    await bob.removeMembers(conversation, ['jo'])
    await hasFocus(after)
  }
})

test('a text that is too long stays in the field, and a rejected message says why in words', async () => {
  await open(`<roost-chat ${as('kit')} to="bob"></roost-chat>`)
  await field.fill('长'.repeat(22_000))
  await page.getByRole('status').getByText('This message is too long').waitFor()
  await field.press('Enter')
  await page.getByRole('alert').getByText('This message is too long').waitFor()
  assert.equal((await field.inputValue()).length, 22_000)
  await page.evaluate('void chat.client.send({ to: "bob", body: "long ".repeat(14_000) })')
  await page.getByText('Not sent: the message is too large').waitFor()
  await page.evaluate('chat.lang = "zh"')
  await page.getByText('未被接受：消息过大').waitFor()
})
