// A program on a released JavaScript SDK: it reads what `fill.py` sent, each message once and in order.
//
//   node read.mjs SDK ADDRESS TOKEN COUNT FILE
//
// A new device begins at the end of its queue. So it connects first, prints "offline", and returns once FILE exists.

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'

const [sdk, address, token, count, file] = process.argv.slice(2)
/** @type {typeof import('../../../sdk/js/src/index.js')} */
const { MemoryStore, Roost } = await import(sdk)
const options = { nodes: [address], token, device: 'javascript', store: new MemoryStore() }

const before = new Roost(options)
while (before.status.value.state !== 'online') await setTimeout(20)
await before.close()
console.log('offline')
while (!existsSync(file)) await setTimeout(20)

const roost = new Roost(options)
/** @type {(string | undefined)[]} */
const bodies = []
roost.on('message', ({ body }) => bodies.push(body))
while (!bodies.includes(count)) await setTimeout(20)
await roost.close()
for (const [place, body] of bodies.entries()) assert.equal(body, `${place + 1}`)
console.log(`JavaScript: ${bodies.length} messages`)
