// A device's store, which may fail. What it does not take goes into a backlog in memory, of which each tab has a copy,
// and which reads include. The leading tab makes room, and commits the backlog when it can.

import { Backlog } from './backlog.js'
import { RoostError } from './errors.js'
import { isUnsafe } from './outbox.js'
import { removeCleared } from './reclaim.js'
import { buffered, MemoryStore } from './store.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {import('./types.js').Store} Store
 */

/** Past this size of the backlog's messages, further ones wait in the cluster. Eviction keeps most backlogs far below. */
const MAX_BYTES = 32 * 2 ** 20
const MAX_ENTRIES = 1_000
/** The codes with which a working store refuses. */
const REFUSALS = ['superseded', 'closed', 'outdated', 'logged_out', 'too_large', 'outbox_full', 'unreadable']

/** Throws an error again, unless it is a store's failure. @param {any} error @returns {undefined} */
export function unlessRefusal(error) {
  if (REFUSALS.includes(error?.code)) throw error
}

/** @param {Outgoing} entry @returns {Outgoing} */
const withoutFlag = ({ durable: _, ...entry }) => entry

/** A place after this one, but before the next that a store gives, and unlike another tab's. @param {number} last */
const placeAfter = (last) => last + ((Math.floor(last) + 1 - last) * (1 + Math.random())) / 2_000

export class Storage {
  backlog = new Backlog()
  #state
  #log

  /**
   * @param {Store | undefined} store none while it cannot be opened
   * @param {import('./state.js').State} state @param {import('./log.js').Log} log
   */
  constructor(store, state, log) {
    this.isMissing = !store
    /** @type {Store} */
    this.store = store ?? new MemoryStore()
    this.#state = state
    this.#log = log
  }

  get isFailing() {
    return this.isMissing || !this.backlog.isEmpty
  }

  /** The last item that may be acknowledged. */
  get committed() {
    const { head, committed } = this.backlog.cache
    return head.position ? committed : Infinity
  }

  /** @type {Store['page']} */
  page = (conversation, before, limit) => this.backlog.page(this.store, conversation, before, limit)

  /** @param {number} place @param {string} name */
  async file(place, name) {
    const copies = this.backlog.files.get(place)
    return copies ? copies.get(name) : this.store.file?.(place, name)
  }

  /** @param {string} key */
  async draft(key) {
    const { drafts, cache } = this.backlog
    return drafts.has(key) || cache.head.clearsDrafts ? drafts.get(key) : this.store.draft?.(key)
  }

  /** Follows the changes of all tabs, before the state does. @param {Changes} changes */
  note(changes) {
    if (changes.durable === false) this.backlog.add(changes, this.#state)
    else this.backlog.remove(changes)
  }

  /** @param {Changes} changes another tab's whole backlog */
  replaceBacklog({ gone, ...changes }) {
    this.backlog = new Backlog()
    // Without the store's rows, every deletion is kept.
    for (const part of [{ gone }, changes]) this.backlog.add(part)
  }

  /** Takes the unsent entries and the drafts of a client that had no store, behind the store's own. @param {Storage} old @param {import('./types.js').Stored} stored */
  inherit({ backlog }, { outbox, position }) {
    let place = Math.max(0, ...outbox.map((entry) => entry.place))
    for (const entry of backlog.unstored.filter(({ seq }) => !seq)) {
      place = placeAfter(place)
      const copies = backlog.files.get(entry.place)
      const moved = { ...entry, place, restores: position?.restores ?? 0 }
      this.backlog.add({ outbox: [moved], copies: copies && [[place, copies]] })
    }
    this.backlog.add({ drafts: [...backlog.drafts] })
  }

  /** Commits the leading tab's changes, or else marks them for the backlog. @param {Changes} changes @param {number} term @returns {Promise<Changes>} */
  async commit(changes, term) {
    const isUnstored = (/** @type {Outgoing} */ { place }) =>
      this.backlog.outbox.get(place)?.durable === false
    const outbox = changes.outbox?.map((entry) =>
      isUnstored(entry) ? { ...entry, durable: /** @type {const} */ (false) } : withoutFlag(entry),
    )
    const all = outbox ? { ...changes, outbox } : changes
    if (!this.isFailing && (await this.#try(() => this.#write(all, term)))) return all
    if (this.backlog.cache.bytes > MAX_BYTES && all.messages?.length && !all.reset)
      throw new RoostError('storage', 'the store fails, and memory is full')
    return { ...all, durable: false }
  }

  /** The same for the changes that any tab may make. @param {Pick<Changes, 'settled' | 'drafts'>} changes @returns {Promise<Changes>} */
  async change(changes) {
    const isStored = !this.isMissing && (await this.#try(() => this.#write(changes)))
    return isStored ? changes : { ...changes, durable: false }
  }

  /**
   * Stores an outbox entry, or else marks it for the backlog.
   * @param {Omit<Outgoing, 'place'>} message @param {import('./types.js').Copies | undefined} copies
   * @param {Promise<unknown>} [earlier] settles when the entries before it are in the state
   * @returns {Promise<Changes & { outbox: Outgoing[] }>}
   */
  async enqueue(message, copies, earlier) {
    // After a reload, no mark would show that a restore has lost a message that was only in memory.
    const mustWait = this.isMissing || (!this.backlog.cache.isEmpty && isUnsafe(message))
    const entry = mustWait ? undefined : await this.store.enqueue(message, copies).catch(this.#failed)
    await earlier
    if (entry) return { outbox: [entry] }
    const buffers = copies && (await buffered(copies))
    if (this.backlog.unstored.length >= MAX_ENTRIES)
      throw new RoostError('outbox_full', 'too many messages are waiting to be sent')
    const place = placeAfter(Math.max(0, ...this.#state.outbox.keys()))
    return {
      durable: false,
      outbox: [{ ...message, place, durable: false }],
      ...(buffers && { copies: [[place, buffers]] }),
    }
  }

  /**
   * Commits as much of the backlog as the store takes. The caller must not commit concurrently.
   * @param {number} term @param {(changes: Changes) => void} tell passes each stored part to all tabs
   * @param {import('./platform.js').Platform} platform
   */
  async flush(term, tell, platform) {
    const { backlog, store } = this
    if (this.isMissing || backlog.isEmpty) return
    const { copies: _, drafts = [], gone = [], outbox = [], ...rest } = backlog.changes()
    const changes = { ...rest, outbox: outbox.filter(({ durable }) => durable !== false) }
    const write = async () => {
      if (gone.length) await store.commit({ gone }, term)
      await this.#write(changes, term)
    }
    const shed = () =>
      store.shed?.(changes.conversations ?? [], term) ??
      removeCleared(changes, (part) => store.commit(part, term))
    if (!(await this.#try(write)) && !((await this.#try(shed)) && (await this.#try(write)))) return
    const { conversations, settled } = changes
    tell({ flushed: true, conversations, settled })
    for (const entry of changes.outbox) this.#tellStored(entry, tell)
    // An application's own store may need its places to be integers.
    for (const entry of store.takesPlaces ? backlog.unstored : []) {
      const copies = new Map()
      for (const [name, buffer] of backlog.files.get(entry.place) ?? [])
        copies.set(name, await platform.content(buffer))
      const stored = store.enqueue(withoutFlag(entry), copies.size ? copies : undefined)
      if (!(await stored.catch(() => undefined))) break
      this.#tellStored(entry, tell)
    }
    for (const [key] of drafts) {
      const draft = backlog.drafts.get(key)
      if (!backlog.drafts.has(key) || !(await this.#try(() => this.#write({ drafts: [[key, draft]] }))))
        continue
      if (backlog.drafts.has(key) && backlog.drafts.get(key) === draft) tell({ drafts: [[key, draft]] })
    }
  }

  /** An entry that was discarded while it was being written must be deleted again. @param {Outgoing} entry @param {(changes: Changes) => void} tell */
  #tellStored(entry, tell) {
    if (this.#state.outbox.has(entry.place)) tell({ outbox: [withoutFlag(entry)] })
    else tell({ durable: false, settled: [entry.place] })
  }

  /** @param {Changes} changes @param {number} [term] */
  async #write({ drafts, clearsDrafts, ...changes }, term) {
    if (clearsDrafts) await this.store.clearDrafts?.()
    for (const [key, draft] of drafts ?? []) await this.store.setDraft?.(key, draft)
    if (!drafts) await this.store.commit(changes, term)
  }

  /** Whether the store did it. @param {() => Promise<unknown>} write */
  #try(write) {
    return write().then(() => true, this.#failed)
  }

  /** @param {any} error */
  #failed = (error) => {
    this.#log.add('store', error?.code === 'storage' ? error.code : error?.name)
    return unlessRefusal(error)
  }
}
