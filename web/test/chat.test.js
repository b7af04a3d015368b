// The chat page in real Chromium, against nodes of its own.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { afterEach, test } from 'node:test'
import { Roost } from '../../sdk/js/src/index.js'
import { Source } from '../../sdk/js/test/source.js'
import { choose, errorsOf, horizontalOverflow, nightly, setUp, until, visit } from './support.js'

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {import('playwright-core').Locator} Locator */

const { nodes, browser } = await setUp()
/** @type {Page} */
let page
afterEach(async () => {
  const errors = errorsOf(page)
  await page?.close()
  assert.deepEqual(errors, [])
})

/** Opens the page for two new people. @param {import('playwright-core').BrowserContextOptions} [options] */
async function open(options) {
  page = await visit(browser, await nodes.link(), options)
  const people = /** @type {const} */ (['Ada', 'Bo']).map((name) => new ChatPane(name))
  for (const { element } of people) await element.waitFor({ state: 'attached' })
  return people
}

/** One person's side of the page. */
class ChatPane {
  /** @param {string} name */
  constructor(name) {
    this.element = page.locator(`section[aria-label="${name}"]`)
    this.field = this.element.getByRole('textbox')
    this.connection = this.element.getByRole('switch')
  }

  /** @param {string} text */
  async write(text) {
    await this.field.fill(text)
    await this.field.press('Enter')
  }

  /** Finds a message by its accessible name, which includes the sender and the delivery status. @param {RegExp} name */
  message(name) {
    return this.element.getByRole('article', { name })
  }

  /** @param {RegExp} name */
  async sees(name) {
    await this.message(name).waitFor()
  }
}

/** @param {Locator} target */
const isFocused = (target) => target.evaluate((node) => node.matches(':focus'))

/** Presses a key until something has the focus. @param {string} key @param {Locator} target */
const reach = (key, target) =>
  until(`${key} leads there`, async () => {
    if (await isFocused(target)) return true
    await page.keyboard.press(key)
  })

test('two people talk, and each sees what the other does', async () => {
  const [ada, bo] = await open()
  await ada.write('Lunch at <b>noon</b>?')
  await bo.sees(/^Ada: Lunch at <b>noon<\/b>\?/)
  await ada.sees(/noon.*, read$/)

  await bo.field.pressSequentially('I am th')
  await ada.element.getByText('Bo is typing').first().waitFor()
  await bo.write('I am there')
  await ada.sees(/^Bo: I am there/)

  await choose(ada.message(/noon/), 'edit')
  await ada.write('Lunch at one?')
  await bo.sees(/^Ada: Lunch at one\? .*edited/)

  await choose(bo.message(/I am there/), 'recall')
  await page.getByRole('dialog').getByRole('button', { name: 'Recall' }).click()
  await ada.element.getByText('A message is no longer available').waitFor()
  await ada.message(/I am there/).waitFor({ state: 'detached' })
})

nightly('people answer and react, by mouse and by keyboard', async () => {
  const [ada, bo] = await open({ viewport: { width: 2200, height: 900 } })
  await ada.write('Lunch at noon?')
  await bo.sees(/^Ada: Lunch at noon/)
  const question = bo.message(/^Ada: Lunch at noon/)
  await question.hover()
  await question.getByRole('button', { name: 'Reply' }).click()
  await bo.element.getByText('Replying to Ada: Lunch at noon?').waitFor()
  await bo.write('Yes')
  await ada.sees(/^Bo: Yes .*in reply to Ada$/)
  await bo.element.getByText('Replying to Ada').waitFor({ state: 'hidden' })

  await question.hover()
  await question.getByRole('button', { name: 'React with 👍' }).click()
  await ada.sees(/^Ada: Lunch at noon.*👍 1$/)
  await bo.element.getByRole('button', { name: '👍 1', pressed: true }).waitFor()

  // By keyboard: to the quote in the newest message, from there to the original, and on to its reaction.
  await ada.field.focus()
  await reach('Shift+Tab', ada.message(/^Bo: Yes/).getByRole('button', { name: /Lunch at noon/ }))
  await page.keyboard.press('Enter')
  const original = ada.message(/^Ada: Lunch at noon/)
  await until('the original has the focus', () => isFocused(original))
  await reach('Tab', original.getByRole('button', { name: '👍 1', pressed: false }))
  await page.keyboard.press('Enter')
  await bo.element.getByRole('button', { name: '👍 2', pressed: true }).click()
  await original.getByRole('button', { name: '👍 1', pressed: true }).click()
  await original.getByRole('button', { name: /^👍/ }).waitFor({ state: 'detached' })

  await ada.message(/^Ada: Lunch at noon/).hover()
  await original.getByRole('button', { name: 'Recall' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Recall' }).click()
  await ada
    .message(/^Bo: Yes/)
    .getByText('Message no longer available')
    .waitFor()
})

test('what is written without a connection arrives once it is back', async () => {
  const [ada, bo] = await open()
  await ada.write('first')
  await bo.sees(/^Ada: first/)
  await ada.connection.uncheck()
  await bo.element.getByText('offline', { exact: true }).waitFor()
  await ada.write('second')
  await bo.write('third')
  await ada.sees(/second.*sending$/)
  assert.equal(await bo.message(/second/).count(), 0)

  await ada.connection.check()
  await bo.sees(/^Ada: second/)
  await ada.sees(/^Bo: third/)
  await ada.sees(/second.*, read$/)
})

nightly('a reload goes on in the middle of the conversation', async () => {
  const [ada, bo] = await open()
  await ada.write('before the reload')
  await bo.sees(/before the reload/)
  await ada.write('in the moment of it')
  await page.reload()
  await bo.sees(/in the moment of it/)
  await bo.write('after it')
  await ada.sees(/^Bo: after it/)
  assert.equal(await ada.message(/in the moment of it/).count(), 1)
  assert.equal(await ada.message(/before the reload/).count(), 1)
})

nightly('a group is made by keyboard alone', async () => {
  const [ada, bo] = await open()
  await ada.element.getByRole('button', { name: 'New group' }).press('Enter')
  await page.getByRole('textbox', { name: 'Group name' }).waitFor()
  await page.keyboard.type('Lunch club')
  await page.keyboard.press('Enter')
  await ada.element.getByRole('heading', { name: 'Lunch club' }).waitFor()
  await page.keyboard.type('Who is in?')
  await page.keyboard.press('Enter')
  await bo.element.getByRole('option', { name: /Lunch club.*Ada: Who is in\?.*1 unread/ }).press('Enter')
  await bo.sees(/^Ada: Who is in\?/)
})

nightly('people have names, and conversations are pinned, hidden and refused', async () => {
  const [ada] = await open()
  const ids = await page.evaluate(() => JSON.parse(sessionStorage.getItem('roost-chat') ?? ''))
  const [{ user }] = ids.people
  const token = await nodes.run('token', 'shop', '--backend')
  const does = (/** @type {string} */ who, /** @type {object} */ what) =>
    nodes.ask('POST', `/v1/users/${who}/requests`, what, token)
  const say = (/** @type {string} */ who, /** @type {string} */ body) =>
    does(who, { send: { to: user, client_id: randomUUID(), body } })
  const rows = ada.element.getByRole('option')
  const row = (/** @type {RegExp} */ name) => ada.element.getByRole('option', { name })

  await does('u-17', { set_profile: { name: 'Carol <b>Jones</b>' } })
  const { conversation } = await say('u-17', 'Are you there?')
  await row(/^Carol <b>Jones<\/b>.*Are you there\?.*1 unread/).click()
  await ada.sees(/^Carol <b>Jones<\/b>: Are you there\?/)
  await ada.element.getByRole('button', { name: 'Details' }).click()
  await ada.element.getByRole('switch', { name: 'Pin to top' }).click()
  await ada.element.getByRole('dialog').press('Escape')
  await row(/^Carol.*pinned/).waitFor()
  await say('u-18', 'Me too')
  await row(/^u-18/).waitFor()
  await until('the pinned one stays first', async () => /^Carol/.test(await rows.first().innerText()))

  await row(/^Carol((?!unread).)*$/).waitFor()
  await does(user, { arrange: { conversation, unread: true } })
  await row(/^Carol.*1 unread/).click()
  await row(/^Carol((?!unread).)*$/).waitFor()

  for (const name of ['Details', /^Hide until/, /^Hide$/])
    await ada.element.getByRole('button', { name }).click()
  await row(/^Carol/).waitFor({ state: 'detached' })
  await say('u-17', 'Hello?')
  await row(/^Carol.*Hello\?/).click()
  await does('u-17', { set_relation: { user, blocked: true } })
  await ada.write('Now I am')
  await ada.element.getByText('you are blocked').waitFor()
})

/** A client of the user `bot`, in a group that Ada has open. @param {import('node:test').TestContext} test */
async function withBot(test) {
  const [ada] = await open()
  const { people } = await page.evaluate(() => JSON.parse(sessionStorage.getItem('roost-chat') ?? ''))
  const token = (await nodes.run('token', `bot-${randomUUID()}`)).split('\n').pop() ?? ''
  const bot = new Roost({ nodes: nodes.addresses, token })
  test.after(() => bot.close())
  const conversation = await bot.createConversation({ name: 'Desk', members: [people[0].user] })
  const show = () => ada.element.getByRole('option', { name: /^Desk/ }).click()
  return { ada, bot, conversation, show, user: people[0].user }
}

/** A picture of one pixel. */
const PIXEL = Buffer.from('R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7', 'base64')

nightly('names and pictures change live, replies grow, and messages are reported', async (test) => {
  const { ada, bot, conversation, show, user } = await withBot(test)
  await show()
  const source = new Source()
  const done = bot.stream(conversation, source)
  source.push('<i>Let me')
  await ada.sees(/^bot-.*: <i>Let me .*still being written/)
  const picture = await bot.files.upload(PIXEL, { name: 'me.gif', content_type: 'image/gif' })
  await bot.setProfile({ name: '<b>Helper</b>', picture })
  source.push(' look')
  await ada.sees(/^<b>Helper<\/b>: <i>Let me look/)
  await ada.element.getByRole('option', { name: /Helper.*Let me look.*1 unread/ }).waitFor()
  const image = ada.message(/Let me look/).locator('img')
  await until('the picture', () =>
    image.evaluate((node) => /** @type {HTMLImageElement} */ (node).naturalWidth),
  )
  // Longer than a message takes to count as read.
  await page.waitForTimeout(700)
  const readTo = async () => (await bot.members(conversation)).find((member) => member.user === user)?.read
  assert.equal(await readTo(), 0)
  source.end()
  await done
  await ada.sees(/Let me look [\d:]+\s[AP]M$/)
  await until('it is read', async () => (await readTo()) === 1)

  async function* failing() {
    yield 'Half of'
    throw new Error('no more')
  }
  await assert.rejects(bot.stream(conversation, failing()))
  await ada
    .message(/Half of/)
    .getByText('interrupted')
    .waitFor()

  const token = await nodes.run('token', 'ops', '--admin')
  const shipped = { system: true, body: 'Order shipped', client_id: randomUUID() }
  await nodes.ask('POST', `/v1/conversations/${conversation}/messages`, shipped, token)
  await ada.sees(/Order shipped .*system message/)
  await nodes.ask('POST', `/v1/users/${user}/requests`, { set_profile: { name: 'Ada L.' } }, token)
  await page.getByRole('heading', { name: 'Ada L.', level: 2 }).waitFor()
  await page.getByRole('option', { name: /^Ada L\./ }).waitFor()

  const message = page.getByRole('article', { name: /Half of/ })
  await choose(message, 'report')
  await page.getByRole('dialog').getByRole('textbox').waitFor()
  await page.keyboard.type('unfinished')
  await page.keyboard.press('Enter')
  await page.getByText('The message was reported').waitFor()
  const { reports } = await nodes.ask('GET', '/v1/reports', undefined, token)
  assert.deepEqual([reports.length, reports[0].reason, reports[0].message.body], [1, 'unfinished', 'Half of'])
})

nightly('a quote leads to a message far back, and a thread has its own replies and draft', async (test) => {
  const { ada, bot, conversation, show, user } = await withBot(test)
  await bot.send({ conversation, body: 'old 1.' })
  const token = await nodes.run('token', 'shop', '--backend')
  const filler = () => ({ sender: bot.user, body: 'later', client_id: randomUUID() })
  const fill = () => nodes.ask('POST', `/v1/conversations/${conversation}/messages`, filler(), token)
  for (let round = 0; round < 6; round++) await Promise.all(Array.from({ length: 60 }, fill))
  // Otherwise it would open at the first message.
  await nodes.ask('POST', `/v1/users/${user}/requests`, { read: { conversation, seq: 361 } }, token)
  await bot.send({ conversation, body: 'As I said', reply_to: 1 })
  await ada.element.getByRole('option', { name: /As I said/ }).waitFor()
  await show()
  await ada
    .message(/As I said/)
    .getByRole('button', { name: /old 1\./ })
    .click()
  const root = ada.message(/^bot-.*: old 1\./)
  await until('the original has the focus', () => isFocused(root))
  await ada.element.getByRole('button', { name: /^Go to newest/ }).waitFor()

  await bot.send({ conversation, body: 'first reply', thread: 1 })
  await ada.field.fill('for the chat')
  await root.getByRole('button', { name: '1 reply' }).press('Enter')
  await ada.element.getByRole('heading', { name: 'Thread' }).waitFor()
  await page.keyboard.type('second reply')
  await page.keyboard.press('Enter')
  await ada.sees(/^Ada: second reply .*(stored|read)$/)
  await ada.sees(/first reply/)
  assert.equal(await ada.element.getByRole('article').count(), 3)
  await page.keyboard.press('Escape')
  await root.getByRole('button', { name: '2 replies' }).waitFor()
  assert.ok(await isFocused(root))
  assert.equal(await ada.field.inputValue(), 'for the chat')
  await ada.element.getByRole('button', { name: /^Go to newest/ }).click()
  await ada.sees(/^Ada: second reply .*In a thread/)
})

test('nothing is lost while nodes are killed, the leader and the one that gave the page too', async () => {
  await open()
  const figure = async (/** @type {string} */ name) =>
    Number(await page.locator('.tally div', { hasText: name }).getByRole('definition').innerText())
  const talkGoesOn = async () => {
    const before = await figure('Received')
    await until('they talk', async () => (await figure('Received')) > before + 4)
  }
  const count = page.getByRole('switch', { name: 'Auto-count' })
  await count.check()
  await talkGoesOn()
  const leader = page.getByRole('listitem').filter({ hasText: 'leader' })
  for (const victim of [leader, page.getByRole('listitem').filter({ hasText: 'Node 1' })]) {
    await victim.getByRole('button', { name: 'Kill' }).click()
    await page.getByText('down', { exact: true }).waitFor()
    await talkGoesOn()
    await page.getByText('down', { exact: true }).waitFor({ state: 'detached' })
    await leader.waitFor()
  }
  await count.uncheck()
  await until('all is there', async () => (await figure('Sent')) === (await figure('Received')))
  assert.equal(await figure('Lost'), 0)

  await page.getByRole('button', { name: 'Kill node 3' }).click()
  await page.getByRole('status').getByText('Node 3 was killed').waitFor()
})

nightly('a window of 360 pixels holds it all', async () => {
  const [ada] = await open({ viewport: { width: 360, height: 740 } })
  await ada.write(`${'Donaudampfschifffahrt'.repeat(9)} https://example.org/${'a'.repeat(200)}`)
  await ada.sees(/example.*stored|read$/)
  assert.equal(await horizontalOverflow(page), 0)
  await ada.connection.uncheck()
  await ada.element.getByText(/^Offline/).waitFor()
  assert.equal(await horizontalOverflow(page), 0)
  await page.getByRole('button', { name: 'How it works' }).click()
  await page.getByRole('heading', { name: 'How this page works' }).waitFor()
  assert.equal(await horizontalOverflow(page), 0)
  await page.keyboard.press('Escape')
  await page.getByRole('button', { name: /^Bo/ }).click()
  await page.getByRole('textbox', { name: 'Message to Ada, as Bo' }).waitFor()
  assert.equal(await horizontalOverflow(page), 0)
})

test('a link works once', async () => {
  const link = await nodes.link()
  page = await visit(browser, link)
  await page
    .getByText(/^Connected to node/)
    .first()
    .waitFor()
  assert.doesNotMatch(page.url(), /#/)
  const again = await visit(browser, link)
  await again.getByRole('heading', { name: 'This link has expired or was already used' }).waitFor()
  await again.close()
})

test('one click writes a sample conversation, and a second one repeats nothing', async () => {
  const [ada, bo] = await open()
  const button = page.getByRole('button', { name: 'Show a sample conversation' })
  await button.click()
  for (const { element } of [ada, bo]) await element.getByRole('cell', { name: 'Lake loop' }).waitFor()
  await ada.sees(/ridge at sunrise.*❤️ 2/)
  await ada.sees(/Who can drive.*2 replies/)
  await button.click()
  await button.click({ trial: true })
  assert.equal(await ada.element.getByRole('option', { name: /Weekend hike/ }).count(), 1)
  assert.equal(await ada.message(/which route/).count(), 1)
})
