// Tests profiles, jumps to a message, threads, signals and streamed replies against real nodes.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, before, test } from 'node:test'
import { Cluster, until } from './cluster.js'
import { Phone } from './phone.js'
import { Source } from './source.js'

/** @typedef {import('../src/index.js').Message} Message */

/** @type {Cluster} */
let cluster
before(async () => {
  cluster = await Cluster.start()
  await cluster.upgraded()
})
after(() => cluster?.stop())

/** A device that is online, and tries the nodes from this one on. @param {import('node:test').TestContext} test @param {string} user */
async function connect(test, user, node = 1) {
  const nodes = cluster.addresses.map((_, turn) => cluster.addresses[(turn + node - 1) % 3])
  const phone = new Phone({ nodes, token: cluster.token(user) })
  test.after(() => phone.roost.close())
  await phone.online()
  return phone
}

/** Two new users at different nodes, in a group. @param {import('node:test').TestContext} test */
async function pair(test) {
  const [a, b] = ['ann', 'bob'].map((name) => `${name}-${randomUUID().slice(0, 8)}`)
  const [ann, bob] = [await connect(test, a, 2), await connect(test, b, 3)]
  const conversation = await ann.roost.createConversation({ name: 'Desk', members: [b] })
  await until('the group', () => [ann, bob].every(({ roost }) => roost.conversations.value.length))
  return { ann, bob, conversation }
}

/** @param {{ value: Message[] }} list */
const bodies = ({ value }) => value.map(({ body }) => body)
/** @param {{ value: Message[] }} list @param {string[]} expected */
const shows = (list, expected) => until(`${expected}`, () => bodies(list).join() === expected.join())

test('a conversation is created with its details, joined if it is open, and reported', async (test) => {
  const [{ roost: shop }, { roost: eve }] = [await connect(test, 'shop'), await connect(test, 'eve', 2)]
  const details = { picture: 'https://example.org/p.png', data: { order: '17' } }
  const open = await shop.createConversation({
    kind: 'channel',
    members: [],
    terms: { join: 'anyone' },
    ...details,
  })
  await assert.rejects(eve.join(await shop.createConversation({ members: [] })), { name: 'RoostError' })
  await eve.join(open)
  const { picture, data, terms } = await until('the channel', () => eve.conversations.value[0])
  assert.deepEqual({ picture, data, join: terms?.join }, { ...details, join: 'anyone' })

  const message = await shop.send({ conversation: open, body: 'buy now' })
  await until('it', () => eve.conversations.value[0].last)
  await eve.report({ ...message, reason: 'spam' })
  await eve.report({ user: 'shop', reason: 'rude' })
  const reports = await until('both', async () => {
    const { reports } = await cluster.call('GET', '/v1/reports')
    return reports.length === 2 && reports
  })
  assert.deepEqual(
    reports.map((/** @type {any} */ { user, reason, message }) => [user, reason, message?.body]).sort(),
    [
      ['shop', 'rude', undefined],
      ['shop', 'spam', 'buy now'],
    ],
  )
})

test('an edit changes only the field that was replaced', async (test) => {
  const { ann, conversation } = await pair(test)
  const { roost } = ann
  const offer = await roost.send({ conversation, body: '10 €', data: { state: 'open' } })
  const now = async () => {
    const { body, data, edited_at_ms } = (await roost.message(conversation, offer.seq)) ?? {}
    return [body, data?.state, Boolean(edited_at_ms)]
  }
  await roost.edit({ ...offer, data: { state: 'seen' } })
  assert.deepEqual(await now(), ['10 €', 'seen', false])
  await roost.edit({ conversation, seq: offer.seq, data: { state: 'taken' } })
  // For compatibility, editing with an outdated message object does not restore its old `data`.
  await roost.edit({ ...offer, body: '9 €' })
  assert.deepEqual(await now(), ['9 €', 'taken', true])
})

test('a system message counts only if it notifies, and its sender is no reader', async (test) => {
  const { bob, conversation } = await pair(test)
  for (const notify of [false, true])
    await cluster.call('POST', `/v1/conversations/${conversation}/messages`, {
      system: true,
      notify,
      body: 'shipped',
      client_id: randomUUID(),
    })
  const row = await until('both', () => bob.roost.conversations.value.find(({ tail }) => tail === 2))
  assert.deepEqual([row.unread, row.seen, 'system' in row.reads], [1, 0, false])
})

test('names and pictures are live, also after a reconnect', async (test) => {
  const [ann, bob] = [await connect(test, 'named'), await connect(test, 'reader', 2)]
  await ann.roost.setProfile({ name: 'Ann', picture: 'one.png' })
  await ann.roost.send({ to: 'reader', body: 'hello' })
  const isShown = (/** @type {string} */ title, /** @type {string | undefined} */ picture) =>
    until(title, () =>
      bob.roost.conversations.value.some((row) => row.title === title && row.picture === picture),
    )
  await isShown('Ann', 'one.png')
  const profile = bob.roost.profile('named')
  assert.deepEqual(profile.value, { name: 'Ann', picture: 'one.png' })
  bob.use('down')
  await ann.roost.setProfile({ name: 'Anna' })
  await bob.online()
  await isShown('Anna', undefined)
  await ann.roost.setProfile({})
  await isShown('named', undefined)
  assert.deepEqual([profile.value, bob.roost.profile('named') === profile], [{}, true])
})

test('past 5,000 profiles, those asked for last are live', async (test) => {
  const { roost } = await connect(test, 'curious')
  await cluster.act('u5099', 'set_profile', { name: 'Last' })
  roost.profile('')
  for (let n = 0; n < 5_100; n++) roost.profile(`u${n}`)
  await until('the name', () => roost.profile('u5099').value.name === 'Last')
  await cluster.act('u5099', 'set_profile', { name: 'Still' })
  await until('the change', () => roost.profile('u5099').value.name === 'Still')
  await cluster.act('u0', 'set_profile', { name: 'First' })
  await until('one that is asked for again', () => roost.profile('u0').value.name === 'First')
})

test('a jump pages both ways, stays live while it is away from the end, and then follows it', async (test) => {
  const { ann, bob, conversation } = await pair(test)
  const all = Array.from({ length: 90 }, (_, at) => `m${at + 1}`)
  // Bypass the outbox, which would send one at a time.
  const send = (/** @type {string} */ body) =>
    ann.roost.request('send', { conversation, body, client_id: body })
  await Promise.all(all.map(send))
  const { roost } = await connect(test, bob.roost.user)
  const list = roost.history(conversation, { around: 30 })
  await shows(list, all.slice(5, 55))
  assert.deepEqual([list.more, list.moreNewer], [true, true])
  assert.equal((await roost.message(conversation, 3))?.body, 'm3')

  const reply = await ann.roost.send({ conversation, body: 'reply', thread: 30 })
  await ann.roost.edit({ conversation, seq: 6, body: 'edited' })
  await ann.roost.react(conversation, 8, '👍')
  await ann.roost.recall({ conversation, seq: 7 })
  all.splice(5, 2, 'edited')
  await shows(list, all.slice(5, 54))
  assert.equal(list.value[1].reactions?.[0].count, 1)
  assert.equal(await roost.message(conversation, 7), undefined)
  const count = () => list.value.find(({ seq }) => seq === 30)?.reply_count
  await until('one reply', () => count() === 1)
  await ann.roost.recall(reply)
  await until('none', () => count() === undefined)

  const sent = roost.send({ conversation, body: 'mine' })
  await Promise.all([list.older(), list.newer(10), sent])
  assert.deepEqual(bodies(list), all.slice(0, 64))
  await list.newer()
  assert.deepEqual([list.more, list.moreNewer], [false, false])
  await ann.roost.send({ conversation, body: 'live' })
  await shows(list, [...all, 'mine', 'live'])
  list.close()
  assert.notEqual(roost.history(conversation, { around: 30 }), list)
})

test('a thread has its replies, and its count follows replies, recalls and expiry', async (test) => {
  const { ann, bob, conversation } = await pair(test)
  const { seq: thread } = await ann.roost.send({ conversation, body: 'root' })
  const first = await ann.roost.send({ conversation, body: 'one', thread })
  await ann.roost.send({ conversation, body: 'beside' })
  const [replies, history] = [bob.roost.history(conversation, { thread }), bob.roost.history(conversation)]
  const counts = (/** @type {number} */ count) =>
    until(`${count}`, () => history.value[0]?.reply_count === count)
  await Promise.all([shows(replies, ['one']), counts(1)])

  bob.use('down')
  bob.roost.send({ conversation, body: 'two', thread, reply_to: first.seq })
  bob.roost.send({ conversation, body: 'not in it' })
  await shows(replies, ['one', 'two'])
  await bob.reload()
  await bob.online()
  const [again, whole] = [bob.roost.history(conversation, { thread }), bob.roost.history(conversation)]
  /** @type {(number | undefined)[]} */
  const seen = []
  await until('two', () => whole.value[0]?.reply_count === 2)
  whole.subscribe(([{ reply_count }]) => seen.at(-1) === reply_count || seen.push(reply_count))
  await ann.roost.send({ conversation, body: 'brief', thread, ttl_ms: 2_000 })
  await until('its expiry', () => seen.length === 3)
  await ann.roost.recall(first)
  await shows(again, ['two'])
  assert.deepEqual([seen, again.value[0].reply_to], [[2, 3, 2, 1], first.seq])
})

test('a signal reaches who is connected, and is never kept or repeated', async (test) => {
  const { ann, bob, conversation } = await pair(test)
  /** @type {string[]} */
  const heard = []
  bob.roost.on('signal', ({ user, type, data }) => heard.push(`${user === ann.roost.user} ${type} ${data.n}`))
  await ann.roost.signal(conversation, 'ring', { n: '1' }, { to: bob.roost.user })
  ann.use('stalled')
  const unanswered = ann.roost.signal(conversation, 'ring', { n: '2' })
  await until('the second', () => heard.length === 2)
  ann.use('down')
  await assert.rejects(unanswered, { code: 'lost' })
  await assert.rejects(ann.roost.signal(conversation, 'ring', { n: '3' }), { code: 'lost' })
  await ann.online()
  await ann.roost.signal(conversation, 'ring', { n: '4' })
  await until('the last', () => heard.length > 2)
  assert.deepEqual(heard, ['true ring 1', 'true ring 2', 'true ring 4'])
})

test('a streamed reply grows for all, also for who comes late, and only its end is stored', async (test) => {
  const { ann, bob, conversation } = await pair(test)
  const source = new Source()
  const done = ann.roost.stream({ conversation }, source, { data: { model: 'm' } })
  // A character is split between two pieces.
  source.push('\ufeff你好 \ud83d', '\ude00')
  const start = '\ufeff你好 😀'
  for (const { roost } of [ann, bob]) await shows(roost.history(conversation), [start])
  const late = await connect(test, bob.roost.user)
  await until('the list', () => late.roost.conversations.value[0]?.last?.body === start)
  assert.equal((await late.roost.message(conversation, 1))?.body, start)

  bob.use('down')
  source.push(' and')
  await shows(late.roost.history(conversation), [`${start} and`])
  await bob.online()
  await shows(bob.roost.history(conversation), [`${start} and`])
  const [stored] = await bob.store.page(conversation, Infinity, 1)
  const [{ last }] = (await bob.store.load()).conversations
  assert.deepEqual([stored.body, stored.streaming, last?.body], ['', true, ''])

  source.push(' more')
  source.end()
  const whole = await done
  assert.deepEqual(
    [whole.body, whole.streaming, whole.data],
    [`${start} and more`, undefined, { model: 'm' }],
  )
  for (const { roost } of [ann, bob, late]) {
    const { value } = await until('the end', () => {
      const history = roost.history(conversation)
      return history.value[0].streaming ? undefined : history
    })
    assert.deepEqual(value, [whole])
  }
})

test('a stream that fails or is too long is interrupted, and one that is recalled is stopped', async (test) => {
  const { ann, bob, conversation } = await pair(test)
  const stored = async (/** @type {number} */ seq) => {
    const { body, interrupted } = (await ann.roost.message(conversation, seq)) ?? {}
    return [body, interrupted]
  }
  async function* failing() {
    yield 'so far'
    throw new Error('the model is gone')
  }
  await assert.rejects(ann.roost.stream(conversation, failing()), /the model is gone/)
  assert.deepEqual(await stored(1), ['so far', true])
  await assert.rejects(ann.roost.stream(conversation, ['好'.repeat(21_846)]), { code: 'too_large' })
  assert.deepEqual(await stored(2), ['好'.repeat(21_845), true])

  const source = new Source()
  const stopped = assert.rejects(ann.roost.stream(conversation, source), { code: 'not_found' })
  source.push('oops')
  await until('its text', () => bob.roost.conversations.value[0].last?.body === 'oops')
  await ann.roost.recall({ conversation, seq: 3 })
  await stopped
  assert.ok(source.isStopped)
})

test('a stop, or a body from elsewhere, closes the source and stays', async (test) => {
  const { ann, bob, conversation } = await pair(test)
  for (const body of ['so far', '[removed]']) {
    const { seq } = await bob.roost.send({ conversation, body: 'why?' })
    const [source, reply] = [new Source(), { conversation, seq: seq + 1 }]
    const stopped = assert.rejects(ann.roost.stream(conversation, source), { code: 'forbidden' })
    source.push('so far')
    await until('its text', () => {
      const { last } = bob.roost.conversations.value[0]
      return last?.seq === reply.seq && last.body === 'so far'
    })
    await (body === 'so far' ? bob.roost.stop(reply) : ann.roost.edit({ ...reply, body }))
    await stopped
    assert.deepEqual(
      [source.isStopped, (await ann.roost.message(conversation, reply.seq))?.body],
      [true, body],
    )
  }
})

test('a send leaves the rest unread, also in a thread', async (test) => {
  const { ann, bob, conversation } = await pair(test)
  for (const body of ['lunch?', 'the site is down']) await ann.roost.send({ conversation, body })
  await bob.roost.send({ conversation, body: 'pizza', thread: 1 })
  await until('the reply', () => [ann, bob].every(({ roost }) => roost.conversations.value[0].tail === 3))
  const [[own], [other]] = [bob.roost.conversations.value, ann.roost.conversations.value]
  assert.deepEqual([own.unread, await bob.roost.unread(), other.seen], [2, 2, 0])
  await bob.roost.send({ conversation, body: 'now' })
  await Promise.all([ann.roost.sync(), bob.roost.sync()])
  assert.deepEqual([bob.roost.badge().value, ann.roost.conversations.value[0].seen], [2, 0])
})

test("a stream goes on at another node when the writer's is killed", async (test) => {
  const { ann, bob, conversation } = await pair(test)
  const source = new Source()
  const done = ann.roost.stream(conversation, source)
  const history = bob.roost.history(conversation)
  source.push('één ')
  await shows(history, ['één '])
  assert.equal(ann.roost.status.value.node, 2)
  source.push('two ')
  await cluster.kill(2)
  source.push('three')
  await shows(history, ['één two three'])
  assert.ok(history.value[0].streaming)
  source.end()
  await done
  await until('the end', () => !history.value[0].streaming)
  assert.deepEqual([bodies(history), history.value[0].interrupted], [['één two three'], undefined])
})
