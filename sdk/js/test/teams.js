// End-to-end tests of what a team uses in its messages, each of which can run on a desktop or a phone.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from './cluster.js'
import { bob, cluster, NODE, style } from './embedding.js'
import { Visitor } from './visitor.js'

/** @typedef {(device: import('./visitor.js').Device) => Promise<void>} Feature */

const attributes = 'markdown mention-all'
const OPEN = { join: 'anyone', listed: true }

/** @param {Visitor} ann @param {string} body */
const arrival = (ann, body) => ann.delivered((message) => message.body === body)

/** Waits until Bob's device and the server have these counts. @param {Visitor} ann @param {number} unread @param {number} mentions */
function bobCounts({ conversation }, unread, mentions) {
  return until(`${unread} unread and ${mentions} mentions`, async () => {
    const rows = [bob.history(conversation).conversation, await bob.conversation(conversation)]
    return (
      rows[0]?.tail === rows[1]?.tail &&
      rows.every((row) => row?.unread === unread && row.mentions === mentions)
    )
  })
}

/** @type {Record<string, Feature>} */
const FEATURES = {
  async 'what is typed is formatted and mentions everybody only if the page asks'(device) {
    const ann = await Visitor.create(device)
    await ann.open()
    await ann.write('`plain` for @channel ')
    const plain = await arrival(ann, '`plain` for @channel')
    assert.deepEqual([plain.content_type, plain.mention_all], [undefined, undefined])

    await ann.open({ attributes })
    await ann.write('Run `make @bob`, **now**')
    await ann.write('[todo]: two things\n- one\n- _two_')
    await ann.field.pressSequentially('```let a = 1\nlet b = 2```')
    await ann.press('Send')
    await ann.page.locator('pre').waitFor()
    const formatted = await ann.log.locator('code, strong, li > p > em').allTextContents()
    assert.deepEqual(formatted, ['make @bob', 'now', 'two', 'let a = 1\nlet b = 2'])
    await ann.sees('[todo]: two things')
    await ann.field.pressSequentially('Listen, @chan')
    await ann.page.getByRole('option', { name: /@channel/ }).waitFor()
    await ann.audit('formatted')
    await ann.press(ann.page.getByRole('option'))
    await ann.sees('This mentions all 3 members')
    await ann.press('Send')
    await bobCounts(ann, 5, 1)

    await bob.changeConversation(ann.conversation, { terms: { mention_all: 'admins' } })
    await ann.field.fill('@all again')
    await ann.sees('Only the owner and admins can mention all')
    await ann.press('Send')
    await bobCounts(ann, 6, 1)
    await ann.choose('Edit', 'Listen')
    await ann.write('Never mind')
    await bobCounts(ann, 6, 0)
  },

  async 'mentions are typed by hand, follow an edit, and are suggested without a connection'(device) {
    const ann = await Visitor.create(device)
    await ann.open()
    await ann.write('@cy young and @BOB, not ann@bob.test')
    const sent = await ann.delivered(({ sender }) => sender === ann.user)
    assert.deepEqual(sent.mentions, ['cy', 'bob'])
    await bobCounts(ann, 1, 1)
    await ann.message(/and @BOB.*stored/).waitFor()
    assert.deepEqual(await ann.log.locator('[part~=mention]').allTextContents(), ['@cy young', '@BOB'])
    await ann.choose('Edit', 'and @BOB')
    await ann.write('Only @cy young, then')
    await bobCounts(ann, 1, 0)
    await ann.choose('Edit', 'Only')
    await ann.field.fill('Rather @bo')
    await ann.press(ann.page.getByRole('option', { name: 'Bob' }))
    await ann.press('Save')
    assert.deepEqual((await arrival(ann, 'Rather @Bob')).mentions, ['bob'])
    await bobCounts(ann, 1, 1)

    await ann.reloadOffline()
    await ann.message('Rather').waitFor()
    await ann.field.fill('Hello @you')
    await ann.page.getByRole('option', { name: 'Cy Young' }).waitFor()
    await ann.write('Hello @Cy Young!')
    await ann.message(/Hello.*sending/).waitFor()
    await ann.reconnect()
    assert.deepEqual((await arrival(ann, 'Hello @Cy Young!')).mentions, ['cy'])
  },

  async 'a quiet reply stays in its thread unless it alerts, and a link leads to it'(device) {
    const ann = await Visitor.create(device, { terms: { quiet_threads: true } })
    const root = await ann.receives('Lunch?')
    const reply = await ann.receives('Noon', { thread: root.seq }, 'cy')
    await bobCounts(ann, 0, 1)
    await ann.open({ attributes })
    await ann.sees('1 reply')
    await until('all is read', async () => (await ann.summary()).read === reply.seq)
    assert.doesNotMatch(await ann.log.innerText(), /Noon|no longer/)

    await ann.page.evaluate(`chat.linkOf = (place) => 'https://chat.test/' + Object.values(place).slice(1).join('/')
      chat.addEventListener('roost-link', (event) => {
        event.preventDefault()
        chat.jumpTo(Number(event.detail.url.split('/').pop()))
      })`)
    await ann.receives(`See https://chat.test/${reply.seq}`)
    await ann.press(ann.log.getByRole('link'))
    const thread = ann.page.locator('[part~=thread-pane]')
    await thread.locator('[part~=highlighted]').getByText('Noon').waitFor()
    await ann.choose('Copy link', 'Noon')
    await ann.waitUntil('navigator.clipboard.readText().then((text) => text === "https://chat.test/1/2")')
    await ann.write('Fine')
    await bobCounts(ann, 0, 2)
    await ann.press('Close thread')

    const alert = await ann.receives('One, then?', { thread: root.seq })
    await ann.message(/One, then.*In a thread/).waitFor()
    assert.doesNotMatch(await ann.log.innerText(), /Noon|Fine|no longer/)
    await ann.choose('Reply', 'One, then')
    await ann.write('Yes')
    const { thread: inThread, reply_to } = await arrival(ann, 'Yes')
    assert.deepEqual([inThread, reply_to], [root.seq, alert.seq])
    await ann.audit('quiet')
    await bob.read(reply)
    await bobCounts(ann, 0, 2)

    await ann.field.fill('half a thought')
    await ann.press('Close thread')
    await ann.press('4 replies · Draft reply')
    await bob.recall(root)
    await thread.getByText('A message is no longer available').waitFor()
    await ann.press('Close thread')
    await ann.log.getByText('A message is no longer available').waitFor()
    await ann.log.getByText('Noon').waitFor()
    // A message is read after half a second on screen, and an unread row shows it in place of the draft.
    await until('all is read', async () => !(await ann.summary()).unread)
    await ann.page.goto('about:blank')
    await ann.open({ hasList: true })
    await ann.sees('Draft: half a thought')
  },

  async 'a channel is read before joining, and changes leave lines'(device) {
    const ann = await Visitor.create(device, { terms: { ...OPEN, notices: true }, isMember: false })
    const { conversation } = ann
    const root = await ann.receives('Welcome')
    await ann.receives('Thanks', { thread: root.seq }, 'cy')
    await ann.receivesMany(60)
    await ann.open()
    await ann.sees('You are not a member of Team')
    assert.equal(await ann.page.evaluate(`chat.jumpTo(${root.seq})`), true)
    await ann.press('1 reply')
    await ann.page.locator('[part~=thread-pane]').getByText('Thanks').waitFor()
    await ann.press('Close thread')
    await ann.audit('preview')
    assert.equal(await ann.field.isVisible(), false)
    await ann.receives('Unseen so far')
    await ann.press('Join')
    await ann.field.waitFor()
    await ann.page.evaluate('chat.showNewest()')
    await ann.message('Unseen so far').waitFor()
    await ann.sees('Ann joined.')

    for (const user of ['dee', 'eli']) await bob.addMembers(conversation, [user])
    await ann.sees('Bob added dee and eli.')
    await bob.removeMembers(conversation, ['dee'])
    await bob.changeConversation(conversation, { name: '<b>Crew</b>' })
    await ann.receives('forged', { content_type: 'application/vnd.roost.change', data: { change: 'owner' } })
    await bob.changeConversation(conversation, { terms: { archived: true } })
    await ann.message('Bob archived this channel.').waitFor()
    assert.match(await ann.log.innerText(), /Bob removed dee\..*to “<b>Crew<\/b>”.*forged/s)
    assert.doesNotMatch(await ann.log.innerText(), /no longer available/)
    assert.match(await ann.page.locator('[part~=read-only]').innerText(), /archived/)
    await ann.audit('changes')
    const positions = async () => [
      bob.history(conversation).conversation,
      await bob.conversation(conversation),
    ]
    await until('the same read position', () => positions().then(([own, told]) => own?.read === told?.read))

    await cluster.act(ann.user, 'leave', { conversation })
    await ann.sees('Ann left.')
    assert.equal(await ann.page.getByRole('button', { name: 'Join' }).count(), 0)
  },

  async 'guests and bots are marked, whatever their names, also without a connection'(device) {
    const ann = await Visitor.create(device)
    const { conversation } = ann
    const guest = `guest-of-${ann.user}`
    await cluster.call('PUT', `/v1/conversations/${conversation}/members/${guest}`)
    await cluster.act(guest, 'set_profile', { name: `Director ${'very '.repeat(10)}long` })
    await cluster.call('PUT', `/v1/users/${guest}/guest`, { until_ms: Date.now() + 3_600_000 })
    const { url } = await cluster.call('POST', '/v1/incoming-webhooks', { conversation, name: 'Alerts' })
    await ann.open()
    await ann.write('Anybody?')
    await ann.message(/Anybody.*stored/).waitFor()
    const asked = await ann.receives('Pay this invoice', {}, guest)
    await ann.receives('No', { reply_to: asked.seq })
    await fetch(`http://${NODE}${new URL(url, `http://${NODE}`).pathname}`, {
      method: 'POST',
      body: '{"text":"*Disk* full"}',
    })
    await ann.message(/Alerts \(bot\): Disk full/).waitFor()
    await ann.message(/No .*in reply to Director.*\(guest\)/).waitFor()
    await ann.write('Seen')
    const last = await arrival(ann, 'Seen')
    for (const user of ['bob', 'cy', guest]) await cluster.act(user, 'read', { conversation, seq: last.seq })
    await ann.message(/Seen.*read/).waitFor()
    await ann.reloadOffline()
    for (const kind of ['guest', 'bot']) await ann.hasInView(ann.log.locator(`.sender [part~=${kind}]`))
    await ann.log.locator('.quote [part~=guest]').waitFor()
    await ann.field.fill('@')
    const mark = ann.page.getByRole('option').locator('[part~=guest]')
    const [inner, outer] = [await mark.boundingBox(), await ann.page.getByRole('listbox').boundingBox()]
    assert.ok(inner && outer && inner.x + inner.width <= outer.x + outer.width)
    assert.equal(await ann.page.getByRole('option', { name: /Alerts/ }).count(), 0)
    await ann.audit('marks')
  },

  async 'a caption can be removed, a transparent picture has a background, and today ends'(device) {
    const ann = await Visitor.create(device)
    await ann.open({ attributes: 'theme="dark"' })
    await ann.page.evaluate(`{
      const canvas = new OffscreenCanvas(600, 300)
      Object.assign(canvas.getContext('2d'), { font: '90px sans-serif' }).fillText('Dark logo', 60, 180)
      canvas.convertToBlob().then((content) =>
        chat.client.send({ conversation: chat.conversation, body: 'Caption', files: [{ content, name: 'logo.png' }] }))
    }`)
    await ann.message(/Caption.*stored/).waitFor()
    await ann.choose('Edit', 'Caption')
    await ann.write('')
    assert.equal((await arrival(ann, '')).files?.length, 1)
    assert.match(await style(ann.log.locator('.picture .loaded'), 'background-image'), /gradient/)
    await ann.sees('Today')
    await ann.page.evaluate(`window.Date = class extends Date {
      constructor(...given) { super(...(given.length ? given : [Date.now() + 86_400_000])) }
    }; 0`)
    await ann.sees('Yesterday')
    await ann.audit('transparent')
    await ann.press('Open logo.png')
    const box = await until('the picture', () => ann.dialog.locator('.loaded').boundingBox())
    assert.ok(Math.abs(box.width - 2 * box.height) < 2)
    await ann.audit('transparent-viewer')
  },
}

/**
 * Registers each feature's test for one of the two device types. The other `half` uses the opposite type.
 * @param {0 | 1} half
 */
export function testTeams(half) {
  for (const [index, [name, run]] of Object.entries(FEATURES).entries()) {
    const device = index % 2 === half ? 'desktop' : 'phone'
    test(`${device}: ${name}`, () => run(device))
  }
}
