// What this tab shares with the others: the database, one connection, and the notification of each change.

import { withFileRefs } from './attachments.js'
import { DEFAULT_LIMIT } from './cache.js'
import { closed, LOGGED_OUT, lost } from './errors.js'
import { Http } from './http.js'
import { prepare, reopen } from './local-files.js'
import { Logouts } from './logouts.js'
import { web } from './platform.js'
import { Previews } from './previews.js'
import { State } from './state.js'
import { MemoryStore } from './store.js'
import { Sync } from './sync.js'
import { sharedName, Tabs } from './tabs.js'
import { claims, Tokens } from './token.js'
import { upload } from './upload.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {import('./types.js').Store} Store
 * @typedef {object} Hearer
 * @property {(changes: Changes) => void} changed something was written: merges it into the state
 * @property {(notice: any) => void} noticed what is not stored, such as typing and the status
 */

/** A device that is more items behind shows the newest messages first. */
const MAX_BACKLOG = 1_000

export class Device {
  state = new State()
  /** @type {Store} */
  #store = new MemoryStore()
  /** @type {Tabs | undefined} */
  #tabs
  /** @type {Sync | undefined} */
  #sync
  /** The last write: each is worked out from what the one before left. */
  #writing = Promise.resolve()
  /** What other tabs told, and what is read, in order. @type {Promise<unknown>} */
  #hearing = Promise.resolve()
  /** Settles when the entries whose files are being copied, and those behind them, are stored. @type {Promise<unknown> | undefined} */
  #accepting
  /** The newest entry that waited for no other. @type {Promise<void> | undefined} */
  #storing
  #replaced = 0
  #ended = false
  isOnline = false
  #isInBackground = false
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
    this.tokens = new Tokens(options.token, this.platform)
    /** @type {Http} */
    this.http = new Http(this)
    /** @type {Previews} */
    this.previews = new Previews(this)
    this.logouts = new Logouts(this.platform, this.nodes, options.fetch)
    /** Settles when what is stored is in `state`. */
    this.ready = this.#open()
    this.ready.catch((error) => this.#end(error))
    this.#unwatch = this.platform.watch((isInBackground) => this.#moved(isInBackground))
  }

  /**
   * Has the tab that leads do something.
   * @param {'call' | 'listen' | 'members' | 'older' | 'read' | 'sync' | 'wake' | 'watch'} what a method of `Sync`
   * @param {unknown} [input]
   * @returns {Promise<any>}
   */
  async ask(what, input) {
    await this.ready
    if (!this.#tabs || this.#ended) throw closed()
    return this.#tabs.ask(what, input)
  }

  /** Makes a request until a node answers it. @param {string} operation @param {object} fields @returns {Promise<any>} */
  request(operation, fields) {
    return this.ask('call', { operation, fields })
  }

  /**
   * Makes a request now or never: it fails with `lost` without a connection, and is not repeated.
   * @param {string} operation
   * @param {object} fields
   * @returns {Promise<any>}
   */
  once(operation, fields) {
    if (!this.isOnline && !this.#ended) return Promise.reject(lost('there is no connection'))
    return this.ask('call', { operation, fields, once: true })
  }

  /** Tells all tabs, this one too, something that is not stored. @param {object} notice */
  notify(notice) {
    this.#tabs?.tell({ notice })
    this.#noticed(notice)
  }

  /** @param {{ status?: import('./types.js').Status }} notice */
  #noticed(notice) {
    if (notice.status) this.isOnline = notice.status.state === 'online'
    this.hearer.noticed(notice)
  }

  /** @type {Store['page']} */
  page = async (conversation, before, limit) =>
    (await this.#store.page(conversation, before, limit)).map((message) => withFileRefs(message))

  /**
   * Stores an outbox entry. Entries keep the order of the calls, however long their files take to copy.
   * @param {Omit<Outgoing, 'place' | 'sender' | 'at_ms' | 'seq'>} message @param {unknown[]} [given] its files, if one is local
   * @param {() => Promise<object>} [condition] further `fields` of an edit, which depend on the entries before it
   */
  async enqueue(message, given, condition) {
    await this.ready
    if (this.#ended) throw closed()
    const at_ms = Date.now() + this.tokens.ahead_ms
    // A reply stays in its conversation, even if another user has that name by the time it is sent.
    if (message.reply_to || message.thread) message.conversation ||= this.state.find(message)?.id ?? ''
    const { user: sender, restores } = this.state
    const accept = async () => {
      const { copies, ...files } = given ? await prepare(this, given) : { copies: undefined }
      if (condition) message.fields = { ...message.fields, ...(await condition()) }
      if (this.#ended) throw closed()
      this.#tell({
        outbox: [
          await this.#store.enqueue({ ...message, ...files, seq: 0, sender, at_ms, restores }, copies),
        ],
      })
    }
    if (!given && !condition && !this.#accepting) {
      this.#storing = accept()
      return this.#storing
    }
    const accepted = Promise.resolve(this.#accepting).then(accept)
    const last = accepted
      .catch(() => {})
      .then(() => {
        if (this.#accepting === last) this.#accepting = undefined
      })
    this.#accepting = last
    return accepted
  }

  /** Runs a `sync` job that includes the entries which are still being stored. @param {number} timeout_ms @returns {Promise<boolean>} */
  async sync(timeout_ms) {
    const deadline = this.platform.now() + timeout_ms
    await this.ready
    await Promise.all([this.#accepting, this.#storing?.catch(() => {})])
    return this.ask('sync', deadline - this.platform.now())
  }

  /** @type {Sync['parts']['upload']} */
  #upload = async (file, client_id, signal, onError) => {
    const { content, ...options } = await reopen(this, file)
    const onProgress = (/** @type {import('./types.js').Progress} */ { sent, total, error }) => {
      this.notify({ upload: { id: file.id, sent, total } })
      onError(error)
    }
    return upload(this.http, content, { ...options, client_id, signal, onProgress }, true)
  }

  /** Takes a message out of the outbox. @param {number} place @param {Outgoing} [entry] */
  async discard(place, entry) {
    await this.ready
    entry ??= this.state.outbox.get(place)
    if (!entry) return
    await this.#store.commit({ settled: [place] })
    this.#tell({ outbox: [{ ...entry, error: 'discarded' }], settled: [place] })
  }

  /** The store, while the client is open. */
  async store() {
    await this.ready
    if (this.#ended) throw closed()
    return this.#store
  }

  async close() {
    this.#end(closed())
    await this.#writing.catch(() => {})
    await this.#store.close()
  }

  /** Ends every tab's client and the device, and removes all that is stored. @param {number} wait_ms for a node's confirmation */
  async logout(wait_ms, clear = (/** @type {Store} */ store) => store.clear()) {
    await this.ready
    this.#tabs?.tell({ logout: true })
    this.#end(LOGGED_OUT)
    await this.#writing.catch(() => {})
    await this.logouts.add(this.state.position?.logout_key, () => clear(this.#store), wait_ms)
  }

  async #open() {
    const { user, store, name = '' } = this.options
    this.tokens.user = user ?? (await this.#whose())
    const shared = sharedName(name, this.tokens.user)
    // A store that opens late would take over from the client that follows this one.
    if (this.#ended) throw closed()
    this.#store = store ?? (await this.#stored(shared)) ?? this.#store
    const { lead } = this.#store
    this.#tabs = new Tabs(shared, lead && (() => lead.call(this.#store)), {
      lead: (term) => this.#lead(term),
      follow: () => this.#sync?.stop(),
      serve: (what, input) => this.#serve(what, input),
      tick: () => this.#sync?.tick(),
      heard: (said) => this.#then(() => this.#heard(said)),
      missed: () => this.#then(() => this.#read(true)),
    })
    this.state.user = this.tokens.user
    await this.#then(() => this.#read(false))
    if (this.#ended) {
      this.#tabs.close()
      return this.#store.close()
    }
    this.logouts.open(`${shared} ${this.state.device}`)
    this.logouts.flush()
    this.#tabs.start()
    this.#tabs.ask('status', {}).then(
      (status) => this.#ended || this.#noticed({ status }),
      () => {},
    )
  }

  /** Does things one after the other, since each builds on what is in memory by then. @param {() => unknown} next */
  #then(next) {
    this.#hearing = this.#hearing.then(next)
    this.#hearing.catch((error) => this.#end(error))
    return this.#hearing
  }

  /** Takes what is stored into memory. @param {boolean} reset whether messages on the screen may be old */
  async #read(reset) {
    const places = [...this.state.outbox.keys()]
    const { device, ...stored } = await this.#store.load()
    const { position } = stored
    const left = new Set(stored.outbox.map(({ place }) => place))
    this.state.device = this.options.device ?? device
    this.hearer.changed({
      ...stored,
      // Versions up to 0.1.4 did not keep `label` and `may` current, so all conversations are read again.
      ...(position && !position.has_labels && { position: { ...position, review: true, has_labels: true } }),
      reset,
      // What an older version of the SDK stored has no mentions.
      conversations: stored.conversations.map(({ mentions = 0, mentioned = [], ...row }) => ({
        ...row,
        mentions,
        mentioned,
        typing: [],
      })),
      settled: places.filter((place) => !left.has(place)),
    })
  }

  /** Asks for a token until there is one: it says who the user is. */
  async #whose() {
    for (let pause = 250; ; pause = Math.min(2 * pause, 15_000)) {
      try {
        return claims(await this.tokens.get(), this.platform).sub
      } catch (error) {
        if (this.#ended) throw closed()
        this.hearer.noticed({ status: { state: 'connecting', error: { message: String(error) } } })
        await new Promise((resolve) => {
          this.#retry = () => resolve(undefined)
          setTimeout(resolve, pause)
        })
      }
    }
  }

  /** @param {string} name */
  #stored(name) {
    return this.platform.open(name, {
      gone: (why) => this.#end(why),
      damaged: (damaged) => {
        this.#sync?.repair()
        this.hearer.noticed({ damaged })
      },
    })
  }

  /** @param {number} term */
  async #lead(term) {
    const { platform } = this
    const { kind = platform.kind, WebSocket = platform.WebSocket ?? globalThis.WebSocket } = this.options
    // An application's own store may be its archive.
    const {
      store,
      storageLimit: limit = store ? Infinity : DEFAULT_LIMIT,
      maxBacklog = MAX_BACKLOG,
    } = this.options
    const sync = new Sync({
      limit,
      maxBacklog: Math.floor(maxBacklog),
      logouts: this.logouts,
      upload: this.#upload,
      nodes: this.nodes,
      tokens: this.tokens,
      state: this.state,
      kind: kind ?? (globalThis.location ? 'web' : 'app'),
      page: this.page,
      clearDrafts: () => this.#store.clearDrafts?.(),
      Socket: WebSocket,
      platform,
      isInBackground: () => this.#isInBackground,
      tell: (notice) => this.notify(notice),
      commit: (change) => this.#commit(change, term),
      refused: (error) => this.#refused(error, term),
    })
    this.#sync = sync
    // The last tab that led may have written more than it told; others, messages of theirs.
    if (this.#store.lead) await this.#then(() => this.#read(false))
    sync.run()
  }

  /** @param {import('./errors.js').RoostError} error @param {number} term */
  async #refused(error, term) {
    if (error.code === 'unauthorized') {
      if (typeof this.options.token === 'string') this.#end(error)
      return
    }
    // Writing tells whether another tab leads. Or one thought so for a moment; but a device that is
    // replaced again and again is in use elsewhere under the same name.
    const leads = await this.#commit(() => ({}), term).then(
      () => true,
      () => false,
    )
    this.#replaced += 1
    if (leads && (!this.#store.lead || this.#replaced > 3)) this.#end(error)
  }

  /** @param {() => Changes | Promise<Changes>} change @param {number} term */
  #commit(change, term) {
    if (this.#ended) return Promise.reject(closed())
    const write = async () => {
      const changes = await change()
      await this.#store.commit(changes, term)
      this.#tell(changes)
    }
    this.#writing = this.#writing.catch(() => {}).then(write)
    this.#writing.catch((error) => error.code === 'superseded' && this.#tabs?.follow())
    return this.#writing
  }

  /** What tabs ask of the one that leads. @param {string} what @param {any} input @returns {Promise<any>} */
  async #serve(what, input) {
    const sync = this.#sync
    if (!sync) throw closed()
    if (what === 'call') return sync.call(input)
    if (what === 'members') return sync.members(input)
    if (what === 'older') return sync.older(input)
    if (what === 'read') return sync.read(input)
    if (what === 'listen') sync.hasListeners = true
    if (what === 'sync') return sync.sync(input)
    if (what === 'wake') return sync.wake()
    if (what === 'watch') return sync.watch(input)
    return sync.status
  }

  /** @param {boolean} isInBackground */
  #moved(isInBackground) {
    const isLeaving = isInBackground && !this.#isInBackground
    this.#isInBackground = isInBackground
    this.#sync?.adjust()
    if (!isLeaving) this.reconnect()
  }

  reconnect() {
    this.#retry()
    this.ask('wake').catch(() => {})
  }

  /** Tells all tabs, this one too, what was written. @param {Changes} changes */
  #tell(changes) {
    this.#tabs?.tell({ changes })
    this.#merge(changes)
  }

  /** @param {Changes} changes */
  #merge(changes) {
    this.hearer.changed(changes)
    if (changes.messages) this.#sync?.purger.note(changes.messages)
    if (changes.settled?.length) this.previews.release()
    if (changes.outbox) this.#sync?.outbox.pump()
    this.#sync?.adjust()
  }

  /** @param {{ changes?: Changes, notice?: any, logout?: boolean }} said by another tab */
  #heard({ changes, notice, logout }) {
    if (changes) this.#merge(changes)
    if (notice) this.#noticed(notice)
    if (logout) {
      this.#end(LOGGED_OUT)
      this.#store.close()
    }
  }

  /** @param {Error & { code?: string }} error */
  #end(error) {
    if (this.#ended) return
    this.#ended = true
    this.#tabs?.close()
    this.#unwatch()
    this.logouts.close()
    this.previews.release(true)
    this.hearer.noticed({ status: { state: 'closed', error: { code: error.code, message: error.message } } })
  }
}
