// Whatever happened, a device that has caught up shows what the server answers.
//
// ROOST_TEST_VIEW is the first seed, ROOST_TEST_VIEWS how many are run.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, before, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { MemoryStore, Roost } from '../src/node.js'
import { NodeWebSocket } from '../src/node-websocket.js'
import { Cluster, until } from './cluster.js'

const FIRST = Number(process.env.ROOST_TEST_VIEW ?? 1)
const SEEDS = Number(process.env.ROOST_TEST_VIEWS ?? 4)
const STEPS = 60
/** What the server refuses by the state that a run has reached. */
const REFUSALS = ['not_a_member', 'not_found', 'forbidden', 'bad_request']

/** @type {Cluster} */
let cluster
before(async () => {
  cluster = await Cluster.start(80, 1)
})
after(() => cluster.stop())

/** Mulberry32: a number below `end` at each call. @param {number} seed */
const random = (seed) => (/** @type {number} */ end) => {
  seed = (seed + 0x6d2b79f5) | 0
  let mixed = Math.imul(seed ^ (seed >>> 15), seed | 1)
  mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
  return ((mixed ^ (mixed >>> 14)) >>> 0) % end
}

/** A device whose network can be cut, and which can be reloaded. */
class Phone {
  connected = true
  store = new MemoryStore()
  /** @type {Set<NodeWebSocket>} */
  sockets = new Set()

  /** @param {string} token */
  constructor(token) {
    const phone = this
    /** @type {any} */
    const WebSocket = class extends NodeWebSocket {
      /** @param {string} url @param {string} protocol */
      constructor(url, protocol) {
        if (!phone.connected) throw new Error('no network')
        super(url, protocol)
        phone.sockets.add(this)
      }
    }
    this.options = { nodes: cluster.addresses, token, store: this.store, WebSocket }
    this.roost = new Roost(this.options)
  }

  /** @param {boolean} connected */
  network(connected) {
    this.connected = connected
    if (!connected) for (const socket of this.sockets) socket.close()
  }

  async reload() {
    await this.roost.close()
    this.roost = new Roost(this.options)
  }
}

/** @param {import('../src/types.js').Message | null | undefined} message */
const line = (message) =>
  message &&
  [message.seq, message.body, message.expires_at_ms, message.reactions?.map(({ count }) => count)].join()

/** @param {import('../src/types.js').Conversation} row @param {import('../src/types.js').Message[]} messages */
const summary = ({ id, read, unread, mentions = 0, member_count, last }, messages) => ({
  id,
  read,
  unread,
  mentions,
  member_count,
  last: line(last) ?? null,
  messages: messages.filter(({ error }) => !error).map(line),
})

/** @param {{ id: string }} a @param {{ id: string }} b */
const byId = (a, b) => a.id.localeCompare(b.id)

/** @param {Roost} roost */
async function onDevice(roost) {
  const rows = roost.conversations.value.map(async (row) => {
    const history = roost.history({ conversation: row.id })
    await history.older(200)
    return summary(row, history.value)
  })
  return (await Promise.all(rows)).sort(byId)
}

/** @param {Roost} roost */
async function onServer(roost) {
  /** @type {{ conversations: import('../src/types.js').Conversation[] }} */
  const { conversations } = await roost.request('conversations')
  const rows = conversations.map(async (row) =>
    summary(row, (await roost.request('history', { conversation: row.id, limit: 500 })).messages),
  )
  return (await Promise.all(rows)).sort(byId)
}

/** @param {number} seed */
async function run(seed) {
  const below = random(seed)
  const pick = /** @type {<T>(all: T[]) => T} */ ((all) => all[below(all.length)])
  const [ann, bob] = [`ann-${seed}`, `bob-${seed}`]
  const [anns, bobs] = [ann, bob].map((user) => cluster.token(user))
  const [desk, other] = [anns, bobs].map((token) => new Roost({ nodes: cluster.addresses, token }))
  let phone = new Phone(anns)
  /** The newest message of each conversation. @type {Map<string, number>} */
  const tails = new Map()
  /** @type {string[]} */
  const done = []
  /** @param {Roost} who @param {string} operation @param {object} fields */
  const act = async (who, operation, fields) => {
    done.push(`${who.user} ${operation} ${JSON.stringify(fields)}`)
    const answer = await who.request(operation, { client_id: randomUUID(), ...fields }).catch((error) => {
      if (!REFUSALS.includes(error.code)) throw error
    })
    if (answer?.conversation) tails.set(answer.conversation, answer.seq ?? 0)
  }
  const group = () => act(other, 'create_conversation', { kind: 'group', members: [ann] })
  const said = () => ({
    body: `m${done.length}`,
    ...pick([{}, {}, { mentions: [ann] }, { silent: true }, { ttl_ms: pick([1, 300, 1_200]) }]),
  })
  /** @type {Record<string, (place: { conversation: string, seq: number }) => unknown>} */
  const steps = {
    group,
    send: ({ conversation }) => act(other, 'send', { conversation, ...said() }),
    direct: () => act(other, 'send', { to: ann, ...said() }),
    own: ({ conversation }) => act(desk, 'send', { conversation, ...said() }),
    edit: (place) => act(other, 'edit', { ...place, body: 'edited' }),
    recall: (place) => act(other, 'recall', place),
    react: (place) => act(other, 'react', { ...place, reaction: 'yes' }),
    read: (place) => act(desk, 'read', place),
    clear: ({ conversation, seq }) => act(desk, 'arrange', { conversation, cleared_to: seq }),
    remove: ({ conversation }) =>
      act(other, 'remove_members', { conversation, members: [pick([ann, 'cat'])] }),
    add: ({ conversation }) => act(other, 'add_members', { conversation, members: [ann, 'cat'] }),
    retain: ({ conversation }) =>
      act(other, 'set_retention', {
        conversation,
        retention: pick(['forever', { ttl_ms: 1 }, { ttl_ms: 600_000 }]),
      }),
    hide: ({ conversation }) =>
      act(other, 'change_conversation', { conversation, terms: { history: pick(['all', 'joined']) } }),
    writes: ({ conversation }) => void phone.roost.send({ conversation, ...said() }),
    reads: ({ conversation }) => {
      const shown = phone.roost.history({ conversation }).value.filter(({ seq }) => seq)
      const at = below(STEPS)
      if (shown.length) phone.roost.read(shown[at % shown.length]).catch(() => {})
    },
    looks: ({ conversation }) => void phone.roost.history({ conversation }),
    network: () => phone.network(!phone.connected),
    reload: () => phone.reload(),
    replaced: async () => {
      await phone.roost.close()
      phone = new Phone(anns)
    },
  }
  const weighted = [...Object.keys(steps), ...Array(8).fill('send'), 'recall', 'add', 'add', 'network']
  try {
    await group()
    for (let count = 0; count < STEPS; count++) {
      const [conversation, tail] = pick([...tails].slice(0, 3))
      const step = pick(weighted)
      done.push(step)
      await steps[step]({ conversation, seq: Math.max(1, tail - below(4)) })
    }
    phone.network(true)
    /** @type {unknown[]} */
    let views = []
    const agree = async () => {
      views = [await onDevice(phone.roost), await onServer(desk)]
      return isDeepStrictEqual(views[0], views[1])
    }
    await until('the views agree', agree, 30_000).catch(() => {})
    assert.deepEqual(views[0], views[1])
  } catch (error) {
    throw new Error(`ROOST_TEST_VIEW=${seed}\n${done.join('\n')}`, { cause: error })
  } finally {
    await Promise.all([desk, other, phone.roost].map((roost) => roost.close()))
  }
}

for (let seed = FIRST; seed < FIRST + SEEDS; seed++)
  test(`the device shows what the server does after the steps of seed ${seed}`, () => run(seed))
