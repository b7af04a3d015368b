// The chat page at a site whose link to its hub is cut and restored.

import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Backend } from '../../../sdk/js/src/backend.js'
import { SITE_POLL_MS } from '../../../sdk/js/src/site.js'
import { Cluster } from '../../../sdk/js/test/cluster.js'
import { relayTo } from '../../../sdk/js/test/launcher.js'
import { ALL, audit, until, visit } from '../support.js'
import { accept, connection, openChat, press, sees, setUpTeam, write } from './support.js'

/** @typedef {import('playwright-core').Page} Page */

const { browser, cluster: ship, invite } = await setUpTeam(1)
const hub = await Cluster.start(1)
after(() => hub.stop())
await hub.upgraded()
const link = await relayTo(hub.addresses[0])
const ashore = new Backend({ nodes: hub.addresses, token: hub.token('ops', '1h', '--admin') })
after(() => ashore.close())

await hub.call('PUT', '/v1/policies', { directory: 'anyone' })
const people = ['Ann', 'Ben', 'Cleo'].map((name) => ({ user: name.toLowerCase(), name }))
await hub.call('POST', '/v1/sign-in/invitations', { people })
for (const { user, name } of people) await hub.act(user, 'set_profile', { name })
/** @param {string} name @returns {Promise<string>} */
const group = async (name) =>
  (await hub.act('cleo', 'create_conversation', { kind: 'group', name, members: ['ann', 'ben'] }))
    .conversation
const [crew, deck, office] = [await group('Crew'), await group('Deck'), await group('Office')]
const { invitation } = await hub.call('POST', '/v1/sites/ship/invitation', {
  urls: [`https://${link.address}`],
})
await hub.call('POST', '/v1/sites/ship/people', { users: ['ann', 'ben'] })
await ship.call('PUT', '/v1/hub', { invitation })
await until('the site has its conversations', () =>
  ship.act('ann', 'conversations').then(
    ({ conversations }) => conversations.length === 3,
    () => false,
  ),
)

/** @param {string} title @param {import('playwright-core').BrowserContextOptions} [options] */
async function annIn(title, options) {
  const page = await accept(await visit(browser, await invite('ann'), options), 'Ann')
  await openChat(page, title)
  return page
}

/** @param {Page} page */
const marksIn = (page) => page.locator('[part~=unrelayed]')

/** The texts that the hub has. @param {string} conversation @returns {Promise<string[]>} */
const atHub = async (conversation) =>
  (await hub.act('cleo', 'history', { conversation })).messages.map((/** @type {any} */ { body }) => body)

test('a message says that it has not left the site, but only while the link is cut', async () => {
  const page = await annIn('Crew')
  await write(page, 'Leaving port')
  for (const end = Date.now() + 2 * SITE_POLL_MS; Date.now() < end; await sleep(20))
    assert.equal(await marksIn(page).count(), 0)
  assert.deepEqual(await atHub(crew), ['Leaving port'])

  await link.cut()
  await write(page, 'Out at sea')
  await ship.act('ben', 'send', { conversation: crew, body: 'No signal here' })
  await hub.act('cleo', 'send', { conversation: crew, body: 'Safe trip' })
  await until('both are marked', async () => (await marksIn(page).count()) === 2)
  await page.reload()
  const second = await page.context().newPage()
  await second.goto(page.url())
  for (const tab of [page, second]) {
    await connection(tab, 'online')
    await tab.getByRole('article', { name: /Out at sea.*Not yet sent from .?ship/ }).waitFor()
    assert.equal(await marksIn(tab).count(), 2)
  }
  await audit(page, 'site-cut')

  // A message that is over a minute late says when it was written.
  if (ALL) await sleep(61_000)
  await link.mend()
  await sees(page, 'Safe trip')
  for (const tab of [page, second]) await until('no mark', async () => !(await marksIn(tab).count()))
  assert.deepEqual(await atHub(crew), ['Leaving port', 'Safe trip', 'Out at sea', 'No signal here'])
  assert.equal(await page.locator('[part~=written]').count(), Number(ALL))
  if (ALL) await audit(page, 'site-late')
})

test('a message that the hub refuses stays with its author, who can send it again', async () => {
  const page = await annIn('Deck')
  await link.cut()
  await hub.act('cleo', 'mute', { conversation: deck, user: 'ann', on: true })
  await write(page, 'Man the <b>pumps</b>')
  await marksIn(page).waitFor()
  await link.mend()
  const refused = page.getByRole('article', { name: /Man the <b>pumps<\/b>.*The main server refused/ })
  await refused.waitFor()
  await page.reload()
  await refused.waitFor()
  await audit(page, 'site-refused')

  await hub.act('cleo', 'mute', { conversation: deck, user: 'ann', on: false })
  await refused.locator('[part~=resend]').click()
  await until('the hub has it', async () => (await atHub(deck)).includes('Man the <b>pumps</b>'))
  await refused.waitFor({ state: 'detached' })
})

test('an open channel that the site lacks is listed, and opens once it has arrived', async () => {
  const terms = { join: 'anyone', listed: true }
  const { conversation } = await hub.act('cleo', 'create_conversation', {
    kind: 'group',
    name: 'Football',
    members: [],
    terms,
  })
  await hub.act('cleo', 'send', { conversation, body: 'Kick-off at six' })
  await until('the site lists it', async () => (await ship.act('ann', 'browse')).conversations.length)
  const page = await annIn('Crew')
  await link.cut()
  await press(page, 'Browse channels')
  await page.locator('[part~=join-channel]').click()
  await page.getByText(/opens once the link has brought it/).waitFor()
  await audit(page, 'site-joining')
  await link.mend()
  await sees(page, 'Kick-off at six')
})

test('a small file arrives by itself, and a large one says that it waits once it is asked for', async () => {
  const contents = { '<img src=x>.pdf': 'a', 'chart.bin': 'b'.repeat(2 ** 20 + 1) }
  const upload = (/** @type {[string, string]} */ [name, text]) =>
    ashore.upload(new Blob([text]), { user: 'cleo', name })
  const files = await Promise.all(Object.entries(contents).map(upload))
  await ashore.send('', { sender: 'cleo', conversation: office, files })
  const page = await annIn('Office')
  const [small, large] = Object.keys(contents).map((name) => page.locator('a.file', { hasText: name }))
  const arrived = (/** @type {typeof small} */ file) => file.and(page.locator('[href*="/signed"]')).waitFor()
  await arrived(small)
  await large.getByText('Select to fetch').waitFor()
  await link.cut()
  await large.click()
  await large.getByText('Waiting for the link').waitFor()
  await audit(page, 'site-files')
  await link.mend()
  await arrived(large)
  const response = await page.request.get(String(await large.getAttribute('href')))
  assert.equal(await response.text(), contents['chart.bin'])
})

test('a file that is attached without the link goes up with it', async () => {
  const page = await annIn('Deck')
  await link.cut()
  const chooser = page.waitForEvent('filechooser')
  await press(page, 'Attach files')
  await (await chooser).setFiles({ name: 'log.txt', mimeType: 'text/plain', buffer: Buffer.from('calm') })
  await write(page, 'The log')
  await marksIn(page).waitFor()
  await link.mend()
  await until('the hub has it', async () => (await atHub(deck)).includes('The log'))
  const { messages } = await hub.act('cleo', 'history', { conversation: deck })
  assert.equal(messages.at(-1).files[0].name, 'log.txt')
})

test("a site's own webhook posts as a member, marked as a bot", async () => {
  const { url } = await ship.call('POST', '/v1/incoming-webhooks', {
    conversation: crew,
    name: 'Bilge',
    user: 'ben',
  })
  const page = await annIn('Crew')
  await fetch(`http://${ship.addresses[0]}${new URL(url).pathname}`, {
    method: 'POST',
    body: '{"text":"Pump 2 runs"}',
  })
  await page.getByRole('article', { name: /Ben.*Pump 2 runs.*Bilge.? \(bot\)/ }).waitFor()
})
