// One seed of the property test: three users take random steps, and one device is compared with the server.
// Its store fails at times, its pages leave, and strangers chat meanwhile.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { Roost } from '../src/index.js'
import { eventually, until } from './cluster.js'
import { Phone, pages } from './phone.js'
import { host } from './platforms/runtime.js'
import { pageOf } from './stores.js'
import { assertSame, assertSameList, listOnServer, onDevice, onServer, withKept } from './views.js'

/**
 * @typedef {import('../src/types.js').Message} Message
 * @typedef {{ conversation: string, seq: number }} Place
 */

/** The errors that a random step may legitimately get. */
const EXPECTED_ERRORS = ['not_a_member', 'not_found', 'forbidden', 'bad_request']
/** Lifetimes that end during a run. */
const SHORT_MS = [1, 400, 1_500]

/** Mulberry32: a number below `end` at each call. @param {number} seed */
const random = (seed) => (/** @type {number} */ end) => {
  seed = (seed + 0x6d2b79f5) | 0
  let mixed = Math.imul(seed ^ (seed >>> 15), seed | 1)
  mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
  return ((mixed ^ (mixed >>> 14)) >>> 0) % end
}

/** The message that a write request refers to, if any. @param {Record<string, any>} request */
function target({ id: _, ...request }) {
  const [[operation, { conversation, seq, cleared_to, reply_to }]] = Object.entries(request)
  const targetSeq = seq ?? cleared_to ?? reply_to
  return conversation && targetSeq ? `${operation} ${conversation} ${targetSeq}` : undefined
}

export class Scenario {
  /** The steps taken, for the failure report. @type {string[]} */
  stepLog = []
  /** The newest message of each conversation, as far as the steps know. @type {Map<string, number>} */
  #tails = new Map()
  /** Conversations that have had `until_delivered`. @type {Set<string>} */
  #untilDelivered = new Set()
  /**
   * The conversations in which a device cannot tell a message's removal from its deletion on delivery.
   * @type {Set<string>}
   */
  #ambiguous = new Set()
  /** @type {Set<string>} */
  #recalled = new Set()
  /**
   * By request, the send times of the messages that the phone's actions were meant for.
   * @type {Map<string, number[]>}
   */
  #intendedTargets = new Map()
  /** Requests that went out for a message that a restore had removed. @type {string[]} */
  #misdirected = []
  /** Acknowledgements of items that the store lacked. @type {number[]} */
  #premature = []
  /** Messages that were sent between these times are lost. */
  #lostInterval = { from: Infinity, to: 0 }
  /** When the last short lifetime ends. */
  #lastExpiryAt = 0

  /** @param {import('./cluster.js').Cluster} cluster @param {number} seed @param {import('./platforms/runtime.js').Name} [platform] Node by default */
  constructor(cluster, seed, platform) {
    this.platform = platform
    this.cluster = cluster
    this.seed = seed
    this.randomBelow = random(seed)
    this.ann = `ann-${platform ?? ''}${seed}`
    this.bob = `bob-${platform ?? ''}${seed}`
    this.cat = `cat-${platform ?? ''}${seed}`
  }

  /** @type {Phone | undefined} */
  #phone
  /** Bob's device: without one, nothing counts as delivered. @type {Roost | undefined} */
  #bobClient
  #token = ''

  get phone() {
    assert.ok(this.#phone)
    return this.#phone
  }

  /** @template T @param {T[]} all */
  #pick(all) {
    return all[this.randomBelow(all.length)]
  }

  async begin() {
    const token = async (/** @type {string} */ user) =>
      (await this.cluster.call('POST', '/v1/tokens', { user })).token
    this.#token = await token(this.ann)
    if (this.randomBelow(4))
      this.#bobClient = new Roost({ nodes: this.cluster.addresses, token: await token(this.bob) })
    await this.#createGroup()
    this.#newPhone()
  }

  async close() {
    await Promise.all([this.#phone?.roost.close(), this.#bobClient?.close()])
  }

  get #hasTabs() {
    return !this.platform && this.seed % 4 === 2
  }

  /** The same device without its store, or another one. @param {string} device */
  #newPhone(device = randomUUID()) {
    this.#phone = new Phone(
      {
        nodes: this.cluster.addresses,
        token: this.#token,
        device,
        ...(this.seed % 2 && { storageLimit: 600 }),
        ...(this.seed % 3 && { maxBacklog: 3 }),
      },
      this.platform ? host(this.platform, this.seed) : pages(this.#hasTabs),
    )
    const { store } = this.#phone
    this.#phone.onrequest = (request, since) => {
      if (!this.platform && request.ack?.seq > store.after) this.#premature.push(request.ack.seq)
      const intendedTimes = this.#intendedTargets.get(target(request) ?? '')
      const { from, to } = this.#lostInterval
      // The phone may not have noticed yet that the node of this connection was killed.
      if (since < to) return
      if (intendedTimes?.every((at_ms) => from < at_ms && at_ms < to))
        this.#misdirected.push(JSON.stringify(request))
    }
  }

  /** Does something without the SDK, as on another device. @param {string} user @param {string} operation @param {Record<string, any>} fields */
  async #act(user, operation, fields) {
    const response = await this.cluster.act(user, operation, fields).catch((error) => {
      if (!EXPECTED_ERRORS.includes(error.code)) throw error
      this.stepLog.push(`  ${user} ${operation}: ${error.code}`)
    })
    if (!response) return
    this.stepLog.push(`  ${user} ${operation} ${JSON.stringify(fields)}: ${response.seq ?? ''}`)
    const id = response.conversation ?? fields.conversation
    if (response.conversation) this.#tails.set(id, response.seq ?? 0)
    if (operation === 'recall') this.#recalled.add(`${id} ${fields.seq}`)
    if (fields.retention === 'until_delivered') this.#untilDelivered.add(id)
    if (fields.terms || fields.retention?.ttl_ms < 60_000) this.#ambiguous.add(id)
  }

  #randomMessage() {
    const ttl_ms = this.#shortLifetime()
    return {
      body: `m${this.stepLog.length}`,
      ...this.#pick([{}, {}, {}, { mentions: [this.ann] }, { silent: true }, { ttl_ms }]),
    }
  }

  #shortLifetime() {
    this.#lastExpiryAt = Date.now() + Math.max(...SHORT_MS)
    return this.#pick(SHORT_MS)
  }

  #retention() {
    const ttl_ms = this.#shortLifetime()
    return this.#pick(['forever', 'forever', 'until_delivered', { ttl_ms }, { ttl_ms: 3_600_000 }])
  }

  #createGroup() {
    const [owner, member] = this.randomBelow(3) ? [this.bob, this.ann] : [this.ann, this.bob]
    const params = { kind: 'group', name: `group ${this.stepLog.length}`, members: [member] }
    return this.#act(owner, 'create_conversation', { ...params, retention: this.#retention() })
  }

  /** The steps of other users and devices. @returns {Record<string, (place: Place) => unknown>} */
  #remoteSteps() {
    const { ann, bob, cat } = this
    const randomUser = () => this.#pick([bob, bob, ann])
    return {
      group: () => this.#createGroup(),
      strangers: () => this.cluster.act(`${cat}-1`, 'send', { to: `${cat}-2`, body: 'hello' }),
      send: ({ conversation }) => this.#act(bob, 'send', { conversation, ...this.#randomMessage() }),
      direct: () => this.#act(bob, 'send', { to: ann, ...this.#randomMessage() }),
      own: ({ conversation }) => this.#act(ann, 'send', { conversation, ...this.#randomMessage() }),
      edit: (place) => this.#act(bob, 'edit', { ...place, body: `edit ${this.stepLog.length}` }),
      recall: (place) => this.#act(randomUser(), 'recall', place),
      react: (place) =>
        this.#act(randomUser(), 'react', {
          ...place,
          reaction: this.#pick(['a', 'b']),
          on: this.randomBelow(4) > 0,
        }),
      read: (place) => this.#act(ann, 'read', place),
      clear: ({ conversation, seq }) => this.#act(ann, 'arrange', { conversation, cleared_to: seq }),
      arrange: ({ conversation }) =>
        this.#act(ann, 'arrange', {
          conversation,
          [this.#pick(['pinned', 'hidden', 'unread'])]: this.randomBelow(3) > 0,
        }),
      notify: ({ conversation }) =>
        this.#act(ann, 'set_notifications', {
          conversation,
          on: !this.randomBelow(3),
          mentions: !this.randomBelow(2),
        }),
      leave: ({ conversation }) => this.#act(this.#pick([ann, ann, bob]), 'leave', { conversation }),
      remove: ({ conversation }) =>
        this.#act(bob, 'remove_members', { conversation, members: [this.#pick([ann, cat])] }),
      add: ({ conversation }) =>
        this.#act(randomUser(), 'add_members', { conversation, members: [ann, this.#pick([bob, bob, cat])] }),
      retain: ({ conversation }) =>
        this.#act(randomUser(), 'set_retention', { conversation, retention: this.#retention() }),
      terms: ({ conversation }) =>
        this.#act(bob, 'change_conversation', {
          conversation,
          terms: { history: this.#pick(['all', 'joined']) },
        }),
    }
  }

  /** The phone's steps, which do not wait for a response. @returns {Record<string, (place: Place) => unknown>} */
  #phoneSteps() {
    const { phone } = this
    const { roost } = phone
    /** An action on a message on the screen. @param {string} operation @param {(message: Message) => Promise<unknown>} act */
    const onVisibleMessage =
      (operation, act) =>
      (/** @type {Place} */ { conversation }) => {
        const shown = roost.history({ conversation }).value.filter(({ seq }) => seq)
        const message = shown[Math.max(0, shown.length - 1 - this.randomBelow(3))]
        if (!message) return
        const key = `${operation} ${conversation} ${message.seq}`
        this.stepLog.push(`  ${key}`)
        this.#intendedTargets.set(key, [...(this.#intendedTargets.get(key) ?? []), message.at_ms])
        act(message).catch(() => {})
      }
    return {
      writes: ({ conversation }) => void roost.send({ conversation, ...this.#randomMessage() }),
      attaches: ({ conversation }) =>
        void roost.send({
          conversation,
          ...this.#randomMessage(),
          files: [new Uint8Array(this.stepLog.length)],
        }),
      replies: onVisibleMessage('send', ({ conversation, seq }) =>
        roost.send({ conversation, body: 'reply', reply_to: seq }),
      ),
      reads: onVisibleMessage('read', (message) => roost.read(message)),
      edits: onVisibleMessage('edit', (message) => roost.edit({ ...message, body: 'changed' })),
      recalls: onVisibleMessage('recall', (message) => roost.recall(message)),
      reacts: onVisibleMessage('react', ({ conversation, seq }) => roost.react(conversation, seq, 'a')),
      clears: onVisibleMessage('arrange', ({ conversation, seq }) =>
        roost.arrange(conversation, { cleared_to: seq }),
      ),
      looks: ({ conversation }) => void roost.history({ conversation }),
      connects: () => phone.use('up'),
      stalls: () => phone.network === 'up' && phone.use('stalled'),
      disconnects: () => phone.use('down'),
      trims: ({ conversation }) => roost.history({ conversation }).trim(1),
      reloads: () => phone.reload(),
      fills: () => this.#fail(this.#pick(/** @type {const} */ (['all', 'commits']))),
      frees: () => this.#fail(''),
      drafts: ({ conversation }) => void roost.setDraft({ conversation }, { body: 'half' }).catch(() => {}),
      visits: (place) => this.#hasTabs && this.#visit(place),
    }
  }

  /** @param {import('./stores.js').FailingStore['fails']} fails */
  #fail(fails) {
    this.phone.store.fails = fails
    this.phone.host.fail?.(fails)
  }

  /** Another tab writes a message, and leaves before it hears that the store has it. @param {Place} place */
  async #visit({ conversation }) {
    const store = pageOf(this.phone.store, true)
    const roost = new Roost({ ...this.phone.options, store })
    await new Promise((resolve) => {
      store.onenqueue = () => resolve(store.leave())
      roost.send({ conversation, ...this.#randomMessage() })
    })
    roost.close()
  }

  /** @param {number} count @param {boolean} [nodeIsUp] */
  async steps(count, nodeIsUp = true) {
    for (let step = 0; step < count; step++) {
      /** @type {Record<string, (place: Place) => unknown>} */
      const steps = {
        ...this.#phoneSteps(),
        ...(nodeIsUp && { ...this.#remoteSteps(), ...this.#blockingSteps() }),
      }
      const frequentSteps = nodeIsUp
        ? [...Array(12).fill('send'), 'add', 'add', 'add', 'looks', 'connects', 'strangers', 'frees']
        : []
      const name = this.#pick([...Object.keys(steps), ...frequentSteps])
      const [conversation, tail] = this.#pick([...this.#tails].slice(-3))
      this.stepLog.push(`${name} ${conversation}`)
      await steps[name]({ conversation, seq: Math.max(1, tail - this.randomBelow(4)) })
    }
  }

  #blockingSteps() {
    return {
      waits: () => this.phone.network === 'down' || this.phone.online(),
      replaced: async () => {
        if (this.randomBelow(2)) return
        const { roost, options } = this.phone
        await roost.close()
        if (this.randomBelow(2)) return this.#newPhone(options.device)
        await this.#removeDevice(options.device ?? '')
        this.#newPhone()
      },
    }
  }

  /** A device that stays registered would hold back `until_delivered`. @param {string} device */
  #removeDevice(device) {
    return this.cluster.call('DELETE', `/v1/users/${this.ann}/devices/${device}`).catch((error) => {
      if (error.code !== 'not_found') throw error
    })
  }

  /** The cluster lost what happened between these times. @param {number} from @param {number} to */
  restored(from, to) {
    this.stepLog.push('RESTORED')
    this.#lostInterval = { from, to }
    this.#recalled.clear()
    for (const id of this.#tails.keys()) this.#ambiguous.add(id)
  }

  /** Waits until the phone shows what the server answers, and with `fresh` a new device does too. */
  async compare({ fresh = false } = {}) {
    this.stepLog.push('COMPARE')
    await this.phone.online()
    await until('the short lifetimes have ended', () => Date.now() > this.#lastExpiryAt)
    await this.#assertInSync(this.phone.roost)
    assert.deepEqual([this.#misdirected, this.#premature], [[], []])
    if (fresh || this.randomBelow(2)) await this.#assertStored()
    if (!fresh) return
    this.stepLog.push('COMPARE A NEW DEVICE')
    const roost = new Roost({ nodes: this.cluster.addresses, token: this.#token })
    await this.#assertInSync(roost).finally(() => roost.close())
  }

  /** Frees the store, which must then get everything, so that the next page shows the same. */
  async #assertStored() {
    const { phone } = this
    this.stepLog.push('COMPARE THE STORE')
    this.#fail('')
    await eventually(async () => {
      await phone.roost.sync()
      assert.equal(phone.roost.status.value.durable, true)
      assert.deepEqual(
        (await phone.store.load()).outbox.filter(({ error }) => !error),
        [],
      )
    })
    await phone.reload()
    await phone.online()
    await this.#assertInSync(phone.roost)
  }

  /** @param {Roost} roost */
  async #assertInSync(roost) {
    const ask = (/** @type {string} */ operation, /** @type {object} */ fields) =>
      this.cluster.act(this.ann, operation, fields)
    const isServerRetained = (/** @type {{ id: string }} */ { id }) => !this.#untilDelivered.has(id)
    const mayKeep = (/** @type {Message} */ { conversation: id, seq, expires_at_ms = Infinity }) =>
      this.#untilDelivered.has(id) &&
      expires_at_ms > Date.now() &&
      (this.#ambiguous.has(id) || !this.#recalled.has(`${id} ${seq}`))
    // The list must be right before any history is opened, which asks the server too.
    await eventually(async () => {
      const expected = await listOnServer(ask)
      assertSameList(roost.conversations.value.filter(isServerRetained), expected.filter(isServerRetained))
    })
    await eventually(async () => {
      const [server, device] = await Promise.all([onServer(ask), onDevice(roost)])
      assertSame(device, withKept(server, device, this.ann, mayKeep))
    })
  }
}
