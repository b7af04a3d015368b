// The store of a program that has no other, and the model of an application's own.

import { RoostError } from './errors.js'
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
export async function buffered(copies) {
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
  /** @type {Map<string, unknown>} */
  #drafts = new Map()
  takesPlaces = true

  async load() {
    const [conversations, outbox] = [[...this.#conversations.values()], [...this.#outbox.values()]]
    return {
      device: this.#device,
      position: this.#position,
      conversations,
      outbox,
      drafts: [...this.#drafts],
    }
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
    const hasItems = position && position.after !== this.#position?.after
    this.#position = position ?? this.#position
    for (const message of messages) {
      const known = this.#messages.get(message.conversation) ?? new Map()
      this.#messages.set(message.conversation, known.set(message.seq, message))
    }
    for (const { conversation, seq } of recalled) this.#messages.get(conversation)?.delete(seq)
    for (const row of conversations) {
      // Only what comes by the queue makes room: who scrolls back wants to keep what comes.
      if (hasItems) this.#forget(row)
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
    const entry = { place: ++this.#places, ...message }
    if (copies) this.#files.set(entry.place, await buffered(copies))
    this.#outbox.set(entry.place, entry)
    return entry
  }

  /** @param {number} place @param {string} name */
  async file(place, name) {
    return this.#files.get(place)?.get(name)
  }

  /** @param {string} key */
  async draft(key) {
    return this.#drafts.get(key)
  }

  /** @param {string} key @param {unknown} draft */
  async setDraft(key, draft) {
    if (draft === undefined) this.#drafts.delete(key)
    else this.#drafts.set(key, draft)
  }

  async clearDrafts() {
    this.#drafts.clear()
  }

  close() {}

  async clear() {
    await this.commit({ reset: true, settled: [...this.#outbox.keys()] })
    this.#position = undefined
    this.#drafts.clear()
  }
}
