// The live lists of conversations and the unread totals. A change rebuilds and moves only the rows that it concerns.

import { rank } from './items.js'
import { Live } from './live.js'
import { same } from './variant.js'

/** @typedef {import('./types.js').Conversation} Conversation */

/** About one screen. The profiles of so many rows are always watched. */
const SCREEN = 50
/** When more rows than this change at once, all are sorted again. */
const MAX_MOVES = 64

/** Pinned ones first, and then by newest activity. @param {Conversation} a @param {Conversation} b */
const compare = (a, b) =>
  Number(b.pinned ?? 0) - Number(a.pinned ?? 0) ||
  rank(b) - rank(a) ||
  (a.id < b.id ? -1 : Number(a.id > b.id))

/** The first conversations of the list. @extends {Live<Conversation[]>} */
export class ListWindow extends Live {
  /** Whether the list has further conversations. */
  more = false
  #list

  /** @param {ConversationList} list @param {string} label @param {number} length */
  constructor(list, label, length) {
    super([])
    this.#list = list
    this.label = label
    this.length = length
  }

  /** Shows further conversations. @param {number} [count] */
  extend(count = SCREEN) {
    this.length += count
    this.#list.fill(this)
  }

  /** Stops its updates. The next `list` call with the same options creates a new window. */
  close() {
    this.#list.release(this)
  }
}

export class ConversationList {
  /** @type {Live<Conversation[]>} */
  all = new Live(/** @type {Conversation[]} */ ([]))
  /** The rows as they are shown, in order. @type {Conversation[]} */
  #order = []
  /** The same by ID. @type {Map<string, Conversation>} */
  #rows = new Map()
  /** Where the outbox has changed since the last refresh. @type {Set<import('./state.js').Target>} */
  #written = new Set()
  /** @type {Map<string, ListWindow>} */
  #windows = new Map()
  /** @type {Map<string, Live<number>>} */
  #totals = new Map()
  #state
  #display

  /** @param {import('./state.js').State} state @param {import('./display.js').Display} display */
  constructor(state, display) {
    this.#state = state
    this.#display = display
    state.lanes.watchers.add(this.#written)
  }

  /** @param {string} label empty for all @param {number} length */
  window(label, length) {
    const key = `${length} ${label}`
    let window = this.#windows.get(key)
    if (!window) {
      window = new ListWindow(this, label, length)
      this.#windows.set(key, window)
      this.fill(window)
    }
    return window
  }

  /** @param {ListWindow} window */
  release(window) {
    for (const [key, open] of this.#windows) if (open === window) this.#windows.delete(key)
  }

  /** @param {string} key a `badgeKey` */
  total(key) {
    const live = this.#totals.get(key) ?? new Live(this.#state.unread.get(key) ?? 0)
    this.#totals.set(key, live)
    return live
  }

  /** @param {ListWindow} window */
  fill(window) {
    const { label, length, value, more } = window
    const rows = []
    window.more = false
    for (const row of this.#order) {
      if (label && row.label !== label) continue
      window.more = rows.length >= length
      if (window.more) break
      rows.push(row)
    }
    if (same(rows, value) && more === window.more) return
    this.#display.watchPeers(length < Infinity ? rows : rows.slice(0, SCREEN))
    window.set(rows)
  }

  /** @param {string[]} [ids] the rows that may look different, besides those whose writes have changed; all by default */
  refresh(ids) {
    const state = this.#state
    const changed = new Set([
      ...(ids ?? [...this.#rows.keys(), ...state.conversations.keys()]),
      ...[...this.#written].flatMap((target) => state.find(target)?.id ?? []),
    ])
    this.#written.clear()
    /** The labels of the rows that did change. @type {Set<string | undefined>} */
    const labels = new Set()
    for (const id of changed) {
      const [old, stored] = [this.#rows.get(id), state.withPending(id)]
      const row = stored && !stored.hidden ? this.#display.conversation(stored) : undefined
      if (row === old) continue
      labels.add(old?.label).add(row?.label)
      if (row) this.#rows.set(id, row)
      else this.#rows.delete(id)
      if (changed.size > MAX_MOVES) continue
      if (old) this.#order.splice(this.#indexOf(old), 1)
      if (row) this.#order.splice(this.#indexOf(row), 0, row)
    }
    if (labels.size) {
      if (changed.size > MAX_MOVES) this.#order = [...this.#rows.values()].sort(compare)
      this.#display.watchPeers(this.#order.slice(0, SCREEN))
      this.all.set(this.#order.slice())
    }
    for (const window of this.#windows.values())
      if (window.label ? labels.has(window.label) : labels.size) this.fill(window)
    for (const [key, live] of this.#totals) {
      const count = state.unread.get(key) ?? 0
      if (count !== live.value) live.set(count)
    }
  }

  /** Binary search: a row's index, or its insertion point. @param {Conversation} row */
  #indexOf(row) {
    let [from, to] = [0, this.#order.length]
    while (from < to) {
      const middle = (from + to) >> 1
      if (compare(this.#order[middle], row) < 0) from = middle + 1
      else to = middle
    }
    return from
  }
}
