// The list of conversations and the unread total for each label, live.

import { Live } from './live.js'
import { same } from './variant.js'

/** @typedef {import('./types.js').Conversation} Conversation */

/** @param {Conversation[]} rows @param {string} label empty for all */
const labelled = (rows, label) => (label ? rows.filter((row) => row.label === label) : rows)

export class Labels {
  /** @type {Map<string, Live<Conversation[]>>} */
  #lists = new Map()
  /** @type {Map<string, Live<number>>} */
  #totals = new Map()
  #all
  #state

  /** @param {Live<Conversation[]>} all @param {import('./state.js').State} state */
  constructor(all, state) {
    this.#all = all
    this.#state = state
  }

  /** @param {string} label */
  list(label) {
    if (!label) return this.#all
    const live = this.#lists.get(label) ?? new Live(labelled(this.#all.value, label))
    this.#lists.set(label, live)
    return live
  }

  /** @param {string} label */
  total(label) {
    const live = this.#totals.get(label) ?? new Live(this.#count(label))
    this.#totals.set(label, live)
    return live
  }

  refresh() {
    for (const [label, live] of this.#lists) {
      const rows = labelled(this.#all.value, label)
      if (!same(rows, live.value)) live.set(rows)
    }
    for (const [label, live] of this.#totals) {
      const count = this.#count(label)
      if (count !== live.value) live.set(count)
    }
  }

  /** Hidden conversations count too, as on the server. @param {string} label */
  #count(label) {
    return labelled([...this.#state.conversations.values()], label).reduce((sum, row) => sum + row.unread, 0)
  }
}
