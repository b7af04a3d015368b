// Tests the chat in conversations that a backend governs: permissions, conflicts, keys, labels and observers.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { may } from '../src/elements/rights.js'
import { until } from './cluster.js'
import {
  as,
  audit,
  bob,
  cluster,
  field,
  hasFocus,
  message,
  NODE,
  open,
  option,
  page,
  pageErrors,
  reach,
  sockets,
} from './embedding.js'

await cluster.upgraded()

const button = (/** @type {string} */ name) => page.getByRole('button', { name, exact: true })
const sees = (/** @type {string | RegExp} */ text) => page.getByText(text).first().waitFor()
/** A managed conversation with Bob. @param {string} user @param {object} details @returns {Promise<string>} */
const create = async (user, details) =>
  (
    await cluster.call('POST', '/v1/conversations', {
      kind: 'group',
      name: 'Team',
      members: [user, 'bob'],
      managed: true,
      ...details,
    })
  ).conversation
/** @param {string} conversation @param {object} change */
const change = (conversation, change) => cluster.call('PATCH', `/v1/conversations/${conversation}`, change)
/** @param {string} conversation @returns {Promise<import('../src/types.js').Message[]>} */
const history = async (conversation) =>
  (await cluster.call('GET', `/v1/conversations/${conversation}/messages`)).messages

/** @param {string} text */
async function write(text) {
  await field.fill(text)
  await field.press('Enter')
}

/** Opens a message's menu by keyboard, and returns its entries. @param {RegExp} name */
async function menuOf(name) {
  await message(name).focus()
  await message(name).locator('[part~=more]').press('Enter')
  await page.getByRole('menu').waitFor()
  return page.getByRole('menuitem').allTextContents()
}

test('without `may`, and after a mute has ended, the rights follow from role and permissions', () => {
  const rights = /** @type {const} */ ([
    'write',
    'attach',
    'edit',
    'react',
    'pin',
    'add',
    'recall',
    'leave',
    'remove',
    'set_role',
  ])
  const allowed = (/** @type {object} */ row) =>
    rights
      .filter((right) => may(/** @type {any} */ ({ kind: 'group', role: 'member', ...row }), right))
      .join(' ')
  assert.equal(allowed({}), 'write attach edit react pin add recall leave')
  assert.equal(allowed({ kind: 'channel' }), 'edit react recall leave')
  assert.equal(allowed({ kind: 'channel', role: 'owner' }), rights.join(' '))
  assert.equal(allowed({ muted_until_ms: Infinity }), 'recall leave')
  const terms = { attach: 'backend', change: 'admins', leave: 'backend' }
  assert.equal(allowed({ muted_until_ms: 1, may: ['recall'], terms }), 'write edit react add recall')
})

test('the chat offers only what the user may do, and explains slow mode', async () => {
  const conversation = await create('ann', {})
  await cluster.act('ann', 'send', { conversation, body: 'Mine' })
  await cluster.act('bob', 'react', { conversation, seq: 1, reaction: '👍' })
  await open(`<roost-chat ${as('ann')} conversation="${conversation}"></roost-chat>`)
  const always = ['Reply', 'Open thread', 'Copy text', 'Mark as unread', 'Who reacted', 'Who has read it']
  const extra = (await menuOf(/Mine/)).filter((entry) => !always.includes(entry))
  assert.deepEqual(extra, ['Edit', 'Pin message', 'Recall'])
  await page.keyboard.press('Escape')

  const reserved = ['add', 'change', 'leave', 'recall', 'edit', 'react', 'attach'].map((name) => [
    name,
    'backend',
  ])
  await change(conversation, { terms: { ...Object.fromEntries(reserved), slow_ms: 3_600_000 } })
  await sees(/Slow mode: .?1 hour.? between/)
  assert.deepEqual(await menuOf(/Mine/), always)
  assert.equal(await page.getByRole('menuitemcheckbox').count(), 0)
  await page.keyboard.press('Escape')
  assert.ok(await button('👍 1').isDisabled())
  assert.equal(await page.getByRole('button', { name: /^(Attach|Record)/ }).count(), 0)
  await field.press('ArrowUp')
  assert.equal(await field.inputValue(), '')
  await button('Details').click()
  await page.getByRole('listitem').getByText('Bob').waitFor()
  assert.equal(await page.getByRole('button', { name: /^(Leave|Rename|Add|Manage)/ }).count(), 0)
  await page.keyboard.press('Escape')

  await write('First')
  await write('Second')
  await message(/Second/)
    .getByText('Slow mode is on. This will be sent at')
    .waitFor()
  await audit('slow-mode')
  await change(conversation, { terms: { write: 'backend' } })
  await sees('You cannot write in this conversation.')
})

test('an edit that lost to another keeps its text, and overwrites or is discarded', async () => {
  const conversation = await create('cy', {})
  await cluster.act('cy', 'send', { conversation, body: 'Noon' })
  const html = `<roost-chat ${as('cy')} conversation="${conversation}"></roost-chat>`
  await open(html)
  await message(/Noon/).waitFor()
  /** @param {string} own @param {string} other */
  async function conflict(own, other) {
    await field.press('ArrowUp')
    await field.fill(own)
    await cluster.act('cy', 'edit', { conversation, seq: 1, body: other })
    await message(new RegExp(other)).waitFor()
    await field.press('Enter')
    await page.locator('[part=conflict]').getByText(own).waitFor()
    await until('an empty field', async () => !(await field.inputValue()))
  }
  await conflict('One', 'Two')
  await audit('conflict')
  await open(html)
  await button('Overwrite').press('Enter')
  await until('it is overwritten', async () => (await history(conversation))[0].body === 'One')
  await hasFocus(field)
  await conflict('Three', 'Four')
  await button('Discard my edit').press('Enter')
  await page.locator('[part=conflict]').waitFor({ state: 'detached' })
  assert.equal((await history(conversation))[0].body, 'Four')
})

test("conversations with a key are apart from the pair's own, and the list filters and draws them", async () => {
  const keyed = (/** @type {string} */ name, /** @type {string} */ label) =>
    create('di', { kind: 'direct', key: name, name, label })
  const [bike, lamp] = [
    await keyed('Bike', 'buying'),
    await keyed('Lamp', 'selling'),
    await keyed('Sofa', 'buying'),
  ]
  for (const conversation of [bike, lamp]) await cluster.act('bob', 'send', { conversation, body: 'Hello' })
  await open(`<roost-chat ${as('di')}></roost-chat>`)
  await option(/Bob.*Bike/).click()
  await page.locator('[part=header]').getByText('online').waitFor()
  await field.fill('About the bike')
  await audit('keyed')
  await button('New chat').click()
  await page.getByLabel('User ID').fill('bob')
  await page.keyboard.press('Enter')
  await sees('Nothing here yet')
  assert.equal(await field.inputValue(), '')
  assert.equal(await page.getByRole('option', { selected: true }).count(), 0)
  await write('Just us')
  await until('it arrives', () => bob.history({ to: 'di' }).value.some(({ body }) => body === 'Just us'))
  assert.equal((await history(bike)).length, 1)

  await option(/Bob.*Bike/).click()
  await until('its draft', async () => (await field.inputValue()) === 'About the bike')
  await button('Details').click()
  await page.getByRole('switch', { name: 'Block' }).click()
  await page.getByRole('switch', { name: 'Block', checked: true }).waitFor()
  await assert.rejects(bob.send({ conversation: lamp, body: 'Still there?' }), { code: 'blocked' })
  await page.keyboard.press('Escape')

  const lists = (/** @type {string} */ names) =>
    until(
      names,
      async () =>
        (await page.getByRole('option').allTextContents())
          .map((text) => /Bike|Lamp|Sofa/.exec(text))
          .sort()
          .join() === names,
    )
  await page.evaluate('chat.label = "buying"')
  await lists('Bike,Sofa')
  await page.evaluate('chat.hideEmpty = true')
  await lists('Bike')
  await change(lamp, { label: 'buying' })
  await lists('Bike,Lamp')
  await page.evaluate('chat.filter = ({ name }) => name !== "Bike"')
  await lists('Lamp')
  await page.evaluate('chat.renderRow = (row) => [row.conversation.name, row.title, row.preview].join(" / ")')
  await option(/^Lamp \/ Bob \/ Hello$/).click()
  await audit('rows')
  await page.locator('[part=header]').getByText('Lamp').waitFor()
})

test('a message is forwarded with its files, without an upload', async () => {
  const [from, to] = [await create('ed', { name: 'From' }), await create('ed', { name: 'Target' })]
  await create('ed', { name: 'No files', terms: { attach: 'backend' } })
  const file = await bob.files.upload(new Blob(['terms']), { name: 'terms.txt' })
  await bob.send({ conversation: from, body: 'Read this', files: [file] })
  await open(`<roost-chat ${as('ed')}></roost-chat>`)
  await option(/From/).click()
  await option(/No files/).waitFor()
  await menuOf(/Read this/)
  await page.getByRole('menuitem', { name: 'Forward' }).press('Enter')
  await hasFocus(page.getByLabel('Find a chat'))
  assert.deepEqual(await page.locator('dialog .found button').allTextContents(), ['Target'])
  await reach('Tab', button('Target'))
  await page.keyboard.press('Enter')
  await page.keyboard.press('Enter')
  await sees(/Forwarded to/)
  await audit('forward')
  const sent = await until('it is stored', async () => (await history(to))[0])
  assert.deepEqual([sent.sender, sent.body, sent.files?.[0].id], ['ed', 'Read this', file.id])
  assert.equal(await page.evaluate('chat.client.outbox.value.filter(({ seq }) => !seq).length'), 0)
  assert.equal((await history(to)).length, 1)
})

test('an observer reads one conversation without joining it, and stores nothing', async () => {
  const conversation = await create('flo', { kind: 'direct', key: 'dispute', name: 'Dispute' })
  const say = (/** @type {string} */ body, more = {}) =>
    cluster.act('flo', 'send', { conversation, body, ...more })
  await say('The first')
  for (let n = 0; n < 6; n++) await Promise.all(Array.from({ length: 55 }, () => say('chatter')))
  await say('In the thread', { thread: 1, reply_to: 1 })
  const last = await bob.send({
    conversation,
    body: 'Receipt',
    files: [await bob.files.upload(new Blob(['paid']), { name: 'receipt.txt' })],
  })
  const token = cluster.token('staff', '1h', '--backend', '--conversation', conversation)
  /** @returns {Promise<string[]>} */
  const storage = () =>
    page.evaluate(
      'indexedDB.databases().then((all) => [...all.map(({ name }) => name), ...Object.keys(localStorage)])',
    )
  await open('')
  const before = await storage()
  await open(`<roost-chat nodes="${NODE}" token="${token}" observe="${conversation}"></roost-chat>`)
  await page.evaluate('chat.names = (user) => user.toUpperCase()')
  await page.getByRole('heading', { name: /BOB.*FLO/ }).waitFor()
  const address = await until('its address', () =>
    page.getByRole('link', { name: /receipt/ }).getAttribute('href'),
  )
  assert.equal(await (await fetch(address)).text(), 'paid')
  assert.deepEqual(await menuOf(/BOB.*Receipt/), ['Copy text'])
  await page.keyboard.press('Escape')
  assert.equal(await field.count(), 0)
  await audit('observer')

  await say('A new one')
  await bob.edit({ conversation, seq: last.seq, body: 'Invoice' })
  await message(/A new one/).waitFor()
  await message(/Invoice/).waitFor()
  assert.ok(await page.evaluate('chat.jumpTo(1)'))
  await button('1 reply').click()
  await page.locator('[part~=thread-pane]').getByText('In the thread').waitFor()
  await button('Close thread').click()
  await page.evaluate('chat.showNewest()')
  await message(/A new one/).waitFor()
  await until('scrolling reaches the first', async () => {
    await page.getByRole('feed').evaluate((log) => log.scrollTo(0, -log.scrollHeight))
    return message(/^.?FLO.?: .?.?The first/).count()
  })
  assert.deepEqual(
    (await storage()).filter((name) => !before.includes(name)),
    [],
  )
  assert.equal(sockets.size, 0)

  await page.evaluate(`chat.observe = '${await create('flo', {})}'`)
  await page.locator('[part=problem]').waitFor()
  assert.equal(await page.getByRole('article').count(), 0)
  await open('')
  assert.ok(pageErrors.splice(0).every((text) => text.includes('403')))
})
