// An app is updated: today's JavaScript SDK continues from the key-value store that a released one wrote.
// IndexedDB has its test in sdk/js/test/browser.test.js.
//
//   node store.mjs SDK_SOURCES ADDRESS TOKEN

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import * as today from '../../sdk/js/src/react-native.js'

const [sources, address, token] = process.argv.slice(2)
/** @type {typeof today} */
const released = await import(`${sources}/react-native.js`)
/** @type {Map<string, string>} */
const stored = new Map()
/** For each logout that a node confirmed, whether it removed a device. @type {boolean[]} */
const logouts = []

/** @param {Parameters<typeof fetch>[0]} url @param {RequestInit} [init] */
async function recordingFetch(url, init) {
  const response = await fetch(url, init)
  if (response.ok && String(url).endsWith('/v1/logout')) logouts.push((await response.clone().json()).deleted)
  return response
}

/** Waits for a value. @param {() => string} read @param {string} expected */
async function expectValue(read, expected) {
  const deadline = Date.now() + 60_000
  while (read() !== expected && Date.now() < deadline) await setTimeout(20)
  assert.equal(read(), expected)
}

/** Starts the app. Without a token it stays offline. @param {typeof today} sdk @param {boolean} isOnline */
function start(sdk, isOnline) {
  const roost = new sdk.Roost({
    nodes: [address],
    user: 'olga',
    token: isOnline ? token : () => new Promise(() => {}),
    fetch: isOnline ? recordingFetch : () => Promise.reject(new TypeError('no network')),
    AppState: { addEventListener: () => ({ remove() {} }) },
    storage: {
      getItem: (key) => stored.get(key),
      setItem: (key, value) => stored.set(key, value),
      removeItem: (key) => stored.delete(key),
      getAllKeys: () => [...stored.keys()],
    },
  })
  const history = roost.history({ to: 'pete' })
  history.subscribe(() => {})
  const shown = () => history.value.map(({ seq, body }) => `${seq || 'unsent'} ${body}`).join(', ')

  /** Closes the app once its history is as expected. @param {string} expected */
  async function closeAt(expected) {
    await expectValue(shown, expected)
    await roost.close()
  }
  return { roost, shown, closeAt }
}

const online = start(released, true)
const { conversation } = await online.roost.send({ to: 'pete', body: 'one' })
await online.closeAt('1 one')

const offline = start(released, false)
const unsent = assert.rejects(offline.roost.send({ to: 'pete', body: 'two' }), { code: 'closed' })
await offline.closeAt('1 one, unsent two')
await unsent

await start(today, false).closeAt('1 one, unsent two')
await start(today, true).closeAt('1 one, 2 two')
console.log('JavaScript: the stored history and outbox are kept')

// From 0.1.4 on, the store also has edits, reactions, files and logouts that wait for the network.
if (existsSync(`${sources}/logouts.js`)) {
  stored.clear()
  await start(released, true).closeAt('1 one, 2 two')
  const writer = start(released, false)
  const content = new TextEncoder().encode('pixels')
  const writes = Promise.allSettled([
    writer.roost.edit({ conversation, seq: 1, body: 'edited' }),
    writer.roost.react(conversation, 2, '👍'),
    writer.roost.send({ conversation, body: 'photo', files: [{ content, name: 'a.bin' }] }),
  ])
  await expectValue(() => `${writer.roost.outbox.value.length}`, '3')
  await writer.closeAt('1 edited, 2 two, unsent photo')
  await writes

  await start(today, false).closeAt('1 edited, 2 two, unsent photo')
  const updated = start(today, true)
  await expectValue(updated.shown, '1 edited, 2 two, 3 photo')
  const { messages } = await updated.roost.request('history', { conversation })
  const [edited, liked, photo] = messages
  assert.deepEqual([edited.body, liked.reactions[0].text, photo.files[0].name], ['edited', '👍', 'a.bin'])
  const bytes = await updated.roost.files.bytes({ ...photo.files[0], conversation, seq: photo.seq })
  assert.deepEqual(new Uint8Array(bytes), content)
  await updated.roost.close()

  stored.clear()
  await start(released, true).closeAt('1 edited, 2 two, 3 photo')
  await start(released, false).roost.logout()
  const next = start(today, true)
  await expectValue(() => logouts.slice(0, 1).join(), 'true')
  await next.roost.close()
  console.log('JavaScript: waiting edits, reactions, files and logouts are kept')
}
