// End-to-end tests of the chat's features, each of which can run on a desktop or a phone.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { freePort, until } from './cluster.js'
import { bob, cluster, pageErrors, style } from './embedding.js'
import { scenery } from './scenery.js'
import { Source } from './source.js'
import { MARKDOWN, Visitor } from './visitor.js'

/** @typedef {(device: import('./visitor.js').Device, test: import('node:test').TestContext) => Promise<void>} Feature */

const FIND_PEOPLE = `void (chat.findPeople = async (text) => [{ user: 'dee', name: 'Dee Park' }, { user: 'eli', name: 'Eli Roth' }].filter(({ name }) => name.includes(text)))`

/** @type {Record<string, Feature>} */
const FEATURES = {
  async 'a press does nothing to a message, and a recall asks first'(device) {
    const ann = await Visitor.create(device)
    await ann.receives('See you at the station at half past six, and bring the tickets', {}, ann.user)
    await ann.open()
    await ann.press(ann.page.locator('.text'))
    assert.equal(await ann.page.locator('[part~=recall]').isVisible(), device === 'desktop')
    await ann.menu('station')
    await ann.audit('menu')
    await ann.choose('Recall')
    await ann.audit('recall')
    await ann.press('Cancel')
    const { last } = await ann.summary()
    assert.deepEqual([last.seq, last.reactions], [1, undefined])
    await ann.choose('Recall', 'station')
    await ann.press('Recall', ann.dialog)
    await ann.sees('A message is no longer available')
    await ann.field.pressSequentially('one\ntwo')
    assert.equal(await ann.field.inputValue(), device === 'phone' ? 'one\ntwo' : 'two')
  },

  async 'drafts, refused sends and refused edits keep their text'(device, test) {
    const ann = await Visitor.create(device)
    let answer = '{"refuse": "No phone numbers"}'
    const filter = createServer((_, response) => response.end(answer))
    const port = freePort()
    await once(filter.listen(port, '127.0.0.1'), 'listening')
    // This process is the filter. If it is busy, a message must wait rather than pass.
    const url = `http://127.0.0.1:${port}/`
    await cluster.call('PUT', '/v1/filter', { url, timeout_ms: 5_000, otherwise: 'refuse' })
    test.after(() => cluster.call('DELETE', '/v1/filter').then(() => filter.close()))
    const has = (/** @type {string} */ text) =>
      until(text, async () => (await ann.field.inputValue()) === text)
    await ann.receives('first', {}, ann.user)
    await ann.open()
    await ann.write('Call 555')
    await ann.sees('Not sent: No phone numbers')
    await ann.field.fill('Draft')
    await ann.choose('Edit', 'first')
    await ann.write('careful rewrite')
    await ann.page.getByRole('alert').getByText('No phone numbers').waitFor()
    await ann.audit('refused')
    await ann.page.reload()
    await has('careful rewrite')
    await ann.press('Cancel')
    await ann.press('Edit', ann.message('Call 555'))
    await has('Draft\nCall 555')
    await ann.press('Send')
    await ann.message(/Draft.*Not sent/s).waitFor()
    answer = '{}'
    await ann.press('Send again')
    await ann.delivered(({ body }) => body === 'Draft\nCall 555')
    await until('one copy', async () => (await ann.message('Call 555').count()) === 1)
  },

  async 'Markdown streams while the reader keeps place and selection, and can be stopped'(device) {
    const ann = await Visitor.create(device)
    await ann.receives('Explain', {}, ann.user)
    await ann.open()
    const source = new Source()
    const stopped = assert.rejects(bob.stream(ann.conversation, source, MARKDOWN))
    source.push(
      '## Plan\n\n| Day | km |\n| - | -: |\n| Sat | 12 |\n\n```sh\nroost <serve>\n```\nThis is **impor',
    )
    await ann.page.locator('strong', { hasText: 'impor' }).waitFor()
    await ann.page.getByRole('cell', { name: 'Sat' }).waitFor()
    await ann.press('Copy code')
    await ann.waitUntil('navigator.clipboard.readText().then((text) => text === "roost <serve>")')
    await ann.audit('markdown')
    await ann.page
      .locator('strong')
      .evaluate(({ firstChild: text }) => text && getSelection()?.setBaseAndExtent(text, 0, text, 3))
    const lines = (/** @type {number} */ from) =>
      Array.from({ length: 40 }, (_, n) => `- Line ${from + n}.\n`).join('')
    source.push('tant**\n\n', lines(0))
    await ann.hasInView(ann.log.getByText('Line 39.'))
    await ann.scroll(-300)
    const top = async () => (await ann.log.getByText('Line 10.').boundingBox())?.y ?? Number.NaN
    const before = await top()
    source.push(lines(40))
    await ann.receives('Meanwhile')
    await ann.sees('Line 79.')
    await ann.scroll(0)
    assert.ok(Math.abs((await top()) - before) <= 1)
    const selected =
      'getSelection().getComposedRanges({ shadowRoots: [chat.shadowRoot] }).map((range) => range.startContainer.data?.slice(range.startOffset, range.endOffset))'
    assert.deepEqual(await ann.page.evaluate(selected), ['imp'])
    await ann.press('Stop generating')
    await stopped
    await ann.sees('interrupted')
  },

  async 'it opens at the first unread message, also after an absence, and marks as unread'(device) {
    const ann = await Visitor.create(device)
    const divider = ann.page.getByText('New messages')
    const isRead = () =>
      until('all is read', () => ann.summary().then((row) => !row.unread && !row.marked_unread))
    for (const missed of [250, 40]) {
      await ann.page.goto('about:blank')
      await ann.receives(`first of ${missed}`)
      await ann.receivesMany(missed)
      await ann.open()
      await ann.hasInView(ann.message(`first of ${missed}`).filter({ has: divider }))
      // Longer than a message takes to count as read.
      await ann.page.waitForTimeout(700)
      assert.equal((await ann.summary()).unread, missed + 1)
      await ann.press(ann.page.locator('[part~=newest]'))
      await isRead()
    }
    await ann.receives('For later')
    await ann.receives('Last')
    await isRead()
    await ann.choose('Mark as unread', 'For later')
    await until('the mark', async () => (await ann.summary()).marked_unread)
    await ann.page.waitForTimeout(700)
    await ann.open({ hasList: true })
    await ann.press(ann.page.getByRole('option', { name: /Team.*1 unread/ }))
    await ann.hasInView(ann.message('For later').filter({ has: divider }))
    await isRead()
  },

  async 'mentions, pins, reactions, readers and threads'(device) {
    const ann = await Visitor.create(device)
    const root = await ann.receives('Lunch, @Ann?', { mentions: [ann.user] })
    await bob.react(root.conversation, root.seq, '🎉')
    await ann.open()
    await ann.page.locator('[part~=mention][part~=me]').getByText('@Ann').waitFor()
    await ann.field.pressSequentially('Ask @you')
    await ann.page.getByRole('option', { name: 'Cy Young' }).waitFor()
    await ann.audit('suggestions')
    await (device === 'phone' ? ann.press(ann.page.getByRole('option')) : ann.field.press('Enter'))
    await ann.press('Send')
    assert.deepEqual((await ann.delivered(({ body }) => body === 'Ask @Cy Young')).mentions, ['cy'])

    await ann.choose('Who reacted', 'Lunch')
    await ann.dialog.getByText(/Bob.*🎉/).waitFor()
    await ann.press('Close')
    await ann.choose('Who has read it', 'Ask @Cy')
    await bob.read({ ...root, seq: 2 })
    await ann.dialog.getByRole('list', { name: /^Read/ }).getByText('Bob').waitFor()
    await ann.dialog
      .getByRole('list', { name: /^Not read/ })
      .getByText('Cy Young')
      .waitFor()
    await ann.audit('readers')
    await ann.press('Close')
    await ann.choose('Pin message', 'Lunch')
    await ann.press('Pinned (1)')
    await ann.audit('pins')
    await ann.press('Unpin message')
    await ann.page.locator('[part~=pins]').waitFor({ state: 'detached' })

    await ann.choose('Open thread', 'Lunch')
    await ann.write('Noon')
    await ann.delivered(({ thread }) => thread === root.seq)
    assert.equal(await ann.page.getByRole('feed').count(), device === 'phone' ? 1 : 2)
    const reply = await ann.receives('Fine', { thread: root.seq })
    await ann.receives('Outside')
    const last = await ann.receives('Later', { thread: root.seq })
    await until(
      'what is shown is read',
      async () => (await ann.summary()).read === (device === 'phone' ? reply : last).seq,
    )
    await ann.audit('thread')
    await ann.press('Close thread')
    await ann.hasInView(ann.message('Outside'))
  },

  async 'an owner manages a group, and chooses people by name'(device) {
    const ann = await Visitor.create(device, { isOwner: true })
    await ann.open({ hasList: true })
    await ann.page.evaluate(FIND_PEOPLE)
    await ann.press(ann.page.getByRole('option'))
    await ann.press('Details')
    await ann.press('Rename')
    await ann.dialog.getByRole('textbox').fill('Hikers')
    await ann.press('Save')
    await ann.dialog.getByText('Hikers').waitFor()
    await ann.press(ann.page.getByRole('switch', { name: 'Mute notifications' }))
    await ann.page.getByRole('switch', { checked: true }).waitFor()
    await ann.press('Add members')
    await ann.page.getByRole('searchbox').fill('Dee')
    await ann.press(ann.page.getByRole('checkbox', { name: 'Dee Park' }))
    await ann.audit('people')
    await ann.press('Add')
    await ann.press('Manage Dee Park')
    await ann.choose('Mute')
    await ann.sees('Dee Park Muted')
    for (const [name, action] of [
      ['Cy Young', 'Ban'],
      ['Bob', 'Remove'],
    ]) {
      await ann.press(`Manage ${name}`)
      await ann.choose(action)
      await ann.press(action, ann.dialog)
    }
    await ann.dialog.getByText('2 members').waitFor()
    await ann.audit('details')
    await ann.press('Unban')
    await ann.page.getByText('Banned').waitFor({ state: 'detached' })
    await ann.press('Leave group')
    await ann.press('Leave')
    await ann.sees('No chats yet')
    await ann.press('New chat')
    await ann.press('Eli Roth')
    await ann.page.getByRole('heading', { name: 'Eli Roth' }).waitFor()
  },

  async 'a member is offered only what the role allows'(device) {
    const ann = await Visitor.create(device, { kind: 'channel' })
    await ann.receives('Welcome')
    await ann.open()
    await ann.sees('Only the owner and admins can write here')
    assert.equal(await ann.field.isVisible(), false)
    await ann.menu('Welcome')
    assert.deepEqual(await ann.page.getByRole('menuitem').allTextContents(), [
      'Copy text',
      'Mark as unread',
      'Who has read it',
      'Report',
    ])
    await ann.choose('Report')
    await ann.page.evaluate('void (chat.client.report = async (report) => (window.reported = report.text))')
    await bob.edit({ conversation: ann.conversation, seq: 1, body: 'Changed' })
    await ann.sees('Changed')
    await ann.press('Report', ann.dialog)
    assert.equal(await ann.waitUntil('window.reported'), 'Welcome')
    await ann.press('Close')
    await ann.press('Details')
    await ann.sees('Bob Owner')
    assert.equal(await ann.dialog.getByRole('button', { name: /Manage|Rename|Add/ }).count(), 0)
    await ann.press('Close')
    await bob.changeConversation(ann.conversation, { terms: { write: 'members' } })
    await ann.field.fill('kept')
    await bob.mute(ann.conversation, ann.user)
    await ann.sees('You are muted in this conversation')
    await bob.mute(ann.conversation, ann.user, { until_ms: Date.now() + 1_000 })
    await ann.field.waitFor()
    assert.equal(await ann.field.inputValue(), 'kept')
  },

  async 'pictures form a gallery, and a voice message plays on out of sight'(device) {
    const ann = await Visitor.create(device)
    await ann.open()
    await bob.send({
      conversation: ann.conversation,
      files: await Promise.all([0, 1, 2, 3, 4].map((n) => scenery(ann.page, bob, n))),
    })
    await ann.hasInView(ann.page.locator('[part~=gallery]'))
    await ann.press('Open ridge-1.jpg')
    await ann.press('Next picture')
    await ann.dialog.getByRole('img', { name: 'ridge-2.jpg' }).waitFor()
    await ann.audit('viewer')
    await ann.press('Close')
    await ann.press('Record a voice message')
    await ann.press('Discard recording')
    await ann.press('Record a voice message')
    await ann.sees(/Recording (?!0:00)/)
    await ann.audit('recording')
    // It starts playing while it is still in the outbox.
    let release = () => {}
    const held = new Promise((resolve) => (release = () => resolve(undefined)))
    await ann.page.route(/\/v1\/(uploads|files)/, (route) => held.then(() => route.fallback()))
    await ann.press('Send')
    const audio = ann.log.locator('audio[src]')
    await audio.evaluate((/** @type {HTMLAudioElement} */ node) => Object.assign(node, { loop: true }).play())
    release()
    const { files = [] } = await ann.delivered(({ sender }) => sender === ann.user)
    assert.deepEqual(
      files.map((file) => [file.content_type.split('/')[0], Number(file.duration_ms) > 0]),
      [['audio', true]],
    )
    await ann.receivesMany(80)
    await ann.write('I am listening')
    await ann.hasInView(ann.message(/listening.*stored/))
    assert.equal(await audio.evaluate((/** @type {HTMLAudioElement} */ node) => node.paused), false)
  },

  async 'a page draws its own parts, adds actions, and decides what is sent'(device) {
    const ann = await Visitor.create(device)
    const card = await ann.receives('Order', { content_type: 'x/order' })
    await ann.open({ hasList: true })
    await ann.page.evaluate(`
      const make = (tag, textContent) => Object.assign(document.createElement(tag), { textContent, className: 'card' })
      void Object.assign(chat, {
        labels: { send: 'Off', write: () => 'Type here' },
        renderMessage: ({ content_type, body }) => body === 'broken' ? missing() : content_type === 'x/order' && make('button', 'Pay'),
        renderHeader: ({ title }) => 'Desk of ' + title,
        renderAvatar: ({ title }) => make('i', title.slice(0, 2)),
        messageActions: () => [{ label: 'Translate', run: ({ seq }) => (window.translated = seq) }],
        beforeSend: async (message) => message.body !== 'no' && { ...message, data: { page: 'cart' } },
      })`)
    assert.equal(await style(ann.page.getByText('Te', { exact: true }), 'color'), 'rgb(0, 90, 0)')
    await ann.press(ann.page.getByRole('option'))
    await ann.sees('Desk of Team')
    await ann.choose('Translate', 'Order')
    await ann.waitUntil('window.translated === 1')
    await ann.press('Pay')
    await bob.react(card.conversation, card.seq, '👍')
    await ann.message('👍 1').waitFor()
    assert.equal(await ann.page.evaluate('document.activeElement.textContent'), 'Pay')
    await ann.write('no')
    await ann.audit('custom')
    assert.equal(await ann.page.getByPlaceholder('Type here').inputValue(), 'no')
    await ann.field.fill('yes')
    await ann.press('Off')
    const { body, data } = await ann.delivered(({ seq }) => seq === 2)
    assert.deepEqual([body, data], ['yes', { page: 'cart' }])
    await ann.receives('broken')
    await ann.log.getByText('broken').waitFor()
    await ann.page.evaluate('chat.client.logout()')
    await ann.waitUntil('!chat.children.length')
    assert.ok(
      pageErrors.length && pageErrors.splice(0).every((text) => text.includes('missing is not defined')),
    )
  },
}

/**
 * Registers each feature's test for one of the two device types. The other `half` uses the opposite type.
 * @param {0 | 1} half
 */
export function testFeatures(half) {
  for (const [index, [name, run]] of Object.entries(FEATURES).entries()) {
    const device = index % 2 === half ? 'phone' : 'desktop'
    test(`${device}: ${name}`, (test) => run(device, test))
  }
}
