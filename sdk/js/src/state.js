// What a tab knows in memory: all conversations and the outbox, but only the messages on screen.

import { amended } from './amend.js'
import { isPair, rank } from './items.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Position} Position
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {{ conversation?: string, to?: string }} Target
 */

export class State {
  user = ''
  device = ''
  /** @type {Position | undefined} */
  position
  /** @type {Map<string, Conversation>} */
  conversations = new Map()
  /** By place, in the order in which they were written. @type {Map<number, Outgoing>} */
  outbox = new Map()

  /** Which direct conversation is with whom. @type {Map<string, string>} */
  #direct = new Map()

  /** How many restores of the cluster this device has seen. */
  get restores() {
    return this.position?.restores ?? 0
  }

  /** @param {Changes} changes */
  merge({ reset, position, conversations = [], gone = [], outbox = [], settled = [] }) {
    if (reset) this.conversations.clear()
    if (position) this.position = position
    for (const row of conversations) {
      this.conversations.set(row.id, row)
      if (isPair(row) && row.with) this.#direct.set(row.with, row.id)
    }
    for (const id of gone) this.conversations.delete(id)
    for (const entry of outbox) this.outbox.set(entry.place, entry)
    // Another tab's word of an earlier message may come after this tab's own.
    if (outbox.length) this.outbox = new Map([...this.outbox].sort(([a], [b]) => a - b))
    for (const place of settled) this.outbox.delete(place)
  }

  /** All that are not hidden, by newest activity after those that are pinned; what is on its way is the newest of its own. */
  list() {
    const rows = new Map(this.conversations)
    for (const entry of this.outbox.values()) {
      const row = rows.get(this.find(entry)?.id ?? '')
      if (!row || entry.error) continue
      if (entry.operation)
        rows.set(row.id, { ...row, last: (row.last && amended(row.last, [entry])) ?? null })
      else
        rows.set(row.id, {
          ...row,
          last: entry,
          active_ms: Math.max(row.active_ms, entry.at_ms),
          rank_ms: Math.max(rank(row), entry.at_ms),
          hidden: undefined,
        })
    }
    const listed = [...rows.values()].filter(({ hidden }) => !hidden)
    return listed.sort(
      (a, b) => Number(b.pinned ?? 0) - Number(a.pinned ?? 0) || rank(b) - rank(a) || (a.id < b.id ? -1 : 1),
    )
  }

  /** The edits, recalls and reactions that wait for a conversation. @param {string} [id] */
  amendments(id) {
    return [...this.outbox.values()].filter(
      (entry) => entry.operation && !entry.error && entry.conversation === id,
    )
  }

  /** The conversation that a message goes to; none before the first one to somebody. @param {Target} target */
  find({ conversation = '', to = '' }) {
    const direct = this.conversations.get(this.#direct.get(to) ?? '')
    // The conversation with a user who was deleted is not the one with whoever has the name now.
    return this.conversations.get(conversation) ?? (direct?.with === to ? direct : undefined)
  }

  /** What is on its way to the same place keeps its order. @param {Target} target */
  lane(target) {
    return this.find(target)?.id ?? (target.to ? `to ${target.to}` : target.conversation)
  }
}
