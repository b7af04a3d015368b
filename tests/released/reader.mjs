// A program on a released JavaScript SDK: it follows a queue up to the message "the end", whatever comes before.
//
//   node reader.mjs SDK ADDRESS TOKEN CONVERSATION

import assert from 'node:assert/strict'

const [sdk, address, token, conversation] = process.argv.slice(2)
/** @type {typeof import('../../sdk/js/src/index.js')} */
const { Roost } = await import(sdk)

/** Resolves once a live value is as wanted. @template T @param {import('../../sdk/js/src/live.js').Live<T>} live @param {(value: T) => boolean} isWanted */
const until = (live, isWanted) =>
  new Promise((resolve) => live.subscribe((value) => isWanted(value) && resolve(value)))

const roost = new Roost({ nodes: [address], token, device: 'javascript' })
const history = roost.history({ conversation })
await until(roost.status, ({ state }) => state === 'online')
await until(roost.conversations, (list) => list.length === 1)
console.log('online')

// The live values have followed each change.
await until(history, (messages) => messages.map(({ body }) => body).join() === 'hey,the end')
await until(history, ([first]) => first?.reactions?.[0]?.count === 2)
await until(roost.conversations, ([first]) => first?.title === 'Lunch' && first.last?.body === 'the end')
assert.equal(history.value[0].data?.color.length, 2043)
await roost.close()
