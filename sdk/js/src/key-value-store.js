// The local store for mini programs and React Native, on top of a small key-value storage.
//
// A running client reads from memory. The storage persists the outbox, the conversations (rows), and as many recent
// messages as fit within the limit. Eviction affects only the storage, so nothing disappears from the screen. A stored
// row's `from` is the `seq` below which messages must be fetched again after a restart. Startup loads only each
// conversation's newest messages; older ones are in archive pages, which load on demand.

import { closed, RoostError } from './errors.js'
import { keptTo } from './items.js'
import { bytesOf, entry, PAGE_BYTES, Pages } from './key-value-pages.js'
import { find, merged } from './list.js'
import { localFiles } from './local-files.js'
import { isPurged } from './review.js'

/**
 * @typedef {import('./key-value-pages.js').Edits} Edits
 * @typedef {import('./key-value-pages.js').Entry} Entry
 * @typedef {import('./key-value-pages.js').KeyValueStorage} KeyValueStorage
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Folder} Folder
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {import('./types.js').Store} Store
 */

/** The default size limit, in bytes. Rewriting pages can briefly double the usage, and WeChat allows 10 MB. */
const LIMIT = 4_000_000
const OUTBOX_ENTRIES = 1_000
/** The maximum size of an outbox entry and of the space reserve: half of WeChat's limit for one key. */
const MAX_VALUE_BYTES = 500_000
/** A conversation's record includes its newest message only up to this size, in bytes. */
const ROW_BYTES = 4_096
/** How many of a conversation's newest messages stay in memory. Trimming starts at twice this number. */
const IN_MEMORY = 1_000
/** How many of a conversation's newest messages stay out of archive pages. Archiving starts at twice this number. */
const RECENT = 50
/** How long a client waits before it tries a full storage again, in milliseconds. */
const FULL_RETRY_MS = 3_000

/** The open stores of each storage, by name. @type {WeakMap<object, Map<string, KeyValueStore>>} */
const openStores = new WeakMap()

/** @param {{ conversation: string, seq: number }} message */
const messageKey = ({ conversation, seq }) => `m ${conversation} ${seq}`

/**
 * A message's record: in `kept` if this device may have the only copy, and otherwise in the evictable `history`.
 * @param {Message} message @param {Conversation} [row]
 */
const messageEntry = (message, row) =>
  entry(row && message.seq <= keptTo(row) ? 'kept' : 'history', messageKey(message), message)

/** @param {Outgoing[]} outbox @param {number} least */
const lastPlace = (outbox, least) =>
  outbox.reduce((last, { place }) => Math.max(last, Math.floor(place)), least)

/** @param {Entry} one */
const isMessage = ({ table }) => table === 'history' || table === 'kept'

/** @param {string} what @param {any} error */
const storageError = (what, error) =>
  new RoostError('storage', `${what}: ${error?.message ?? error}`, { retry_after_ms: FULL_RETRY_MS })

/** @implements {Store} */
export class KeyValueStore {
  /** @type {import('./key-value-pages.js').Head} */
  #head = { device: '', places: 0, epoch: 0 }
  /** @type {Map<string, Conversation>} */
  #rows = new Map()
  /**
   * Sorted messages by conversation. Includes every stored message except those in unloaded archive pages.
   * @type {Map<string, Message[]>}
   */
  #messages = new Map()
  /** For each conversation, the `seq` below which eviction has left gaps in the storage. @type {Map<string, number>} */
  #floors = new Map()
  /** The maximum size of the `history` table, in bytes. It is lowered when the storage fills up. */
  #historyLimit = Infinity
  /** The end of the promise chain that serializes operations. @type {Promise<unknown>} */
  #lastOperation = Promise.resolve()
  #isClosed = false
  #isReplaced = false
  #pages
  #limit
  #events
  #newDevice
  #unregister
  #folder
  /** The numbers of the outbox entries that have stored attachments. @type {Set<number>} */
  #withFiles = new Set()
  /** @type {Map<string, unknown>} */
  #drafts = new Map()
  takesPlaces = true

  /**
   * Closes and replaces any open store of the same name, since the two would overwrite each other.
   * @param {KeyValueStorage} storage
   * @param {string} name
   * @param {object} options
   * @param {() => Promise<string>} options.newDevice makes a device ID
   * @param {import('./platform.js').StoreEvents} options.events
   * @param {number} [options.limit] in bytes
   * @param {Folder} [options.folder] for the outbox's files, whose names begin with their entry's `place`
   * @param {Folder} [options.media]
   */
  constructor(storage, name, { newDevice, events, limit = LIMIT, folder, media }) {
    this.media = media
    this.#folder = folder
    this.#pages = new Pages(storage, name)
    this.#newDevice = newDevice
    this.#limit = limit
    this.#events = events
    const stores = openStores.get(storage) ?? new Map()
    const previous = /** @type {KeyValueStore | undefined} */ (stores.get(name))
    openStores.set(storage, stores.set(name, this))
    this.#unregister = () => stores.get(name) === this && stores.delete(name)
    if (!previous) return
    previous.#isReplaced = true
    this.#lastOperation = previous.close()
    previous.#events.gone(
      new RoostError('replaced', 'a newer client of this user has taken over the storage'),
    )
  }

  /** Whether a store exists, and who has it open. @param {KeyValueStorage} storage @param {string} name */
  static async find(storage, name) {
    const exists = await new Pages(storage, name).exists()
    const open = openStores.get(storage)?.get(name)
    return { exists, holder: open && !open.#isClosed ? open.#events : undefined }
  }

  load() {
    return this.#serialized(async () => {
      this.#drafts = new Map(
        await this.#pages
          .readDrafts()
          .catch((error) => Promise.reject(storageError('cannot read the storage', error))),
      )
      const { head, damage } = await this.#pages.load().catch((error) => {
        throw error instanceof RoostError ? error : storageError('cannot read the storage', error)
      })
      const entries = [...this.#pages.entries.values()].filter(
        (record) => !this.#pages.placeholders.has(record),
      )
      const outbox = this.#outbox().map(({ value }) => /** @type {Outgoing} */ (value))
      // Without a root, it is unknown whose history was dropped. A new epoch marks all history as incomplete.
      const epoch = entries.reduce((newest, { value }) => Math.max(newest, (value.epoch ?? -1) + 1), 0)
      const places = lastPlace(outbox, 0)
      this.#head = head ?? { device: await this.#newDevice(), places, epoch }
      // Clearing the sync position makes the client fetch all conversations again.
      if (damage) this.#head = { ...this.#head, position: undefined }
      const expired = this.#restore(entries)
      if (!head || damage || expired.size) await this.#pages.write(this.#head, expired).catch(() => {})
      this.#withFiles = new Set(
        outbox.filter((outgoing) => localFiles(outgoing).length).map(({ place }) => place),
      )
      await this.#deleteUnusedFiles()
      if (damage) this.#events.damaged(damage)
      const { device, position } = this.#head
      return { device, position, conversations: [...this.#rows.values()], outbox, drafts: [...this.#drafts] }
    })
  }

  /** @param {string} conversation @param {number} before @param {number} limit */
  async page(conversation, before, limit) {
    for (;;) {
      const all = this.#messages.get(conversation) ?? []
      const end = find(all, before)
      const page = all.slice(Math.max(0, end - limit), end)
      const unloaded = this.#unloadedPages(conversation, page.length < limit ? 0 : page[0]?.seq, before - 1)
      if (!unloaded.length) return page
      await this.#serialized(() =>
        this.#loadPages(unloaded.sort((a, b) => b.value.seq - a.value.seq).slice(0, 1)),
      )
    }
  }

  /** The unloaded archive pages that overlap this `seq` range. @param {string} id */
  #unloadedPages(id, from = 0, to = Infinity) {
    return [...this.#pages.placeholders].filter(
      ({ value }) => value.conversation === id && value.seq >= from && value.first <= to,
    )
  }

  /** Loads archive pages into memory. @param {Entry[]} placeholders */
  async #loadPages(placeholders) {
    for (const placeholder of placeholders) {
      if (!this.#pages.placeholders.has(placeholder)) continue
      const entries = await this.#pages.read(placeholder)
      if (entries) this.#applyToMemory({ messages: entries.map(({ value }) => value) })
      else this.#events.damaged({ outbox: false })
    }
  }

  /** @param {number} place @param {string} name */
  async file(place, name) {
    return this.#folder?.open(`${place}-${name}`)
  }

  async #deleteUnusedFiles() {
    try {
      for (const name of (await this.#folder?.list()) ?? [])
        if (!this.#withFiles.has(Number.parseFloat(name))) await this.#folder?.remove(name)
    } catch {
      // The next start tries again.
    }
  }

  /** @param {Changes} changes */
  commit(changes) {
    return this.#serialized(async () => {
      const all = {
        ...changes,
        recalled: [...(changes.recalled ?? []), ...this.#pickMemoryEvictions(changes)],
      }
      await this.#write(all, this.#historyLimit)
        .catch(() => this.#dropHistory().then(() => this.#write(all, 0)))
        .catch(() => this.#pages.release().then(() => this.#write(all, 0)))
        .catch((error) => Promise.reject(storageError('cannot write to the storage', error)))
      if (changes.settled?.filter((place) => this.#withFiles.delete(place)).length)
        await this.#deleteUnusedFiles()
    })
  }

  /** @param {Omit<Outgoing, 'place'>} message @param {import('./types.js').Copies} [copies] */
  enqueue(message, copies) {
    return this.#serialized(async () => {
      const added = { place: this.#head.places + 1, ...message }
      const { bytes } = entry('outbox', '', added)
      const waiting = this.#outbox()
      const total = bytesOf(waiting) + bytes
      if (bytes > MAX_VALUE_BYTES) throw new RoostError('too_large', 'the message is too large to be stored')
      if (waiting.length >= OUTBOX_ENTRIES || total > this.#limit / 2)
        throw new RoostError('outbox_full', 'too many messages are waiting to be sent')
      // Removing an outbox entry rewrites its page. Reserve space for that, so that a full storage cannot block the
      // outbox.
      const page = Math.max(
        bytes,
        copies ? PAGE_BYTES : Math.min(total, PAGE_BYTES),
        ...waiting.map((record) => record.bytes),
      )
      const reserve = Math.min(MAX_VALUE_BYTES, 2 ** Math.ceil(Math.log2(2 * page + ROW_BYTES)))
      const write = async (/** @type {number} */ capacity) => {
        await this.#pages.reserve(reserve)
        for (const [name, content] of copies ?? [])
          await this.#folder?.write(`${added.place}-${name}`, content)
        await this.#write({ outbox: [added] }, capacity)
      }
      // Dropping the history cannot make room for files that exceed the whole limit.
      const size = [...(copies?.values() ?? [])].reduce((sum, { size }) => sum + size, 0)
      try {
        await write(this.#historyLimit).catch((error) =>
          size > this.#limit ? Promise.reject(error) : this.#dropHistory().then(() => write(0)),
        )
      } catch (error) {
        await this.#deleteUnusedFiles()
        throw Object(error).code === 'unreadable' ? error : storageError('cannot write to the storage', error)
      }
      if (copies) this.#withFiles.add(added.place)
      return added
    })
  }

  /** @param {string} key */
  draft(key) {
    return this.#serialized(async () => this.#drafts.get(key))
  }

  /** @param {string} key @param {unknown} draft */
  setDraft(key, draft) {
    return this.#writeDrafts((all) => (draft === undefined ? all.delete(key) : all.set(key, draft)))
  }

  clearDrafts() {
    return this.#writeDrafts((all) => all.clear())
  }

  /** @param {(drafts: Map<string, unknown>) => unknown} change of a copy */
  #writeDrafts(change) {
    return this.#serialized(async () => {
      const drafts = new Map(this.#drafts)
      change(drafts)
      await this.#pages.writeDrafts([...drafts])
      this.#drafts = drafts
    })
  }

  /** Resolves when all pending operations have finished. */
  close() {
    this.#isClosed = true
    const last = this.#lastOperation
    return last.then(() => last === this.#lastOperation && this.#unregister())
  }

  async clear() {
    if (this.#isReplaced) throw closed()
    const { device } = this.#head
    const cleared = this.#lastOperation.then(async () => {
      await this.#pages.clear({ device, places: 0, epoch: 0 })
      this.#withFiles.clear()
      await this.#deleteUnusedFiles()
      for (const name of (await this.media?.list()) ?? []) await this.media?.remove(name)
    })
    this.#lastOperation = cleared.catch(() => {})
    this.close()
    this.#rows.clear()
    this.#messages.clear()
    await cleared.catch((error) => Promise.reject(storageError('cannot clear the storage', error)))
  }

  /** @template T @param {() => Promise<T>} operation */
  #serialized(operation) {
    if (this.#isClosed) return Promise.reject(closed())
    const result = this.#lastOperation.then(operation)
    this.#lastOperation = result.catch(() => {})
    return result
  }

  #outbox() {
    return this.#pages.of('outbox')
  }

  /** Loads the stored records into memory. @param {Entry[]} entries @returns {Edits} deletes the expired messages */
  #restore(entries) {
    const messages = entries.filter(isMessage).map(({ value }) => /** @type {Message} */ (value))
    // The device's clock may be wrong. The newest message's time is a safe lower bound for the cluster's clock.
    const now = messages.reduce((newest, { at_ms }) => Math.max(newest, at_ms), 0)
    for (const message of messages.sort((a, b) => a.seq - b.seq)) {
      const known = this.#messages.get(message.conversation) ?? []
      this.#messages.set(message.conversation, known)
      known.push(message)
    }
    for (const { value } of this.#pages.of('conversations')) {
      const { row, epoch, last } = /** @type {{ row: Conversation, epoch: number, last?: number }} */ (value)
      const wasHistoryDropped = epoch !== this.#head.epoch && keptTo(row) < Infinity
      this.#rows.set(row.id, {
        ...row,
        from: wasHistoryDropped ? Math.max(row.from, row.tail + 1) : row.from,
        last: row.last ?? this.#messages.get(row.id)?.find(({ seq }) => seq === last) ?? null,
      })
    }
    const expired = messages.filter((message) => isPurged(message, this.#rows.get(message.conversation), now))
    return new Map(expired.map((message) => [messageKey(message), undefined]))
  }

  /**
   * Picks old messages to drop from memory, as `MemoryStore` does. Skips conversations that may have the only copy of
   * one.
   * @param {Changes} changes
   */
  #pickMemoryEvictions({ position, reset, conversations = [] }) {
    return conversations.flatMap((row) => {
      const all = this.#messages.get(row.id) ?? []
      const older = all.length < 2 * IN_MEMORY ? [] : all.slice(0, -IN_MEMORY)
      // Drop only messages that were evicted from the storage. The storage limit bounds the others.
      const evicted = older.filter((message) => !this.#pages.entries.has(messageKey(message)))
      if (
        !position ||
        position.after === this.#head.position?.after ||
        reset ||
        keptTo(row) ||
        evicted.length < IN_MEMORY
      )
        return []
      row.from = Math.max(row.from, evicted[evicted.length - 1].seq + 1)
      return evicted
    })
  }

  /** Changes the storage, and then memory. @param {Changes} changes @param {number} capacity the maximum size of the `history` table, in bytes @returns {Promise<void>} */
  async #write(changes, capacity) {
    const {
      reset,
      position,
      conversations = [],
      gone = [],
      outbox = [],
      messages = [],
      recalled = [],
    } = changes
    if (!reset && this.#pages.placeholders.size) {
      const retentionChanged = conversations.filter(
        (row) => keptTo(row) !== keptTo(this.#rows.get(row.id) ?? row),
      )
      await this.#loadPages(
        [...gone, ...retentionChanged.map(({ id }) => id)].flatMap((id) => this.#unloadedPages(id)),
      )
      await this.#loadPages(
        [...messages, ...recalled].flatMap(({ conversation, seq }) =>
          this.#unloadedPages(conversation, seq, seq),
        ),
      )
    }
    /** Only the rows and floors that change, so that a commit copies neither map. @type {Map<string, Conversation | undefined>} */
    const rows = new Map(conversations.map((row) => [row.id, row]))
    /** @type {Map<string, number>} */
    const floors = new Map()
    for (const id of gone) rows.set(id, undefined)
    const rowOf = (/** @type {string} */ id) => (rows.has(id) || reset ? rows : this.#rows).get(id)
    const floorOf = (/** @type {string} */ id) =>
      (floors.has(id) || reset ? floors : this.#floors).get(id) ?? 0
    const edits = this.#edits(changes, rowOf)
    const putRow = (/** @type {string} */ id) => {
      const row = rowOf(id)
      edits.set(`c ${id}`, row && this.#rowEntry(row, floorOf(id)))
    }
    for (const id of [...conversations.map(({ id }) => id), ...gone]) putRow(id)
    const evicted = this.#pickEvictions(edits, capacity)
    // Load archive pages before evicting them, since the running client still expects their messages.
    if (evicted.some((record) => this.#pages.placeholders.has(record)))
      return this.#loadPages(evicted).then(() => this.#write(changes, capacity))
    for (const { key, value } of evicted) {
      edits.set(key, undefined)
      floors.set(value.conversation, Math.max(floorOf(value.conversation), value.seq + 1))
    }
    for (const id of new Set(evicted.map(({ value }) => value.conversation))) putRow(id)

    if (capacity && !reset) this.#archive(edits, messages)
    const places = lastPlace(outbox, this.#head.places)
    const head = { ...this.#head, position: position ?? this.#head.position, places }
    // `kept` messages are never evicted, so reserve the space that deleting them will need.
    const addsKept = [...edits.values()].some((record) => record?.table === 'kept')
    if (addsKept && !changes.settled?.length && this.#pages.bytes('kept') > PAGE_BYTES)
      await this.#pages.reserve(2 * PAGE_BYTES)
    if (edits.size || position) await this.#pages.write(head, edits)
    this.#head = head
    if (reset) for (const all of [this.#rows, this.#floors]) all.clear()
    for (const [id, floor] of floors) this.#floors.set(id, floor)
    for (const [id, row] of rows) {
      if (row) this.#rows.set(id, row)
      else for (const all of [this.#rows, this.#floors]) all.delete(id)
    }
    this.#applyToMemory(changes)
  }

  /** Moves the older messages of conversations that have grown to archive pages. @param {Edits} edits @param {Message[]} added */
  #archive(edits, added) {
    // It is enough to check on every tenth message.
    for (const id of new Set(
      added.filter(({ seq }) => seq % 10 === 0).map(({ conversation }) => conversation),
    )) {
      const all = merged(
        this.#messages.get(id) ?? [],
        added.filter(({ conversation }) => conversation === id),
      )
      const unarchived = all.map(messageKey).flatMap((key) => {
        const record = (edits.has(key) ? edits : this.#pages.entries).get(key)
        return record?.table === 'history' && !record.isArchived ? record : []
      })
      if (unarchived.length >= 2 * RECENT)
        for (const record of unarchived.slice(0, -RECENT))
          edits.set(record.key, { ...record, isArchived: true })
    }
  }

  /**
   * Translates a transaction into edits of the message and outbox records.
   * @param {Changes} changes @param {(id: string) => Conversation | undefined} rowOf a conversation after the transaction
   */
  #edits(
    { reset, conversations = [], messages = [], recalled = [], gone = [], outbox = [], settled = [] },
    rowOf,
  ) {
    /** @type {Edits} */
    const edits = new Map()
    const put = (/** @type {Entry} */ record) => {
      const old = this.#pages.entries.get(record.key)
      // Skip unchanged `kept` messages: they may fill over half of the storage, leaving a reset no space to rewrite
      // them.
      const isStored =
        record.table === 'kept' &&
        old?.table === 'kept' &&
        JSON.stringify(old.value) === JSON.stringify(record.value)
      if (isStored) edits.delete(record.key)
      else edits.set(record.key, record)
    }
    if (reset)
      for (const { table, key } of this.#pages.entries.values())
        if (table !== 'outbox') edits.set(key, undefined)
    for (const row of reset ? [] : conversations) {
      // A retention change moves messages between the `kept` and `history` tables.
      if (keptTo(row) === keptTo(this.#rows.get(row.id) ?? row)) continue
      for (const message of this.#messages.get(row.id) ?? []) put(messageEntry(message, row))
    }
    for (const message of messages) put(messageEntry(message, rowOf(message.conversation)))
    const orphaned = gone.flatMap((id) => [
      ...(this.#messages.get(id) ?? []),
      ...messages.filter(({ conversation }) => conversation === id),
    ])
    for (const message of [...recalled, ...orphaned]) edits.set(messageKey(message), undefined)
    for (const waiting of outbox) put(entry('outbox', `o ${waiting.place}`, waiting))
    for (const place of settled) edits.set(`o ${place}`, undefined)
    return edits
  }

  /** @param {Conversation} known @param {number} floor */
  #rowEntry(known, floor = 0) {
    const [key, { epoch }] = [`c ${known.id}`, this.#head]
    const row = { ...known, from: Math.max(known.from, floor) }
    // The row's counts may include evicted messages that only this device had, so mark it for a refresh.
    if (floor > known.from && keptTo(row)) row.review = true
    const whole = entry('conversations', key, { row, epoch })
    if (whole.bytes <= ROW_BYTES || !row.last) return whole
    // Omit a long last message: rows are never evicted, so other users could otherwise fill the storage.
    return entry('conversations', key, {
      row: { ...row, last: null, review: true },
      epoch,
      last: row.last.seq,
    })
  }

  /** The messages to evict: the oldest. @param {Edits} edits @param {number} capacity */
  #pickEvictions(edits, capacity) {
    const pages = this.#pages
    const size = { outbox: 0, conversations: 0, kept: 0, history: 0 }
    for (const table of /** @type {Entry['table'][]} */ (Object.keys(size))) size[table] = pages.bytes(table)
    for (const [key, added] of edits) {
      const old = pages.entries.get(key)
      if (old) size[old.table] -= old.bytes
      if (added) size[added.table] += added.bytes
    }
    const max = Math.min(capacity, this.#limit - size.outbox - size.conversations - size.kept)
    if (size.history <= Math.max(0, max)) return []
    const added = [...edits.values()].flatMap((record) => (record?.table === 'history' ? record : []))
    const all = added.concat(pages.of('history').filter(({ key }) => !edits.has(key)))
    all.sort(({ value: a }, { value: b }) => a.at_ms - b.at_ms || a.seq - b.seq)
    // Evict down to 7/8 of the limit, so that eviction is rare.
    let [count, remainingBytes] = [0, size.history]
    while (count < all.length && remainingBytes > (max * 7) / 8) remainingBytes -= all[count++].bytes
    return all.slice(0, count)
  }

  /** Drops all history from a full storage. A new epoch records the loss, since updating each row would need space. */
  async #dropHistory() {
    await this.#loadPages([...this.#pages.placeholders])
    const history = this.#pages.of('history')
    if (!history.length) return
    const head = { ...this.#head, epoch: this.#head.epoch + 1 }
    await this.#pages.write(head, new Map(history.map(({ key }) => [key, undefined])))
    this.#head = head
    this.#historyLimit = Math.max(PAGE_BYTES, bytesOf(history) / 2)
    for (const row of this.#rows.values()) if (keptTo(row) < Infinity) this.#floors.set(row.id, row.tail + 1)
  }

  /** @param {Changes} changes */
  #applyToMemory({ reset, messages = [], recalled = [], gone = [] }) {
    if (reset) this.#messages.clear()
    /** @type {Map<string, { added: Message[], removed: { seq: number }[] }>} */
    const changed = new Map()
    const listsOf = (/** @type {{ conversation: string }} */ { conversation }) => {
      const lists = changed.get(conversation) ?? { added: [], removed: [] }
      changed.set(conversation, lists)
      return lists
    }
    for (const message of messages) listsOf(message).added.push(message)
    for (const place of recalled) listsOf(place).removed.push(place)
    for (const [id, { added, removed }] of changed)
      this.#messages.set(id, merged(this.#messages.get(id) ?? [], added, removed))
    for (const id of gone) this.#messages.delete(id)
  }
}
