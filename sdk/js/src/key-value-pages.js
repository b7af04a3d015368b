// Atomic writes on a key-value storage that has no transactions.
//
// Records are grouped into pages, each under a key that is written once. The root key lists the pages.
// A write stores new pages, replaces the root, and then removes the old pages: whenever the program is
// killed, the root names a complete state. Every value begins with its checksum.
//
// An archive page has older messages of one conversation. The root describes it, and it is read only when needed.

import { RoostError } from './errors.js'

/**
 * Strings by key, such as React Native's `AsyncStorage`. Each method may return a promise.
 * @typedef {object} KeyValueStorage
 * @property {(key: string) => Promise<string | null | undefined> | string | null | undefined} getItem
 * @property {(key: string, value: string) => unknown} setItem
 * @property {(key: string) => unknown} removeItem
 * @property {() => Promise<readonly string[]> | readonly string[]} getAllKeys
 */

/**
 * @typedef {'outbox' | 'conversations' | 'kept' | 'history'} Table each page belongs to one table.
 *   `kept` has the messages that may exist only on this device, and `history` the evictable ones
 * @typedef {{ table: Table, key: string, value: any, bytes: number, isArchived?: boolean }} Entry
 * @typedef {[conversation: string, first: number, last: number, at_ms: number, bytes: number]} Span of an archive page
 * @typedef {{ name: string, table: Table, entries: Entry[], bytes: number, isStale?: boolean, span?: Span }} Page
 * @typedef {Map<string, Entry | undefined>} Edits by key; `undefined` deletes
 * @typedef {object} Head the metadata in the root
 * @property {string} device
 * @property {import('./types.js').Position} [position]
 * @property {number} places the last sequence number (`place`) assigned to an outbox entry
 * @property {number} epoch incremented each time all history is dropped
 */

/** Version 2 has archive pages, and outbox entries that version 1 would send as empty messages. */
const VERSION = 2
/** A page is at most this long, in bytes, unless it has only one record. */
export const PAGE_BYTES = 32_768

const PAGE = /^(outbox|conversations|kept|history)-(\d+)$/
/** Versions up to 0.1.4 ignore `DRAFTS`. */
const [ROOT, RESERVE, DAMAGED, DRAFTS] = ['root', 'reserve', 'damaged', 'drafts-1']

/** @param {Table} table @param {string} key @param {unknown} value @returns {Entry} */
export function entry(table, key, value) {
  const text = JSON.stringify([key, value])
  let bytes = text.length + 1
  for (let at = 0; at < text.length; at++) if (text.charCodeAt(at) > 127) bytes += 2
  return { table, key, value, bytes }
}

/** @param {Iterable<{ bytes: number }>} items */
export function bytesOf(items) {
  let sum = 0
  for (const { bytes } of items) sum += bytes
  return sum
}

export class Pages {
  /** All stored records, by key. @type {Map<string, Entry>} */
  entries = new Map()
  /** One placeholder for each archive page that is not loaded yet. Its key is the page's name. @type {Set<Entry>} */
  placeholders = new Set()
  /** @type {Map<string, Page>} */
  #pageOf = new Map()
  /** @type {Page[]} */
  #pages = []
  /** The highest number in a page's name. */
  #lastPageNumber = 0
  /** Obsolete pages, to be removed once the stored root no longer lists them. @type {string[]} */
  #garbage = []
  #reserved = 0
  #storage
  #prefix

  /** @param {KeyValueStorage} storage @param {string} name begins each key */
  constructor(storage, name) {
    this.#storage = storage
    this.#prefix = `${name}/`
  }

  /** A table's records. @param {Table} table */
  of(table) {
    return this.#pages.flatMap((page) => (page.table === table ? page.entries : []))
  }

  /** The size of a table's records, in bytes. @param {Table} table */
  bytes(table) {
    return bytesOf(this.#pages.filter((page) => page.table === table))
  }

  /**
   * Loads all intact pages. If the storage fails, this rejects and changes nothing.
   * @returns {Promise<{ head?: Head, damage?: import('./types.js').Damage }>} no head without an intact root
   */
  async load() {
    const names = await this.#names()
    const present = names.filter((name) => PAGE.test(name)).sort((a, b) => numberOf(a) - numberOf(b))
    const read = (/** @type {string} */ name) => (names.includes(name) ? this.#get(name) : undefined)
    const rootText = await read(ROOT)
    const root = decodeChecked(rootText)
    if (root && root.version > VERSION)
      throw new RoostError('outdated', 'a newer version of the SDK wrote the stored data')
    /** Without a root, any page may belong to the last state. @type {string[]} */
    const listed = root?.pages ?? present
    /** @type {Record<string, Span | undefined>} */
    const spans = root?.spans ?? {}
    const texts = await Promise.all(listed.map((name) => (spans[name] ? undefined : read(name))))
    this.#lastPageNumber = [...present, ...listed].reduce((last, name) => Math.max(last, numberOf(name)), 0)
    this.#garbage = present.filter((name) => !listed.includes(name))
    if (root) await this.#removeGarbage()

    const lost = !root && (names.includes(ROOT) || present.length) ? [[ROOT, rootText]] : []
    /** @type {Map<string, Entry>} */
    const salvaged = new Map()
    for (const [at, name] of listed.entries()) {
      const table = /** @type {Table} */ (name.split('-')[0])
      /** @type {[string, unknown][] | undefined} */
      const records = decodeChecked(texts[at])
      const entries = records?.map(([key, value]) => entry(table, key, value)) ?? []
      const span = spans[name]
      if (span && present.includes(name)) {
        const [conversation, first, seq, at_ms, bytes] = span
        entries.push({ table, key: name, value: { conversation, first, seq, at_ms }, bytes })
        this.placeholders.add(entries[0])
      } else if (!records) lost.push([name, texts[at]])
      for (const record of entries) salvaged.set(record.key, record)
      this.#pages.push({ name, table, entries, bytes: bytesOf(entries), span })
    }
    // If two pages have the same record, the newer page wins. The next write replaces the older page.
    for (const page of this.#pages) {
      const current = page.entries.filter((record) => salvaged.get(record.key) === record)
      page.isStale = current.length < page.entries.length
      page.entries = current
      if (!page.entries.length) this.#garbage.push(page.name)
    }
    this.#pages = this.#pages.filter((page) => page.entries.length)
    for (const page of this.#pages) this.#index(page)
    if (!lost.length) return { head: root?.head }

    // Save damaged values of the root and the outbox, since no node can supply those again.
    const irreplaceable = lost.filter(([name]) => name === ROOT || name?.startsWith('outbox'))
    if (irreplaceable.length) await this.#set(DAMAGED, JSON.stringify(irreplaceable)).catch(() => {})
    return { head: root?.head, damage: { outbox: irreplaceable.length > 0 } }
  }

  /** Reads an archive page. A damaged one stays listed until it is deleted. @param {Entry} placeholder @returns {Promise<Entry[] | undefined>} */
  async read(placeholder) {
    const { key, table } = placeholder
    /** @type {[string, unknown][] | undefined} */
    const records = decodeChecked(await this.#get(key))
    const page = this.#pageOf.get(key)
    this.placeholders.delete(placeholder)
    if (!records || !page) return
    this.#forget(key)
    page.entries = records.map(([key, value]) => ({ ...entry(table, key, value), isArchived: true }))
    this.#index(page)
    return page.entries
  }

  /** @param {string} key */
  #forget(key) {
    this.placeholders.delete(/** @type {Entry} */ (this.entries.get(key)))
    this.entries.delete(key)
    this.#pageOf.delete(key)
  }

  /**
   * Applies the edits atomically. A write that only empties pages needs no free space.
   * @param {Head} head @param {Edits} edits
   */
  async write(head, edits) {
    const stale = new Set([...edits.keys()].flatMap((key) => this.#pageOf.get(key) ?? []))
    for (const page of this.#pages) if (page.isStale) stale.add(page)
    const unedited = (/** @type {Page} */ page) => page.entries.filter(({ key }) => !edits.has(key))
    const added = [...edits.values()].flatMap((record) => record ?? [])
    // Compaction: merge in the small pages of the tables that are being written anyway.
    const tables = new Set([...added, ...[...stale].flatMap(unedited)].map(({ table }) => table))
    for (const page of this.#pages)
      if (tables.has(page.table) && !page.span && page.bytes < PAGE_BYTES / 4) stale.add(page)
    const newPages = this.#pack([...stale].flatMap(unedited).concat(added))
    const pages = this.#pages.filter((page) => !stale.has(page)).concat(newPages)

    try {
      for (const { name, entries } of newPages)
        await this.#set(name, encodeChecked(entries.map(({ key, value }) => [key, value])))
    } catch (error) {
      await this.#remove(newPages.map(nameOf))
      throw error
    }
    const spans = Object.fromEntries(pages.map(({ name, span }) => [name, span]))
    const root = encodeChecked({ version: VERSION, head, pages: pages.map(nameOf), spans })
    try {
      await this.#set(ROOT, root)
    } catch (error) {
      // A write that reports failure may have succeeded. If reading the root back fails too, keep both states' pages.
      const stored = await this.#get(ROOT).catch(() => error)
      if (stored === error) this.#garbage.push(...newPages.map(nameOf))
      else if (stored !== root) await this.#remove(newPages.map(nameOf))
      if (stored !== root) throw error
    }

    this.#pages = pages
    for (const key of edits.keys()) this.#forget(key)
    for (const page of newPages) this.#index(page)
    this.#garbage.push(...[...stale].map(nameOf))
    await this.#removeGarbage()
  }

  async exists() {
    return Boolean(await this.#get(ROOT))
  }

  /** @returns {Promise<[string, unknown][]>} */
  async readDrafts() {
    return decodeChecked(await this.#get(DRAFTS)) ?? []
  }

  /** @param {[string, unknown][]} drafts */
  async writeDrafts(drafts) {
    await (drafts.length
      ? this.#set(DRAFTS, encodeChecked(drafts))
      : this.#storage.removeItem(this.#prefix + DRAFTS))
  }

  /** Reserves space with a filler value, which `release` deletes when the storage is full. @param {number} bytes */
  async reserve(bytes) {
    if (bytes <= this.#reserved) return
    await this.#set(RESERVE, '0'.repeat(bytes))
    this.#reserved = bytes
  }

  async release() {
    this.#reserved = 0
    await this.#remove([RESERVE])
  }

  /** Removes every key. @param {Head} empty is written first, so that a crash midway resurrects no page */
  async clear(empty) {
    await this.#set(ROOT, encodeChecked({ version: VERSION, head: empty, pages: [] })).catch(() => {})
    const names = (await this.#names()).filter((name) => name !== ROOT)
    await Promise.all(names.map((name) => this.#storage.removeItem(this.#prefix + name)))
    await this.#storage.removeItem(this.#prefix + ROOT)
  }

  /** Packs records into new pages: by table, and archived ones also by conversation. @param {Entry[]} entries */
  #pack(entries) {
    /** @type {Page[]} */
    const pages = []
    /** @type {Map<string, Page>} */
    const open = new Map()
    for (const record of entries) {
      const {
        table,
        isArchived,
        value: { conversation, seq, at_ms },
      } = record
      const group = isArchived ? `${table} ${conversation}` : table
      let page = open.get(group)
      if (!page || page.bytes + record.bytes > PAGE_BYTES) {
        page = { name: `${table}-${++this.#lastPageNumber}`, table, entries: [], bytes: 0 }
        open.set(group, page)
        pages.push(page)
      }
      page.entries.push(record)
      page.bytes += record.bytes
      const [, first = seq, last = seq, oldest = at_ms] = page.span ?? []
      if (isArchived)
        page.span = [
          conversation,
          Math.min(first, seq),
          Math.max(last, seq),
          Math.min(oldest, at_ms),
          page.bytes,
        ]
    }
    return pages
  }

  /** @param {Page} page */
  #index(page) {
    for (const record of page.entries) {
      this.entries.set(record.key, record)
      this.#pageOf.set(record.key, page)
    }
  }

  #removeGarbage() {
    return this.#remove(this.#garbage.splice(0))
  }

  /** Removes keys. Failed removals are retried after the next write. @param {string[]} names */
  async #remove(names) {
    const remove = async (/** @type {string} */ name) => this.#storage.removeItem(this.#prefix + name)
    await Promise.all(
      names.map((name) => remove(name).catch(() => name !== RESERVE && this.#garbage.push(name))),
    )
  }

  /**
   * Lists this store's keys. The prefix alone is not enough: another user's ID may be this one's plus a slash and more.
   */
  async #names() {
    const keys = (await this.#storage.getAllKeys()).filter((key) => key.startsWith(this.#prefix))
    const names = keys.map((key) => key.slice(this.#prefix.length))
    return names.filter((name) => PAGE.test(name) || [ROOT, RESERVE, DAMAGED, DRAFTS].includes(name))
  }

  /** @param {string} name */
  async #get(name) {
    return this.#storage.getItem(this.#prefix + name)
  }

  /** @param {string} name @param {string} text */
  async #set(name, text) {
    await this.#storage.setItem(this.#prefix + name, text)
  }
}

/** @param {Page} page */
const nameOf = ({ name }) => name

/** @param {string} name of a page */
const numberOf = (name) => Number(name.split('-')[1])

/** 32-bit FNV-1a over UTF-16 code units. @param {string} text */
export function checksum(text) {
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  return (hash >>> 0).toString(16).padStart(8, '0')
}

/** Serializes a value as JSON, prefixed with its checksum. @param {unknown} value */
export function encodeChecked(value) {
  // Older engines do not escape lone surrogates, which a UTF-8 storage would corrupt.
  const text = JSON.stringify(value).replace(/[\ud800-\udbff][\udc00-\udfff]|[\ud800-\udfff]/g, (units) =>
    units.length > 1 ? units : `\\u${units.charCodeAt(0).toString(16)}`,
  )
  return checksum(text) + text
}

/**
 * Verifies and parses the output of `encodeChecked`.
 * @param {unknown} stored @returns {any} `undefined` if it is missing or damaged
 */
export function decodeChecked(stored) {
  if (typeof stored !== 'string') return
  const text = stored.slice(8)
  if (text && stored.startsWith(checksum(text))) return JSON.parse(text)
}
