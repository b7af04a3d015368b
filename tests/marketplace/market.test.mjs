// The marketplace of examples/, installed outside the repository from the SDK's package, and used in Chromium.
// Needs ROOST_BINARY and the tools that `npm ci` installs in sdk/js. ROOST_SCREENSHOTS names a folder for screenshots.

import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { launch } from '../../sdk/js/test/browser.js'
import { Cluster, DEADLINE_MS, freePort, kill, until } from '../../sdk/js/test/cluster.js'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PORT = freePort()
const MARKET = `http://127.0.0.1:${PORT}`
const AXE = readFileSync(join(ROOT, 'sdk/js/node_modules/axe-core/axe.min.js'), 'utf8')
const [DESKTOP, PHONE] = [
  { viewport: { width: 1100, height: 860 } },
  { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true },
]

/** Calls the example's server. @param {string} user @param {string} name @param {Record<string, string>} [query] */
const post = (user, name, query) =>
  fetch(`${MARKET}/api/${name}?${new URLSearchParams(query)}`, {
    method: 'POST',
    headers: { cookie: `market-user=${user}` },
  })

test('a buyer, a seller and support staff use the marketplace', {
  timeout: 10 * DEADLINE_MS,
}, async (test) => {
  const cluster = await Cluster.start(1, ['--allowed-origins', MARKET])
  /** @type {import('node:child_process').ChildProcess | undefined} */
  let server
  test.after(async () => {
    await kill(server)
    await cluster.stop()
  })
  const [cwd, bin] = [join(cluster.folder, 'market'), join(cluster.folder, 'bin')]
  const filter = (/** @type {string} */ path) => !['node_modules', 'roost-data'].includes(basename(path))
  cpSync(join(ROOT, 'examples/marketplace'), cwd, { recursive: true, filter })
  const setup = spawn('./setup', [ROOT], { cwd, stdio: ['ignore', 'ignore', 'inherit'] })
  const [browser, [code]] = await Promise.all([launch(), once(setup, 'exit'), cluster.upgraded()])
  test.after(() => browser.close())
  assert.equal(code, 0)

  mkdirSync(bin)
  symlinkSync(resolve(process.env.ROOST_BINARY ?? join(ROOT, 'target/release/roost')), join(bin, 'roost'))
  const env = {
    ...process.env,
    PATH: `${bin}:${process.env.PATH}`,
    ROOST_KEYS: cluster.keys,
    ROOST_ADDR: cluster.addresses[0],
    ROOST_NODES: cluster.addresses.join(),
    ROOST_BACKEND_TOKEN: cluster.token('market', '1h', '--backend'),
    PORT: String(PORT),
  }
  const policies =
    readFileSync(join(ROOT, 'docs/marketplace.md'), 'utf8').match(/(?<=^roost )policy .*/gm) ?? []
  assert.equal(policies.length, 2)
  for (const line of policies) execFileSync('roost', line.split(' '), { cwd, env, stdio: 'pipe' })
  server = spawn(process.execPath, ['server.js'], { cwd, env, stdio: ['ignore', 'ignore', 'inherit'] })
  await until('the marketplace serves', () => fetch(MARKET).catch(() => undefined))

  /** @type {Error[]} */
  const errors = []
  /** Signs in, in a browser that has nothing stored. @param {string} name @param {typeof DESKTOP} device */
  async function visit(name, device) {
    const page = await browser.newPage({ ...device, locale: 'en' })
    page.setDefaultTimeout(DEADLINE_MS)
    page.on('pageerror', (error) => errors.push(error))
    await page.goto(MARKET)
    await page.getByLabel('Your name').fill(name)
    await page.keyboard.press('Enter')
    await page.getByRole('button', { name: /^Sign out \w/ }).waitFor()
    return page
  }
  /** @typedef {Awaited<ReturnType<typeof visit>>} Page */
  /** @param {Page} page @param {string | RegExp} name */
  const button = (page, name) => page.getByRole('button', { name, exact: true })
  /** @param {Page} page @param {string} text */
  async function say(page, text) {
    await page.getByRole('textbox', { name: /^Message to/ }).fill(text)
    await button(page, 'Send').click()
  }
  /** @param {Page} page @param {string} name of its screenshot */
  async function audit(page, name) {
    if (process.env.ROOST_SCREENSHOTS)
      await page.screenshot({ path: join(process.env.ROOST_SCREENSHOTS, `market-${name}.png`) })
    await page.evaluate(AXE)
    const found =
      'axe.run().then(({ violations }) => violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => id + html)))'
    assert.deepEqual(await page.evaluate(found), [])
  }

  // The seller's list leaves out a chat in which nobody has written, and its badge counts live.
  const [sam, ann] = await Promise.all([visit('Sam', DESKTOP), visit('Ann', PHONE)])
  await post('bob', 'session')
  assert.equal((await post('bob', 'chat', { listing: 'bike' })).status, 200)
  await ann.locator('#guitar').getByRole('button').click()
  await ann.locator('[part=header]').getByText('Guitar').waitFor()
  await say(ann, 'Does it have a case?')
  await ann.locator('#bike').getByRole('button').click()
  await ann.locator('[part=header]').getByText('City bike').waitFor()
  await ann.locator('[part=header]').getByText('online').waitFor()
  await ann.getByLabel('Price').fill('100')
  await button(ann, 'Make an offer').click()
  await button(sam, 'Selling 2').waitFor()
  assert.equal(await sam.getByRole('option').count(), 0)
  await button(sam, 'Selling 2').click()
  await sam.getByRole('option', { name: /Ann.*City bike.*Offer/ }).click()
  assert.equal(await sam.getByRole('option').count(), 2)
  await button(sam, 'Selling 1').waitFor()
  await button(ann, 'Withdraw').waitFor()
  await audit(sam, 'desktop-offer')
  await audit(ann, 'phone-offer')
  await button(sam, 'Accept').click()
  await ann.locator('.card').getByText('Offer accepted').waitFor()

  await button(sam, 'Ask for a day').click()
  await button(ann, 'Saturday').click()
  await button(sam, 'Saturday 1').click()
  await button(ann, 'Saturday 2').waitFor()
  await say(sam, `I also have ${MARKET}/#guitar`)
  await ann.locator('.card').getByRole('link', { name: 'Guitar, $80' }).waitFor()
  await audit(sam, 'desktop-cards')
  await audit(ann, 'phone-cards')

  // Neither side governs the chat, and only one answer to an offer wins.
  const { conversation } = await (await post('ann', 'chat', { listing: 'bike' })).json()
  await assert.rejects(cluster.act('ann', 'recall', { conversation, seq: 1 }), { code: 'forbidden' })
  const { conversation: raced } = await (await post('bob', 'chat', { listing: 'guitar' })).json()
  for (let round = 0; round < 5; round++) {
    const { seq } = await (await post('bob', 'offer', { conversation: raced, price: '70' })).json()
    const answer = async (/** @type {string} */ user, /** @type {string} */ status) =>
      (await post(user, 'answer', { conversation: raced, seq, status })).status
    assert.equal(await answer('bob', 'accepted'), 403)
    assert.deepEqual(
      (await Promise.all([answer('sam', 'accepted'), answer('bob', 'withdrawn')])).sort(),
      [200, 409],
    )
  }
  await cluster.act('sam', 'set_relation', { user: 'bob', blocked: true })
  assert.equal((await post('bob', 'offer', { conversation: raced, price: '70' })).status, 403)
  for (const name of ['inspect', 'chats', 'offer'])
    assert.equal((await post('bob', name, { conversation, of: 'ann', price: '1' })).status, 403)

  // A later user with a deleted buyer's name has no say in the old chat.
  await post('cy', 'session')
  const { conversation: old } = await (await post('cy', 'chat', { listing: 'bike' })).json()
  const { seq } = await (await post('cy', 'offer', { conversation: old, price: '60' })).json()
  await cluster.call('DELETE', '/v1/users/cy?messages=keep')
  await until('the name is free again', () =>
    cluster.call('PUT', '/v1/users/cy').then(
      () => true,
      () => false,
    ),
  )
  for (const name of ['answer', 'offer']) {
    const query = { conversation: old, seq, status: 'withdrawn', price: '1' }
    assert.equal((await post('cy', name, query)).status, 403)
  }

  const staff = await visit('Support', DESKTOP)
  await staff.getByLabel('Chats of').fill('ann')
  await staff.keyboard.press('Enter')
  await button(staff, 'City bike with sam').click()
  await staff.locator('.card').getByText('Offer accepted').waitFor()
  await say(ann, 'See you on Saturday.')
  await staff.getByRole('article', { name: /Ann.*See you on Saturday/ }).waitFor()
  await audit(staff, 'desktop-support')
  await staff.setViewportSize(PHONE.viewport)
  await audit(staff, 'phone-support')
  assert.equal((await cluster.call('GET', `/v1/conversations/${conversation}`)).member_count, 2)

  await button(ann, 'Sign out ann').click()
  await ann.getByLabel('Your name').waitFor()
  assert.deepEqual(await ann.evaluate('indexedDB.databases()'), [])
  await until(
    'her device is gone',
    async () => !(await cluster.call('GET', '/v1/users/ann/devices')).devices.length,
  )
  assert.deepEqual(errors, [])
})
