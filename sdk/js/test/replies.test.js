// An assistant's replies on a real node: status, sources, stop and restart, from a client and from a backend.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { Backend, REGENERATE } from '../src/backend.js'
import { Roost } from '../src/index.js'
import { Cluster, until } from './cluster.js'
import { online } from './scripted.js'
import { Source } from './source.js'

/** @typedef {import('../src/types.js').Message} Message */

const cluster = await Cluster.start(1)
await cluster.upgraded()
const backend = new Backend({ nodes: cluster.addresses, token: cluster.token('shop', '1h', '--backend') })
const [ann, bot] = ['ann', 'bot'].map(
  (user) => new Roost({ nodes: cluster.addresses, token: cluster.token(user) }),
)
after(async () => {
  backend.close()
  await Promise.all([ann.close(), bot.close()])
  await cluster.stop()
})
await Promise.all([online(ann), online(bot)])

/** Waits until Ann sees such a newest message. @param {string} conversation @param {(message: Message) => unknown} isIt */
const sees = (conversation, isIt) =>
  until(String(isIt), () => ann.history(conversation).value.slice(-1).find(isIt))

const options = { content_type: 'text/markdown', data: { model: 'small' }, regenerate: true }
/** @type {Record<string, { stream: (id: string, pieces: Source) => Promise<Message>, restream: (reply: Message, pieces: Source) => Promise<Message> }>} */
const WRITERS = {
  client: {
    stream: (conversation, pieces) => bot.stream(conversation, pieces, options),
    restream: (reply, pieces) => bot.restream(reply, pieces),
  },
  backend: {
    stream: (conversation, pieces) => backend.sendStream(pieces, { ...options, sender: 'bot', conversation }),
    restream: ({ conversation, seq }, pieces) => backend.restream(conversation, seq, pieces),
  },
}

for (const [name, { stream, restream }] of Object.entries(WRITERS))
  test(`a ${name}'s reply has a status and sources, and restarts in place`, async () => {
    const id = await backend.createConversation(['ann', 'bot'])
    const [first, second, third] = [new Source(), new Source(), new Source()]
    const replaced = assert.rejects(stream(id, first), { code: 'forbidden' })
    const reply = await sees(id, ({ streaming, body }) => streaming && !body)
    first.push('an old and long text', { status: 'Searching', sources: [{ title: 'Old' }] })
    await sees(
      id,
      ({ body, data }) => body === 'an old and long text' && data?.['roost.status'] === 'Searching',
    )

    const stopped = assert.rejects(restream(reply, second), { code: 'forbidden' })
    second.push('new')
    await sees(id, ({ body, data }) => body === 'new' && !data?.['roost.status'] && !data?.['roost.sources'])
    // The earlier run's end must not end this one.
    first.end()
    await replaced
    second.push('er')
    await sees(id, ({ body, streaming }) => body === 'newer' && streaming)
    await ann.stop(reply)
    second.push('!')
    await stopped
    assert.ok(second.isStopped)

    const done = restream(reply, third)
    third.push({ status: 'Writing' }, 'last')
    await sees(id, ({ body, data }) => body === 'last' && data?.['roost.status'])
    third.push({ sources: [{ title: 'New' }] })
    third.end()
    const { seq, body, content_type, data } = await done
    assert.deepEqual([seq, body, content_type], [reply.seq, 'last', 'text/markdown'])
    assert.deepEqual(data, { model: 'small', 'roost.regenerate': '1', 'roost.sources': '[{"title":"New"}]' })
    await sees(id, ({ body, streaming, interrupted }) => body === 'last' && !streaming && !interrupted)
  })

for (const [name, { stream }] of Object.entries(WRITERS))
  test(`a ${name}'s reply is complete although its status and sources are too large`, async ({ mock }) => {
    const warn = mock.method(console, 'warn', () => {})
    const id = await backend.createConversation(['ann', 'bot'])
    const pieces = new Source()
    const done = stream(id, pieces)
    // The first two take exactly 16 KiB.
    const sources = [{ title: 'é'.repeat(8_178) }, { title: 'b' }, { title: 'c' }]
    pieces.push('one', { status: 'é'.repeat(1_024), sources }, ' two')
    await sees(id, ({ body, data }) => body === 'one two' && data?.['roost.sources'])
    pieces.end()
    const { body, interrupted, data } = await done
    assert.deepEqual([body, interrupted, warn.mock.callCount()], ['one two', undefined, 2])
    assert.equal(data?.['roost.sources'], JSON.stringify(sources.slice(0, 2)))
  })

for (const [name, { stream, restream }] of Object.entries(WRITERS))
  test(`a ${name}'s regenerated reply keeps its text and sources if the run has no text`, async () => {
    const id = await backend.createConversation(['ann', 'bot'])
    const [first, failing, silent] = [new Source(), new Source(), new Source()]
    first.push('the answer', { sources: [{ title: 'Old' }] })
    first.end()
    const reply = await stream(id, first)
    const failed = assert.rejects(restream(reply, failing), TypeError)
    await sees(id, ({ streaming }) => streaming)
    failing.push({ status: 'Searching' }, {})
    await failed
    await sees(id, ({ body, streaming }) => body === 'the answer' && !streaming)
    silent.push({ sources: [{ title: 'New' }] })
    silent.end()
    const { body, data } = await restream(reply, silent)
    assert.deepEqual([body, data], [reply.body, reply.data])
  })

test('a backend streams where only it may write', async () => {
  const terms = /** @type {const} */ ({ write: 'backend', edit: 'backend', slow_ms: 3_600_000 })
  const id = await backend.createConversation(['ann', 'bot'], { managed: true, terms })
  const pieces = new Source()
  const done = WRITERS.backend.stream(id, pieces)
  pieces.push('It has ')
  await sees(id, ({ body }) => body === 'It has ')
  pieces.push('shipped.')
  pieces.end()
  assert.equal((await done).body, 'It has shipped.')
  assert.equal((await backend.restream(id, 1, ['Again.'])).body, 'Again.')
})

test("the guide's webhook bot answers and regenerates once for each event", async () => {
  const guide = readFileSync(new URL('../../../docs/assistant.md', import.meta.url), 'utf8')
  const code = guide.split('```js\n')[1].split('```')[0]
  let runs = 0
  function* answer() {
    yield `answer ${++runs}`
  }
  const handle = new Function('backend', 'answer', 'REGENERATE', `return ${code}`)(
    backend,
    answer,
    REGENERATE,
  )
  const conversation = await backend.createConversation(['ann', 'assistant', 'bot'])
  const { next } = await backend.events()
  /** Delivers all events so far, as a replay would. @param {number} count of questions and added reactions */
  const deliver = async (count) => {
    const read = async () => (await backend.events(next, { conversation })).events
    const asks = (/** @type {import('../src/backend.js').Event} */ { message, reaction }) =>
      message?.sender === 'ann' || reaction?.on
    await until('the events', async () => (await read()).filter(asks).length >= count)
    for (const event of await read()) await handle(event)
  }
  await ann.send({ conversation, body: 'why?' })
  await deliver(1)
  const reply = await sees(conversation, ({ body }) => body === 'answer 1')
  await bot.regenerate(reply)
  for (const count of [3, 4]) {
    await ann.regenerate(reply)
    await deliver(count)
  }
  await deliver(4)
  const { items } = await backend.history(conversation)
  assert.deepEqual([items.map(({ body }) => body), runs], [['why?', 'answer 3'], 3])
})
