// An app is updated: today's JavaScript SDK continues from the key-value store that a released one wrote.
// IndexedDB has its test in sdk/js/test/browser.test.js.
//
//   node store.mjs SDK_SOURCES ADDRESS TOKEN

import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { NodeWebSocket } from '../../sdk/js/src/node-websocket.js'
import * as today from '../../sdk/js/src/react-native.js'

const [sources, address, token] = process.argv.slice(2)
/** @type {typeof today} */
const released = await import(`${sources}/react-native.js`)
/** @type {Map<string, string>} */
const stored = new Map()

/** Starts the app. Without a token it stays offline. @param {typeof today} sdk @param {boolean} isOnline */
function start(sdk, isOnline) {
  const roost = new sdk.Roost({
    nodes: [address],
    user: 'olga',
    token: isOnline ? token : () => new Promise(() => {}),
    WebSocket: /** @type {any} */ (NodeWebSocket),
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
    const deadline = Date.now() + 60_000
    while (shown() !== expected && Date.now() < deadline) await setTimeout(20)
    assert.equal(shown(), expected)
    await roost.close()
  }
  return { roost, closeAt }
}

const online = start(released, true)
await online.roost.send({ to: 'pete', body: 'one' })
await online.closeAt('1 one')

const offline = start(released, false)
const unsent = assert.rejects(offline.roost.send({ to: 'pete', body: 'two' }), { code: 'closed' })
await offline.closeAt('1 one, unsent two')
await unsent

await start(today, false).closeAt('1 one, unsent two')
await start(today, true).closeAt('1 one, 2 two')
console.log('JavaScript: the stored history and outbox are kept')
