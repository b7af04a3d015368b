// Where a device keeps what it has: IndexedDB, or memory where there is none.

import { LOGGED_OUT, RoostError } from './errors.js'
import { randomId } from './random.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {import('./types.js').Store} Store
 */

/** Messages of a conversation that memory keeps; older ones are asked from a node again. */
const KEPT = 1_000

/** Reads files into buffers: a picked file may change, and Safari's private windows store no `Blob`. @param {import('./types.js').Copies} copies */
async function buffered(copies) {
  /** @type {Map<string, ArrayBuffer>} */
  const buffers = new Map()
  for (const [name, content] of copies) {
    const read = content.slice(0, content.size).arrayBuffer()
    buffers.set(
      name,
      await read.catch(({ message }) => Promise.reject(new RoostError('unreadable', message))),
    )
  }
  return buffers
}

/** A store in memory, which ends with the program. @implements {Store} */
export class MemoryStore {
  /** @type {import('./types.js').Position | undefined} */
  #position
  #device = randomId()
  #places = 0
  /** @type {Map<string, import('./types.js').Conversation>} */
  #conversations = new Map()
  /** By conversation and `seq`. @type {Map<string, Map<number, Message>>} */
  #messages = new Map()
  /** @type {Map<number, Outgoing>} */
  #outbox = new Map()
  /** By place and name. @type {Map<number, Map<string, ArrayBuffer>>} */
  #files = new Map()

  async load() {
    const [conversations, outbox] = [[...this.#conversations.values()], [...this.#outbox.values()]]
    return { device: this.#device, position: this.#position, conversations, outbox }
  }

  /** @param {string} conversation @param {number} before @param {number} limit */
  async page(conversation, before, limit) {
    const all = [...(this.#messages.get(conversation)?.values() ?? [])]
    const older = all.filter(({ seq }) => seq < before)
    return older.sort((a, b) => a.seq - b.seq).slice(-limit)
  }

  /** @param {Changes} changes */
  async commit({
    reset,
    position,
    conversations = [],
    messages = [],
    recalled = [],
    gone = [],
    outbox = [],
    settled = [],
  }) {
    if (reset) {
      this.#conversations.clear()
      this.#messages.clear()
    }
    this.#position = position ?? this.#position
    for (const message of messages) {
      const known = this.#messages.get(message.conversation) ?? new Map()
      this.#messages.set(message.conversation, known.set(message.seq, message))
    }
    for (const { conversation, seq } of recalled) this.#messages.get(conversation)?.delete(seq)
    for (const row of conversations) {
      // Only what comes by the queue makes room: who scrolls back wants to keep what comes.
      if (position) this.#forget(row)
      this.#conversations.set(row.id, row)
    }
    for (const id of gone) {
      this.#conversations.delete(id)
      this.#messages.delete(id)
    }
    for (const entry of outbox) this.#outbox.set(entry.place, entry)
    for (const place of settled) {
      this.#outbox.delete(place)
      this.#files.delete(place)
    }
  }

  /** Keeps the newest messages of a conversation, if there are too many. @param {import('./types.js').Conversation} row */
  #forget(row) {
    const known = this.#messages.get(row.id)
    if (!known || known.size < 2 * KEPT) return
    const seqs = [...known.keys()].sort((a, b) => a - b)
    for (const seq of seqs.slice(0, -KEPT)) known.delete(seq)
    row.from = Math.max(row.from, seqs[seqs.length - KEPT])
  }

  /** @param {Omit<Outgoing, 'place'>} message @param {import('./types.js').Copies} [copies] */
  async enqueue(message, copies) {
    const entry = { ...message, place: ++this.#places }
    if (copies) this.#files.set(entry.place, await buffered(copies))
    this.#outbox.set(entry.place, entry)
    return entry
  }

  /** @param {number} place @param {string} name */
  async file(place, name) {
    return this.#files.get(place)?.get(name)
  }

  close() {}

  async clear() {
    await this.commit({ reset: true, settled: [...this.#outbox.keys()] })
    this.#position = undefined
  }
}

/** Version 2 has `files`, and outbox entries that version 1 would send as empty messages. */
const VERSION = 2
const STORES = ['state', 'conversations', 'messages', 'outbox', 'files']
const OUTDATED = new RoostError('outdated', 'another tab has a newer version: load this page again')
const superseded = () => new RoostError('superseded', 'another tab leads')
/** What browsers call the failures of a connection that they closed. */
const DISCONNECTED = ['InvalidStateError', 'UnknownError', 'AbortError']

/** The browser's own database, shared by all tabs. @implements {Store} */
export class IndexedStore {
  #gone
  #closed = false
  /** @type {Promise<void> | undefined} */
  #reopening

  /** @param {IDBDatabase} db @param {(why: RoostError) => void} gone */
  constructor(db, gone) {
    this.#gone = gone
    this.db = this.#watch(db)
  }

  /**
   * @param {string} name
   * @param {(why: RoostError) => void} gone another tab logs out or has a newer version of the SDK, or
   *   the browser closed the database and does not open it again
   */
  static async open(name, gone) {
    const request = indexedDB.open(name, VERSION)
    request.onupgradeneeded = ({ oldVersion }) => {
      const db = request.result
      db.createObjectStore('files')
      if (oldVersion) return
      db.createObjectStore('state')
      db.createObjectStore('conversations', { keyPath: 'id' })
      db.createObjectStore('messages', { keyPath: ['conversation', 'seq'] })
      db.createObjectStore('outbox', { keyPath: 'place', autoIncrement: true })
    }
    return new IndexedStore(await done(request), gone)
  }

  load() {
    return this.#use(['state', 'conversations', 'outbox'], async (state, conversations, outbox) => {
      const device = (await done(state.get('device'))) ?? randomId()
      state.put(device, 'device')
      const position = await done(state.get('position'))
      return {
        device,
        position,
        conversations: await done(conversations.getAll()),
        outbox: await done(outbox.getAll()),
      }
    })
  }

  /** @param {string} conversation @param {number} before @param {number} limit */
  page(conversation, before, limit) {
    const range = IDBKeyRange.bound([conversation, 0], [conversation, before], false, true)
    /** @type {(messages: IDBObjectStore) => Promise<Message[]>} */
    const read = (messages) =>
      limit === Infinity
        ? done(messages.getAll(range))
        : new Promise((resolve, reject) => {
            /** @type {Message[]} */
            const page = []
            const request = messages.openCursor(range, 'prev')
            request.onerror = () => reject(request.error)
            request.onsuccess = () => {
              const cursor = request.result
              if (cursor) page.push(cursor.value)
              if (cursor && page.length < limit) cursor.continue()
              else resolve(page.reverse())
            }
          })
    return this.#use(['messages'], read, 'readonly')
  }

  /** @param {Changes} changes @param {number} [term] */
  commit(changes, term) {
    return this.#use(STORES, (state, conversations, messages, outbox, files) => {
      const { transaction } = state
      state.get('term').onsuccess = ({ target }) => {
        // Another tab took over while this one slept.
        if (term && /** @type {IDBRequest} */ (target).result !== term) return transaction.abort()
        if (changes.reset) {
          conversations.clear()
          messages.clear()
        }
        if (changes.position) state.put(changes.position, 'position')
        for (const row of changes.conversations ?? []) conversations.put(row)
        for (const message of changes.messages ?? []) messages.put(message)
        for (const { conversation, seq } of changes.recalled ?? []) messages.delete([conversation, seq])
        for (const id of changes.gone ?? []) {
          conversations.delete(id)
          messages.delete(IDBKeyRange.bound([id], [id, []]))
        }
        for (const entry of changes.outbox ?? []) outbox.put(entry)
        for (const place of changes.settled ?? []) {
          outbox.delete(place)
          files.delete(IDBKeyRange.bound([place], [place, []]))
        }
      }
      return finished(transaction)
    })
  }

  /** @param {Omit<Outgoing, 'place'>} message @param {import('./types.js').Copies} [copies] @returns {Promise<Outgoing>} */
  async enqueue(message, copies) {
    const buffers = copies && (await buffered(copies))
    return this.#use(['outbox', 'files'], async (outbox, files) => {
      const { transaction } = outbox
      const added = outbox.add(message)
      try {
        if (buffers) await done(added)
        for (const [name, buffer] of buffers ?? []) files.add(buffer, [added.result, name])
      } catch (error) {
        if (!added.error) transaction.abort()
        throw error
      }
      // Without waiting for this tab, which may be closed right after.
      transaction.commit?.()
      await finished(transaction)
      return { ...message, place: /** @type {number} */ (added.result) }
    }).catch((error) => {
      throw error instanceof RoostError ? error : new RoostError('storage', error.message || error.name)
    })
  }

  /** @param {number} place @param {string} name @returns {Promise<ArrayBuffer | undefined>} */
  file(place, name) {
    return this.#use(['files'], (files) => done(files.get([place, name])), 'readonly')
  }

  /** @param {string} key @returns {Promise<unknown>} */
  draft(key) {
    return this.#use(['state'], (state) => done(state.get(['draft', key])), 'readonly')
  }

  /** @param {string} key @param {unknown} draft */
  setDraft(key, draft) {
    return this.#use(['state'], (state) => {
      if (draft === undefined) state.delete(['draft', key])
      else state.put(draft, ['draft', key])
      state.transaction.commit?.()
      return finished(state.transaction)
    })
  }

  clearDrafts() {
    return this.#use(['state'], (state) => {
      state.delete(IDBKeyRange.bound(['draft'], ['draft', []]))
      return finished(state.transaction)
    })
  }

  lead() {
    return this.#use(['state'], async (state) => {
      const term = ((await done(state.get('term'))) ?? 0) + 1
      state.put(term, 'term')
      await finished(state.transaction)
      return /** @type {number} */ (term)
    })
  }

  close() {
    this.#closed = true
    this.db.close()
  }

  /** Empties the database at once, and removes it when no tab has it open any more. @param {number} [term] */
  async clear(term) {
    const remove = () => {
      this.close()
      indexedDB.deleteDatabase(this.db.name)
    }
    try {
      await this.#use(STORES, async (...stores) => {
        const [state, , , outbox] = stores
        if (term) {
          const [current, entries] = await Promise.all([done(state.get('term')), done(outbox.getAll())])
          if (current !== term || entries.some(({ seq }) => !seq)) throw superseded()
        }
        for (const store of stores) store.clear()
        // In the same step, so that a tab that writes later is told that it was logged out.
        if (term) remove()
        return finished(state.transaction)
      })
    } finally {
      if (!term) remove()
    }
  }

  /**
   * Runs one transaction; once more on a new connection if the browser has closed this one, as some do
   * to pages in the background.
   * @template T
   * @param {string[]} names
   * @param {(...stores: IDBObjectStore[]) => Promise<T>} work
   * @param {IDBTransactionMode} [mode]
   */
  async #use(names, work, mode = 'readwrite') {
    const attempt = () => {
      const transaction = this.db.transaction(names, mode)
      return work(...names.map((name) => transaction.objectStore(name)))
    }
    const { db } = this
    try {
      return await attempt()
    } catch (error) {
      if (this.#closed || !DISCONNECTED.includes(/** @type {Error} */ (error).name)) throw error
      await this.#reopen(db)
      return attempt()
    }
  }

  /** @param {IDBDatabase} db */
  #watch(db) {
    db.onversionchange = ({ newVersion }) => {
      this.close()
      this.#gone(newVersion === null ? LOGGED_OUT : OUTDATED)
    }
    db.onclose = () => this.#reopen(db).catch(() => {})
    return db
  }

  /** @param {IDBDatabase} lost */
  async #reopen(lost) {
    const open = async () => {
      lost.close()
      const request = indexedDB.open(lost.name, VERSION)
      // Its data was removed: what this tab has in memory does not go with an empty database.
      request.onupgradeneeded = () => request.transaction?.abort()
      this.db = this.#watch(await done(request))
      if (this.#closed) this.db.close()
      this.#reopening = undefined
    }
    if (lost !== this.db) return
    this.#reopening ??= open().catch((error) => {
      const message = `the browser's database is lost (${error.name}): load this page again`
      const why = error.name === 'VersionError' ? OUTDATED : new RoostError('storage', message)
      this.#gone(why)
      throw why
    })
    await this.#reopening
  }
}

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
const done = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(request.error)
  })

/** @param {IDBTransaction} transaction @returns {Promise<void>} */
const finished = (transaction) =>
  new Promise((resolve, reject) => {
    transaction.oncomplete = () => resolve()
    transaction.onabort = () => reject(transaction.error ?? superseded())
  })
