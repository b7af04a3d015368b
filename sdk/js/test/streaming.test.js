// Streamed messages and profiles where the node is scripted: lost pieces, refusals, and responses that come late.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { Texts } from '../src/texts.js'
import { until } from './cluster.js'
import { bodies, message, online, ScriptedNode, withBob } from './scripted.js'
import { Source } from './source.js'

/** @param {import('node:test').TestContext} test @param {ScriptedNode} node */
async function connect(test, node) {
  const roost = node.client()
  test.after(() => roost.close())
  await online(roost)
  return roost
}

/** A client that streams, and what it has appended. @param {import('node:test').TestContext} test @param {(fields: any) => object} append */
async function writer(test, append) {
  const send = () => ({ conversation: 'd-bob', seq: 9, at_ms: 1 })
  const node = new ScriptedNode({ ...withBob([]), send, append, edit: () => ({}), partial: () => ({}) })
  const source = new Source()
  const done = (await connect(test, node)).stream({ to: 'bob' }, source)
  const fields = (/** @type {string} */ name) =>
    node.asked.filter(({ operation }) => operation === name).map(({ fields }) => fields)
  await until('the first append', () => node.count('append'))
  return { source, done, fields }
}

test('a reader that connects while its request fails asks again soon', async (test) => {
  test.mock.timers.enable({ apis: ['setTimeout'] })
  const once = test.mock.fn(() => Promise.reject({ code: 'lost', retry: true }))
  const texts = new Texts(/** @type {any} */ ({ once, platform: { encode: Buffer.from } }), () => {})
  texts.shown({ conversation: 'g', seq: 1, sender: 'bot', at_ms: 1, streaming: true })
  texts.catchUp()
  await new Promise(setImmediate)
  test.mock.timers.tick(250)
  assert.equal(once.mock.callCount(), 2)
  texts.changed({ reset: true })
})

// Concurrent, since some of these wait through seconds of silence.
describe('with a scripted node', { concurrency: true }, () => {
  test('a reader fills gaps, takes repeated pieces once, and asks when none comes', async (test) => {
    let text = 'é'
    const partial = () => ({ body: text, streaming: true })
    const node = new ScriptedNode({ ...withBob([message(9, '', { streaming: true })]), partial })
    const roost = await connect(test, node)
    const piece = (/** @type {number} */ offset, /** @type {string} */ body) =>
      node.socket.hear({ piece: { conversation: 'd-bob', seq: 9, offset, body } })
    await until('the start', () => bodies(roost)[0] === 'é')
    piece(0, 'é好')
    piece(2, '好')
    assert.deepEqual(bodies(roost), ['é好'])
    text = 'é好ab'
    const requestCount = node.count('partial')
    piece(7, 'c')
    piece(8, 'd')
    await until('the gap', () => bodies(roost)[0] === 'é好abcd')
    assert.equal(node.count('partial'), requestCount + 1)
    text = 'é好abcd, unannounced'
    await until('the rest', () => bodies(roost)[0] === text)
  })

  test('a writer loses no text to refusals, a held-back piece or a node that has less', async (test) => {
    let text = ''
    /** @type {(() => object)[]} */
    const faults = []
    const { source, done, fields } = await writer(test, ({ offset, body }) => {
      if (faults.length) return faults.shift()?.() ?? {}
      if (offset <= text.length) text += body.slice(text.length - offset)
      return { offset: text.length }
    })
    const errorResponse = (/** @type {string} */ code) => () => ({
      code,
      message: '',
      retry: true,
      retry_after_ms: 10,
    })
    faults.push(errorResponse('rate_limited'), errorResponse('overloaded'), () => ({ offset: 0 }))
    source.push(...'abcdefgh')
    await until('all three', () => !faults.length)
    source.push('i')
    await until('the text', () => text === 'abcdefghi')
    text = 'abc'
    source.push('j')
    await until('the text again', () => text === 'abcdefghij')
    assert.ok(fields('append').length <= 7)
    source.end()
    await done
    assert.deepEqual(
      fields('edit').map(({ body }) => body),
      [text],
    )
  })

  test('a writer without text keeps its message alive', async (test) => {
    const { source, done, fields } = await writer(test, () => ({ offset: 0 }))
    await until('another append', () => fields('append').length === 2)
    assert.deepEqual(fields('append')[1], { conversation: 'd-bob', seq: 9, offset: 0, body: '' })
    source.end()
    await done
  })

  test('a writer completes a message that the leader has interrupted', async (test) => {
    const { source, done, fields } = await writer(test, () => ({
      code: 'bad_request',
      message: 'not streaming',
    }))
    source.push('all ')
    await new Promise((resolve) => setTimeout(resolve, 100))
    source.push('of it')
    source.end()
    await done
    const [{ body, interrupted }] = fields('edit')
    assert.deepEqual([body, interrupted, fields('append').length], ['all of it', undefined, 1])
  })

  test('a pushed profile is not replaced by an older response', async (test) => {
    const node = new ScriptedNode({
      profiles() {
        node.socket.hear({ profile: { user: 'bob', profile: { name: 'New' } } })
        return { bob: { name: 'Old' }, eve: { name: 'Eve' } }
      },
    })
    const roost = await connect(test, node)
    const [bob, eve] = [roost.profile('bob'), roost.profile('eve')]
    await until('the response', () => eve.value.name)
    assert.deepEqual([bob.value, node.count('profiles')], [{ name: 'New' }, 1])
  })
})
