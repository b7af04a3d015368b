// A device's connection: finds a node, and applies the user's queue from it.
//
// Only the tab that leads runs it. All that it learns goes through `commit`, which writes it in one
// transaction and tells every tab.

import { pause, sleep } from './backoff.js'
import { Evictor, withSizes } from './cache.js'
import { Calls } from './calls.js'
import { Dialer } from './connection.js'
import { closed, lost, RESTORED } from './errors.js'
import { isSkipped, keptTo, readBy, readUpTo, runs } from './items.js'
import * as lookups from './lookups.js'
import { Marks } from './marks.js'
import { Names, usersOf, withSenders } from './names.js'
import { Outbox } from './outbox.js'
import { PATIENCE } from './pulse.js'
import { Purger } from './purger.js'
import { reclaimCleared } from './reclaim.js'
import { isUnconfirmed } from './review.js'
import { Reviewer } from './reviewer.js'
import { keepRefused, SitePoller } from './site.js'
import { hasNewOwner, loginOf, replayPage, takeSnapshot } from './snapshot.js'
import { Watches } from './watches.js'

/**
 * @typedef {import('./connection.js').Connection} Connection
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
/** Time for the screen's requests, and for tabs to report their listeners, before skipped items are replayed. */
const REPLAY_DELAY_MS = 1_000
/** An attempt to connect gets this long, however often the network changes. */
const MIN_ATTEMPT_MS = 500
/** How late an abandoned `connect` may arrive. */
const STRAY_MS = 60_000
/** Ends a connection that is replaced at once, at the same node. */
const RENEWED = lost('the connection is replaced')
/** Ends a connection in the background that has no work. */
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
  #marks = new Marks()
  /** The last commit. @type {Promise<unknown> | undefined} */
  #committing
  /** Whether the node takes the connection for one in the background. */
  #isDeclaredHidden = false
  #isFetchingNames = false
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
  /** The last item that was applied in the foreground. Acknowledging a later one would cancel its notification. */
  #noticed = 0
  /** This connection's starting position, and how many items a node pushes beyond that or the last `ack`. */
  #flow = { start: 0, window: Infinity }
  /** Running calls of `sync`. */
  #jobs = 0
  /** Whether a tab needs every item. */
  hasListeners = false
  #mayReplay = false
  #isDamaged = false
  /** When each `connect` without a response was given up. It may still arrive, and replace its successor. @type {number[]} */
  #strays = []
  /** Ends the attempt to get a token and open a socket. */
  #abandon = () => this.#dialer.cancel()
  #dialer
  names = new Names()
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
   * @param {import('./backoff.js').Effort} parts.effort
   * @param {() => boolean} parts.isHidden whether the user sees none of the device's pages, or it is in the background
   * @param {() => number} parts.committed the last item whose effect is in the store
   * @param {import('./log.js').Log} parts.log
   * @param {number} parts.limit of the cache, in bytes
   * @param {number} parts.maxBacklog
   * @param {import('./logouts.js').Logouts} parts.logouts
   * @param {(file: import('./types.js').Attachment, client_id: string | undefined, signal: AbortSignal, onError: (error?: RoostError) => void) => Promise<import('./types.js').Attachment>} parts.upload
   * @param {import('./types.js').Store['page']} parts.page
   * @param {(change: () => Changes | Promise<Changes>) => Promise<void>} parts.commit calls `change` when its turn has come
   * @param {(entry: Parameters<import('./intake.js').Intake['enqueue']>[0]) => Promise<unknown>} parts.enqueue adds to the outbox
   * @param {(notice: object) => void} parts.tell what is not stored, such as typing and the status
   * @param {(error: RoostError) => Promise<void>} parts.refused the device is connected elsewhere, or its
   *   only token is not taken: stops this, unless trying again makes sense
   */
  constructor(parts) {
    const { state, commit } = parts
    parts.commit = (change) => {
      const committed = commit(async () => {
        const changes = withSenders(withSizes(this.#marks.stamp(await change(), state), state.conversations))
        return { ...changes, conversations: changes.conversations?.map(this.names.named) }
      })
      this.#committing = committed.then(this.#fetchNames, () => {})
      return committed
    }
    this.parts = parts
    this.state = state
    this.#dialer = new Dialer(
      parts,
      (push) => this.#pushed(push),
      () => this.#wake(),
    )
    this.outbox = new Outbox(parts)
    this.#reviewer = new Reviewer(parts)
    this.purger = new Purger(parts)
    this.evictor = new Evictor(parts)
    this.sitePoller = new SitePoller(parts)
  }

  // What tabs ask for

  /** @param {{ operation: string, fields: object, once?: boolean }} request with `once`, it is neither kept nor repeated */
  async call({ operation, fields, once }) {
    if (once)
      return this.#connection?.request(operation, fields) ?? Promise.reject(lost('there is no connection'))
    this.parts.effort.renew()
    const answer = await this.#calls.make(operation, fields)
    // The user may answer a message of this page, which is not stored, and may be ahead of the queue.
    if (operation === 'history' && this.#marks.isAhead(this.state))
      this.parts.commit(() => ({})).catch(() => {})
    return answer
  }

  /** Tells all tabs these users' profiles, and their changes while this connection lasts. @param {string[]} users */
  async watch(users) {
    await this.#watches?.add(users)
  }

  /** Passes profiles to all tabs, and stores those that the list shows. @param {import('./watches.js').Notice} notice */
  #showProfiles = (notice) => {
    const users = this.names.learn(notice.profiles ?? [])
    const outdated = () =>
      [...this.state.conversations.values()].filter((row) => usersOf(row).some((user) => users.has(user)))
    if (users.size && outdated().length)
      this.parts.commit(() => ({ conversations: outdated() })).catch(() => {})
    this.parts.tell(notice)
  }

  /** Asks once for the profiles that rows lack. */
  #fetchNames = () => {
    const [connection, { missing }] = [this.#connection, this.names]
    if (!connection || connection.why || !missing.size || this.#isFetchingNames) return
    this.#isFetchingNames = true
    const users = [...missing]
    lookups.fetchProfiles(connection, users).then((found) => {
      this.#isFetchingNames = false
      // A watch may have been faster, and is newer.
      const profiles = found.filter(([user]) => missing.has(user))
      if (profiles.length) this.#showProfiles({ profiles })
      // Those that a node refuses are asked for again when their row changes.
      if (!connection.why) for (const user of users) missing.delete(user)
      this.#fetchNames()
    })
  }

  /** Catches up and sends what waits now, also in the background. Resolves with whether it finished in time. @param {number} timeout_ms */
  async sync(timeout_ms, awaitsOutbox = true) {
    const { state, parts } = this
    const deadline = parts.platform.now() + timeout_ms
    const places = awaitsOutbox ? [...state.outbox.keys()] : []
    /** @type {{ connection?: Connection, tail: number }} */
    let goal = { tail: Infinity }
    /** The rows that have not been current since the goal was reached. @type {string[] | undefined} */
    let stale
    this.#jobs += 1
    this.adjust()
    if (!this.#connection) this.wake()
    try {
      for (; parts.platform.now() < deadline; await sleep(25)) {
        if (!this.#running) throw closed()
        const connection = this.#connection
        if (connection && connection !== goal.connection) {
          /** @type {typeof goal} */
          const asked = { connection, tail: Infinity }
          goal = asked
          lookups.queueTail(connection, true).then(
            (tail) => (asked.tail = tail),
            (error) => sleep(pause(2, error.retry_after_ms)).then(() => (asked.connection = undefined)),
          )
        }
        const { after = 0, replay = after, review } = state.position ?? {}
        if (!connection || replay < goal.tail || review) continue
        stale = (stale ?? [...state.timed].map(({ id }) => id)).filter((id) => {
          const row = state.conversations.get(id)
          return row?.review || row?.unsent
        })
        const isSent = places.every((place) => !state.outbox.has(place) || state.outbox.get(place)?.error)
        if (stale.length || !isSent || this.names.missing.size) continue
        await this.#committing
        return true
      }
      return false
    } finally {
      this.#jobs -= 1
      this.adjust()
    }
  }

  /** Reads the conversations again, since the store has lost messages. */
  repair() {
    this.#isDamaged = true
    this.#connection?.end(RENEWED)
  }

  /** Fetches the messages before those that are stored. @param {{ conversation: string, limit: number }} page */
  async older({ conversation: id, limit }) {
    const before = this.state.conversations.get(id)?.from ?? 0
    // The tab that asks may have loaded the row with a higher `from`.
    if (before <= 1) return this.#change(id, () => {})
    this.parts.effort.renew()
    const answer = await this.#calls.make('history', { conversation: id, before, limit })
    const { messages, from } = lookups.toPage(id, answer)
    await this.parts.commit(async () => {
      const row = this.state.conversations.get(id)
      // Another page, a new beginning, or items that may change this page were faster.
      if (row?.from !== before || answer.applied < (this.state.position?.applied ?? 0)) return {}
      // Stored messages below `from` may have missed their recall.
      const present = new Set(messages.map(({ seq }) => seq))
      const recalled = (await this.parts.page(id, before, before - from))
        .filter(({ seq }) => seq >= from && seq > keptTo(row) && !present.has(seq))
        .map(({ seq }) => ({ conversation: id, seq }))
      return { conversations: [{ ...row, from }], messages, recalled }
    })
  }

  /** Who belongs to a conversation; all of them, and how far each has read. @param {string} id @returns {Promise<Member[]>} */
  async members(id) {
    this.parts.effort.renew()
    /** @type {Member[]} */
    const members = []
    for (let after; ;) {
      /** @type {{ members: Member[], more?: boolean, next?: string }} */
      const page = await this.#calls.make('members', { conversation: id, after, limit: 500 })
      members.push(...page.members)
      if (!page.more) break
      after = page.next
    }
    const others = members.filter(({ user }) => user !== this.state.user)
    await this.#change(id, (row) => {
      row.member_count = members.length
      if (members.length > READS_TOLD) return
      // A bot that wrote without being a member never reads.
      row.reads = Object.fromEntries(others.map(({ user }) => [user, row.reads[user] ?? 0]))
      readBy(row, Object.fromEntries(others.map(({ user, read }) => [user, read])))
    })
    return members
  }

  /** @param {{ conversation: string, seq: number, lazy?: boolean }} message */
  async read({ conversation: id, seq, lazy }) {
    const row = this.state.conversations.get(id)
    if (seq <= (row?.read ?? 0) && !row?.marked_unread) return
    const { restores } = this.state
    this.parts.effort.renew()
    await this.#change(id, (row) => {
      // The changes of a restore were being written, and `seq` is from before them.
      if (restores !== this.state.restores) return
      readUpTo(row, seq)
      row.unsent = Math.max(seq, row.unsent ?? 0)
      row.unconfirmed = 'waiting'
    })
    if (restores === this.state.restores) await this.#sendRead(id, seq, lazy)
  }

  /** A read mark stays in the store until the cluster has answered it. @param {string} id @param {number} seq @param {boolean} [lazy] */
  async #sendRead(id, seq, lazy) {
    try {
      await this.#calls.make('read', { conversation: id, seq, lazy })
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

  /** The network or the screen is back: connects at once, unless the connection still works. */
  async wake() {
    this.#abandon()
    this.#opened?.probe(RENEWED)
    if (this.#connection) this.#acknowledge(this.#connection)
    // Earlier failures say little about the network of now.
    this.#failures = Math.min(this.#failures, this.parts.nodes.length)
    this.#wake()
  }

  /** In the background, connects only while a message or a call waits. It needs no timer, since Android stops those there. */
  adjust() {
    const [isHidden, connection] = [this.parts.isHidden(), this.#connection]
    if (!isHidden) this.#noticed = this.state.position?.after ?? 0
    if (connection && isHidden !== this.#isDeclaredHidden) {
      this.#isDeclaredHidden = isHidden
      connection.request('ping', { background: isHidden }).catch((error) => connection.end(error))
    }
    if (connection) this.#acknowledge(connection)
    this.sitePoller.plan()
    if (this.#isNeeded) return this.#resume()
    if (!this.#connection || this.#connection.why) return
    this.#leave(SUSPENDED)
    this.#tellStatus({ state: 'connecting' })
  }

  get #isNeeded() {
    const { isInBackground, isSpent } = this.parts.effort
    if (!isInBackground || this.#jobs) return true
    if (isSpent) return false
    return this.#calls.size > 0 || this.state.lanes.waiting > 0
  }

  // Connections

  /** Serves until `stop`, or until the device is connected elsewhere. */
  async run() {
    for (const { profiles = [] } of this.state.conversations.values()) this.names.learn(profiles)
    for (const row of this.state.conversations.values()) this.names.named(row)
    for (const { id, unsent } of this.state.conversations.values())
      if (unsent) this.#sendRead(id, unsent).catch(() => {})
    this.#planReview()
    while (this.#running) {
      if (!this.#isNeeded) {
        this.#dialer.cancel()
        // Set first: a listener of the status may make a call.
        const resumed = new Promise((resolve) => (this.#resume = () => resolve(undefined)))
        this.#tellStatus({ state: 'connecting' })
        await resumed
        continue
      }
      const error = await this.#session().catch((error) => error)
      if (!this.#running) return
      if (!error) continue
      this.#strays = this.#strays.filter((at) => this.parts.platform.now() < at + STRAY_MS)
      if (error.code === 'replaced' && this.#strays.shift() !== undefined) continue
      if (error.code === 'unauthorized') this.parts.tokens.drop()
      else this.#turn += 1
      if (error.code === 'unauthorized' || error.code === 'replaced') await this.parts.refused(error)
      if (!this.#running) return
      const { code, message, reason } = error
      this.#tellStatus({ state: 'connecting', error: { code, message, ...(reason && { reason }) } })
      await this.#pause(error)
    }
  }

  /** Another tab goes on, or none: what is not answered yet is `closed`. */
  stop() {
    this.#running = false
    this.#abandon()
    this.#dialer.cancel()
    this.#reviewer.stop()
    this.purger.use()
    this.sitePoller.use()
    this.#leave()
    this.#calls.close()
    this.#wake()
    this.#resume()
  }

  /** Acknowledges what is stored, and ends the connection. @param {Error} [why] */
  #leave(why) {
    const seq = this.#acknowledgeable
    if (seq > this.#acknowledged) this.#connection?.request('ack', { seq }).catch(() => {})
    this.#opened?.end(why)
  }

  /** Gets a token and opens a socket; nothing if the network changes meanwhile. */
  async #dial() {
    const { tokens, nodes, platform } = this.parts
    const [began, patience] = [platform.now(), PATIENCE * 2 ** Math.min(this.#round, 5)]
    let isAbandoned = false
    const abandoned = new Promise((resolve) => {
      this.#abandon = () => void setTimeout(resolve, Math.max(0, began + MIN_ATTEMPT_MS - platform.now()))
    }).then(() => {
      isAbandoned = true
    })
    try {
      const token = await Promise.race([tokens.get(), abandoned])
      if (!token || !this.#running) return this.#dialer.cancel()
      const opened = await this.#dialer.dial(nodes[this.#turn % nodes.length], patience, abandoned)
      if (!opened) return
      this.#turn = nodes.indexOf(opened.node)
      return { token, ...opened }
    } catch (error) {
      if (!isAbandoned) throw error
    } finally {
      this.#abandon = () => this.#dialer.cancel()
    }
  }

  /** One connection, from its opening to its end. Returns why another node is to be tried. */
  async #session() {
    const { tokens, state, kind, platform, maxBacklog, logouts } = this.parts
    const dialled = await this.#dial()
    if (!dialled) return
    const { token, node, connection } = dialled
    /** @type {(ReturnType<typeof setTimeout> | undefined)[]} */
    let [renewal, replaying] = []
    try {
      // The marks of what the last connection has read.
      await this.#committing
      // A `connect` now would replace the client that follows this one.
      if (!this.#running) return
      connection.pulse.extra = this.#opened?.pulse.extra ?? 0
      this.#opened = connection
      Object.assign(connection, { onMark: this.#marks.read, log: this.parts.log })
      this.#isDeclaredHidden = this.parts.isHidden()
      const position = state.position
      const { after, mark, cache_mark, applied } = position ?? {}
      const connected = connection
        .request('connect', {
          token,
          device: { id: state.device, kind },
          count: true,
          logout_key: true,
          max_backlog: maxBacklog < 2 ** 31 ? maxBacklog : undefined,
          changes: true,
          background: this.#isDeclaredHidden || undefined,
          ...{ after, mark, cache_mark, applied },
          ...((!position || (position.emptied && !position.skips)) && { window: 0 }),
        })
        .catch((error) => {
          if (error.code === 'lost') this.#strays.push(platform.now())
          throw error
        })
      // A new device needs the list whatever the response is, so it saves a round trip. A refusal costs only that.
      const listed = position ? undefined : lookups.fetchListPage(connection).catch(() => undefined)
      const answer = await connected
      connection.pulse.connected(platform.now())
      this.#marks.connected(state.position, answer)
      tokens.ahead_ms = answer.server_time_ms - Date.now()
      answer.firstPage = await listed
      // It may have arrived before `connected` above, which drops the marks that were read.
      if (answer.firstPage) this.#marks.read(answer.firstPage)
      if (!this.#running) return
      await logouts.reclaim(() => connection.request('set_push', { token: null }))
      logouts.flush()
      const { limits: { window = Infinity } = {} } = answer
      const isSameOwner = !hasNewOwner(state, answer)
      if (this.status.error?.code === 'storage' && isSameOwner && !answer.restored) {
        this.#calls.use(connection, 'arrange')
        await reclaimCleared(this.parts, connection)
        this.#calls.use()
      }
      const isUsable = position && !position.emptied && !this.#isDamaged && answer.resumed && isSameOwner
      if (!isUsable || !window)
        return await this.#begin(connection, this.#isDamaged ? { ...answer, changes: undefined } : answer)
      const login = loginOf(state, answer)
      if (login && (login.logout_key !== position.logout_key || login.owner_since !== position.owner_since))
        await this.parts.commit(() => ({ position: { ...position, ...login } }))
      if (connection.why) throw connection.why
      this.#flow = { start: position.after, window }
      this.#mayReplay = false
      replaying = setTimeout(() => {
        this.#mayReplay = true
        if (this.#isReplayDue) this.#take()
      }, REPLAY_DELAY_MS)
      // A restore may have taken a read mark. The node reports none if the backup has this device's position.
      for (const row of [...state.conversations.values()].filter(isUnconfirmed))
        this.#change(row.id, (row) => {
          if (isUnconfirmed(row)) Object.assign(row, { unconfirmed: 'overdue', review: true })
        }).then(
          () => this.#planReview(),
          (error) => connection.end(error),
        )

      this.#connection = connection
      this.#watches = new Watches(connection, this.#showProfiles)
      this.#tail = answer.tail
      connection.isSettled = () => !this.#taking && (state.position?.after ?? 0) >= answer.tail
      this.#acknowledged = Math.min(answer.cursor, position.after)
      const renew = async () => {
        const fresh = await tokens.get().catch(() => token)
        if (fresh !== token) connection.end(RENEWED)
        else renewal = setTimeout(renew, 5_000)
      }
      if (tokens.due() < 2 ** 31) renewal = setTimeout(renew, Math.max(1_000, tokens.due()))
      this.sitePoller.use(connection, answer)
      this.#tellStatus({ state: 'online', node: answer.node, address: node })
      this.#calls.use(connection)
      this.#sent = [...state.outbox.values()].flatMap(({ seq, place }) => (seq ? place : []))
      this.adjust()
      this.#fetchNames()
      this.#take()
      await connection.ended
    } catch (error) {
      if (connection.why !== RENEWED) throw error
    } finally {
      clearTimeout(replaying)
      clearTimeout(renewal)
      clearTimeout(this.#ackTimer)
      this.#ackTimer = undefined
      this.#connection = this.#watches = undefined
      this.#calls.use()
      this.outbox.use()
      this.purger.use()
      this.sitePoller.use()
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
    if (this.#dialer.hasOpened) return
    // Another node does not help against full storage.
    const wait =
      round || code === 'storage' || retry_after_ms ? pause(round, retry_after_ms) : 200 * Math.random()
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
      return this.#showProfiles({ profiles: [[user, profile]] })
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
        if (!this.#isReplayDue) continue
        await replayPage(this.parts, connection, this.hasListeners)
        this.#acknowledge(connection)
      } while (this.#inbox.length)
    }
    this.#taking = all()
      .catch((error) => connection.end(error))
      .finally(() => {
        this.#taking = undefined
        if ((this.#inbox.length || this.#isReplayDue) && !connection.why) this.#take()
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
    // In the background and in memory nothing is acknowledged, so only a new connection opens the window again.
    const { start, window } = this.#flow
    const isHeld = this.parts.isHidden() || this.parts.committed() < after
    if (isHeld && after >= Math.max(start, this.#acknowledged) + window) connection.end(RENEWED)
  }

  /** @param {Connection} connection @param {Item[]} items @param {string | undefined} mark @param {number} applied */
  async #takeRun(connection, items, mark, applied) {
    const { state, parts } = this
    const missing = await lookups.fetchMissing(connection, items, state, this.#absent)
    const sources = { state, page: parts.page, now: () => this.#reviewer.now }
    const transaction = await lookups.transactionFor(sources, connection, items, missing, { mark, applied })
    await keepRefused(parts, items)
    const mayHide = (/** @type {Item} */ { kind, message }) =>
      kind === 'expired' || (kind === 'recall' && message?.sender === state.user)
    await parts.commit(() => {
      if (items.some(mayHide)) this.outbox.passed += 1
      return transaction()
    })
    for (const { kind, conversation: id } of items)
      if (kind === 'recall' && id) this.#findLast(id).catch(() => {})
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
    await this.evictor.run()
  }

  get #isReplayDue() {
    // The window may fill before the tail is reached, and only the replay lets acknowledgements pass.
    return this.#mayReplay && this.state.position?.replay !== undefined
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

  get #acknowledgeable() {
    const { after = 0, replay = after } = this.state.position ?? {}
    return Math.min(replay, this.#noticed, this.parts.committed())
  }

  /** @param {Connection} connection */
  #acknowledge(connection) {
    const seq = this.#acknowledgeable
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
    const seq = this.#acknowledgeable
    if (seq <= this.#acknowledged) return
    const lazy = this.#acknowledged > 0
    this.#acknowledged = seq
    connection.request('ack', { seq, lazy }).catch(() => {})
  }

  // Conversations

  /** @param {Connection} connection @param {import('./snapshot.js').Start} start */
  async #begin(connection, start) {
    if (start.restored || hasNewOwner(this.state, start)) this.#noticed = 0
    const { reused, refusal } = await takeSnapshot(this, connection, start, () =>
      this.#calls.use(connection, 'history'),
    )
    this.#isDamaged = false
    this.#absent.clear()
    // Not earlier: until now the screen showed the messages from before.
    if (refusal) this.#calls.dropPlaced(refusal, reused)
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
