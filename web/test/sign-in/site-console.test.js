// The console's sites page, at a hub and at its site, from the invitation to the end.

import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Cluster } from '../../../sdk/js/test/cluster.js'
import { relayTo } from '../../../sdk/js/test/launcher.js'
import { mergeSites } from '../../console/sites.js'
import { audit, until, visit } from '../support.js'
import { heading, press, setUpTeam } from './support.js'

/** @typedef {import('playwright-core').Page} Page */

const { browser, cluster: ship } = await setUpTeam(1)
const hub = await Cluster.start(1)
after(() => hub.stop())
await hub.upgraded()
const link = await relayTo(hub.addresses[0])
const members = ['ann', 'ben']
const { conversation } = await hub.act('cleo', 'create_conversation', { kind: 'group', members })
await hub.act('cleo', 'send', { conversation, body: 'Welcome' })

/** @param {Cluster} cluster */
async function sitesAt(cluster) {
  const page = await visit(browser, (await cluster.call('POST', '/v1/links', { page: 'console' })).url)
  await page.getByRole('link', { name: 'Sites' }).click()
  await heading(page, 'No sites')
  return page
}

/** @param {Page} page */
const card = (page) => page.getByRole('region', { name: 'ship', exact: true })

/** @param {Page} page */
const dialog = (page) => page.locator('dialog[open]')

/** Waits for a value in the card or a dialog. @param {import('playwright-core').Locator} within @param {string} name @param {RegExp} value */
const shows = (within, name, value) =>
  within.locator(`dt:text-is("${name}") + dd`).filter({ hasText: value }).waitFor()

/** @param {Page} page @param {string} action */
async function confirm(page, action) {
  await press(dialog(page), action)
  await dialog(page).waitFor({ state: 'detached' })
}

const recorded = async () => (await hub.call('GET', '/v1/sites')).sites[0]

test('a site is shown as the node sees it that has an error, or else the last contact', () => {
  /** @param {object} fields @returns {any} */
  const node = (fields) => ({ hub: null, sites: [{ name: 'ship', state: 'down', error: null, ...fields }] })
  const [stale, caller] = [node({ contact_ms: 1 }), node({ contact_ms: 2, state: 'up' })]
  const failing = node({ contact_ms: 1, error: 'no route' })
  assert.deepEqual(mergeSites([stale, caller, stale]), caller)
  assert.deepEqual(mergeSites([caller, failing, stale]), failing)
})

test('two consoles join a site, show its backlog and refusals, and end it', async () => {
  const [ashore, aboard] = await Promise.all([sitesAt(hub), sitesAt(ship)])
  assert.equal(await ashore.getByRole('button', { name: 'Join a hub…' }).count(), 0)

  await press(ashore, 'Invite a site…')
  await ashore.getByLabel('Name (letters').fill('ship')
  await ashore.getByLabel('Addresses').fill(`https://${link.address}`)
  await confirm(ashore, 'Invite')
  await ashore.reload()
  const invitation = await ashore.locator('.secret code').innerText()
  await press(ashore, 'I have saved it')
  assert.ok(!String(await ashore.evaluate('JSON.stringify(sessionStorage)')).includes(invitation))

  await press(ashore, 'Add people… ship')
  await ashore.getByLabel('User IDs').fill('ann\nnobody')
  await press(ashore, 'Next')
  await dialog(ashore).getByRole('alert').getByText('nobody').waitFor()
  await ashore.getByLabel('User IDs').fill('ann\n ben\n')
  await press(ashore, 'Next')
  await shows(dialog(ashore), 'Messages', /^1$/)
  assert.deepEqual((await recorded()).people, [])
  await audit(ashore, 'sites-add')
  await confirm(ashore, 'Add people')

  await press(aboard, 'Join a hub…')
  await aboard.getByLabel('The hub’s invitation').fill(invitation)
  await confirm(aboard, 'Join')
  await until('the site has the group', () => ship.act('ann', 'history', { conversation }).catch(() => false))

  await link.cut()
  await hub.act('cleo', 'mute', { conversation, user: 'ann', on: true })
  const text = `<img src=x> Man the <b>pumps</b> ${'now'.repeat(40)}`
  await ship.act('ann', 'send', { conversation, body: text })
  await press(ashore, 'Remove people… ship')
  await dialog(ashore).getByLabel('ben').check()
  await confirm(ashore, 'Remove people')
  await shows(card(ashore), 'Changes of access', /Pending/)
  await card(ashore)
    .getByText(/People: .?1/)
    .click()
  await card(ashore).getByRole('link', { name: 'ann' }).waitFor()
  await audit(ashore, 'sites-hub')
  await aboard.reload()
  await card(aboard).getByText('Link down').waitFor()
  await shows(card(aboard), 'Unsent writes', /^.?1.?, since/)

  await link.mend()
  await aboard.locator('.refusal').waitFor()
  assert.equal(await aboard.locator('.refusal blockquote').textContent(), text)
  await card(aboard).getByText('Link up').waitFor()
  await shows(card(ashore), 'Refused writes', /^1$/)

  await press(ashore, 'Revoke… ship')
  await confirm(ashore, 'Cancel')
  assert.equal((await recorded()).state, 'up')
  await press(ashore, 'Revoke… ship')
  await confirm(ashore, 'Revoke')
  await press(ashore, 'Forget… ship')
  await confirm(ashore, 'Forget')
  await heading(ashore, 'No sites')

  await card(aboard)
    .getByRole('heading', { name: /The link of the site .?ship.? has stopped/ })
    .waitFor()
  await press(aboard, 'Join again… ship')
  await aboard.getByLabel('The hub’s invitation').fill(invitation)
  await press(dialog(aboard), 'Join')
  await dialog(aboard).getByRole('alert').waitFor()
  await confirm(aboard, 'Cancel')
  await press(aboard, '中文')
  await heading(aboard, '被拒绝的写入')
  await aboard.locator('.refusal').waitFor()
  await audit(aboard, 'sites-site')
})

test('the console of a restored hub asks what becomes of the messages that only a site has', async () => {
  const mine = await Cluster.start(1)
  after(() => mine.stop())
  await mine.upgraded()
  const urls = [`https://${hub.addresses[0]}`]
  const { invitation } = await hub.call('POST', '/v1/sites/mine/invitation', { urls })
  await hub.call('POST', '/v1/sites/mine/people', { users: ['ben'] })
  await mine.call('PUT', '/v1/hub', { invitation })
  /** @param {Cluster} cluster */
  const hasLost = async (cluster) =>
    JSON.stringify(await cluster.act('ben', 'history', { conversation }).catch(() => '')).includes('Lost')
  await hub.backUp()
  await hub.act('cleo', 'send', { conversation, body: 'Lost' })
  await until('the site has it', () => hasLost(mine))
  await hub.restore()
  await until('the site has counted', async () => (await recorded()).lost?.count === 1)

  const page = await visit(browser, (await hub.call('POST', '/v1/links', { page: 'console' })).url)
  await page.getByRole('link', { name: 'Sites' }).click()
  await press(page, 'Resume… mine')
  await dialog(page)
    .getByText(/only the site still has: .?1/)
    .waitFor()
  await audit(page, 'sites-resume')
  await dialog(page).getByLabel('Take them back').check()
  await confirm(page, 'Resume')
  await until('the hub has it again', () => hasLost(hub))
})
