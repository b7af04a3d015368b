// What a tab knows in memory: all conversations and the outbox, but only the messages on screen.

import { amended } from './amend.js'
import { draftKey, targetOfKey } from './drafts.js'
import { isPair, rank, unreadOf } from './items.js'
import { byPlace, Lanes } from './lanes.js'
import { reviewAt } from './review.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Position} Position
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {{ conversation?: string, to?: string }} Target
 */

/** The key of a badge in `State.unread`. @param {string} label empty for all @param {boolean} withMuted */
export const badgeKey = (label, withMuted) => `${withMuted} ${label}`

export class State {
  user = ''
  device = ''
  /** @type {Position | undefined} */
  position
  /** @type {Map<string, Conversation>} */
  conversations = new Map()
  /** By place, in the order in which they were written. @type {Map<number, Outgoing>} */
  outbox = new Map()
  /** The same entries by lane. */
  lanes = new Lanes(this)
  /** The highest place that the outbox has had since it was empty. */
  #lastPlace = 0

  /** The listed conversations that this tab reads without being a member. @type {Map<string, Conversation>} */
  previews = new Map()

  /** The stored drafts, by key. @type {Map<string, unknown>} */
  drafts = new Map()
  /** The keys of the threads' drafts, newest first, by the key of their conversation's. @type {Map<string, string[]>} */
  threadDrafts = new Map()

  // Sums and indexes of the conversations, so that a message costs the same however many there are.

  /** Unread messages of the listed conversations, by `badgeKey`. @type {Map<string, number>} */
  unread = new Map()
  /** The size of the evictable messages. */
  bytes = 0
  /** The rows without a size, from versions up to 0.1.3. @type {Set<Conversation>} */
  unmeasured = new Set()
  /** The rows that need a review, now or at some time, or have an unsent read mark. @type {Set<Conversation>} */
  timed = new Set()
  /** The rows whose rank is not their last message's time, by its millisecond. @type {Map<number, Set<Conversation>>} */
  #derived = new Map()

  /** Which direct conversation is with whom. @type {Map<string, string>} */
  #direct = new Map()

  /** How many restores of the cluster this device has seen. */
  get restores() {
    return this.position?.restores ?? 0
  }

  /** @param {Changes} changes */
  merge({ reset, position, conversations = [], gone = [], outbox = [], settled = [], ...rest }) {
    for (const id of reset ? [...this.conversations.keys()] : []) this.#put(id)
    if (position) this.position = position
    for (const row of conversations) {
      this.#put(row.id, row)
      this.previews.delete(row.id)
      if (!isPair(row) || !row.with) continue
      const former = this.#direct.get(row.with)
      if (former && former !== row.id) this.lanes.touch({ conversation: former })
      this.#direct.set(row.with, row.id)
    }
    for (const id of gone) this.#put(id)
    if (rest.clearsDrafts) for (const drafts of [this.drafts, this.threadDrafts]) drafts.clear()
    for (const [key, draft] of rest.drafts ?? []) this.#putDraft(key, draft)
    this.#mergeOutbox(outbox, settled)
  }

  /** @param {Outgoing[]} entries @param {number[]} settled */
  #mergeOutbox(entries, settled) {
    let isSorted = true
    for (const entry of entries) {
      const old = this.outbox.get(entry.place)
      // Another tab's word of an earlier message may come after this tab's own.
      if (!old && entry.place < this.#lastPlace) isSorted = false
      this.#lastPlace = Math.max(this.#lastPlace, entry.place)
      this.outbox.set(entry.place, entry)
      this.lanes.replace(old, entry)
    }
    for (const place of settled) {
      this.lanes.replace(this.outbox.get(place))
      this.outbox.delete(place)
    }
    if (!this.outbox.size) this.#lastPlace = 0
    if (!isSorted && entries.some(({ place }) => this.outbox.has(place)))
      this.outbox = new Map([...this.outbox.values()].sort(byPlace).map((entry) => [entry.place, entry]))
  }

  /** @param {string} key @param {unknown} draft */
  #putDraft(key, draft) {
    if (draft === undefined) this.drafts.delete(key)
    else this.drafts.set(key, draft)
    const { thread, ...target } = targetOfKey(key) ?? {}
    if (!thread) return
    const others = this.threadDrafts.get(draftKey(target))?.filter((other) => other !== key) ?? []
    this.threadDrafts.set(draftKey(target), draft === undefined ? others : [key, ...others])
  }

  /** @param {string} id @param {Conversation} [row] */
  #put(id, row) {
    const old = this.conversations.get(id)
    if (old) this.#index(old, -1)
    if (row) this.#index(row, 1)
    if (row) this.conversations.set(id, row)
    else this.conversations.delete(id)
  }

  /** @param {Conversation} row @param {1 | -1} sign adds or removes it */
  #index(row, sign) {
    const note = (/** @type {Set<Conversation>} */ rows, /** @type {unknown} */ belongs) =>
      sign > 0 && belongs ? rows.add(row) : rows.delete(row)
    const unread = row.hidden ? 0 : unreadOf(row)
    for (const label of new Set(unread ? ['', row.label ?? ''] : []))
      for (const withMuted of row.notifications === false ? [true] : [true, false]) {
        const key = badgeKey(label, withMuted)
        this.unread.set(key, (this.unread.get(key) ?? 0) + sign * unread)
      }
    this.bytes += sign * (row.bytes ?? 0)
    note(this.unmeasured, row.bytes === undefined)
    note(this.timed, row.unsent || reviewAt(row) < Infinity)
    if (rank(row) === row.last?.at_ms) return
    const ms = Math.floor(rank(row))
    const rows = this.#derived.get(ms) ?? new Set()
    note(rows, true)
    if (rows.size) this.#derived.set(ms, rows)
    else this.#derived.delete(ms)
  }

  /**
   * Whether a conversation's rank was derived from one of these messages in another conversation. The server's list may
   * have included the message while still having the order from before it.
   * @param {import('./types.js').Item[]} items
   */
  isRankedBy(items) {
    return items.some(({ conversation, message }) =>
      [...(this.#derived.get(message?.at_ms ?? -1) ?? [])].some(({ id }) => id !== conversation),
    )
  }

  /** A conversation with the effect of its waiting and refused writes: what is on its way is the newest of its own. @param {string} id @returns {Conversation | undefined} */
  withPending(id) {
    const stored = this.conversations.get(id)
    const lane = this.outbox.size ? this.lanes.of({ conversation: id }) : undefined
    if (!stored || !lane?.addresses.length) return stored
    const row = { ...stored }
    if (lane.first('refused')) row.refused = true
    const level = lane.last('set_notifications')
    if (level) {
      const { on, mentions_only } = level.fields ?? {}
      row.notifications = on ? undefined : false
      row.mentions_only = (!on && mentions_only) || undefined
    }
    const newest = lane.last('messages')
    if (newest) {
      // An answered message has a node's time, which may be later than that of those behind it.
      const at_ms = Math.max(newest.at_ms, lane.last('answered messages')?.at_ms ?? 0)
      row.last = newest
      row.active_ms = Math.max(stored.active_ms, at_ms)
      row.rank_ms = Math.max(rank(stored), at_ms)
      row.hidden = undefined
    }
    if (row.last) row.last = amended(row.last, lane.all(`amends ${row.last.seq}`)) ?? null
    return row
  }

  /** The writes other than messages that wait for one message. @param {string} conversation @param {number} seq */
  amendments(conversation, seq) {
    return this.lanes.of({ conversation }).all(`amends ${seq}`)
  }

  /** The IDs of the outbox's files. */
  fileIds() {
    return new Set(this.lanes.all('files').flatMap(({ files = [] }) => files.map(({ id }) => id)))
  }

  /** The conversation that a message goes to; none before the first one to somebody. @param {Target} target */
  find({ conversation = '', to = '' }) {
    const direct = this.conversations.get(this.#direct.get(to) ?? '')
    // The conversation with a user who was deleted is not the one with whoever has the name now.
    return this.conversations.get(conversation) ?? (direct?.with === to ? direct : undefined)
  }

  /** The conversation whose messages a list shows: the user's own, or else a preview. @param {Target} target */
  shown(target) {
    return this.find(target) ?? this.previews.get(target.conversation ?? '')
  }

  /** What is on its way to the same place keeps its order. @param {Target} target */
  lane(target) {
    return this.find(target)?.id ?? (target.to ? `to ${target.to}` : target.conversation)
  }
}
