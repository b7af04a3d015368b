// Tests search in `<roost-chat>`, embedded in a third-party page.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nightly, until } from './cluster.js'
import {
  as,
  audit,
  bob,
  cluster,
  field,
  hasFocus,
  inputMethod,
  isInView,
  message,
  open,
  page,
  reach,
} from './embedding.js'

const panel = page.getByRole('search')
const input = panel.getByRole('searchbox')
const hits = panel.getByRole('listbox').getByRole('option')
const hit = (/** @type {RegExp | string} */ text) => hits.filter({ hasText: text })
const button = (/** @type {string} */ name) => page.getByRole('button', { name })
/** @param {string} text */
const status = (text) => panel.getByRole('status').getByText(text, { exact: true }).waitFor()
/** @param {RegExp} text */
const refusal = (text) => panel.getByRole('alert').getByText(text).waitFor()
/** @param {string} text */
async function search(text) {
  await input.fill(text)
  await input.press('Enter')
}
/** Waits for these highlights, from the first hit to the last. @param {string[]} wanted */
const marks = (...wanted) =>
  until(`the marks ${wanted}`, async () => `${await hits.locator('mark').allTextContents()}` === `${wanted}`)

/** Has the page's client record its searches in `asked`, and pass their pages through `alter`. */
const intercept = () =>
  page.evaluate(`{
    const search = chat.client.search.bind(chat.client)
    Object.assign(window, { asked: [], alter: (page) => page })
    chat.client.search = async (text, options) => (asked.push(text), alter(await search(text, options)))
  }`)

test('it says that search is off, and why a query is refused', async () => {
  await cluster.upgraded()
  await bob.send({ to: 'ann', body: 'hello' })
  await open(`<roost-chat ${as('ann')}></roost-chat>`)
  assert.equal(await page.evaluate('chat.search("hello")'), true)
  await refusal(/^Search is not enabled/)
  await cluster.call('PUT', '/v1/search/settings', { enabled: true })
  await until('the index', async () => (await cluster.call('GET', '/v1/search/status')).state === 'ready')
  await input.press('Enter')
  await status('1 result')

  for (const [text, why] of /** @type {const} */ ([
    ['?!', /^Type at least one letter/],
    ['h*', /^Type more letters/],
    ['字'.repeat(90), /^This search is too long/],
  ])) {
    await search(text)
    await refusal(why)
    assert.equal(await hits.count(), 0)
  }
  await search('absent')
  await status('No results')
})

test('hits are text with marks, newest first, and narrow down by chat, sender and day', async () => {
  const conversation = await bob.createConversation({ name: '周末', members: ['cy', 'dee'] })
  await bob.send({ to: 'cy', body: '👨‍👩‍👧𠮷<img src=x>ＣＡＦＥ😀 北京' })
  await cluster.act('dee', 'send', { conversation, body: `${'很长的开头😀'.repeat(40)}去北京的café见` })
  const file = await bob.files.upload(new Blob(['x']), { name: ' 😀\u202e北京 cafe.pdf' })
  await bob.send({ conversation, files: [file] })
  await open(`<roost-chat ${as('cy')}></roost-chat>`)
  await button('Search all chats').click()
  await page.keyboard.type('cafe 北京')
  await marks('北京', 'cafe', '北京', 'café', 'ＣＡＦＥ', '北京')
  assert.deepEqual(await hits.locator('.excerpt').allTextContents(), [
    ' 😀\ufffd北京 cafe.pdf',
    '…😀很长的开头😀很长的开头😀去北京的café见',
    '👨‍👩‍👧𠮷<img src=x>ＣＡＦＥ😀 北京',
  ])
  assert.equal(await page.locator('img').count(), 0)

  await hit('café').click()
  await hasFocus(message(/^dee: 很长/))
  await panel.getByText('Sender and date').click()
  await audit('search')
  await panel.getByRole('combobox', { name: 'Search in' }).selectOption({ label: '周末' })
  await status('2 results')
  const sender = panel.getByRole('combobox', { name: 'Sender' })
  await sender.fill('Bob')
  await sender.press('Enter')
  await marks('北京', 'cafe')
  const [from, to] = ['From', 'Until'].map((name) => panel.getByLabel(name))
  await to.fill('2001-02-03')
  await status('No results')
  // The day of the message, in Sweden's format, which is that of the field.
  const day = new Date(bob.history(conversation).conversation?.last?.at_ms ?? 0).toLocaleDateString('sv')
  await from.fill(day)
  await refusal(/^The first date/)
  await to.fill(day)
  await status('1 result')
})

test('a Markdown hit has no markup, unless the match is in it', async () => {
  await cluster.upgraded()
  await cluster.call('PUT', '/v1/search/settings', { enabled: true })
  await until('the index', async () => (await cluster.call('GET', '/v1/search/status')).state === 'ready')
  for (const body of ['**Run** redeploy, then `deploy`', '[steps](https://example.org/deploy)'])
    await bob.send({ to: 'mo', body, content_type: 'text/markdown' })
  await open(`<roost-chat ${as('mo')}></roost-chat>`)
  await page.evaluate('chat.search("deploy")')
  await hit('Run redeploy, then deploy').waitFor()
  await hit('[steps](https://example.org/deploy)').waitFor()
  await marks('deploy', 'deploy')
  assert.match(await hit('Run').innerHTML(), /then <mark/)
})

nightly('by keyboard it pages, jumps far back and into a thread, and returns to the newest', async () => {
  const conversation = await bob.createConversation({ name: 'Archive', members: ['eve'] })
  await bob.send({ conversation, body: 'root' })
  await bob.send({ conversation, body: 'needle in a thread', thread: 1 })
  const body = (/** @type {number} */ n) => `${n % 20 ? 'hay' : 'needle'} ${n}.`
  await Promise.all(Array.from({ length: 450 }, (_, n) => bob.send({ conversation, body: body(n) })))
  await page.setViewportSize({ width: 360, height: 640 })
  await open(`<roost-chat ${as('eve')} conversation="${conversation}"></roost-chat>`)
  await button('Search this chat').press('Enter')
  assert.equal(await panel.getByRole('combobox', { name: 'Search in' }).count(), 0)
  await page.keyboard.type('needle')
  await status('20 found so far')
  await page.keyboard.press('ArrowDown')
  await hasFocus(hit('needle 440.'))
  await reach('Tab', button('More results'))
  await page.keyboard.press('Enter')
  await status('24 results')
  await hasFocus(hit('needle 40.'))
  await audit('search-narrow')

  for (const [key, text] of /** @type {const} */ ([
    ['ArrowDown', /needle 20\./],
    ['End', /needle in a thread/],
  ])) {
    await page.keyboard.press(key)
    await page.keyboard.press('Enter')
    await hasFocus(message(text).and(page.locator('[part~=highlighted]')))
    assert.ok(await isInView(message(text)))
    await page.keyboard.press('Escape')
    await hasFocus(hit(text))
  }
  await page.keyboard.press('Escape')
  await hasFocus(field)
  await button('In a thread').press('Enter')
  await page.getByRole('feed', { name: 'Thread in Archive' }).getByText('needle in a thread').waitFor()
  await page.keyboard.press('Escape')
  await hasFocus(message(/^Bob: root/))
  await button('Go to newest').press('Enter')
  await until('the newest', () => isInView(message(/hay 449\./)))
  await page.setViewportSize({ width: 900, height: 640 })
})

test('a listed hit does not keep text that was edited, recalled, cleared or left behind', async () => {
  const conversation = await bob.createConversation({ name: 'Secrets', members: ['fay'] })
  const sent = []
  for (const word of ['cleared', 'left', 'late', 'recalled', 'replaced', 'moved'])
    sent.push(await bob.send({ conversation, body: `secret ${word}` }))
  const [cleared, , late, recalled, replaced, moved] = sent
  await open(`<roost-chat ${as('fay')}></roost-chat>`)
  await page.evaluate('chat.search("secret")')
  await status('6 results')
  await hit('recalled').focus()
  await bob.recall(recalled)
  await status('5 results')
  await hasFocus(hits.first())
  await bob.edit({ ...replaced, body: 'nothing' })
  await bob.edit({ ...moved, body: '😀 a SECRET' })
  await marks('SECRET', 'secret', 'secret', 'secret')
  await status('4 results')

  // A page that was read before a recall, and arrives after it.
  await intercept()
  await page.evaluate(`void (alter = (page) => new Promise((resolve) => {
    window.isHeld = true
    chat.client.on('recall', () => resolve(page))
  }))`)
  await search('secret late')
  await page.waitForFunction(() => 'isHeld' in window)
  await bob.recall(late)
  await status('No results')
  await page.evaluate('void (alter = (page) => page)')

  await search('secret')
  await status('3 results')
  await cluster.act('fay', 'arrange', { conversation, cleared_to: cleared.seq, client_id: undefined })
  await status('2 results')
  await bob.removeMembers(conversation, ['fay'])
  await status('No results')
})

test("an input method's letters are not searched, and an incomplete answer says so", async () => {
  await bob.send({ to: 'gus', body: '明天去故宫吧' })
  await open(`<roost-chat lang="zh" theme="dark" ${as('gus')}></roost-chat>`)
  await button('搜索所有会话').click()
  await intercept()
  await page.clock.install()
  const { compose, press, commit } = inputMethod
  await compose('gu')
  await press('Enter', 13)
  await press('Escape', 27)
  await bob.send({ to: 'gus', body: '好' })
  await page.waitForFunction(
    () => document.querySelector('roost-chat')?.client?.conversations.value[0]?.tail === 2,
  )
  await page.clock.runFor(1_000)
  await compose('gugong')
  await page.evaluate('void (alter = (page) => ({ ...page, complete: false }))')
  await commit('故宫')
  await press('Escape', 229)
  await marks('故宫')
  assert.deepEqual([await input.inputValue(), await page.evaluate('asked')], ['故宫', ['故宫']])

  const notice = panel.getByRole('status').getByText(/^搜索索引正在更新/)
  await notice.waitFor()
  await audit('search-chinese')
  await page.evaluate('void (alter = (page) => page)')
  await button('重新搜索').press('Enter')
  await notice.waitFor({ state: 'detached' })
  await hasFocus(hits.first())
})
