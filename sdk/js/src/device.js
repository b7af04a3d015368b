// What this tab shares with the others: the store, one connection, and the notification of each change.

import { withFileRefs } from './attachments.js'
import { Effort, pause, sleep } from './backoff.js'
import { closed, LOGGED_OUT, lost } from './errors.js'
import { Http } from './http.js'
import { Intake } from './intake.js'
import { Leader } from './leader.js'
import { Log } from './log.js'
import { Logouts } from './logouts.js'
import { web } from './platform.js'
import { Previews } from './previews.js'
import { State } from './state.js'
import { Storage, unlessRefusal } from './storage.js'
import { MemoryStore } from './store.js'
import { sharedName, Tabs } from './tabs.js'
import { claims, Tokens, userOf } from './token.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {import('./types.js').Store} Store
 * @typedef {import('./types.js').Stored} Stored
 * @typedef {object} Hearer
 * @property {(changes: Changes) => void} changed something was written: merges it into the state
 * @property {(notice: any) => void} noticed what is not stored, such as typing and the status
 */

/** How long other tabs wait for the one that logs out, before they finish its logout. */
const LOGOUT_MS = 6_000

export class Device {
  state = new State()
  log = new Log()
  intake = new Intake(this, (changes) => this.#tell(changes))
  #storage = new Storage(new MemoryStore(), this.state, this.log)
  /** Whether the platform has no store, so that memory stands for one. */
  #isInMemory = false
  #isDurable = true
  /** @type {Tabs | undefined} */
  #tabs
  /** @type {Leader | undefined} */
  #leader
  /** What other tabs told, and what is read, in order. @type {Promise<unknown>} */
  #hearing = Promise.resolve()
  isEnded = false
  #isLoggingOut = false
  /** Settles when `close` has closed the store. @type {Promise<unknown> | undefined} */
  #closing
  isOnline = false
  #isHidden = false
  /** The last `set_push`, which a device that gets its store late must repeat. @type {object | undefined} */
  #push
  #unwatch
  /** Ends the wait for the next attempt to get the first token. */
  #retry = () => {}

  /** @param {import('./roost.js').Options} options @param {Hearer} hearer */
  constructor(options, hearer) {
    this.options = options
    this.hearer = hearer
    /** @type {import('./platform.js').Platform} */
    this.platform = { ...web, ...options.platform }
    /** Addresses of the cluster's nodes. */
    this.nodes = options.nodes ?? [globalThis.location?.host]
    for (const node of this.nodes) this.platform.base(node)
    for (const name of /** @type {const} */ (['storageLimit', 'maxBacklog']))
      if (!((options[name] ?? 1) >= 1)) throw new TypeError(`\`${name}\` must be a positive number`)
    if (!((options.mediaLimit ?? 0) >= 0)) throw new TypeError('`mediaLimit` must be a number of bytes')
    this.tokens = new Tokens(options.token, this.platform)
    this.effort = new Effort(this.platform.now)
    /** @type {Http} */
    this.http = new Http(this)
    /** @type {Previews} */
    this.previews = new Previews(this)
    this.logouts = new Logouts(this.platform, this.nodes, options.fetch)
    /** Settles when what is stored is in `state`. */
    this.ready = this.#open()
    this.ready.catch((error) => this.#end(error))
    this.#unwatch = this.platform.watch((isInBackground, isHidden) => this.#moved(isInBackground, isHidden))
  }

  get leads() {
    return Boolean(this.#tabs?.leads)
  }

  get isFailing() {
    return this.#storage.isFailing
  }

  /**
   * Has the tab that leads do something.
   * @param {'backlog' | 'call' | 'listen' | 'media' | 'members' | 'older' | 'read' | 'receive' | 'sync' | 'wake' | 'watch'} what see `Leader.serve`
   * @param {unknown} [input]
   * @returns {Promise<any>}
   */
  async ask(what, input) {
    await this.ready
    if (!this.#tabs || this.isEnded) throw closed()
    return this.#tabs.ask(what, input)
  }

  /** Makes a request until a node answers it. @param {string} operation @param {object} fields @returns {Promise<any>} */
  request(operation, fields) {
    if (operation === 'set_push') this.#push = fields
    return this.ask('call', { operation, fields })
  }

  /**
   * Makes a request now or never: it fails with `lost` without a connection, and is not repeated.
   * @param {string} operation
   * @param {object} fields
   * @returns {Promise<any>}
   */
  once(operation, fields) {
    if (!this.isOnline && !this.isEnded) return Promise.reject(lost('there is no connection'))
    return this.ask('call', { operation, fields, once: true })
  }

  /** Tells all tabs, this one too, something that is not stored. @param {object} notice */
  notify(notice) {
    this.#tabs?.tell({ notice })
    this.#noticed(notice)
  }

  /** @param {{ status?: import('./types.js').Status, site?: import('./types.js').Site }} notice */
  #noticed(notice) {
    const { status } = notice
    if (status) {
      this.isOnline = status.state === 'online'
      this.log.add(status.state, status.node, status.error?.code)
    }
    this.hearer.noticed(notice)
  }

  /** @type {Store['page']} */
  page = async (conversation, before, limit) =>
    (await this.#storage.page(conversation, before, limit)).map((message) => withFileRefs(message))

  /** The entries after a place, in a store that tabs share. @param {number} after */
  async entries(after) {
    return (await this.#storage.store.entries?.(after)) ?? []
  }

  /** Runs a `sync` job that includes the entries which are still being stored. @param {number} timeout_ms @returns {Promise<boolean>} */
  async sync(timeout_ms) {
    const deadline = this.platform.now() + timeout_ms
    await this.storage()
    await this.intake.settled
    return this.ask('sync', deadline - this.platform.now())
  }

  /** Takes a message out of the outbox. @param {number} place @param {Outgoing} [entry] */
  async discard(place, entry) {
    await this.ready
    entry ??= this.state.outbox.get(place)
    if (!entry) return
    const changes = { settled: [place] }
    const told = entry.durable === false ? changes : await this.#storage.change(changes)
    this.#tell({ ...told, outbox: [{ ...entry, error: 'discarded' }] })
  }

  /** @param {string} key @param {() => unknown} draft called once the state is loaded */
  async setDraft(key, draft) {
    this.#tell(await (await this.storage()).change({ drafts: [[key, draft()]] }))
  }

  /** The storage, while the client is open. */
  async storage() {
    await this.ready
    if (this.isEnded) throw closed()
    return this.#storage
  }

  async close() {
    const [leader, wasOpen] = [this.#leader, !this.isEnded]
    this.#end(closed())
    const finish = async () => {
      await leader?.stop()
      if (wasOpen && this.isFailing) await leader?.flush().catch(() => {})
      await this.#storage.store.close()
    }
    this.#closing ??= finish()
    await this.#closing
  }

  /**
   * Ends every tab's client and the device, and removes all that is stored. That is recorded before the first wait.
   * @param {number} wait_ms for a node's confirmation @param {() => Promise<unknown>} farewell runs while the client is open
   * @param {(store: Store) => Promise<void>} [clear] replaces the store's own, and is not recorded
   */
  async logout(wait_ms, farewell, clear) {
    const { user, token, store, name = '' } = this.options
    if (!(this.tokens.user || user || userOf(token))) await this.ready
    const shared = sharedName(name, this.tokens.user || user || userOf(token) || '')
    const work = async () => {
      await this.ready
      await farewell()
      if (!this.#closing) this.#tabs?.tell({ logout: true })
      this.#end(LOGGED_OUT)
      await this.#leader?.stop()
      const { store, isMissing } = this.#storage
      // A database that was closed is opened again below.
      const isClosed = Boolean(this.#closing && store.lead) && !this.options.store
      const erase = async () => (isClosed ? undefined : clear ? clear(store) : store.clear())
      await this.logouts.add(this.state.position?.logout_key, erase, wait_ms)
      return !isMissing && !isClosed
    }
    if (clear) return void (await work())
    this.#isLoggingOut = true
    this.#tabs?.tell({ logsOut: true })
    await this.logouts.intend(shared, Boolean(store), work)
    if (this.#storage.store.lead) await this.#closing?.then(() => this.logouts.erase(shared))
  }

  async #open() {
    const { user, store, name = '' } = this.options
    this.log.add('start', this.options.kind ?? this.platform.kind, this.nodes.length, 'nodes')
    // This finishes logouts also where nobody signs in.
    const erased = this.logouts.eraseAll()
    this.tokens.user = user ?? (await this.#whose(erased))
    // A store that opens late would take over from the client that follows this one.
    if (this.isEnded) throw closed()
    this.#tabs = new Tabs(sharedName(name, this.tokens.user), {
      lead: (term) => this.#lead(term),
      follow: () => this.#leader?.stop(),
      serve: async (what, input) => this.#leader?.serve(what, input),
      tick: () => this.#leader?.sync.tick(),
      heard: (said) => this.#then(() => this.#heard(said)),
      missed: () =>
        this.#then(() => this.#read(true)).then(
          () => this.#mirror(false),
          () => {},
        ),
      led: () => this.#mirror(true),
      accompanied: () => {
        this.#leader?.sync.adjust()
        this.#then(() => this.intake.find())
      },
    })
    this.#tabs.hide(this.#isHidden)
    this.state.user = this.tokens.user
    let blocked = () => {}
    const isBlocked = new Promise((resolve) => (blocked = () => resolve(undefined)))
    const opening = this.#openStore(blocked)
    /** @type {Store | undefined} */
    const opened = await Promise.race([opening, isBlocked]).catch(unlessRefusal)
    if (opened && (await this.#attach(opened).then(() => true, unlessRefusal))) return
    if (!store) await opened?.close()
    await this.#attach(undefined)
    this.#reopen(opened ? undefined : opening).catch((error) => this.#end(error))
  }

  /** @param {() => void} [blocked] @returns {Promise<Store>} */
  async #openStore(blocked) {
    const { store } = this.options
    const name = this.#tabs?.name ?? ''
    // This client's own logout waits for the store.
    if (!this.#isLoggingOut) await this.logouts.erase(name, store)
    if (this.isEnded) throw closed()
    const opened =
      store ??
      (await this.platform.open(name, {
        blocked,
        gone: (why) => this.#end(why),
        receive: async (timeout_ms) => (this.effort.isInBackground ? this.ask('receive', timeout_ms) : []),
        damaged: (damaged) => {
          this.log.add('damaged')
          this.#leader?.sync.repair()
          this.hearer.noticed({ damaged })
        },
      }))
    this.#isInMemory = !opened
    return opened ?? new MemoryStore()
  }

  /**
   * Loads a store, and joins the tabs that share it.
   * @param {Store | undefined} store @param {Stored} [loaded] for a client that has run in memory so far
   */
  async #attach(store, loaded) {
    const tabs = /** @type {Tabs} */ (this.#tabs)
    const [old, lead] = [this.#storage, store?.lead]
    tabs.use(lead && (() => lead.call(store)))
    this.#storage = new Storage(store, this.state, this.log)
    this.intake.reset()
    if (loaded) this.#storage.inherit(old, loaded)
    // Other tabs may have written since it was loaded.
    const read = this.#hearing.then(() => this.#read(Boolean(loaded), lead ? undefined : loaded))
    this.#hearing = read.catch(() => {})
    await read
    if (this.isEnded) {
      tabs.close()
      return store?.close()
    }
    this.logouts.open(`${tabs.name} ${this.state.device}`)
    this.logouts.flush()
    tabs.start()
    tabs.ask('status', {}).then(
      ({ site, ...status }) => this.isEnded || this.#noticed({ site, status }),
      () => {},
    )
    if (lead) this.#mirror(true)
  }

  /** Moves from memory to the store once that opens, which is another device. @param {Promise<Store>} [opening] */
  async #reopen(opening) {
    for (let tries = 3; ; tries++) {
      const store = await opening?.catch(unlessRefusal)
      const loaded = this.isEnded ? undefined : await store?.load().catch(unlessRefusal)
      if (store && loaded && !this.isEnded) return this.#move(store, loaded)
      if (!this.options.store) await store?.close()
      await new Promise((resolve) => Object(setTimeout(resolve, pause(tries))).unref?.())
      if (this.isEnded || this.#isLoggingOut) return
      opening = this.#openStore()
    }
  }

  /** @param {Store} store @param {Stored} loaded */
  async #move(store, loaded) {
    const { device, position } = this.state
    await this.intake.settled
    this.ready = Promise.resolve(this.#leader?.stop()).then(
      async () => void (await this.#attach(store, loaded)),
    )
    await this.ready
    if (device === this.state.device) return
    await this.logouts.add(position?.logout_key, async () => {}, 0, device)
    if (this.#push) await this.request('set_push', this.#push).catch(() => {})
  }

  /** Does things one after the other, since each builds on what is in memory by then. @param {() => unknown} next */
  #then(next) {
    this.#hearing = this.#hearing.then(next)
    this.#hearing.catch((error) => this.#end(error))
    return this.#hearing
  }

  /** Takes what is stored into memory. @param {boolean} reset whether messages on the screen may be old @param {Stored} [loaded] */
  async #read(reset, loaded) {
    const [places, storage] = [[...this.state.outbox.keys()], this.#storage]
    const { device, ...stored } = storage.backlog.over(loaded ?? (await storage.store.load()))
    const { position } = stored
    const left = new Set(stored.outbox.map(({ place }) => place))
    this.state.device = this.options.device ?? device
    if (reset && !position) this.state.position = undefined
    this.intake.note(stored)
    this.hearer.changed({
      ...stored,
      // Versions up to 0.1.4 did not keep `label` and `may` current, so all conversations are read again.
      ...(position && !position.has_labels && { position: { ...position, review: true, has_labels: true } }),
      reset,
      clearsDrafts: reset,
      // What an older version of the SDK stored has no mentions.
      conversations: stored.conversations.map(({ mentions = 0, mentioned = [], ...row }) => ({
        ...row,
        mentions,
        mentioned,
        typing: [],
      })),
      settled: places.filter((place) => !left.has(place)),
    })
    this.#tellDurability()
  }

  /** In a tab that follows, replaces the backlog by that of the leading one. @param {boolean} isNew whether that is new to this tab */
  async #mirror(isNew) {
    const storage = this.#storage
    // A leader that is new to the browser lacks the entries that are only in memory.
    const own = { durable: false, outbox: storage.backlog.unstored, copies: [...storage.backlog.files] }
    const answer = await this.ask('backlog', isNew ? own : {}).catch(() => undefined)
    // A tab with a version up to 0.1.4 has none.
    const backlog = answer?.backlog
    if (!backlog || this.leads || storage !== this.#storage) return
    if (storage.isFailing || Object.keys(backlog).length)
      this.#then(() => {
        storage.replaceBacklog(backlog)
        return this.#read(true)
      })
  }

  /** Asks for a token until there is one: it says who the user is. @param {Promise<unknown>} erased */
  async #whose(erased) {
    for (let wait = 250; ; wait = Math.min(2 * wait, 15_000)) {
      try {
        return claims(await this.tokens.get(), this.platform).sub
      } catch (error) {
        if (this.isEnded) throw closed()
        if (wait === 250) erased.then(() => this.logouts.flush())
        this.#noticed({ status: { state: 'connecting', error: { message: String(error) } } })
        await new Promise((resolve) => {
          this.#retry = () => resolve(undefined)
          setTimeout(resolve, wait)
        })
      }
    }
  }

  /** @param {number} term */
  #lead(term) {
    const [storage, tabs] = [this.#storage, /** @type {Tabs} */ (this.#tabs)]
    this.log.add('leads')
    // The last tab that led may have written more than it told; others, messages of theirs. And this tab's copy of the
    // backlog may have gaps, so it keeps only what the cluster cannot send again.
    const read = () => {
      const rewinds = !storage.backlog.cache.isEmpty
      storage.backlog.dropCache()
      return this.#read(rewinds)
    }
    const loaded = storage.store.lead ? this.#then(read) : Promise.resolve()
    const means = {
      storage,
      tabs,
      tell: (/** @type {Changes} */ changes) => this.#tell(changes, term),
      end: (/** @type {Error} */ error) => this.#end(error),
    }
    this.#leader = new Leader(this, means, term, loaded)
  }

  /** @param {boolean} isInBackground @param {boolean} [isHidden] */
  #moved(isInBackground, isHidden = false) {
    const isLeaving = isHidden || (isInBackground && !this.effort.isInBackground)
    this.log.add(isInBackground ? 'background' : isHidden ? 'hidden' : 'foreground')
    const wasSpent = this.effort.isSpent
    this.effort.isInBackground = isInBackground
    this.effort.renew()
    if (wasSpent) this.http.follow()
    this.#isHidden = isHidden && Boolean(this.options.backgroundWhenHidden)
    this.#tabs?.hide(this.#isHidden)
    if (this.leads) this.#leader?.sync.adjust()
    if (!isLeaving) this.reconnect()
  }

  reconnect() {
    this.#retry()
    this.ask('wake').catch(() => {})
  }

  /** Tells all tabs, this one too, what was written. @param {Changes} changes @param {number} [term] of a leader's commit */
  #tell(changes, term) {
    this.#tabs?.tell({ changes, term })
    this.#merge(changes)
  }

  /** @param {Changes} changes */
  #merge(changes) {
    this.#storage.note(changes)
    this.intake.note(changes)
    if (changes.settled?.length || changes.outbox?.some(({ place }) => !this.state.outbox.has(place)))
      this.effort.renew()
    this.hearer.changed(changes)
    this.#tellDurability()
    if (changes.settled?.length) this.previews.release()
    if (this.leads) this.#leader?.changed(changes)
  }

  #tellDurability() {
    const durable = !this.#isInMemory && !this.isFailing
    if (durable === this.#isDurable) return
    this.#isDurable = durable
    this.log.add('durable', durable)
    this.hearer.noticed({ durable })
  }

  /** @param {{ changes?: Changes, term?: number, notice?: any, logout?: boolean, logsOut?: boolean }} said by another tab */
  async #heard({ changes, term, notice, logout, logsOut }) {
    if (changes?.durable === false) {
      // The store would have refused a former leader's commit.
      if (!(term && this.leads)) this.#merge(changes)
    } else if (changes) {
      const isNew = !term && changes.outbox?.length === 1 && !changes.settled
      if (!isNew || (await this.intake.admit(/** @type {Outgoing[]} */ (changes.outbox)[0])))
        this.#merge(changes)
    }
    if (notice) this.#noticed(notice)
    if (logsOut)
      sleep(LOGOUT_MS)
        .then(() => (this.isEnded ? undefined : this.logout(0, async () => {})))
        .catch(() => {})
    if (logout) {
      this.#end(LOGGED_OUT)
      this.close()
    }
  }

  /** @param {Error & { code?: string }} error */
  #end(error) {
    if (this.isEnded) return
    this.isEnded = true
    this.#tabs?.close()
    this.#unwatch()
    this.logouts.close()
    this.previews.release(true)
    this.#noticed({ status: { state: 'closed', error: { code: error.code, message: error.message } } })
  }
}
