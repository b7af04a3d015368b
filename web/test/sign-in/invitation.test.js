// The chat page without a provider: invitations, the account, and how a session ends.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { photo, sample } from '../samples.js'
import { ALL, audit, PLAIN, until, visit } from '../support.js'
import { startNetwork } from './network.js'
import {
  accept,
  connection,
  deviceIn,
  heading,
  openChat,
  press,
  sees,
  setUpTeam,
  signedInAs,
  signOut,
  startChat,
  storedIn,
  write,
} from './support.js'

/** @typedef {import('playwright-core').Page} Page */

const { browser, cluster, origin, invite } = await setUpTeam(1)
await cluster.call('PUT', '/v1/policies', { directory: 'anyone' })
await invite('ann', 'Ann Lee')
const FIREFOX = 'Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0'

/** @param {string} user @param {string} name @param {import('playwright-core').BrowserContextOptions} [options] */
const join = async (user, name, options) =>
  accept(await visit(browser, await invite(user, name), options), name)

/** @param {Page} page @returns {Promise<string[]>} */
const databases = (page) => page.evaluate('indexedDB.databases().then((all) => all.map(({ name }) => name))')

/** The status of a call with a token. @param {string} token */
const statusWith = async (token) =>
  (await fetch(`${origin}/v1/sign-in/devices`, { headers: { authorization: `Bearer ${token}` } })).status

test('without settings it says whom to ask, and takes a pasted link, also on plain HTTP', async (test) => {
  const plain = origin.replace('127.0.0.1', PLAIN)
  const page = await visit(browser, `${plain}/chat`)
  /** @type {Set<string>} */
  const origins = new Set()
  page.on('request', (request) => origins.add(new URL(request.url()).origin))
  await page.reload()
  await page.getByText('Ask your administrator for one').waitFor()
  assert.equal(await page.evaluate('isSecureContext'), false)
  await audit(page, 'team-door')

  const [link, field] = [await invite('ann', 'Ann Lee'), page.getByLabel('Paste your invitation link')]
  await field.fill(link.slice(0, -5))
  await press(page, 'Continue')
  assert.match(await field.evaluate((it) => Object(it).validationMessage), /not a whole invitation link/)
  await page.goto(`${plain}/chat${new URL(link).hash.slice(0, -5)}`)
  await heading(page, 'This link is incomplete')
  await press(page, '中文')
  await press(page, 'English')
  assert.equal(await field.inputValue(), link.slice(0, -5))
  // A proxy answers for a node that has died, and then chooses another.
  await page.route('**/v1/sign-in', (route) => route.fulfill({ status: 502, body: '<html>' }), { times: 2 })
  await field.fill(` ${link} `)
  await press(page, 'Continue')
  await signedInAs(page, 'Ann Lee')

  await invite('bob', 'Bob Ray')
  await cluster.call('PUT', '/v1/policies', { directory: 'back_end' })
  test.after(() => cluster.call('PUT', '/v1/policies', { directory: 'anyone' }))
  await press(page, 'New chat')
  const byId = page.getByLabel('finding people by name is turned off')
  await byId.fill('bo')
  await page.getByText('Nobody has this user ID').waitFor()
  assert.equal(await page.getByText('That did not work').count(), 0)
  await audit(page, 'team-no-directory')
  await byId.fill('bob')
  await page.locator('dialog[open]').getByRole('button', { name: 'Bob Ray' }).click()
  await write(page, 'By your ID')
  await page.reload()
  await sees(page, 'By your ID')
  await page.goBack()
  await page.getByText('Select a chat to start').waitFor()
  assert.deepEqual([...origins], [plain])
})

test("two people chat over HTTPS, past the warning about the cluster's own CA", async () => {
  /** @param {string} user @param {string} name */
  const enter = async (user, name) => {
    const link = (await invite(user, name)).replace('http:', 'https:')
    return accept(await visit(browser, link, { ignoreHTTPSErrors: true }), name)
  }
  const [max, noa] = [await enter('max', 'Max'), await enter('诺亚', 'Noa')]
  await startChat(max, 'no', 'Noa')
  await write(max, 'Over TLS')
  await openChat(noa, 'Max')
  await sees(noa, 'Over TLS')
})

test('an invitation is used only by a click, survives a lost response, and works once', async () => {
  const link = await invite('cat', 'Cat Wu')
  const other = await visit(browser, link, { locale: 'zh' })
  await heading(other, '你收到了聊天邀请')

  const page = await visit(browser, link, { serviceWorkers: 'block' })
  await heading(page, 'You are invited to chat')
  assert.match(await page.getByText('This link signs').innerText(), /as \W*Cat Wu\W* \(\W*cat\W*\)/)
  await audit(page, 'team-invited')
  await page.route('**/v1/sign-in', async (route) => {
    if (route.request().method() !== 'POST') return route.continue()
    assert.ok((await route.fetch()).ok())
    await route.abort()
  })
  await press(page, 'Accept the invitation')
  await page.getByRole('alert').getByText('Check your connection, and try again').waitFor()
  await page.unrouteAll()
  await accept(page, 'Cat Wu')
  assert.equal(page.url(), `${origin}/chat`)
  // The link still leads its person to the chat.
  await page.goto(link)
  await until('the secret leaves the address', () => page.url() === `${origin}/chat`)
  await signedInAs(page, 'Cat Wu')

  await press(other, '接受邀请')
  await other.getByRole('alert').getByText('索取新的邀请').waitFor()
  assert.equal((await storedIn(other)).session, undefined)
})

test('a person sets a name and a picture, adds a device, and signs that out', async () => {
  const page = await join('dan', 'Dan')
  await page.locator('.me').click()
  await page.locator('dialog input[type=file]').setInputFiles(sample('me.png', 'image/png', 'no picture'))
  await page.getByText('This file is not a picture').waitFor()
  const name = page.getByLabel('Your name')
  await name.fill('\u200b')
  assert.match(await name.evaluate((it) => Object(it).validationMessage), /that others can see/)
  await name.fill('Dan <i>Okafor</i>')
  await page.locator('dialog input[type=file]').setInputFiles(await photo(page))
  await page.getByText('Your picture was saved').waitFor()
  await until('the picture is shown', () => page.evaluate('document.querySelector(".me img")?.naturalWidth'))
  await press(page, '中文')
  await page.getByRole('dialog', { name: '你的账号' }).getByText('这个名字尚未保存').waitFor()
  await press(page, 'English')
  await press(page, 'Close')
  await page.locator('.me').click()
  await page.getByText('This name is not saved yet').waitFor()
  await press(page, 'Save')
  await page.getByText('Your name was saved').waitFor()
  await signedInAs(page, 'Dan <i>Okafor</i>')
  assert.ok((await cluster.act('ann', 'profiles', { users: ['dan'] })).dan.picture)

  await press(page, 'Add a device')
  const link = await page.getByLabel('Link').inputValue()
  await until('the QR code is shown', () => page.evaluate('document.querySelector(".qr").naturalWidth'))
  await audit(page, 'team-add-device')
  const second = await accept(await visit(browser, link, { userAgent: FIREFOX }), 'Okafor')
  await page.keyboard.press('Escape')
  await page.getByText(`Firefox on Linux (${(await deviceIn(second)).slice(-4)})`).waitFor()
  await audit(page, 'team-account')
  await page.getByRole('button', { name: /Sign out: .?Firefox/ }).click()
  await press(page.getByRole('dialog').last(), 'Sign out')
  await heading(second, 'You were signed out')
  await page.getByText('Firefox on Linux').first().waitFor({ state: 'detached' })
  await connection(page, 'online')

  await press(second, 'Remove my messages from this browser')
  await press(second.getByRole('dialog'), 'Remove')
  await heading(second, 'Welcome to Roost')
  assert.deepEqual(await databases(second), [])
})

test('a sign-out ends all tabs and the token, and leaves no messages', async () => {
  const spare = await invite('eli', 'Eli')
  const page = await join('eli', 'Eli')
  const tab = await page.context().newPage()
  await tab.goto(`${origin}/chat`)
  await startChat(tab, 'ann', 'Ann Lee')
  await write(tab, 'From the second tab')
  await page.getByRole('option', { name: 'From the second tab' }).waitFor()
  const { token } = (await storedIn(page)).session
  await page.bringToFront()
  await signOut(page)
  await heading(tab, 'Welcome to Roost')
  await until('the token has ended', async () => (await statusWith(token)) === 401)
  await until('the messages are deleted', async () => !(await databases(page)).length)

  await page.goto(spare)
  await accept(page, 'Eli')
  await signedInAs(tab, 'Eli')
})

test('a sign-out without a network ends the token once that is back, also after a reload', async (test) => {
  const network = await startNetwork(test)
  const page = await join('kim', 'Kim', network.options)
  const { token } = (await storedIn(page)).session
  network.cut()
  await signOut(page)
  await page.reload()
  await page.getByText('The server learns of the sign-out').waitFor()
  assert.equal(await statusWith(token), 200)
  await network.mend(page)
  await until('the token has ended', async () => (await statusWith(token)) === 401)
  await page.getByRole('alert').waitFor({ state: 'detached' })
  await until('it is forgotten', async () => !/eyJ/.test(await page.evaluate('JSON.stringify(localStorage)')))
})

test('a new invitation is offered to a closed device that was signed out, and the list marks such devices', async () => {
  const page = await join('kay', 'Kay')
  await (await join('kay', 'Kay', { userAgent: FIREFOX })).close()
  await page.goto(`${origin}/healthz`)
  await cluster.call('POST', '/v1/users/kay/sign-out')
  await page.goto(await invite('kay'))
  await accept(page, 'Kay')
  await page.locator('.me').click()
  await page.getByRole('listitem').filter({ hasText: 'Firefox' }).getByText('Signed out').waitFor()
})

test('an invited device asks the browser to keep its token, and renews one that is a day old', async () => {
  const page = await visit(browser, await invite('fay', 'Fay'))
  await page.evaluate('void (navigator.storage.persist = async () => (self.hasAsked = true))')
  await accept(page, 'Fay')
  await until('it has asked', () => page.evaluate('self.hasAsked'))
  const stored = await storedIn(page)
  stored.session.since_ms -= 25 * 3_600_000
  await page.evaluate((json) => localStorage.setItem('roost-team-1', json), JSON.stringify(stored))
  await until(
    'a later token would differ',
    () => Date.now() > stored.session.since_ms + 25 * 3_600_000 + 1_000,
  )
  await page.reload()
  await until('it is renewed', async () => (await storedIn(page)).session.token !== stored.session.token)
  const { token, expires_at_ms } = (await storedIn(page)).session
  assert.ok(expires_at_ms > stored.session.expires_at_ms)
  assert.equal(await statusWith(token), 200)
})

test("a suspension stops the user's page, and the device continues once it is lifted", async () => {
  const page = await join('gus', 'Gus')
  await page.locator('.me').click()
  const began = Date.now()
  await cluster.call('PUT', '/v1/users/gus/suspension')
  await heading(page, 'Your account is suspended')
  const took = Date.now() - began
  console.log(`the page stopped after ${took} ms`)
  // Only the long checks have the machine to themselves.
  if (ALL) assert.ok(took < 5_000)
  assert.equal(await page.locator('roost-chat, dialog').count(), 0)
  await page.getByText('Ask your administrator to end the suspension').waitFor()
  assert.equal(await page.getByText('You need an invitation').count(), 0)
  await audit(page, 'team-ended')
  await cluster.call('DELETE', '/v1/users/gus/suspension')
  await signedInAs(page, 'Gus')
})

test('unsent messages wait for their author, and the next person at the browser gets none of them', async (test) => {
  const network = await startNetwork(test)
  const page = await join('hal', 'Hal', network.options)
  const device = await deviceIn(page)
  await startChat(page, 'ann', 'Ann Lee')
  await write(page, 'Sent in time')
  const { conversation } = await cluster.act('ann', 'send', { to: 'hal', body: 'Only for Hal' })
  await sees(page, 'Only for Hal')
  /** @returns {Promise<string[]>} */
  const stored = async () =>
    (await cluster.call('GET', `/v1/conversations/${conversation}/messages`)).messages
      .map((/** @type {any} */ { sender, body }) => `${sender}: ${body}`)
      .filter((/** @type {string} */ text) => text.includes('waits'))

  /** Ends Hal's token with a message in the outbox. @param {string} text */
  async function endWith(text) {
    network.cut()
    await connection(page, 'connecting')
    await write(page, text)
    await cluster.call('POST', '/v1/users/hal/sign-out')
    await network.mend(page)
    await heading(page, 'You were signed out')
  }

  await endWith('The first waits')
  await page.goto(await invite('hal'))
  await accept(page, 'Hal')
  await until('it is sent', async () => (await stored()).length)

  await openChat(page, 'Ann Lee')
  await endWith('The second waits')
  await page.goto(await invite('ivy', 'Ivy'))
  await accept(page, 'Ivy')
  await page.getByText('No chats yet').waitFor()
  await startChat(page, 'ann', 'Ann Lee')
  await write(page, 'Ivy is here')
  await until('it is sent', () =>
    page.evaluate('!document.querySelector("roost-chat").client.outbox.value.length'),
  )
  assert.equal(await page.getByText(/waits|Only for Hal/).count(), 0)
  assert.deepEqual(await stored(), ['hal: The first waits'])

  await page.goto(await invite('hal'))
  await page.getByText('Somebody else is signed in here').waitFor()
  const { token } = (await storedIn(page)).session
  await accept(page, 'Hal')
  await until('both are sent', async () => (await stored()).length > 1)
  assert.deepEqual((await stored()).sort(), ['hal: The first waits', 'hal: The second waits'])
  assert.deepEqual([await deviceIn(page), await databases(page)], [device, ['roost//hal']])
  await until("Ivy's token has ended", async () => (await statusWith(token)) === 401)
})

test('the next person with a deleted user’s ID gets nothing of what waited in the browser', async (test) => {
  const network = await startNetwork(test)
  const page = await join('jo', 'Jo', network.options)
  await startChat(page, 'ann', 'Ann Lee')
  network.cut()
  await write(page, 'The old secret')
  await cluster.call('DELETE', '/v1/users/jo?messages=remove')
  await network.mend(page)
  await heading(page, 'Your account was deleted')
  assert.deepEqual(await databases(page), [])
})
