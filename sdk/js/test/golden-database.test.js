// The IndexedDB database that release 0.1.4 (commit 3e61fdae) wrote opens whole, without a network.
// The golden file has each object store's keys and values, with `$bytes` for an `ArrayBuffer`. Never write it again.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { launch, serve } from './browser.js'

const GOLDEN = readFileSync(new URL('golden/indexeddb-2.json', import.meta.url), 'utf8')

const CREATE_DATABASE = `new Promise((resolve, reject) => {
  const revive = (_, value) => (value?.$bytes ? new Uint8Array(value.$bytes).buffer : value)
  const { name, version, stores } = JSON.parse(${JSON.stringify(GOLDEN)}, revive)
  const request = indexedDB.open(name, version)
  request.onupgradeneeded = () => {
    for (const [name, { records, ...options }] of Object.entries(stores)) {
      const store = request.result.createObjectStore(name, options)
      for (const [key, value] of records) store.add(value, options.keyPath ? undefined : key)
    }
  }
  request.onsuccess = () => resolve(request.result.close())
  request.onerror = () => reject(request.error)
})`

const START_OFFLINE = `import('/src/index.js').then(({ Roost }) => {
  window.roost = new Roost({ user: 'ann', token: () => new Promise(() => {}) })
  window.chat = roost.history({ to: 'bob' })
  for (const live of [chat, roost.conversations]) live.subscribe(() => {})
})`

const READ = `(async () => {
  const [{ id, title, unread, reads }] = roost.conversations.value
  return {
    row: { title, unread, reads },
    messages: chat.value.map(({ seq, body }) => [seq, body]),
    reactions: chat.value[1].reactions.map(({ text }) => text),
    outbox: roost.outbox.value.map(({ operation = 'send' }) => operation),
    file: new TextDecoder().decode(await roost.files.bytes(chat.value[2].files[0])),
    draft: await roost.draft(id),
  }
})()`

test('the second IndexedDB format stays readable, with its outbox, file and draft', async (test) => {
  const server = await serve(0)
  test.after(() => server.close())
  const browser = await launch()
  test.after(() => browser.close())
  const page = await browser.newPage()
  page.setDefaultTimeout(120_000)
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  await page.goto(`http://127.0.0.1:${port}`)
  await page.evaluate(CREATE_DATABASE)
  await page.evaluate(START_OFFLINE)
  await page.waitForFunction("chat.value.length === 3 && roost.conversations.value[0]?.title === 'Bob Lee'")
  assert.deepEqual(await page.evaluate(READ), {
    row: { title: 'Bob Lee', unread: 1, reads: { bob: 2 } },
    messages: [
      [1, 'edited'],
      [2, '你好 👋'],
      [0, 'photo'],
    ],
    reactions: ['👍'],
    outbox: ['edit', 'react', 'send'],
    file: 'pixels',
    draft: { text: 'half a thought' },
  })
})
