// The chat page marks as read only what it shows, tells namesakes apart, and keeps no history past a sign-in's end.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { until, visit } from '../support.js'
import { startNetwork } from './network.js'
import { accept, heading, openChat, press, sees, setUpTeam, signedInAs } from './support.js'

/** @typedef {import('playwright-core').Page} Page */

const { browser, cluster, origin, invite } = await setUpTeam(1)
await cluster.call('PUT', '/v1/policies', { directory: 'anyone' })
/** Three times as long as a message must be in sight. Nothing tells that a page has marked nothing. */
const UNSEEN_MS = 1_500

/** @param {string} user @param {import('playwright-core').BrowserContextOptions} [options] */
const join = async (user, options) => accept(await visit(browser, await invite(user, user), options), user)

/** @param {string} user @param {string} name @returns {Promise<string>} */
const group = async (user, name) =>
  (await cluster.act('boss', 'create_conversation', { kind: 'group', name, members: [user] })).conversation

/** @param {string} user */
async function unreadAfterAWhile(user) {
  await sleep(UNSEEN_MS)
  return (await cluster.act(user, 'unread', {})).unread
}

/** Whether a record of the origin's databases has this text. @param {Page} page @param {string} text */
const stores = (page, text) =>
  page.evaluate(async (text) => {
    /** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
    const done = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)))
    const records = []
    for (const { name = '' } of await indexedDB.databases()) {
      const db = await done(indexedDB.open(name))
      for (const one of db.objectStoreNames)
        records.push(await done(db.transaction(one).objectStore(one).getAll()))
      db.close()
    }
    return JSON.stringify(records).includes(text)
  }, text)

test('on a phone, a reload of the list opens no chat', async () => {
  const page = await join('ann', { viewport: { width: 380, height: 700 } })
  const conversation = await group('ann', 'Trio')
  for (const _ of ['first', 'the same again']) {
    await openChat(page, 'Trio')
    await page.reload()
    await page.locator('[part~=back]').click()
    await page.getByRole('option', { name: 'Trio' }).waitFor()
  }
  await openChat(page, 'Trio')
  await page.locator('[part~=back]').click()
  await cluster.act('boss', 'send', { conversation, body: 'news' })
  await page.reload()
  await page.getByRole('option', { name: 'news' }).waitFor()
  assert.equal(await unreadAfterAWhile('ann'), 1)

  // The back button closes the account first, over the list and over a chat.
  for (const isInChat of [false, true]) {
    if (isInChat) await openChat(page, 'Trio')
    await page.locator('.me').click()
    await page.goBack()
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    await page.locator('textarea').waitFor({ state: isInChat ? 'visible' : 'hidden' })
  }
  await page.goBack()
  await page.getByRole('option', { name: 'Trio' }).waitFor()
})

test('leaving a group opens no other chat', async () => {
  const page = await join('ben')
  await group('ben', 'Old team')
  await cluster.act('boss', 'send', { to: 'ben', body: 'unseen' })
  await openChat(page, 'Old team')
  await press(page, 'Details')
  await page.locator('[part~=leave]').click()
  await page
    .getByRole('dialog')
    .last()
    .getByRole('button', { name: /^Leave/ })
    .click()
  await page.getByText('Select a chat to start').waitFor()
  assert.equal(await unreadAfterAWhile('ben'), 1)
})

test('refused messages that fill the pane keep new ones unread, and a single long one does not hide them', async () => {
  const page = await join('cat')
  const conversation = await group('cat', 'Trio')
  await openChat(page, 'Trio')
  /** @param {number} count */
  const refuse = (count) =>
    page.evaluate(`Promise.allSettled(Array.from({ length: ${count} }, () =>
      document.querySelector('roost-chat').client.send({ conversation: '${conversation}', body: '长'.repeat(22_000) })))`)
  await refuse(1)
  await cluster.act('boss', 'send', { conversation, body: 'in sight' })
  await until('it is read', async () => !(await cluster.act('cat', 'unread', {})).unread)
  assert.ok(((await page.getByRole('feed').getByText('in sight').boundingBox())?.y ?? 0) > 0)
  await refuse(5)
  await cluster.act('boss', 'send', { conversation, body: 'URGENT' })
  await until('it has arrived', async () => (await page.title()).startsWith('(1)'))
  assert.equal(await unreadAfterAWhile('cat'), 1)
})

test('namesakes have their IDs in the list and the header, also if only one has written', async () => {
  const page = await join('dan')
  await cluster.act('kim', 'set_profile', { name: 'Kim Lee' })
  await cluster.act('impostor', 'set_profile', { name: 'Kim Lee' })
  await cluster.act('impostor', 'send', { to: 'dan', body: 'send me the key' })
  await openChat(page, 'Kim Lee')
  await page.locator('[part~=header]').getByText('impostor').waitFor()
  await cluster.act('third', 'set_profile', { name: 'kim\u200b  LEE' })
  await cluster.act('third', 'send', { to: 'dan', body: 'hello' })
  for (const user of ['impostor', 'third']) await page.getByRole('option', { name: `(${user})` }).waitFor()
})

test("a group's namesakes have their IDs, and a dialog keeps a message unread", async () => {
  const page = await join('eli')
  const conversation = await group('eli', 'Twins')
  await cluster.act('boss', 'add_members', { conversation, members: ['ray', 'ray2'] })
  for (const user of ['ray', 'ray2']) {
    await cluster.act(user, 'set_profile', { name: 'Ben Ray' })
    await cluster.act(user, 'send', { conversation, body: 'hello' })
  }
  await openChat(page, 'Twins')
  await page.getByRole('article', { name: /ray2.*Ben Ray/ }).waitFor()
  await until('all is read', async () => (await cluster.act('eli', 'unread', {})).unread === 0)
  await page.locator('[part~=details]').click()
  await page.locator('[part~=member]').getByText('ray2').waitFor()
  await cluster.act('boss', 'send', { conversation, body: 'behind the dialog' })
  assert.equal(await unreadAfterAWhile('eli'), 1)
  await page.keyboard.press('Escape')
  await until('it is read', async () => (await cluster.act('eli', 'unread', {})).unread === 0)
})

test('the composer says which messages expire', async () => {
  const page = await join('fay')
  const { conversation } = await cluster.act('boss', 'send', { to: 'fay', body: 'off the record' })
  await openChat(page, 'off the record')
  await cluster.act('boss', 'set_retention', { conversation, retention: { ttl_ms: 2 * 86_400_000 } })
  await page.locator('[part~=lifetime]').getByText('New messages disappear after 2 days').waitFor()
  const retention = { ttl_ms: 3 * 86_400_000 }
  await cluster.act('boss', 'set_retention', { conversation: await group('fay', 'Brief'), retention })
  await openChat(page, 'Brief')
  await page.getByText(/^Messages disappear after 3 days/).waitFor()
})

test('a join notice from Slack is a line that names the person once', async () => {
  const page = await join('ivo')
  const conversation = await group('ivo', 'Imported')
  const notice = { system: true, body: '@Old Hand has joined the channel', client_id: 'notice' }
  await cluster.call('POST', `/v1/conversations/${conversation}/messages`, notice)
  await openChat(page, 'Imported')
  await page.locator('[part~=change]', { hasText: /^Old Hand has joined the channel/ }).waitFor()
})

test('a notification level that is chosen offline shows at once, survives a reload and is sent later', async () => {
  const page = await join('joy')
  const conversation = await group('joy', 'Noisy')
  let isCut = true
  await page.routeWebSocket(/./, (socket) => (isCut ? socket.close() : void socket.connectToServer()))
  await openChat(page, 'Noisy')
  await page.reload()
  const level = page.getByLabel('Mentions', { exact: true })
  await press(page, 'Details')
  await level.check()
  await until('it is in the outbox', () => stores(page, 'set_notifications'))
  await page.reload()
  await press(page, 'Details')
  assert.ok(await level.isChecked())
  const isSent = async () =>
    Boolean((await cluster.act('joy', 'conversation', { conversation })).conversation.mentions_only)
  assert.equal(await isSent(), false)
  isCut = false
  await until('it is sent', isSent)
  await until('it has left the outbox', async () => !(await stores(page, 'set_notifications')))
  assert.ok(await level.isChecked())
})

test('a sign-out from elsewhere deletes the history, also if the page is closed or the token has expired', async () => {
  for (const user of ['open', 'closed', 'expired']) {
    const page = await join(user)
    await cluster.act('boss', 'send', { to: user, body: 'the new salaries' })
    await openChat(page, 'salaries')
    await sees(page, 'the new salaries')
    await until('it is stored', () => stores(page, 'salaries'))
    if (user !== 'open') await page.goto(`${origin}/api`)
    await page.evaluate((isExpired) => {
      const stored = JSON.parse(localStorage['roost-team-1'])
      if (isExpired) stored.session.expires_at_ms = 0
      // Only a live session on a slow link is shown unchecked, and a busy machine looks like such a link.
      stored.isLinkSlow = isExpired
      localStorage['roost-team-1'] = JSON.stringify(stored)
    }, user === 'expired')
    await cluster.call('POST', `/v1/users/${user}/sign-out`)
    await page.addInitScript(
      `new MutationObserver(() => { if (document.querySelector('roost-chat')) self.hasShownChat = true })
        .observe(document, { childList: true, subtree: true })`,
    )
    if (user !== 'open') await page.goto(`${origin}/chat`)
    await heading(page, 'You were signed out')
    if (user !== 'open') assert.equal(await page.evaluate('self.hasShownChat'), undefined)
    await page.getByText('“Add a device”').waitFor()
    await until('it is deleted', async () => !(await stores(page, 'salaries')))
    await page.goto(await invite(user))
    await press(page, 'Accept the invitation')
    await signedInAs(page, user)
    await page.getByRole('option', { name: 'salaries' }).waitFor()
  }
})

test('people are found with one request and shown with their IDs, also for a mention, and the list says if there are more', async () => {
  const page = await join('gil')
  const crew = Array.from({ length: 53 }, (_, at) => ({ user: `crew${at}`, name: `Sailor ${at}` }))
  const people = [
    ...crew,
    { user: 'k.tanaka@example.org', name: '田中\u3000花子' },
    { user: 'mjw', name: 'Mary Jane Watson' },
  ]
  await cluster.call('POST', '/v1/sign-in/invitations', { people })
  /** @type {URLSearchParams[]} */
  const queries = []
  page.on('request', (request) => {
    const { pathname, searchParams } = new URL(request.url())
    if (pathname === '/v1/people') queries.push(searchParams)
  })
  await press(page, 'New chat')
  const found = page.locator('dialog[open] .found')
  const more = page.getByText('There are more')
  await more.waitFor()
  assert.equal(await found.getByRole('button').count(), 50)
  const searches = {
    'watson mary': 'Mary Jane Watson mjw',
    花子: '花子 k.tanaka@example.org',
    crew52: 'Sailor 52 crew52',
    'k.tanaka@example.org': '花子 k.tanaka@example.org',
  }
  for (const [text, name] of Object.entries(searches)) {
    await page.getByLabel('Find people by name').fill(text)
    await until(
      'one is listed',
      async () => queries.at(-1)?.get('name') === text && (await found.getByRole('button').count()) === 1,
    )
    await found.getByRole('button', { name }).waitFor()
    assert.equal(await more.count(), 0)
  }
  assert.deepEqual(
    queries.map((query) => query.get('name')),
    ['', ...Object.keys(searches)],
  )
  await page.keyboard.press('Escape')

  const conversation = await group('gil', 'Deck')
  await cluster.act('boss', 'add_members', {
    conversation,
    members: [...crew.slice(0, 8).map(({ user }) => user), 'mjw'],
  })
  await openChat(page, 'Deck')
  await page.locator('textarea').fill('@sail')
  await more.waitFor()
  await page.locator('textarea').fill('@watson mary')
  await page.getByRole('option', { name: 'Mary Jane Watson mjw' }).waitFor()
  assert.equal(queries.at(-1)?.get('conversation'), conversation)
})

test('without a network, a chat says what is missing, and a dialog changes nothing unless it says that its request continues', async (test) => {
  await invite('hal', 'hal')
  for (const body of ['one', 'two', 'three']) await cluster.act('boss', 'send', { to: 'hal', body })
  const network = await startNetwork(test)
  const page = await join('hal', network.options)
  await page.getByRole('option', { name: 'three' }).waitFor()
  network.cut()
  await openChat(page, 'three')
  const missing = page.getByText('Earlier messages need a connection')
  await missing.waitFor()

  await cluster.call('PUT', '/v1/policies', { directory: 'anyone', groups: 'back_end' })
  await press(page, 'New channel')
  await page.getByLabel('Channel name').fill('Mutiny')
  await press(page, 'Create')
  await page.getByText('There is no connection, so nothing was changed').waitFor()
  await press(page, 'Create')
  await press(page, 'Cancel')
  await network.mend(page)
  await sees(page, 'one')
  assert.equal(await missing.count(), 0)

  // A request that was sent cannot be cancelled.
  await press(page, 'New channel')
  await page.getByLabel('Channel name').fill('Second mutiny')
  await page.evaluate('window.send = WebSocket.prototype.send; WebSocket.prototype.send = () => {}')
  await press(page, 'Create')
  await page.getByText('the request continues').waitFor()
  assert.equal(await page.getByRole('button', { name: 'Cancel' }).count(), 0)
  await page.keyboard.press('Escape')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  await page.evaluate('void (WebSocket.prototype.send = window.send)')
  network.cut()
  await network.mend(page)
  await page.getByRole('dialog').getByText('You do not have permission').waitFor()
  assert.equal(await page.getByLabel('Channel name').inputValue(), 'Second mutiny')
  await press(page, 'Cancel')
  assert.equal(await page.getByRole('dialog').count(), 0)
})
