// The elements in Chromium: a full quota, a blocked or missing database, signing out, pictures offline, and a restore.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { drawScenery } from '../../../web/demo/scenery.js'
import { until } from './cluster.js'
import { cluster, files, NODE, newTabs, ORIGIN, pageErrors } from './embedding.js'

/** @typedef {import('playwright-core').Page} Page */

files['/blank'] = '<!doctype html><title>Shop</title>'
await cluster.upgraded()
let count = 0

/** A new user in a group with Bob, with a browser of two tabs. @param {import('node:test').TestContext} test */
async function setUp(test) {
  const user = `ann-${++count}`
  const { conversation } = await cluster.act('bob', 'create_conversation', { kind: 'group', members: [user] })
  const [page, other] = await newTabs(2)
  const context = page.context()
  test.after(() => context.close())
  files['/token'] = (await cluster.call('POST', '/v1/tokens', { user })).token
  files['/chat'] = `<!doctype html><meta charset="utf-8"><script type="module" src="/bundle.js"></script>
    <roost-chat id="chat" nodes="${NODE}" token-url="/token" conversation="${conversation}"></roost-chat>`
  await other.goto(`${ORIGIN}/blank`)
  const field = page.locator('[part~=input]')
  return {
    ...{ user, conversation, page, other, context, field },
    async open(tab = page) {
      await tab.goto(`${ORIGIN}/chat`)
      await has(tab, 'state', 'online')
    },
    /** @param {string} body @param {object} [more] */
    receives: (body, more) => cluster.act('bob', 'send', { conversation, body, ...more }),
    /** @param {string} text */
    sees: (text) => page.getByText(text).filter({ visible: true }).first().waitFor(),
    /** @param {string} text */
    writes: (text) => field.fill(text).then(() => field.press('Enter')),
    /** @param {string} text */
    isStored: (text) =>
      until(text, async () =>
        JSON.stringify(await cluster.act('bob', 'history', { conversation })).includes(text),
      ),
    /** One object store of the user's database, as JSON. @param {string} store @returns {Promise<string>} */
    records: (store) =>
      other.evaluate(`(async () => {
        const done = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)))
        if (!(await indexedDB.databases()).length) return ''
        const db = await done(indexedDB.open('roost//${user}'))
        const all = db.objectStoreNames.length ? await done(db.transaction('${store}').objectStore('${store}').getAll()) : []
        db.close()
        return JSON.stringify(all)
      })()`),
  }
}

/** @param {Page} page @param {string} field of the status @param {unknown} value */
const has = (page, field, value) =>
  until(
    `${field}: ${value}`,
    async () => (await page.evaluate(`chat.client?.status.value.${field}`)) === value,
  )

/** The browser reports each refused request and socket. */
function allowNetworkErrors() {
  const others = pageErrors.splice(0).filter((error) => !/Failed to load resource|WebSocket/.test(error))
  assert.deepEqual(others, [])
}

test('with a full quota the chat continues, also after a reload, and is durable again with space', async (test) => {
  const { open, receives, sees, writes, isStored, records, page, other, context } = await setUp(test)
  const tools = await context.newCDPSession(other)
  /** @param {number} [quotaSize] */
  const allow = (quotaSize) => tools.send('Storage.overrideQuotaForOrigin', { origin: ORIGIN, quotaSize })
  await allow(300_000)
  await open()
  let sent = 0
  const fills = async () => {
    await receives(`${++sent} ${randomBytes(15_000).toString('hex')}`)
    return page.evaluate('chat.client.sync().then(() => !chat.client.status.value.durable)')
  }
  while (sent < 20) await fills()
  await allow(1)
  // The browser remembers the space that it has granted.
  await until('the refusal', fills)
  await receives('Are you there?')
  await sees('Are you there?')
  await open()
  await sees('Are you there?')
  await writes('Yes.')
  await isStored('Yes.')
  await allow()
  await until('the commit', () =>
    page.evaluate('chat.client.sync().then(() => chat.client.status.value.durable)'),
  )
  assert.match(await records('messages'), /Yes\./)
  await open()
  const length =
    'chat.client.history(chat.target).older(200).then(() => chat.client.history(chat.target).value.length)'
  await until('a history without a gap', async () => (await page.evaluate(length)) === sent + 2)
})

test('while another tab blocks the upgrade the chat runs in memory, and then moves to the database', async (test) => {
  const { user, open, receives, sees, writes, isStored, records, page, other } = await setUp(test)
  await other.evaluate(`new Promise((resolve) => {
    const request = indexedDB.open('roost//${user}', 1)
    request.onupgradeneeded = () => {
      request.result.createObjectStore('state')
      request.result.createObjectStore('conversations', { keyPath: 'id' })
      request.result.createObjectStore('messages', { keyPath: ['conversation', 'seq'] })
      request.result.createObjectStore('outbox', { keyPath: 'place', autoIncrement: true })
    }
    request.onsuccess = () => resolve(void (window.db = request.result))
  })`)
  await open()
  await has(page, 'durable', false)
  await receives('Hello.')
  await sees('Hello.')
  await writes('Hi.')
  await isStored('Hi.')
  await other.evaluate('db.close()')
  await has(page, 'durable', true)
  await writes('Stored.')
  await until('the database', async () => (await records('messages')).includes('Stored.'))
})

test('a browser without storage promises nothing for a message that waits', async (test) => {
  const { open, sees, writes, isStored, page, context } = await setUp(test)
  await context.addInitScript(`delete window.indexedDB
    window.WebSocket = class extends WebSocket {
      constructor(...input) {
        if (window.isOffline) throw new Error('no network')
        window.socket = super(...input)
      }
    }`)
  await open()
  await has(page, 'durable', false)
  await page.evaluate('window.isOffline = true, socket.close()')
  await writes('Later.')
  await sees('Keep this page open')
  assert.equal(await page.evaluate('chat.client.outbox.value[0].durable'), false)
  await page.evaluate('window.isOffline = false, chat.client.reconnect()')
  await isStored('Later.')
})

test('a logout that the page does not outlive is finished at the next start, with nobody signed in', async (test) => {
  const { user, open, receives, records, page } = await setUp(test)
  await receives('1 Mill Lane')
  await open()
  await until('the stored row', async () => (await records('conversations')).includes('Mill Lane'))
  delete files['/token']
  // Its first wait never ends.
  await page.evaluate(
    'navigator.serviceWorker.getRegistrations = window.setTimeout = () => new Promise(() => {})',
  )
  await page.evaluate('void chat.client.logout()')
  await page.goto(`${ORIGIN}/chat`)
  await until(
    'no device',
    async () => !(await cluster.call('GET', `/v1/users/${user}/devices`)).devices.length,
  )
  await until('no record', () =>
    page.evaluate('!Object.keys(localStorage).some((key) => key.startsWith("roost-"))'),
  )
  assert.doesNotMatch(await records('conversations'), /Mill Lane/)
  allowNetworkErrors()
})

test('a signed-out chat disconnects in all tabs, and returns after a sign-in', async (test) => {
  const { open, receives, sees, page, other, context } = await setUp(test)
  await open(other)
  await open()
  await context.route('**/token', (route) => route.fulfill({ status: 401 }))
  const recheck = () => page.evaluate('document.dispatchEvent(new Event("visibilitychange"))')
  await recheck()
  await sees('You have signed out')
  for (const tab of [page, other]) await has(tab, 'state', 'closed')
  await receives('4711')
  await context.unrouteAll()
  await recheck()
  await sees('4711')
  allowNetworkErrors()
})

test("the sender's own picture shows offline", async (test) => {
  const { conversation, open, page, context } = await setUp(test)
  await open()
  const photo = await page.evaluate(drawScenery, 0)
  await page.evaluate(`chat.client.send({ conversation: '${conversation}', files: [
    new File([Uint8Array.from(atob('${photo}'), (char) => char.charCodeAt(0))], 'ridge.jpg', { type: 'image/jpeg' }),
  ] }).then(() => chat.client.sync())`)
  await context.route(`http://${NODE}/**`, (route) => route.abort())
  // This waits until the cache has noted the message.
  await page.evaluate('chat.client.files.cached(chat.client.conversations.value[0].last.files[0])')
  await context.addInitScript('window.WebSocket = class { constructor() { throw new Error("no network") } }')
  await page.reload()
  await page.locator('.picture canvas:not([width="0"])').waitFor()
  await context.close()
  allowNetworkErrors()
})

test('an unfinished edit becomes plain text after a restore', async (test) => {
  const { user, conversation, open, sees, isStored, records, page, field } = await setUp(test)
  await cluster.backUp()
  await cluster.act(user, 'send', { conversation, body: 'Lunch at noon?' })
  await open()
  await sees('Lunch at noon?')
  await field.press('ArrowUp')
  await sees('Editing your message')
  await field.fill('Lunch at one?')
  await until('the draft', async () => (await records('state')).includes('Lunch at one?'))
  await cluster.restore()
  await cluster.act(user, 'send', { conversation, body: 'The contract is signed.' })
  await sees('The contract is signed.')
  await page.getByText('Editing your message').waitFor({ state: 'detached' })
  await open()
  await until('the text', async () => (await field.inputValue()) === 'Lunch at one?')
  await field.press('Enter')
  await isStored('Lunch at one?')
  await isStored('The contract is signed.')
  allowNetworkErrors()
})
