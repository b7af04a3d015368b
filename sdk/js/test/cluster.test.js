// Programs that talk over a real cluster whose nodes are killed and frozen.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { MemoryStore, Roost } from '../src/index.js'
import { Pulse } from '../src/pulse.js'
import { ALL, Cluster, until } from './cluster.js'

/** @type {Cluster} */
let cluster
/** @type {Roost[]} */
const clients = []
before(async () => {
  cluster = await Cluster.start()
  await cluster.call('PUT', '/v1/policies', { presence: 'anyone' })
})
after(async () => {
  for (const client of clients) await client.close()
  await cluster.stop()
})

/** @param {string} user @param {Partial<import('../src/roost.js').Options>} [options] */
function client(user, options) {
  const roost = new Roost({ nodes: cluster.addresses, token: () => cluster.token(user), ...options })
  clients.push(roost)
  return roost
}

/** @param {Roost} roost @returns {Promise<any>} */
const online = (roost) =>
  until('a connection', () => roost.status.value.state === 'online' && roost.status.value)

/** What a client has in its history with somebody. @param {Roost} roost @param {string} to */
const bodies = (roost, to) => roost.history({ to }).value.map(({ body }) => body)

/** @param {number} count */
const numbered = (count) => Array.from({ length: count }, (_, index) => `message ${index}`)

test('two people talk: messages, unread, ticks, edits, recalls and typing reach the other', async () => {
  const [alice, bob] = [client('alice'), client('bob')]
  await Promise.all([online(alice), online(bob)])
  /** @type {any[]} */
  const heard = []
  bob.on('message', (message) => heard.push(message))
  const sent = await alice.send({ to: 'bob', body: 'hello' })
  assert.equal(sent.seq, 1)
  await until('the message at the other', () => heard.length)
  assert.deepEqual([heard[0].sender, heard[0].body], ['alice', 'hello'])
  const [row] = bob.conversations.value
  assert.deepEqual([row.title, row.unread, row.last?.body], ['alice', 1, 'hello'])

  await bob.read(heard[0])
  assert.equal(bob.conversations.value[0].unread, 0)
  await until('the tick', () => alice.conversations.value[0].seen === 1)
  bob.typing(row.id)
  await until('the sign of typing', () => alice.conversations.value[0].typing.includes('bob'))

  await alice.edit({ ...sent, body: 'hello!' })
  await until('the edit', () => bodies(bob, 'alice')[0] === 'hello!')
  await alice.recall(sent)
  await until('the recall', () => bodies(bob, 'alice').length === 0)
})

test('two people answer, mention and react, and a refused answer is told by its code', async () => {
  const [dora, emil] = [client('dora'), client('emil')]
  await Promise.all([online(dora), online(emil)])
  const { conversation, seq } = await dora.send({ to: 'emil', body: 'lunch?' })
  const answer = { conversation, body: 'yes', reply_to: seq, mentions: ['dora'], data: { color: 'red' } }
  // The rules of a young cluster may not know it yet: the outbox tries again.
  await emil.send(answer)
  const found = await until('the answer', () => dora.history({ to: 'emil' }).value[1])
  for (const [name, value] of Object.entries(answer)) assert.deepEqual(Object(found)[name], value, name)
  assert.equal(dora.conversations.value[0].mentions, 1)
  await emil.send({ conversation, body: '(away)', silent: true })
  await until('the silent one', () => dora.conversations.value[0].tail === 3)
  assert.equal(dora.conversations.value[0].unread, 1)

  const reactions = (/** @type {Roost} */ roost, to = '') => roost.history({ to }).value[0]?.reactions
  await emil.react(conversation, seq, '👍')
  await until('his own', () => reactions(emil, 'dora')?.[0]?.mine)
  await until('his reaction', () => reactions(dora, 'emil')?.length)
  assert.deepEqual(reactions(dora, 'emil'), [{ text: '👍', count: 1 }])
  await emil.react(conversation, seq, '👍', false)
  await until('the end of it', () => reactions(dora, 'emil')?.length === 0)
  await assert.rejects(emil.send({ ...answer, reply_to: 99 }), { code: 'not_found' })
})

test('a message is in the history before the cluster has it, and is refused there too', async () => {
  const alice = client('ann', { nodes: ['127.0.0.1:9'] })
  const history = alice.history({ to: 'ben' })
  alice.send({ to: 'ben', body: 'written without a network' })
  const message = await until('the message', () => history.value[0])
  assert.deepEqual([message.body, message.seq], ['written without a network', 0])

  const other = client('amy')
  await assert.rejects(other.send({ conversation: 'g-0-999', body: 'x' }), { code: 'not_found' })
})

test('a new device begins now, and pages back to the first message', async () => {
  const sender = client('carl')
  for (const body of numbered(120)) sender.send({ to: 'cora', body })
  await until('all of them', () => sender.conversations.value[0]?.tail === 120)

  const fresh = client('cora')
  const events = []
  fresh.on('message', (message) => events.push(message))
  const history = fresh.history({ to: 'carl' })
  await until('the newest page', () => history.value.length >= 50)
  assert.ok(history.more)
  assert.equal(events.length, 0)
  while (history.more) await history.older(30)
  assert.deepEqual(bodies(fresh, 'carl'), numbered(120))
})

test('a group is made, joined and left, and each of its people sees it', async () => {
  const [gina, hugo] = [client('gina'), client('hugo')]
  await Promise.all([online(gina), online(hugo)])
  const conversation = await gina.create({ name: 'Lunch', members: ['hugo', 'iris'] })
  const row = await until('the group', () => hugo.conversations.value[0])
  assert.deepEqual([row.id, row.title, row.role], [conversation, 'Lunch', 'member'])
  await hugo.send({ conversation, body: 'soup?' })
  await until('the question', () => gina.conversations.value[0].last?.body === 'soup?')
  assert.deepEqual((await gina.members(conversation)).map(({ user }) => user).includes('hugo'), true)

  await gina.watch(['hugo', 'iris'])
  assert.deepEqual(gina.online.value, { hugo: true, iris: false })
  await gina.removeMembers(conversation, ['hugo'])
  await until('the group to vanish', () => hugo.conversations.value.length === 0)
  await hugo.close()
  await until('him to be gone', () => gina.online.value.hugo === false)
})

test('a watch that the node has ended begins again when it is asked for', async () => {
  const [kim, lou] = [client('kim'), client('lou')]
  await Promise.all([online(kim), online(lou)])
  await kim.watch(['lou'])
  assert.deepEqual(kim.online.value, { lou: true })
  await lou.setRelation('kim', { blocked: true })
  await until('the end of the watch', () => kim.online.value.lou === false)
  await lou.setRelation('kim', { blocked: false })
  await lou.send({ to: 'kim', body: 'sorry' })
  await until('his message', () => kim.conversations.value.length)
  await kim.watch(['lou'])
  assert.deepEqual(kim.online.value, { lou: true })
})

test('who runs a group names it, mutes and bans, and each member has it where it wants it', async () => {
  const [olga, paul] = [client('olga'), client('paul')]
  await Promise.all([online(olga), online(paul)])
  const conversation = await olga.create({ name: 'Lunch', members: ['paul'] })
  const row = () => paul.conversations.value.find(({ id }) => id === conversation)
  await until('the group', row)
  const terms = /** @type {const} */ ({ change: 'admins' })
  assert.deepEqual(await olga.changeConversation(conversation, { name: 'Dinner', terms }), {
    version: 1,
    done: true,
  })
  assert.equal((await olga.changeConversation(conversation, { name: 'Supper', version: 0 })).done, false)
  await until('the name', () => row()?.title === 'Dinner')
  assert.deepEqual(row()?.terms, terms)

  const { seq } = await olga.send({ conversation, body: 'soup?' })
  await olga.pin({ conversation, seq })
  await until('the pin', () => row()?.pins?.includes(seq))
  await paul.react(conversation, seq, '👍')
  await until('his reaction', () => olga.history({ conversation }).value[0]?.reactions?.length)
  assert.deepEqual(await olga.reactions({ conversation, seq }), [{ user: 'paul', texts: ['👍'] }])
  assert.equal(await paul.unread(), 1)
  const waiting = await olga.readers({ conversation, seq }, { unread: true, limit: 1 })
  assert.deepEqual([waiting.read_count, waiting.unread_count, waiting.users], [0, 1, ['paul']])
  await paul.request('read', { conversation, seq })
  assert.deepEqual((await paul.readers({ conversation, seq })).users, ['paul'])
  assert.deepEqual((await paul.readers({ conversation, seq }, { after: 'paul' })).users, [])

  await olga.mute(conversation, 'paul')
  await until('that he is muted', () => (row()?.muted_until_ms ?? 0) > Date.now())
  await assert.rejects(paul.send({ conversation, body: 'yes' }), { code: 'forbidden' })
  const until_ms = Date.now() + 1_500
  await olga.mute(conversation, 'paul', { until_ms })
  await until('the end of that', () => row()?.muted_until_ms === undefined)
  await paul.arrange(conversation, { pinned: true, cleared_to: seq })
  await until('it at the top, and empty', () => row()?.pinned && row()?.cleared_to === seq)
  const history = paul.history({ conversation })
  assert.deepEqual(
    history.value.filter(({ error }) => !error),
    [],
  )
  await paul.arrange(conversation, { hidden: true })
  await until('it out of the list', () => !row())
  await olga.send({ conversation, body: 'salad?' })
  await until('it in the list again', () => row()?.last?.body === 'salad?')

  await olga.setRole(conversation, 'paul', 'owner')
  await until('his role', () => row()?.role === 'owner')
  // She is an admin now, and those are not banned.
  await paul.setRole(conversation, 'olga', 'member')
  await paul.ban(conversation, 'olga')
  assert.deepEqual((await paul.conversation(conversation)).banned, ['olga'])
  await until('the group to vanish', () => olga.conversations.value.length === 0)
})

test('people have names and contacts, and whom one blocks is told so', async () => {
  const [quin, rosa] = [client('quin'), client('rosa')]
  await Promise.all([online(quin), online(rosa)])
  /** @type {object[]} */
  const told = []
  rosa.on('relation', (relation) => told.push(relation))
  await quin.setProfile({ name: 'Quin', data: { team: 'red' } })
  await quin.setRelation('rosa', { contact: true, text: "It's me" })
  await until('the question', () => told.length)
  assert.deepEqual(told, [{ user: 'quin', contact: 'asks', text: "It's me" }])
  assert.deepEqual(await rosa.profiles(['quin', 'rosa']), { quin: { name: 'Quin', data: { team: 'red' } } })
  await rosa.setRelation('quin', { contact: true, remark: 'Q' })
  assert.deepEqual(await rosa.relations(), [{ user: 'quin', contact: 'yes', remark: 'Q' }])
  await rosa.setRelation('quin', { blocked: true })
  await assert.rejects(quin.send({ to: 'rosa', body: 'hi' }), { code: 'blocked' })
})

test('a back end that names its device goes on after a restart where it was', async () => {
  const [bot, user] = [client('bot', { device: 'bot' }), client('zoe')]
  await online(bot)
  await user.send({ to: 'bot', body: 'first' })
  await until('the first', () => bot.conversations.value[0]?.tail === 1)
  await bot.close()
  await user.send({ to: 'bot', body: 'second' })
  const again = client('bot', { device: 'bot' })
  /** @type {unknown[]} */
  const heard = []
  again.on('message', ({ body }) => heard.push(body))
  await until('the second', () => heard.includes('second'))
  assert.deepEqual(heard, ['second'])
})

test('who has one token only, and a bad one, is told so', async () => {
  const stranger = client('eve', { token: cluster.token('eve').replace(/.{8}$/, 'AAAAAAAA') })
  await assert.rejects(stranger.send({ to: 'bob', body: 'hi' }), { code: 'unauthorized' })
  assert.equal(stranger.status.value.state, 'closed')
})

test('a token is replaced before it ends, and messages go on', async () => {
  let tokens = 0
  const token = () => {
    tokens += 1
    return cluster.token('heidi', '2s')
  }
  const heidi = client('heidi', { token })
  await online(heidi)
  /** @type {unknown[]} */
  const errors = []
  heidi.status.subscribe(({ error }) => error && errors.push(error))
  await until('another token', () => tokens >= 2)
  assert.equal((await heidi.send({ to: 'ivan', body: 'still here' })).seq, 1)
  assert.deepEqual(errors, [])
})

test('after a token that no node takes, the next one is asked for', async () => {
  const stale = cluster.token('judy').replace(/.{8}$/, 'AAAAAAAA')
  const tokens = [stale]
  const judy = client('judy', { token: () => tokens.pop() ?? cluster.token('judy') })
  await online(judy)
})

test('what was stored without an answer is not sent again, however late the client is back', async () => {
  const store = new MemoryStore()
  // Its socket loses each answer to a send, as a network that breaks at the wrong moment.
  class Deaf extends WebSocket {
    /** @override @param {string} text */
    send(text) {
      super.send(text)
      if (text.includes('"send"')) this.onmessage = null
    }
  }
  const before = client('kate', {
    store,
    WebSocket: /** @type {any} */ (Deaf),
    nodes: cluster.addresses.slice(0, 1),
  })
  before.send({ to: 'liam', body: 'once' })
  const liam = client('liam')
  await until('it is stored', () => liam.conversations.value[0]?.tail === 1)
  await before.close()
  assert.equal((await store.load()).outbox.length, 1)

  /** @type {string[]} */
  const said = []
  class Spy extends WebSocket {
    /** @override @param {string} text */
    send(text) {
      said.push(text)
      super.send(text)
    }
  }
  const after = client('kate', { store, WebSocket: /** @type {any} */ (Spy) })
  await until('the outbox is empty', async () => (await store.load()).outbox.length === 0)
  await until('it in the history, stored', () => after.history({ to: 'liam' }).value[0]?.seq === 1)
  assert.deepEqual(bodies(after, 'liam'), ['once'])
  assert.ok(!said.some((text) => text.includes('"send"')))
})

for (const [harm, heal] of /** @type {const} */ ([
  ['freeze', 'thaw'],
  ['kill', 'run'],
])) {
  test(`when the node has a ${harm} while an answer is awaited, the next one gives it`, async (t) => {
    const mona = client('mona')
    const { node } = await online(mona)
    const looks = t.mock.method(Pulse.prototype, 'look')
    await cluster[harm](node)
    await mona.request('ping')
    const answeredBy = mona.status.value.node
    cluster[heal](node)
    assert.notEqual(answeredBy, node)
    // It was probed for the answer that it owed, not for being idle; pulse.test.js has the times.
    const probes = looks.mock.calls.filter(({ result }) => result === 'ping')
    if (harm === 'freeze') assert.ok(probes.some(({ arguments: [, asked] }) => asked < Infinity))
    await mona.close()
    await cluster.ready()
  })
}

test('nothing is lost, doubled or out of order while leaders are killed', async () => {
  const [nina, omar] = [client('nina'), client('omar')]
  await Promise.all([online(nina), online(omar)])
  /** @type {any[]} */
  const heard = []
  omar.on('message', ({ body }) => heard.push(body))
  const all = numbered(ALL ? 300 : 150)
  const talk = (async () => {
    for (const body of all) {
      nina.send({ to: 'omar', body })
      await new Promise((resolve) => setTimeout(resolve, 20))
    }
  })()
  for (let round = 0; round < (ALL ? 2 : 1); round++) {
    const leader = await cluster.leader()
    await cluster.kill(leader)
    await until('another leader', async () => ![0, leader].includes(await cluster.leader()))
    cluster.run(leader)
    await cluster.ready()
  }
  await talk
  await until('all messages', () => heard.length >= all.length)
  assert.deepEqual(heard, all)
  await until('the same at the sender', () => nina.history({ to: 'omar' }).value.every(({ seq }) => seq))
  while (nina.history({ to: 'omar' }).more) await nina.history({ to: 'omar' }).older(200)
  assert.deepEqual(bodies(nina, 'omar'), all)
})
