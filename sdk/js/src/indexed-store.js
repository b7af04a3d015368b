// The browser's store: IndexedDB, shared by all tabs.

import { LOGGED_OUT, RoostError } from './errors.js'
import { keptTo } from './items.js'
import { randomId } from './random.js'
import { buffered } from './store.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {import('./types.js').Store} Store
 */

/** Version 2 has `files`, and outbox entries that version 1 would send as empty messages. */
const VERSION = 2
const STORES = ['state', 'conversations', 'messages', 'outbox', 'files']
const OUTDATED = new RoostError('outdated', 'another tab has a newer version: load this page again')
const superseded = () => new RoostError('superseded', 'another tab leads')
/** What browsers call the failures of a connection that they closed. */
const DISCONNECTED = ['InvalidStateError', 'UnknownError', 'AbortError']
/** This key of `state` is missing if messages may have been deleted without their row's `from`. See `shed`. */
const WHOLE = 'whole'
/** The first part of the media cache's keys in `files`. Those of the outbox begin with a place. */
const MEDIA = 'media'

/** The keys that are arrays with this first part. @param {string | number} first */
const under = (first) => IDBKeyRange.bound([first], [first, []])

/**
 * Whether a tab may write. A term that is no integer could not be stored when it began, and is stored by its first commit.
 * @param {number} stored @param {number} term
 */
const mayWrite = (stored = 0, term = stored) =>
  stored === term || (stored < term && Math.floor(stored) === Math.floor(term))

/** The browser's own database, shared by all tabs. @implements {Store} */
export class IndexedStore {
  #gone
  #closed = false
  /** Whether another tab has removed the database. */
  #isRemoved = false
  /** The device's ID, until it is known to be stored. */
  #newDevice = ''
  takesPlaces = true
  /** @type {import('./types.js').Folder} */
  media = {
    write: async (name, content) => {
      const buffer = await content.slice(0, content.size).arrayBuffer()
      return this.#use(['files'], (files) => finished(files.put(buffer, [MEDIA, name]).transaction))
    },
    open: (name) => this.#use(['files'], (files) => done(files.get([MEDIA, name])), 'readonly'),
    list: async () => {
      const keys = await this.#use(['files'], (files) => done(files.getAllKeys(under(MEDIA))), 'readonly')
      return keys.map((key) => /** @type {string[]} */ (key)[1])
    },
    remove: (name) => this.#use(['files'], (files) => finished(files.delete([MEDIA, name]).transaction)),
  }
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
   * @param {() => void} [blocked] it must wait for a tab that has an older version open
   */
  static async open(name, gone, blocked) {
    const request = indexedDB.open(name, VERSION)
    request.onblocked = () => blocked?.()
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
    return this.#use(
      ['state', 'conversations', 'messages', 'outbox'],
      async (state, rows, messages, outbox) => {
        const [stored, position, isWhole, keys, drafts, conversations, entries] = await Promise.all([
          done(state.get('device')),
          done(state.get('position')),
          done(state.get(WHOLE)),
          done(state.getAllKeys(under('draft'))),
          done(state.getAll(under('draft'))),
          done(rows.getAll()),
          done(outbox.getAll()),
        ])
        const repaired = isWhole ? [] : await Promise.all(conversations.map((row) => repair(row, messages)))
        // A full database refuses these writes after the reads have succeeded.
        this.#newDevice = stored ? '' : this.#newDevice || randomId()
        if (!stored) state.put(this.#newDevice, 'device')
        for (const [at, row] of conversations.entries()) if (repaired[at]) rows.put(row)
        if (!isWhole) state.put(true, WHOLE)
        /** @type {[string, unknown][]} */
        const byKey = keys.map((key, at) => [/** @type {string[]} */ (key)[1], drafts[at]])
        return { device: stored ?? this.#newDevice, position, conversations, outbox: entries, drafts: byKey }
      },
    )
  }

  /** @param {number} after @returns {Promise<Outgoing[]>} */
  entries(after) {
    return this.#use(
      ['outbox'],
      (outbox) => done(outbox.getAll(IDBKeyRange.lowerBound(after, true))),
      'readonly',
    )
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
        const stored = /** @type {IDBRequest} */ (target).result
        // Another tab took over while this one slept.
        if (!mayWrite(stored, term)) return transaction.abort()
        if (term && term !== stored) state.put(term, 'term')
        if (changes.position && this.#newDevice) state.put(this.#newDevice, 'device')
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
          messages.delete(under(id))
        }
        for (const entry of changes.outbox ?? []) outbox.put(entry)
        for (const place of changes.settled ?? []) {
          outbox.delete(place)
          files.delete(under(place))
        }
      }
      return finished(transaction)
    })
  }

  /**
   * A full database refuses every transaction that writes, so this one only deletes. `load` corrects the rows.
   * @param {Conversation[]} evicted @param {number} [term]
   */
  shed(evicted, term) {
    return this.#use(['state', 'conversations', 'messages'], async (state, rows, messages) => {
      if (!mayWrite(await done(state.get('term')), term)) throw superseded()
      for (const row of evicted) {
        const { id, from, cleared_to } = row
        const stored = await done(rows.get(id))
        const kept = Math.max(keptTo(row), stored ? keptTo(stored) : 0)
        if (cleared_to) messages.delete(IDBKeyRange.bound([id], [id, cleared_to]))
        if (!stored || from <= Math.max(kept + 1, stored.from)) continue
        messages.delete(IDBKeyRange.bound([id, kept + 1], [id, from - 1]))
        state.delete(WHOLE)
      }
      return finished(state.transaction)
    })
  }

  /** @param {Omit<Outgoing, 'place'>} message @param {import('./types.js').Copies} [copies] @returns {Promise<Outgoing>} */
  async enqueue(message, copies) {
    const buffers = copies && (await buffered(copies))
    return this.#use(['outbox', 'files'], async (outbox, files) => {
      const { transaction } = outbox
      const added = 'place' in message ? outbox.put(message) : outbox.add(message)
      try {
        if (buffers) await done(added)
        for (const [name, buffer] of buffers ?? []) files.put(buffer, [added.result, name])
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
      state.delete(under('draft'))
      return finished(state.transaction)
    })
  }

  lead() {
    return this.#use(['state'], async (state) => {
      const last = Math.floor((await done(state.get('term'))) ?? 0)
      try {
        await finished(state.put(last + 1, 'term').transaction)
        return last + 1
      } catch {
        // A full database needs a leader too. The time orders those that cannot store their term.
        return last + Date.now() / 1e13
      }
    })
  }

  close() {
    this.#closed = true
    this.db.close()
  }

  /** Empties the database at once, and removes it when no tab has it open any more. @param {number} [term] */
  async clear(term) {
    if (this.#isRemoved && !term) return
    const remove = () => {
      this.close()
      indexedDB.deleteDatabase(this.db.name)
    }
    try {
      await this.#use(STORES, async (...stores) => {
        const [state, , , outbox] = stores
        if (term) {
          const [current, entries] = await Promise.all([done(state.get('term')), done(outbox.getAll())])
          if (!mayWrite(current, term) || entries.some(({ seq }) => !seq)) throw superseded()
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
      this.#isRemoved = newVersion === null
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

/** Raises a row's `from` to its oldest evictable message. Resolves with whether it did. @param {Conversation} row @param {IDBObjectStore} messages */
async function repair(row, messages) {
  const first = Math.max(row.from, keptTo(row) + 1, (row.cleared_to ?? 0) + 1)
  if (first > row.tail) return false
  const key = await done(messages.getKey(IDBKeyRange.bound([row.id, first], [row.id, []])))
  const oldest = /** @type {number[] | undefined} */ (key)?.[1] ?? row.tail + 1
  if (oldest > first) row.from = oldest
  return oldest > first
}

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
const done = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(request.error)
  })

/** @param {IDBTransaction | null} transaction @returns {Promise<void>} */
const finished = (transaction) =>
  new Promise((resolve, reject) => {
    if (!transaction) return resolve()
    transaction.oncomplete = () => resolve()
    transaction.onabort = () => reject(transaction.error ?? superseded())
  })
