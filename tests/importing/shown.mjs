// Compares what a released JavaScript SDK shows of imported history, on a device that was there before the import and on
// a new one. It prints "online", and then reads each user's expected conversations from standard input.
//
//   node shown.mjs SDK ADDRESSES TOKEN…

import assert from 'node:assert/strict'
import { json } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'

const [sdk, addresses, ...tokens] = process.argv.slice(2)
/** @type {typeof import('../../sdk/js/src/index.js')} */
const { MemoryStore, Roost } = await import(sdk)

/** @param {() => unknown} look @param {unknown} expected */
async function shows(look, expected) {
  const deadline = Date.now() + 120_000
  while (!isDeepStrictEqual(look(), expected) && Date.now() < deadline) await setTimeout(20)
  assert.deepEqual(look(), expected)
}

/** @param {string} token @param {string} device */
async function connect(token, device) {
  const roost = new Roost({ nodes: addresses.split(','), token, device, store: new MemoryStore() })
  roost.on('message', () => assert.fail('an imported message was pushed'))
  roost.conversations.subscribe(() => {})
  await shows(() => roost.status.value.state, 'online')
  return roost
}

const early = await Promise.all(tokens.map((token) => connect(token, 'early')))
console.log('online')
const lists = /** @type {{ id: string, unread: number, messages?: unknown[] }[][]} */ (
  await json(process.stdin)
)
for (const [user, list] of lists.entries()) {
  for (const roost of [early[user], await connect(tokens[user], 'late')]) {
    const brief = (/** @type {{ id: string, unread: number }} */ { id, unread }) => [id, unread]
    await shows(() => roost.conversations.value.map(brief), list.map(brief))
    for (const { id, messages } of list.filter(({ messages }) => messages)) {
      const history = roost.history({ conversation: id })
      history.subscribe(() => {})
      await shows(() => history.value.length > 0, true)
      while (history.more) await history.older()
      await shows(
        () =>
          history.value.map(({ client_id, sender, at_ms, body }) => [
            Number(client_id),
            +sender,
            at_ms,
            body,
          ]),
        messages,
      )
    }
    await roost.close()
  }
}
