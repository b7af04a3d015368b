// Tests how the chat finds the message that a reply quotes.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findBySeq, newestReadable, QuoteCache } from '../../sdk/js/src/elements/quote.js'

/** @param {number} seq @param {number} [place] in the outbox */
const message = (seq, place) => ({
  conversation: 'd-1',
  seq,
  sender: 'ada',
  at_ms: seq,
  body: `${seq}`,
  place,
})

test('a quoted message is found among the stored ones, despite gaps from recalls', () => {
  // The outbox may hold one whose sequence is known already.
  const messages = [message(3), message(4), message(7), message(9), message(8, 1), message(0, 2)]
  for (const seq of [3, 4, 7, 9]) assert.equal(findBySeq(messages, seq)?.seq, seq)
  for (const seq of [1, 5, 8, 10]) assert.equal(findBySeq(messages, seq), undefined)
  assert.equal(findBySeq([], 1), undefined)
})

test('the read position stops before a message that another user is still streaming', () => {
  const messages = [message(3), { ...message(4), streaming: true }, message(5), message(0, 1)]
  assert.equal(newestReadable(messages, 'bo', 0)?.seq, 3)
  assert.equal(newestReadable(messages, 'bo', 3), undefined)
  assert.equal(newestReadable(messages, 'bo', 4)?.seq, 5)
  assert.equal(newestReadable(messages, 'ada', 0)?.seq, 5)
})

test('a quoted message that is not loaded is drawn again when it expires', async (test) => {
  test.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  const message = { conversation: 'a', seq: 1, sender: 'bob', at_ms: 0, expires_at_ms: 50 }
  /** @type {unknown[]} */
  const drawn = []
  const draw = () => void drawn.push(quoted.get('a', 1))
  const quoted = new QuoteCache(async () => message, draw)
  draw()
  await new Promise(setImmediate)
  test.mock.timers.tick(50)
  assert.deepEqual(drawn, [undefined, message, null])
})
