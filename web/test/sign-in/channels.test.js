// A team's day at the chat page: channels, addresses, moving around, and notifications from the open page.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { sample } from '../samples.js'
import { ALL, audit, choose, until, visit } from '../support.js'
import { accept, connection, openChat, press, sees, setUpTeam, signedInAs, write } from './support.js'

/** @typedef {import('playwright-core').Page} Page */

const { browser, cluster, origin, invite, roost } = await setUpTeam(1)
await cluster.call('PUT', '/v1/policies', { directory: 'anyone' })
await roost('search', 'enable')
await invite('boss', 'The Boss')
const PHONE = { viewport: { width: 360, height: 740 }, hasTouch: true, isMobile: true }
const OPEN = { join: 'anyone', listed: true, notices: true, quiet_threads: true }

/** @param {string} user @param {import('playwright-core').BrowserContextOptions} [options] */
const join = async (user, options) => accept(await visit(browser, await invite(user, user), options), user)

/** @param {string} name @param {object} [fields] @returns {Promise<string>} */
const channel = async (name, fields) =>
  (
    await cluster.act('boss', 'create_conversation', {
      kind: 'group',
      name,
      members: [],
      terms: OPEN,
      ...fields,
    })
  ).conversation

/** @param {string} conversation @param {string} body @param {object} [fields] @returns {Promise<number>} */
const post = async (conversation, body, fields) =>
  (await cluster.act('boss', 'send', { conversation, body, ...fields })).seq

/** @param {string} user @param {string} conversation @returns {Promise<any>} */
const summary = async (user, conversation) =>
  (await cluster.act(user, 'conversation', { conversation })).conversation

/** @param {Page} page */
const dialogIn = (page) => page.locator('dialog[open]').last()

/** @param {Page} page @param {string} title */
const shows = (page, title) => page.locator('[part~=title]', { hasText: title }).waitFor()

/** @param {Page} page @param {string} fragment */
const isAt = (page, fragment) =>
  until(`the address ends with "${fragment}"`, () => new URL(page.url()).hash === fragment)

/** Only the long checks look at each view. @param {Page} page @param {string} name */
const look = (page, name) => (ALL ? audit(page, name) : undefined)

test('a newcomer finds, reads and joins a channel, and runs one of their own', async () => {
  const tides = await channel('Tides', { data: { topic: 'High <b>water</b> times' } })
  await post(tides, 'Spring tide on Friday')
  const old = await channel('Old tides')
  await post(old, 'The spring tide of 1953')
  await cluster.act('boss', 'change_conversation', { conversation: old, terms: { archived: true } })
  await channel('Secret tides', { terms: {} })
  const page = await join('ann')

  await press(page, 'Browse channels')
  await page.getByLabel('Find a channel').fill('tid')
  const found = page.locator('[part~=channel]')
  await found.getByText('High <b>water</b> times').waitFor()
  assert.deepEqual(await found.locator('b').allTextContents(), ['Tides'])
  await page.getByLabel('Include archived').check()
  await found.getByText('1 member · Archived').waitFor()
  await audit(page, 'team-browse')
  await page.getByLabel('Find a channel').fill('high')
  await page.keyboard.press('Enter')
  await sees(page, 'Spring tide on Friday')
  await page.locator('[part~=header]').getByText('High <b>water</b> times').waitFor()
  await assert.rejects(summary('ann', tides), { code: 'not_a_member' })

  await page.getByRole('button', { name: 'Search all chats' }).click()
  await page.getByRole('searchbox').fill('spring')
  await page.getByRole('option', { name: /Old tides.*1953/ }).click()
  await page.getByText('This channel is archived').waitFor()
  await press(page, 'Close search')
  await page.keyboard.press('Control+Shift+L')
  await page.getByRole('button', { name: /^Join.*Tides/ }).click()
  await write(page, 'Hello all')

  await press(page, 'New channel')
  await page.getByLabel('Channel name').fill('tides')
  await press(page, 'Create')
  await page.getByText('An open channel has this name already').waitFor()
  await page.getByLabel('Channel name').fill('News')
  await page.getByLabel('Topic').fill('From the bridge')
  await page.getByLabel('Announcements').check()
  await look(page, 'team-new-channel')
  await press(page, 'Create')
  await shows(page, 'News')
  const news = decodeURIComponent(page.url().split('/').at(-1) ?? '')
  const { terms } = await summary('ann', news)
  assert.deepEqual({ ...terms, ...OPEN, write: 'admins', change: 'admins' }, terms)

  await cluster.act('boss', 'join', { conversation: news })
  await invite('bea', 'Bea')
  await press(page, 'Details')
  await press(page, 'Add members')
  await page.getByText('New members can read all earlier messages').waitFor()
  await page.getByRole('checkbox', { name: 'Bea' }).click()
  await page.getByRole('checkbox', { name: 'The Boss' }).waitFor({ state: 'detached' })
  await press(page, 'Add')
  await page.getByRole('button', { name: /Manage.*Bea/ }).click()
  await page.getByRole('menuitem', { name: 'Make admin' }).click()
  await until('she is an admin', async () => (await summary('bea', news)).role === 'admin')
  await look(page, 'team-details')
  assert.doesNotMatch(await dialogIn(page).innerText(), /group/i)

  // Somebody else's change to `data` is neither lost nor replaced unasked.
  await press(page, 'Channel settings')
  await cluster.act('bea', 'change_conversation', {
    conversation: news,
    data: { topic: 'Hers', more: 'kept' },
  })
  await page.getByLabel('Topic').fill('Mine')
  await page.getByLabel(/^Private/).check()
  await page.getByLabel('can use @channel').check()
  await press(page, 'Save')
  await page.getByText('Somebody has changed this channel').waitFor()
  await press(page, 'Save')
  await page.getByText('Private · Announcements').waitFor()
  const changed = await summary('ann', news)
  assert.deepEqual([changed.data, changed.terms.mention_all], [{ topic: 'Mine', more: 'kept' }, 'admins'])

  await press(page, 'Archive channel')
  await press(page, 'Archive')
  await page.getByText('Announcements · Archived').waitFor()
  await press(page, 'Unarchive channel')
  await page.getByRole('button', { name: /Manage.*Bea/ }).click()
  await page.getByRole('menuitem', { name: 'Make owner' }).click()
  await press(page, 'Make owner')
  await until('she is the owner', async () => (await summary('bea', news)).role === 'owner')
})

test('a link leads through the sign-in to a reply, and Back and reload follow the way on a phone', async () => {
  const conversation = await channel('Charts')
  const root = await post(conversation, 'Which chart?')
  const reply = await post(conversation, 'Number 2675', { thread: root })
  const address = `#/c/${encodeURIComponent(conversation)}`
  const page = await visit(browser, `${origin}/chat${address}/${reply}`, {
    ...PHONE,
    permissions: ['clipboard-read', 'clipboard-write'],
  })
  await page.goto(await invite('cat', 'cat'))
  await accept(page, 'cat')
  const thread = page.locator('[part~=thread-pane]')
  await thread.locator('[part~=highlighted]').getByText('Number 2675').waitFor()
  const replyAddress = `${address}/thread/${root}/${reply}`
  await isAt(page, replyAddress)
  await choose(thread.getByRole('article', { name: /Number 2675/ }), 'copy-link')
  assert.equal(await page.evaluate('navigator.clipboard.readText()'), `${origin}/chat${replyAddress}`)
  await press(page, 'Close thread')
  await page.locator('[part~=join]').click()
  await page.locator('textarea').waitFor()

  // A link in a message opens in place.
  await post(conversation, `${origin}/chat${replyAddress}`)
  await page.getByRole('feed').getByRole('link').click()
  await thread.getByText('Number 2675').waitFor()
  await page.reload()
  await thread.getByText('Number 2675').waitFor()
  await page.goBack()
  await thread.waitFor({ state: 'detached' })
  await page.goForward()
  await thread.getByText('Number 2675').waitFor()
  await press(page, 'Close thread')

  const long = await page.evaluate(() => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 1_080, height: 9_000 })
    canvas.getContext('2d')?.fillRect(100, 100, 880, 8_800)
    return canvas.toDataURL().split(',')[1]
  })
  const [chooser] = await Promise.all([
    page.waitForEvent('filechooser'),
    page.locator('[part~=attach]').click(),
  ])
  await chooser.setFiles({ ...sample('long.png', 'image/png', ''), buffer: Buffer.from(long, 'base64') })
  await page.locator('[part~=send]').click()
  await page.getByRole('button', { name: /^Open.*long.png/ }).click()
  const picture = page.locator('.slide img')
  await picture.waitFor()
  await press(page, 'Zoom in')
  const { width = 0, height = 0 } = (await picture.boundingBox()) ?? {}
  assert.deepEqual([Math.round(width), Math.round(height)], [360, 3_000])
  await page.goBack()
  await picture.waitFor({ state: 'detached' })
  await isAt(page, address)

  // A dialog that was closed leaves no step behind.
  await page.locator('[part~=back]').click()
  await openChat(page, 'Charts')
  await press(page, 'Details')
  await press(page, 'Close')
  await page.goBack()
  await page.getByRole('option', { name: 'Charts' }).waitFor()
  await isAt(page, '')

  // A hit in a quiet thread opens that, and Back returns to the hits.
  await press(page, 'Search all chats')
  await page.getByRole('searchbox').fill('2675')
  await page.getByRole('option', { name: 'Number 2675' }).click()
  await isAt(page, replyAddress)
  await page.goBack()
  await page.getByText('1 result').waitFor()
  await page.goBack()
  await page.getByRole('option', { name: 'Charts' }).waitFor()

  for (const wrong of ['#/c/%', '#/c/none/thread/x', '#/c/none/1']) await page.goto(`${origin}/chat${wrong}`)
  await page.getByText('This conversation does not exist').waitFor()
})

test('keys switch by name, go to the next unread and mark all as read, and the search takes a part of a name', async () => {
  const page = await join('dan')
  const [engine, galley] = [
    await channel('Engine room', { members: ['dan'] }),
    await channel('Galley', { members: ['dan'] }),
  ]
  await channel('Café corner')
  await invite('wang', 'Kit 王小明')
  await invite('kit2', 'Kit Marlowe')
  await page.getByRole('option', { name: 'Galley' }).waitFor()
  for (const [typed, title] of Object.entries({
    room: 'Engine room',
    '#corner': 'Café corner',
    marl: 'Kit Marlowe',
  })) {
    await page.keyboard.press('Control+K')
    await page.keyboard.type(typed)
    await page.keyboard.press('Enter')
    await shows(page, title)
  }
  await page.keyboard.type('Typed at once')
  assert.equal(await page.locator('textarea').inputValue(), 'Typed at once')
  await page.goBack()
  await shows(page, 'Café corner')

  await post(engine, 'Oil is low')
  await post(galley, 'Soup is ready')
  await page.getByRole('option', { name: 'Soup is ready' }).waitFor()
  await page.keyboard.press('Control+K')
  await look(page, 'team-switcher')
  await page.keyboard.press('Escape')
  for (const title of ['Galley', 'Engine room']) {
    await page.keyboard.press('Alt+Shift+ArrowDown')
    await shows(page, title)
  }
  await post(galley, 'Soup is cold')
  const { conversation } = await cluster.act('wang', 'send', { to: 'dan', body: 'More soup' })
  await page.getByRole('option', { name: 'More soup' }).waitFor()
  await page.keyboard.press('Shift+Escape')
  await page.keyboard.press('Enter')
  await until('all is read', async () => (await cluster.act('dan', 'unread', {})).unread === 0)
  await page.locator('[part~=list-menu]').click()
  await page.getByRole('menuitem', { name: 'Next unread' }).click()
  await page.getByText('Nothing is unread').waitFor()

  await page.getByRole('button', { name: 'Search all chats' }).click()
  await page.getByText('Sender and date').click()
  const sender = page.getByRole('combobox', { name: 'Sender' })
  await sender.fill('kit')
  await page.getByRole('searchbox').fill('soup')
  await page.getByText('Several people match').waitFor()
  await look(page, 'team-search-sender')
  await page.getByRole('search').getByRole('button', { name: '王小明' }).click()
  await page.getByText('1 result').waitFor()
  for (const [name, status] of Object.entries({
    boss: '2 results',
    小明: '1 result',
    nemo: 'neither a known name',
  })) {
    await sender.fill(name)
    await sender.press('Enter')
    await page.getByText(status).waitFor()
  }
  await sender.fill('')
  await sender.press('Enter')
  await page.getByRole('option', { name: 'More soup' }).click()
  await isAt(page, `#/c/${encodeURIComponent(conversation)}/1`)
})

/** Records notifications and sounds, and lets the test say which tab has the focus. */
const RECORDER = `{
  self.shown = []
  self.sounds = 0
  document.hasFocus = () => Boolean(self.isFocused)
  const { showNotification } = ServiceWorkerRegistration.prototype
  ServiceWorkerRegistration.prototype.showNotification = function (title, options) {
    shown.push(\`\${title}|\${options.body}\`.replace(/[\\u2066-\\u2069]/g, ''))
    return showNotification.call(this, title, options)
  }
  const { start } = OscillatorNode.prototype
  OscillatorNode.prototype.start = function (at) {
    sounds += 1
    start.call(this, at)
  }
}`

test('an open page notifies once of what the person cannot see, without a sender, as far as it is wanted', async () => {
  const conversation = await channel('Bridge', { members: ['eli'] })
  const page = await join('eli', { permissions: ['notifications'] })
  await press(page, 'Turn on')
  await page.evaluate('navigator.serviceWorker.ready.then(() => {})')
  await page.goto(`${origin}/healthz`)
  await post(conversation, 'While it was closed')
  await page.context().addInitScript(RECORDER)
  const tabs = [page, await page.context().newPage()]
  for (const tab of tabs) {
    await tab.goto(`${origin}/chat`)
    await signedInAs(tab, 'eli')
  }
  await openChat(page, 'Bridge')
  /** @type {string[]} */
  const expected = []
  /** A message that notifies. Those before it have been decided by then. @param {string} body @param {object} [fields] */
  async function notifies(body, fields) {
    const seq = await post(conversation, body, fields)
    expected.push(`Bridge|The Boss: ${body}`)
    const shown = async () => (await Promise.all(tabs.map((tab) => tab.evaluate('shown')))).flat()
    await until(`"${body}" notifies`, async () => (await shown()).some((text) => String(text).endsWith(body)))
    assert.deepEqual((await shown()).sort(), [...expected].sort())
    return seq
  }
  /** Only the newest of a burst notifies, which would hide a wrong one. @param {string} body */
  async function passes(body) {
    await post(conversation, body)
    await sees(page, body)
    await sleep(1_000)
  }
  const open = () =>
    page.evaluate(
      'navigator.serviceWorker.ready.then((it) => it.getNotifications()).then((all) => all.length)',
    )

  const seq = await notifies('In sight, without the focus')
  assert.ok((await Promise.all(tabs.map((tab) => tab.evaluate('sounds')))).some(Boolean))
  await until('it is shown', open)
  await cluster.act('eli', 'read', { conversation, seq })
  await until('reading removes it', async () => !(await open()))
  await page.evaluate('isFocused = true')
  await passes('In sight, with the focus')
  await page.evaluate('isFocused = false')

  await press(page, 'Details')
  await page.getByLabel('Mentions', { exact: true }).check()
  await until('it is stored', async () => (await summary('eli', conversation)).mentions_only)
  await passes('For anybody')
  await notifies('For Eli', { mentions: ['eli'] })
  await page.getByLabel('Nothing').check()
  await until('it is stored', async () => !(await summary('eli', conversation)).mentions_only)
  await post(conversation, 'Muted, for Eli', { mentions: ['eli'] })
  await passes('Muted, for anybody')
  await page.getByLabel('All messages').check()
  await press(page, 'Close')

  await page.locator('.me').click()
  await page.getByText('only while this page is open').waitFor()
  const quiet = page.getByRole('switch', { name: 'Quiet hours' })
  await quiet.check()
  await page.getByText('Your quiet hours were saved').waitFor()
  const [from, to] = await page.evaluate(() =>
    [-1, 1].map((hours) => new Date(Date.now() + hours * 3_600_000).toTimeString().slice(0, 5)),
  )
  await page.getByLabel('From', { exact: true }).fill(from)
  await page.getByLabel('Until', { exact: true }).fill(to)
  await press(page, 'Set hours')
  const minute = Number(from.slice(0, 2)) * 60 + Number(from.slice(3))
  await until(
    'they are stored',
    async () => (await cluster.act('eli', 'quiet_hours', {})).from_minute === minute,
  )
  await look(page, 'team-quiet-hours')
  await passes('At night')
  await quiet.uncheck()
  await page.getByText('Your quiet hours were removed').waitFor()
  await notifies('In the morning')
})

test('a guest is marked, and is offered no channels and nobody to add', async () => {
  const conversation = await channel('Dock', { members: ['fay'] })
  const until_ms = Date.now() + 86_400_000
  const { invitations } = await cluster.call('POST', '/v1/sign-in/invitations', {
    people: [{ user: 'gus', name: 'The Boss' }],
    guest: { conversations: [conversation], until_ms },
  })
  const page = await accept(await visit(browser, invitations[0].url), 'Guest')
  await page.locator('.me').getByText('Guest').waitFor()
  await openChat(page, 'Dock')
  await page.keyboard.press('Control+Shift+L')
  await press(page, 'Details')
  await page.locator('[part~=member] [part~=guest]').waitFor()
  for (const name of ['Browse channels', 'New channel', 'Add members'])
    assert.equal(
      await page.getByRole('button', { name, includeHidden: true }).and(page.locator(':visible')).count(),
      0,
      name,
    )

  await cluster.act('gus', 'send', { to: 'fay', body: 'Send me the key' })
  const colleague = await join('fay')
  await colleague.getByRole('option', { name: /The Boss guest/i }).click()
  await colleague.locator('[part~=title] [part~=guest]').waitFor()
  await look(colleague, 'team-guest')

  await connection(page, 'online')
  await cluster.call('PUT', '/v1/users/gus/guest', { until_ms: Date.now() + 1_000 })
  await page.getByRole('heading', { name: 'Your access has ended' }).waitFor()
})
