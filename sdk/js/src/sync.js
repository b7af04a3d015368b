// The one connection of a device: finds a node, and takes the user's queue over from there.
//
// Only the tab that leads runs it. All that it learns goes through `commit`, which writes it in one
// transaction and tells every tab.

import { pause } from './backoff.js'
import { Calls } from './calls.js'
import { Connection } from './connection.js'
import { lost, RESTORED } from './errors.js'
import { isSkipped, readBy, readUpTo, runs, takeOver } from './items.js'
import * as lookups from './lookups.js'
import { AFTER_RESTORE, isUnsafe, Outbox } from './outbox.js'
import { PATIENCE } from './pulse.js'
import { Purger } from './purger.js'
import { isRankedBy, isUnconfirmed, ranked } from './review.js'
import { Reviewer } from './reviewer.js'
import { Watches } from './watches.js'

/**
 * @typedef {import('./errors.js').RoostError} RoostError
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Item} Item
 * @typedef {import('./types.js').Member} Member
 * @typedef {import('./types.js').Status} Status
 */

/** Acknowledge after so many items: half of what a node sends ahead. */
const ACK_ITEMS = 128
/** Or so many milliseconds after the first of them. */
const ACK_MS = 1_000
/** Groups of more members tell nobody how far each has read. */
export const READS_TOLD = 20
/** A fresh token needs a new connection; the node is as good as before. */
const RENEWED = lost('the token is renewed')
/** In the background there is no connection: connected devices get no push notifications. */
const SUSPENDED = lost('the application is in the background')

export class Sync {
  /** @type {Status} */
  status = { state: 'connecting' }
  #running = true
  /** Which node is next. */
  #turn = 0
  /** Attempts since the last connection that was of use. */
  #failures = 0
  /** @type {Connection | undefined} */
  #connection
  /** The same, also before it serves. @type {Connection | undefined} */
  #opened
  #calls = new Calls(() => this.adjust())
  /** Those of `#connection`. @type {Watches | undefined} */
  #watches
  /** The queue's newest item when this connection began. */
  #tail = 0
  /** Pushes that wait for their turn. @type {{ items: Item[], applied: number, mark?: string }[]} */
  #inbox = []
  /** @type {Promise<void> | undefined} */
  #taking
  /** Places in the outbox of messages that the cluster had stored by then. @type {number[]} */
  #sent = []
  #acknowledged = 0
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #ackTimer
  /** Conversations in the queue that this user is no longer in. @type {Set<string>} */
  #absent = new Set()
  #reviewer
  #wake = () => {}
  #wakeAt = 0
  /** Ends the wait in the background. */
  #resume = () => {}

  /**
   * @param {object} parts
   * @param {string[]} parts.nodes as the application names them
   * @param {import('./token.js').Tokens} parts.tokens
   * @param {import('./state.js').State} parts.state
   * @param {string} parts.kind the device's
   * @param {typeof WebSocket} parts.Socket
   * @param {import('./platform.js').Platform} parts.platform
   * @param {() => boolean} parts.isInBackground
   * @param {import('./types.js').Store['page']} parts.page
   * @param {(change: () => Changes | Promise<Changes>) => Promise<void>} parts.commit calls `change` when its turn has come
   * @param {(notice: object) => void} parts.tell what is not stored, such as typing and the status
   * @param {(error: RoostError) => Promise<void>} parts.refused the device is connected elsewhere, or its
   *   only token is not taken: stops this, unless trying again makes sense
   */
  constructor(parts) {
    this.parts = parts
    this.state = parts.state
    this.outbox = new Outbox(parts.state, parts.commit)
    this.#reviewer = new Reviewer(parts)
    this.purger = new Purger(parts)
  }

  // What tabs ask for

  /** @param {{ operation: string, fields: object, once?: boolean }} request with `once`, it is neither kept nor repeated */
  call({ operation, fields, once }) {
    if (!once) return this.#calls.make(operation, fields)
    return this.#connection?.request(operation, fields) ?? Promise.reject(lost('there is no connection'))
  }

  /** Tells all tabs these users' profiles, and their changes while this connection lasts. @param {string[]} users */
  async watch(users) {
    await this.#watches?.add(users)
  }

  /** Fetches the messages before those that are stored. @param {{ conversation: string, limit: number }} page */
  async older({ conversation: id, limit }) {
    const before = this.state.conversations.get(id)?.from ?? 0
    if (before <= 1) return
    const answer = await this.#calls.make('history', { conversation: id, before, limit })
    const { messages, from } = lookups.paged(id, answer)
    await this.parts.commit(() => {
      const row = this.state.conversations.get(id)
      // Another page, a new beginning, or items that may change this page were faster.
      if (row?.from !== before || answer.applied < (this.state.position?.applied ?? 0)) return {}
      return { conversations: [{ ...row, from }], messages }
    })
  }

  /** Who belongs to a conversation; all of them, and how far each has read. @param {string} id @returns {Promise<Member[]>} */
  async members(id) {
    /** @type {Member[]} */
    const members = []
    for (let after; ; ) {
      /** @type {{ members: Member[], more?: boolean, next?: string }} */
      const page = await this.#calls
        .make('members', { conversation: id, after, limit: 500 })
        .catch((error) => {
          if (error.code === 'unknown_operation') return this.#known(id)
          throw error
        })
      members.push(...page.members)
      if (!page.more) break
      after = page.next
    }
    const others = members.filter(({ user }) => user !== this.state.user)
    await this.#change(id, (row) => {
      row.member_count = members.length
      if (members.length <= READS_TOLD)
        readBy(row, Object.fromEntries(others.map(({ user, read }) => [user, read])))
    })
    return members
  }

  /** Whom this device has seen in a conversation: nodes of version 0.1 tell no more. @param {string} id */
  #known(id) {
    const { with: other, reads = {}, read } = this.state.conversations.get(id) ?? {}
    const others = new Set([...Object.keys(reads), other ?? this.state.user])
    others.delete(this.state.user)
    const member = (/** @type {string} */ user, read = 0) => ({
      user,
      role: /** @type {const} */ ('member'),
      read,
    })
    return {
      members: [member(this.state.user, read), ...[...others].map((user) => member(user, reads[user]))],
    }
  }

  /** @param {{ conversation: string, seq: number }} message */
  async read({ conversation: id, seq }) {
    const row = this.state.conversations.get(id)
    if (seq <= (row?.read ?? 0) && !row?.marked_unread) return
    const { restores } = this.state
    await this.#change(id, (row) => {
      // The changes of a restore were being written, and `seq` is from before them.
      if (restores !== this.state.restores) return
      readUpTo(row, seq)
      row.unsent = Math.max(seq, row.unsent ?? 0)
      row.unconfirmed = 'waiting'
    })
    if (restores === this.state.restores) await this.#sendRead(id, seq)
  }

  /** A read mark stays in the store until the cluster has answered it. @param {string} id @param {number} seq */
  async #sendRead(id, seq) {
    try {
      await this.#calls.make('read', { conversation: id, seq })
    } catch (error) {
      // The server's mark holds.
      if (this.#running && error !== RESTORED)
        await this.#change(id, (row) => Object.assign(row, { read: 0, review: true }))
      this.#planReview()
      throw error
    } finally {
      if (this.#running && this.state.conversations.get(id)?.unsent === seq)
        await this.#change(id, (row) => {
          if (row.unsent === seq) row.unsent = undefined
        })
    }
  }

  /** A tab on screen calls this each second, since the timers of a hidden one are late. */
  tick() {
    this.#connection?.look()
    if (this.parts.platform.now() >= this.#wakeAt) this.#wake()
  }

  /** The network or the screen is back: does the node still answer? */
  async wake() {
    this.#connection?.request('ping').catch(() => {})
    // Earlier failures say little about the network of now.
    this.#failures = Math.min(this.#failures, this.parts.nodes.length)
    this.#wake()
  }

  /** In the background, connects only while a message or a call waits. It needs no timer, since Android stops those there. */
  adjust() {
    if (this.#isNeeded) return this.#resume()
    if (!this.#connection || this.#connection.why) return
    this.#leave(SUSPENDED)
    this.#tellStatus({ state: 'connecting' })
  }

  get #isNeeded() {
    if (!this.parts.isInBackground() || this.#calls.size) return true
    return [...this.state.outbox.values()].some(({ seq, error }) => !seq && !error)
  }

  // Connections

  /** Serves until `stop`, or until the device is connected elsewhere. */
  async run() {
    for (const { id, unsent } of this.state.conversations.values())
      if (unsent) this.#sendRead(id, unsent).catch(() => {})
    this.#planReview()
    while (this.#running) {
      if (!this.#isNeeded) {
        // Set first: a listener of the status may make a call.
        const resumed = new Promise((resolve) => (this.#resume = () => resolve(undefined)))
        this.#tellStatus({ state: 'connecting' })
        await resumed
        continue
      }
      const node = this.parts.nodes[this.#turn % this.parts.nodes.length]
      const error = await this.#session(node).catch((error) => error)
      if (!this.#running) return
      if (!error) continue
      if (error.code === 'unauthorized') this.parts.tokens.drop()
      else this.#turn += 1
      if (error.code === 'unauthorized' || error.code === 'replaced') await this.parts.refused(error)
      if (!this.#running) return
      this.#tellStatus({ state: 'connecting', error: { code: error.code, message: error.message } })
      await this.#pause(error)
    }
  }

  /** Another tab goes on, or none: what is not answered yet is `closed`. */
  stop() {
    this.#running = false
    this.#reviewer.stop()
    this.purger.use()
    this.#leave()
    this.#calls.close()
    this.#wake()
    this.#resume()
  }

  /** Acknowledges what is stored, and ends the connection. @param {Error} [why] */
  #leave(why) {
    const seq = this.state.position?.after ?? 0
    if (seq > this.#acknowledged) this.#connection?.request('ack', { seq }).catch(() => {})
    this.#opened?.end(why)
  }

  /** One connection, from its opening to its end. Returns why another node is to be tried. @param {string} node */
  async #session(node) {
    const { tokens, state, kind, Socket, platform } = this.parts
    const token = await tokens.get()
    const patience = PATIENCE * 2 ** Math.min(this.#round, 5)
    const connection = await Connection.open(node, Socket, platform, patience, (push) => this.#pushed(push))
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let renewal
    try {
      // A `connect` now would replace the client that follows this one.
      if (!this.#running) return
      connection.pulse.extra = this.#opened?.pulse.extra ?? 0
      this.#opened = connection
      const position = state.position
      const answer = await connection.request('connect', {
        token,
        device: { id: state.device, kind },
        count: true,
        // A new device begins at the end of the queue, and must hear first where that is.
        ...(position
          ? { after: position.after, mark: position.mark, applied: position.applied }
          : { window: 0 }),
      })
      connection.pulse.connected(platform.now())
      tokens.ahead_ms = answer.server_time_ms - Date.now()
      if (!this.#running) return
      if (!position || position.emptied || !answer.resumed) return await this.#begin(connection, answer)
      // A restore may have taken a read mark. The node reports none if the backup has this device's position.
      for (const row of [...state.conversations.values()].filter(isUnconfirmed))
        this.#change(row.id, (row) => {
          if (isUnconfirmed(row)) Object.assign(row, { unconfirmed: 'overdue', review: true })
        }).then(
          () => this.#planReview(),
          (error) => connection.end(error),
        )

      this.#connection = connection
      this.#watches = new Watches(connection, this.parts.tell)
      this.#tail = answer.tail
      connection.isSettled = () => !this.#taking && (state.position?.after ?? 0) >= answer.tail
      this.#acknowledged = Math.min(answer.cursor, position.after)
      const renew = async () => {
        const fresh = await tokens.get().catch(() => token)
        if (fresh !== token) connection.end(RENEWED)
        else renewal = setTimeout(renew, 5_000)
      }
      if (tokens.due() < 2 ** 31) renewal = setTimeout(renew, Math.max(1_000, tokens.due()))
      this.#tellStatus({ state: 'online', node: answer.node, address: node })
      this.#calls.use(connection)
      this.#sent = [...state.outbox.values()].flatMap(({ seq, place }) => (seq ? place : []))
      this.#acknowledge(connection)
      this.#take()
      this.adjust()
      await connection.ended
    } finally {
      clearTimeout(renewal)
      clearTimeout(this.#ackTimer)
      this.#ackTimer = undefined
      this.#connection = this.#watches = undefined
      this.#calls.use()
      this.outbox.use()
      this.purger.use()
      connection.end()
      this.#inbox = []
      await this.#taking
      this.#planReview()
      if (connection.answered > 1) this.#failures = 0
    }
    return connection.why === RENEWED || connection.why === SUSPENDED ? undefined : connection.why
  }

  /** How often all nodes were tried in vain. */
  get #round() {
    return Math.floor(this.#failures / this.parts.nodes.length)
  }

  /** Waits before the next attempt, not for long while there are nodes that were not tried. @param {RoostError} error */
  async #pause({ code, retry_after_ms }) {
    const round = this.#round
    this.#failures += 1
    // Another node does not help against full storage.
    const wait = round || code === 'storage' ? pause(round, retry_after_ms) : 200 * Math.random()
    this.#wakeAt = this.parts.platform.now() + wait
    await new Promise((resolve) => {
      const timer = setTimeout(resolve, wait)
      this.#wake = () => {
        clearTimeout(timer)
        resolve(undefined)
      }
    })
    this.#wake = () => {}
  }

  /** @param {Status} status */
  #tellStatus(status) {
    this.status = status
    this.parts.tell({ status })
  }

  // The queue

  /** @param {any} push */
  #pushed(push) {
    if (push.profile) {
      const { user, profile } = push.profile
      this.#watches?.pushed.add(user)
      return this.parts.tell({ profiles: [[user, profile]] })
    }
    if (!push.items) return this.parts.tell(push)
    this.#inbox.push(push.items)
    this.#take()
  }

  /** Takes over what was pushed, in one transaction for all that waits, and then reviews what needs it. */
  #take() {
    const connection = this.#connection
    if (!connection || this.#taking) return
    const all = async () => {
      do {
        await this.#takeOver(connection, this.#inbox.splice(0))
        await this.#caughtUp(connection)
      } while (this.#inbox.length)
    }
    this.#taking = all()
      .catch((error) => connection.end(error))
      .finally(() => {
        this.#taking = undefined
        if (this.#inbox.length && !connection.why) this.#take()
        else this.#planReview()
      })
  }

  /** @param {Connection} connection @param {{ items: Item[], applied: number, mark?: string }[]} pushes */
  async #takeOver(connection, pushes) {
    let after = this.state.position?.after ?? 0
    const items = pushes.flatMap((push) => push.items).filter(({ seq }) => seq > after)
    if (!items.length) return
    for (const { seq, count = 1 } of items) {
      if (seq - count > after) throw lost('the node skipped an item')
      after = seq
    }
    const { applied, mark } = pushes[pushes.length - 1]
    if (items.some((item) => isSkipped(item) && !item.conversation))
      await this.#begin(connection, { cursor: after, head: 1, mark, applied })
    else for (const run of runs(items, this.state.user)) await this.#takeRun(connection, run, mark, applied)
    this.#acknowledge(connection)
  }

  /** @param {Connection} connection @param {Item[]} items @param {string | undefined} mark @param {number} applied */
  async #takeRun(connection, items, mark, applied) {
    const { state, parts } = this
    const { found, listed } = await lookups.find(connection, items, state, this.#absent)
    const shown = await lookups.shown(connection, items, state.user)
    await parts.commit(async () => {
      const expired = items.some(({ kind }) => kind === 'expired')
      if (expired || items.some(({ kind, message }) => kind === 'recall' && message?.sender === state.user))
        this.outbox.passed += 1
      const taken = takeOver(state, items, found, await this.#reacted(items), shown)
      const changes = await lookups.withStored(
        taken,
        shown,
        state.conversations,
        parts.page,
        this.#reviewer.now,
      )
      const conversations = ranked(listed, changes.conversations ?? [], state.conversations)
      const review = expired || state.position?.review || isRankedBy(state.conversations.values(), items)
      return {
        ...changes,
        conversations,
        position: { ...state.position, after: items[items.length - 1].seq, mark, applied, review },
      }
    })
    for (const { kind, conversation: id } of items)
      if (kind === 'recall' && id) this.#findLast(id).catch(() => {})
  }

  /** What is stored of the messages that items tell reactions to. @param {Item[]} items */
  async #reacted(items) {
    const found = []
    for (const { conversation = '', reaction } of items) {
      if (!reaction) continue
      const [message] = await this.parts.page(conversation, reaction.seq + 1, 1)
      if (message?.seq === reaction.seq) found.push(message)
    }
    return found
  }

  /** Once the queue has told all that happened before this connection, the outbox is sent. @param {Connection} connection */
  async #caughtUp(connection) {
    if (connection !== this.#connection || (this.state.position?.after ?? 0) < this.#tail) return
    // What the queue did not bring back was recalled or has expired.
    const settled = this.#sent.splice(0).filter((place) => this.state.outbox.has(place))
    if (settled.length) await this.parts.commit(() => ({ settled }))
    if (connection === this.#connection) this.outbox.use(connection)
    if (!connection.why) this.purger.use(() => this.#time(connection))
    await this.#reviewer.review(connection)
  }

  /** A node's time, once the items before it are stored: they may extend a retention. @param {Connection} connection @returns {Promise<number>} */
  async #time(connection) {
    const { server_time_ms } = await connection.request('ping')
    this.parts.tokens.ahead_ms = server_time_ms - Date.now()
    await this.#taking
    if (connection.why) throw connection.why
    return server_time_ms
  }

  #planReview() {
    if (!this.#running) return
    const isCaughtUp = Boolean(this.#connection) && (this.state.position?.after ?? 0) >= this.#tail
    this.#reviewer.plan(isCaughtUp, () => (this.#connection ? this.#take() : this.#planReview()))
  }

  /** @param {Connection} connection */
  #acknowledge(connection) {
    const seq = this.state.position?.after ?? 0
    if (seq <= this.#acknowledged) return
    // A device that has acknowledged nothing counts as new when it comes back.
    if (this.#acknowledged && seq - this.#acknowledged < ACK_ITEMS) {
      this.#ackTimer ??= setTimeout(() => this.#acknowledgeNow(connection), ACK_MS)
    } else this.#acknowledgeNow(connection)
  }

  /** @param {Connection} connection */
  #acknowledgeNow(connection) {
    clearTimeout(this.#ackTimer)
    this.#ackTimer = undefined
    const seq = this.state.position?.after ?? 0
    this.#acknowledged = seq
    connection.request('ack', { seq }).catch(() => {})
  }

  // Conversations

  /**
   * Begins anew from what the nodes say now: on a new device, and where the queue doesn't go on.
   * Messages are read again when somebody looks at them.
   * @param {Connection} connection
   * @param {{ head: number, tail?: number, cursor: number, mark?: string, applied?: number, restored?: boolean }} answer
   */
  async #begin(connection, { head, tail = 0, cursor, mark, applied, restored }) {
    const { state, parts } = this
    const listed = await lookups.all(connection, state.user)
    // A restored cluster gives the ids of the groups that it lost to new ones.
    const isOther = (/** @type {Conversation} */ { id, kind, name, version }) => {
      const known = state.conversations.get(id)
      return known && (known.kind !== kind || (!known.version && !version && known.name !== name))
    }
    const others = new Set(restored ? listed.filter(isOther).map(({ id }) => id) : [])
    const load = (/** @type {Conversation} */ row) => {
      const known = others.has(row.id) ? undefined : state.conversations.get(row.id)
      return lookups.beginning(connection, row, known, parts.page, this.#reviewer.now)
    }
    /** @type {import('./types.js').Message[][]} */
    const loaded = []
    for (let at = 0; at < listed.length; at += lookups.AT_A_TIME)
      loaded.push(...(await Promise.all(listed.slice(at, at + lookups.AT_A_TIME).map(load))))
    const settled = await this.outbox.stored(connection, listed)
    const after = cursor && cursor >= head - 1 ? cursor : tail
    await parts.commit(() => {
      /** @type {import('./types.js').Outgoing[]} */
      const outbox = []
      for (const entry of state.outbox.values())
        if (restored && isUnsafe(entry, [...others]) && !settled.includes(entry.place))
          outbox.push({ ...entry, ...AFTER_RESTORE })
      for (const [at, row] of listed.entries()) {
        // One without a message has the time of the one above it.
        row.active_ms ||= listed[at - 1]?.active_ms ?? Date.now()
        row.unsent = restored ? undefined : state.conversations.get(row.id)?.unsent
        if (row.unsent) readUpTo(Object.assign(row, { unconfirmed: 'waiting' }), row.unsent)
      }
      const [conversations, messages] = [ranked(listed, listed), loaded.flat()]
      const position = { ...state.position, after, mark, applied, review: undefined, emptied: undefined }
      if (restored) Object.assign(position, { restores: state.restores + 1, reused: [...others] })
      return { reset: true, position, conversations, messages, outbox, settled }
    })
    this.#absent.clear()
    // Not earlier: until now the screen showed the messages from before.
    if (restored) this.#calls.dropPlaced(RESTORED, others)
  }

  /** The newest message of a conversation, after that was taken back. @param {string} id */
  async #findLast(id) {
    for (;;) {
      const row = this.state.conversations.get(id)
      if (!row || row.last) return
      const [last] = await this.parts.page(id, Infinity, 1)
      if (last?.seq >= row.from || row.from <= 1) {
        return this.#change(id, (row) => {
          row.last ??= last ?? null
        })
      }
      await this.older({ conversation: id, limit: 20 })
    }
  }

  /** @param {string} id @param {(row: Conversation) => void} change of a copy */
  #change(id, change) {
    return this.parts.commit(() => {
      const row = this.state.conversations.get(id)
      if (!row) return {}
      const changed = { ...row }
      change(changed)
      return { conversations: [changed] }
    })
  }
}
