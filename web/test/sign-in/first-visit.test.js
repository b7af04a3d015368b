// What a first visit to the chat waits for. The tests count; the measurement, which docs/internals/feature-costs.md
// quotes, prints times and asserts none.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { test } from 'node:test'
import { connect } from 'node:tls'
import { chromium } from 'playwright-core'
import { launchOptions, nightly, until } from '../support.js'
import { startNetwork } from './network.js'
import { press, setUpTeam } from './support.js'

const { browser, cluster, invite } = await setUpTeam(1)

test('the socket opens before an invitation is accepted, and the list is asked for with `connect`', async () => {
  await cluster.act('bob', 'send', { to: 'ann', body: 'See you at noon' })
  const page = await (await browser.newContext({ locale: 'en' })).newPage()
  /** The operations that the first socket carries. It gets no response. @type {string[] | undefined} */
  let operations
  await page.routeWebSocket(/./, (socket) => {
    if (operations) return void socket.connectToServer()
    operations = []
    socket.onMessage((text) => {
      if (operations?.push(Object.keys(JSON.parse(String(text)))[1]) === 2) socket.close()
    })
  })
  // So the socket waits for the click however long that takes.
  await page.addInitScript(
    '{ const set = setTimeout; setTimeout = (f, ms, ...more) => ms > 5_000 ? 0 : set(f, ms, ...more) }',
  )
  await page.goto(await invite('ann', 'Ann'))
  await until('a socket is opened', () => operations)
  await press(page, 'Accept the invitation')
  await page.getByRole('option', { name: 'See you at noon' }).waitFor()
  assert.deepEqual(operations, ['connect', 'conversations'])
})

nightly('the times of a first and a second visit on a slow link', async (test) => {
  const trusting = await launchTrusting()
  test.after(() => trusting.close())
  for (const reading_ms of [0, 2_000]) {
    const user = `cat-${reading_ms}`
    for (let peer = 0; peer < 11; peer++)
      await cluster.act(`peer-${peer}`, 'send', { to: user, body: 'See you at noon' })
    const { options } = await startNetwork(test, { round_trip_ms: 600, kbit_per_s: 256 })
    const link = (await invite(user, user)).replace('http:', 'https:')
    const page = await trusting.newPage({ proxy: options.proxy, locale: 'en' })
    await page.goto(link, { waitUntil: 'commit' })
    const times = await page.evaluate(timeVisit, reading_ms)
    console.log(`with ${reading_ms} ms of reading: ${JSON.stringify(times)}`)
    await until('the page is stored', () =>
      page.evaluate(() => caches.match('/chat', { ignoreVary: true }).then(Boolean)),
    )
    const chat = new URL('/chat', link).href
    await page.goto('about:blank')
    await page.goto(chat, { waitUntil: 'commit' })
    const listed_ms = await page.waitForFunction(
      () => document.querySelector('roost-chat')?.client?.conversations.value.length && performance.now(),
    )
    console.log(`the second visit shows the list after ${Math.round(Number(await listed_ms.jsonValue()))} ms`)
    await page.close()
  }
})

/** A browser that trusts the node's key. One that only ignores the error repeats handshakes, and caches nothing. */
async function launchTrusting() {
  const [host, port] = cluster.addresses[0].split(':')
  const socket = connect({ host, port: Number(port), rejectUnauthorized: false })
  await once(socket, 'secureConnect')
  const key = socket.getPeerX509Certificate()?.publicKey.export({ type: 'spki', format: 'der' }) ?? ''
  socket.destroy()
  const hash = createHash('sha256').update(key).digest('base64')
  const { executablePath, args } = launchOptions()
  return chromium.launch({ executablePath, args: [...args, `--ignore-certificate-errors-spki-list=${hash}`] })
}

/**
 * Runs in the page, and accepts the invitation. Returns the seconds since the navigation, without the time to read.
 * @param {number} reading_ms
 */
async function timeVisit(reading_ms) {
  const sleep = (/** @type {number} */ ms) => new Promise((resolve) => setTimeout(resolve, ms))
  /** @param {() => unknown} condition */
  const when = async (condition, unwaited_ms = reading_ms) => {
    while (!condition()) await sleep(10)
    return Math.round((performance.now() - unwaited_ms) / 100) / 10
  }
  const chat = () => document.querySelector('roost-chat')
  const button = () => document.querySelector('button.primary')
  const invitation = await when(button, 0)
  await sleep(reading_ms)
  button()?.dispatchEvent(new Event('click'))
  const list = await when(() => chat()?.client?.conversations.value.length)
  const online = await when(() => chat()?.client?.status.value.state === 'online')
  return { invitation, list, online }
}
