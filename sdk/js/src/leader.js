// What only the leading tab does, for one term: it connects, commits, keeps the media cache, and revives a failing store.

import { pause } from './backoff.js'
import { DEFAULT_LIMIT } from './cache.js'
import { closed } from './errors.js'
import { newMessages } from './items.js'
import { reopen } from './local-files.js'
import { MEDIA_LIMIT, MediaCache } from './media-cache.js'
import { keepOnlyCopies } from './only-copies.js'
import { Sync } from './sync.js'
import { upload } from './upload.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {object} Means what a device lends to its leader
 * @property {import('./storage.js').Storage} storage
 * @property {import('./tabs.js').Tabs} tabs
 * @property {(changes: Changes) => void} tell passes changes to all tabs
 * @property {(error: Error) => void} end closes the client
 */

/** A device that is more items behind shows the newest messages first. */
const MAX_BACKLOG = 1_000

export class Leader {
  /** The last write: each is worked out from what the one before left. @type {Promise<unknown>} */
  #writing
  /** @type {MediaCache | undefined} */
  #media
  #isStopped = false
  #replaced = 0
  /** @type {Set<import('./types.js').Message[]>} */
  #receivers = new Set()
  /** The running attempt to commit the backlog. @type {Promise<void> | undefined} */
  #reviving
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer
  /** Failed attempts since the store last had everything. */
  #failures = 0
  #device
  #means
  #term
  #loaded

  /**
   * @param {import('./device.js').Device} device @param {Means} means @param {number} term
   * @param {Promise<unknown>} loaded settles when the state has what the last leader has stored
   */
  constructor(device, means, term, loaded) {
    this.#device = device
    this.#means = means
    this.#term = term
    this.#writing = this.#loaded = loaded
    const { options, platform, nodes, tokens, state, logouts, effort, log } = device
    const { storage, tabs } = means
    const { kind = platform.kind, WebSocket = platform.WebSocket ?? globalThis.WebSocket } = options
    const { maxBacklog = MAX_BACKLOG, mediaLimit = platform.mediaLimit ?? MEDIA_LIMIT } = options
    this.sync = new Sync({
      ...{ nodes, tokens, state, logouts, platform, effort, log },
      // An application's own store may be its archive.
      limit: options.storageLimit ?? (options.store ? Infinity : DEFAULT_LIMIT),
      maxBacklog: Math.floor(maxBacklog),
      upload: this.#upload,
      kind: kind ?? (globalThis.location ? 'web' : 'app'),
      page: device.page,
      Socket: WebSocket,
      isHidden: () => effort.isInBackground || tabs.areHidden,
      committed: () => storage.committed,
      // A full outbox must not stop the queue.
      enqueue: (entry) => device.intake.enqueue(entry).catch(() => {}),
      tell: (notice) => device.notify(notice),
      commit: (change) => this.#commit(change),
      refused: (error) => this.#refused(error),
    })
    const run = () => {
      if (this.#isStopped) return
      this.#media = new MediaCache(device, storage.store.media, mediaLimit)
      this.sync.run()
      this.#plan()
    }
    loaded.then(run, () => {})
  }

  /** Resolves when it writes no more. */
  stop() {
    if (!this.#isStopped) this.sync.stop()
    this.#isStopped = true
    clearTimeout(this.#timer)
    return Promise.all([this.#writing.catch(() => {}), this.#media?.stop()])
  }

  /** What tabs ask of it. @param {string} what @param {any} input @returns {Promise<any>} */
  async serve(what, input) {
    const { sync } = this
    if (what === 'call') return sync.call(input)
    if (what === 'members') return sync.members(input)
    if (what === 'older') return sync.older(input)
    if (what === 'read') return sync.read(input)
    if (what === 'listen') sync.hasListeners = true
    if (what === 'sync') return sync.sync(input).finally(() => this.revive())
    if (what === 'receive') return this.#receive(input)
    if (what === 'wake') return sync.wake()
    if (what === 'watch') return sync.watch(input)
    if (what === 'media') return this.#cached(input)
    if (what === 'backlog') return this.#loaded.then(() => this.#share(input))
    const { site } = sync.sitePoller
    return site ? { ...sync.status, site } : sync.status
  }

  /** Catches up for a notification handler. Resolves with the new messages from others. @param {number} timeout_ms */
  async #receive(timeout_ms) {
    /** @type {import('./types.js').Message[]} */
    const messages = []
    this.#receivers.add(messages)
    await this.sync.sync(timeout_ms, false).finally(() => this.#receivers.delete(messages))
    return messages
  }

  /** Follows the changes of all tabs, after the state has. @param {Changes} changes */
  changed(changes) {
    const { sync } = this
    this.#media?.note(changes)
    for (const messages of this.#receivers) messages.push(...newMessages(changes, this.#device.state.user))
    if (changes.messages) sync.purger.note(changes.messages)
    if (changes.outbox) sync.outbox.pump()
    sync.sitePoller.note(changes)
    sync.adjust()
    this.#plan()
  }

  /** Commits the backlog now, after making room if necessary. Never rejects. */
  revive() {
    const { storage } = this.#means
    const attempt = async () => {
      if (await this.flush()) return
      // Offline, what is evicted cannot be fetched again.
      if (this.#failures++ && !this.#device.isOnline) return
      await this.#media?.clear()
      if (await this.flush()) return
      // Evicting cannot make room for files that are larger than all messages.
      if (storage.backlog.cache.isEmpty && storage.backlog.fileBytes > this.#device.state.bytes) return
      await this.sync.evictor.makeRoom()
      await this.flush()
    }
    if (storage.isMissing || !storage.isFailing) return
    this.#reviving ??= attempt()
      .catch(() => {})
      .then(() => {
        this.#reviving = undefined
        this.#plan()
      })
    return this.#reviving
  }

  /** Resolves with whether the store has everything. */
  async flush() {
    const { storage, tell } = this.#means
    await this.#serialized(() => storage.flush(this.#term, tell, this.#device.platform))
    return !storage.isFailing
  }

  #plan() {
    const { storage } = this.#means
    if (!storage.isFailing) {
      clearTimeout(this.#timer)
      this.#timer = undefined
      this.#failures = 0
    } else if (!(this.#isStopped || storage.isMissing || this.#reviving || this.#timer)) {
      const retry = () => {
        this.#timer = undefined
        this.revive()
      }
      // Android stops timers in the background.
      if (this.#failures) this.#timer = setTimeout(retry, pause(this.#failures + 1))
      else retry()
    }
  }

  /** @param {() => Changes | Promise<Changes>} change */
  #commit(change) {
    const { storage, tell } = this.#means
    if (this.#isStopped) return Promise.reject(closed())
    const committed = this.#serialized(async () => {
      const changes = await storage.commit(await change(), this.#term)
      // The next leader starts from what the store has.
      if (changes.durable === false && this.#isStopped) throw closed()
      tell(changes)
    })
    committed
      .catch(async (error) => {
        if (error.code === 'storage') await this.sync.evictor.makeRoom()
      })
      .catch(() => {})
    return committed
  }

  /** @param {() => Promise<void>} write */
  #serialized(write) {
    const written = this.#writing.catch(() => {}).then(write)
    written.catch((error) => error.code === 'superseded' && !this.#isStopped && this.#means.tabs.follow())
    this.#writing = written
    return written
  }

  /** Takes another tab's unstored entries, and gives it the backlog. @param {Changes} changes */
  #share({ outbox = [], copies = [] }) {
    const { storage, tell } = this.#means
    const unknown = outbox.filter(({ place }) => !this.#device.state.outbox.has(place))
    const files = copies.filter(([place]) => unknown.some((entry) => entry.place === place))
    if (unknown.length) tell({ durable: false, outbox: unknown, copies: files })
    return { backlog: storage.isFailing ? storage.backlog.changes() : {} }
  }

  /** Looks a file up in the media cache, after putting `bytes` there. @param {{ file: import('./types.js').FileRef, thumbnail: boolean, bytes?: Uint8Array }} input */
  async #cached({ file, thumbnail, bytes }) {
    await this.#writing.catch(() => {})
    if (bytes) await this.#media?.put(file, thumbnail, bytes)
    const data = await this.#media?.get(file, thumbnail)
    return { data: bytes ? { path: Object(data).path } : data }
  }

  /** @type {Sync['parts']['upload']} */
  #upload = async (file, client_id, signal, onError) => {
    const device = this.#device
    const { content, ...options } = await reopen(device, file)
    const onProgress = (/** @type {import('./types.js').Progress} */ { sent, total, error }) => {
      device.notify({ upload: { id: file.id, sent, total } })
      onError(error)
    }
    const uploaded = await upload(device.http, content, { ...options, client_id, signal, onProgress }, true)
    await this.#media?.put(uploaded, false, content, file.id)
    if (options.thumbnail) await this.#media?.put(uploaded, true, options.thumbnail, file.id)
    return uploaded
  }

  /** Deletes what the cluster also has, since others may use this browser. */
  async #forget() {
    const { state, page } = this.#device
    await this.#commit(() => {
      const [conversations, outbox] = [[...state.conversations.values()], [...state.outbox.values()]]
      return keepOnlyCopies({ position: state.position, conversations, outbox }, page)
    })
    await this.#media?.clear()
  }

  /** @param {import('./errors.js').RoostError} error */
  async #refused(error) {
    const { storage, end } = this.#means
    if (error.code === 'unauthorized') {
      if (storage.store.lead && this.#device.tokens.wasWithdrawn) await this.#forget().catch(() => {})
      if (typeof this.#device.options.token === 'string') end(error)
      return
    }
    // Writing tells whether another tab leads. Or one thought so for a moment; but a device that is
    // replaced again and again is in use elsewhere under the same name.
    const leads = await this.#serialized(() => storage.store.commit({}, this.#term)).then(
      () => true,
      ({ code }) => code !== 'superseded',
    )
    this.#replaced += 1
    if (leads && !this.#isStopped && (!storage.store.lead || this.#replaced > 3)) end(error)
  }
}
