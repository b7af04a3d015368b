// The changes that a failing store has not taken, merged in memory until it does. See storage.js.

import { merged } from './list.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Outgoing} Outgoing
 */

/** @param {unknown} value */
const sizeOf = (value) => JSON.stringify(value)?.length ?? 0

/** The part that the cluster can send again, since none of it was acknowledged. */
class Cache {
  /** @type {Pick<Changes, 'reset' | 'position' | 'clearsDrafts'>} */
  head = {}
  /** @type {Map<string, Conversation>} */
  rows = new Map()
  /** @type {Set<string>} */
  gone = new Set()
  /** By conversation and `seq`; `undefined` deletes a stored one. @type {Map<string, Map<number, Message | undefined>>} */
  messages = new Map()
  /** No message above these is in the store. @type {Map<string, number>} */
  tails = new Map()
  /** The size of `messages`. */
  bytes = 0
  /** The last item whose effect is in the store, if `head` has a position. */
  committed = 0

  get isEmpty() {
    return !(Object.keys(this.head).length || this.rows.size || this.gone.size || this.messages.size)
  }

  /** Whether the store's messages of a conversation no longer count. @param {string} id */
  hides(id) {
    return this.head.reset || this.gone.has(id)
  }

  /** @param {string} id */
  leave(id) {
    this.gone.add(id)
    this.rows.delete(id)
    for (const seq of this.messages.get(id)?.keys() ?? []) this.put(id, seq)
  }

  /** @param {string} id @param {number} seq @param {Message} [message] */
  put(id, seq, message) {
    const all = this.messages.get(id) ?? new Map()
    this.bytes += sizeOf(message) - sizeOf(all.get(seq))
    if (message || (!this.hides(id) && seq <= (this.tails.get(id) ?? Infinity))) all.set(seq, message)
    else all.delete(seq)
    this.messages.set(id, all)
  }
}

export class Backlog {
  cache = new Cache()
  /** By place; `undefined` deletes a stored entry. @type {Map<number, Outgoing | undefined>} */
  outbox = new Map()
  /** The files of the entries that are only here, by place. @type {Map<number, Map<string, ArrayBuffer>>} */
  files = new Map()
  /** @type {Map<string, unknown>} */
  drafts = new Map()

  get isEmpty() {
    return this.cache.isEmpty && !this.outbox.size && !this.drafts.size
  }

  get fileBytes() {
    const buffers = [...this.files.values()].flatMap((copies) => [...copies.values()])
    return buffers.reduce((sum, { byteLength }) => sum + byteLength, 0)
  }

  /** The entries that the store lacks altogether, in order. */
  get unstored() {
    const entries = [...this.outbox.values()].flatMap((entry) => (entry?.durable === false ? entry : []))
    return entries.sort((a, b) => a.place - b.place)
  }

  /** @param {Changes} changes @param {import('./state.js').State} [state] from before them */
  add(changes, state) {
    const { reset, position, clearsDrafts, conversations = [], messages = [], recalled = [] } = changes
    if (reset) {
      const { head } = this.cache
      this.cache = Object.assign(new Cache(), { head: { ...head, reset } })
    }
    const { cache } = this
    if (position && !cache.head.position && !cache.head.reset)
      cache.committed = state?.position?.replay ?? state?.position?.after ?? 0
    Object.assign(cache.head, position && { position }, clearsDrafts && { clearsDrafts })
    for (const row of conversations) {
      if (state && !cache.tails.has(row.id))
        cache.tails.set(row.id, state.conversations.get(row.id)?.tail ?? 0)
      cache.rows.set(row.id, row)
    }
    for (const message of messages) cache.put(message.conversation, message.seq, message)
    for (const { conversation, seq } of recalled) cache.put(conversation, seq)
    for (const id of changes.gone ?? []) cache.leave(id)
    for (const entry of changes.outbox ?? []) this.outbox.set(entry.place, entry)
    for (const [place, copies] of changes.copies ?? []) this.files.set(place, copies)
    for (const place of changes.settled ?? []) {
      if (this.outbox.get(place)?.durable === false) this.outbox.delete(place)
      else this.outbox.set(place, undefined)
      this.files.delete(place)
    }
    if (clearsDrafts) this.drafts.clear()
    for (const [key, draft] of changes.drafts ?? []) this.drafts.set(key, draft)
  }

  /** Forgets what these committed changes replace. @param {Changes} changes */
  remove({ flushed, outbox = [], settled = [], drafts = [] }) {
    if (flushed) this.dropCache()
    for (const place of [...outbox.map(({ place }) => place), ...settled]) {
      this.outbox.delete(place)
      this.files.delete(place)
    }
    for (const [key] of drafts) this.drafts.delete(key)
  }

  dropCache() {
    this.cache = new Cache()
  }

  /** All of it as one transaction. `gone` comes first: it may name a conversation that was joined again. @returns {Changes} */
  changes() {
    const { head, rows, gone, messages } = this.cache
    const all = [...messages].flatMap(([conversation, bySeq]) =>
      [...bySeq].map(([seq, message]) => ({ conversation, seq, message })),
    )
    return {
      ...head,
      gone: [...gone],
      conversations: [...rows.values()],
      messages: all.flatMap(({ message }) => message ?? []),
      recalled: all.flatMap(({ message, ...place }) => (message ? [] : place)),
      outbox: [...this.outbox.values()].flatMap((entry) => entry ?? []),
      settled: [...this.outbox].flatMap(([place, entry]) => (entry ? [] : place)),
      copies: [...this.files],
      drafts: [...this.drafts],
    }
  }

  /** @param {import('./types.js').Stored} stored @returns {import('./types.js').Stored} with these changes */
  over({ device, position, conversations, outbox, drafts = [] }) {
    const { cache } = this
    const rows = conversations.filter(({ id }) => !cache.hides(id) && !cache.rows.has(id))
    const entries = outbox.filter(({ place }) => !this.outbox.has(place))
    return {
      device,
      position: cache.head.position ?? position,
      conversations: [...rows, ...cache.rows.values()],
      outbox: [...entries, ...[...this.outbox.values()].flatMap((entry) => entry ?? [])],
      drafts: [...(cache.head.clearsDrafts ? [] : drafts), ...this.drafts],
    }
  }

  /** A page of the store, with these changes. @param {import('./types.js').Store} store @param {string} id @param {number} before @param {number} limit */
  async page(store, id, before, limit) {
    const { cache } = this
    const changed = [...(cache.messages.get(id) ?? [])].filter(([seq]) => seq < before)
    const removed = changed.flatMap(([seq, message]) => (message ? [] : { seq }))
    const stored = cache.hides(id) ? [] : await store.page(id, before, limit + removed.length)
    if (!changed.length) return stored
    const added = changed.flatMap(([, message]) => message ?? [])
    return merged(stored, added, removed).slice(-limit)
  }
}
