// Overlays stored conversations with a tab's in-memory data: live user profiles, and the partial text of streaming
// messages.

import { current, draftKey, fromStored, targetOfKey } from './drafts.js'
import { isPair } from './items.js'
import { Live } from './live.js'
import { Texts } from './texts.js'
import { variant } from './variant.js'

/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Profile} Profile
 */

/** Peers' profiles are watched for this many conversations at the top of the list, once a connection has lasted. */
const [MAX_WATCHED_ROWS, LASTED_MS] = [2_000, 10_000]

export class Display {
  /** @type {Map<string, Live<Profile>>} */
  #profiles = new Map()
  /** The users whose profiles should be watched. @type {Set<string>} */
  #wanted = new Set()
  /** Those who were on the list's screen. Their watches are renewed only on a connection that lasts. @type {Set<string>} */
  #peers = new Set()
  /** The users for the next watch request. @type {string[]} */
  #batch = []
  /**
   * Profiles from the local store. An entry becomes `null` once a node has sent the current profile.
   * @type {Map<string, Profile | null>}
   */
  #stored = new Map()
  /** The drafts as rows show them, so that a row keeps its identity. @type {WeakMap<object, [number, Conversation['draft']]>} */
  #drafts = new WeakMap()
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer
  #device
  #changed
  #listed
  /** Whether it has been online in the foreground. */
  #hasWatched = false

  /**
   * @param {import('./device.js').Device} device @param {() => Conversation[]} listed
   * @param {(conversation?: string) => void} changed refreshes a conversation's row and messages, or else all rows
   */
  constructor(device, listed, changed) {
    this.#listed = listed
    this.#device = device
    this.#changed = changed
    this.texts = new Texts(device, changed)
  }

  /** A user's profile, which is watched from now on. @param {string} user */
  profile(user) {
    this.#want(user, this.#wanted)
    return this.#live(user)
  }

  /** @param {string} user @param {Set<string>} watched */
  #want(user, watched) {
    if (watched.has(user)) return
    watched.add(user)
    if (this.#batch.push(user) > 1) return
    Promise.resolve().then(() => this.#watch([...new Set(this.#batch.splice(0))]))
  }

  /** @param {string} user */
  #live(user) {
    const live = this.#profiles.get(user) ?? new Live(this.#stored.get(user) ?? {})
    this.#profiles.set(user, live)
    return live
  }

  /**
   * Shows the profiles that were stored with these conversations, until current ones arrive.
   * @param {Conversation[]} rows
   */
  restore(rows) {
    for (const [user, profile] of rows.flatMap(({ profiles = [] }) => profiles)) {
      const known = this.#stored.get(user)
      if (known === null || JSON.stringify(known) === JSON.stringify(profile)) continue
      this.#stored.set(user, profile)
      this.#profiles.get(user)?.set(profile)
    }
  }

  forget() {
    this.#stored.clear()
    for (const live of this.#profiles.values()) live.set({})
  }

  /** Watches the peers of the rows that are on the screen. @param {Conversation[]} rows */
  watchPeers(rows) {
    for (const row of rows) if (row.with && !this.#wanted.has(row.with)) this.#want(row.with, this.#peers)
  }

  /** Watches the list's peers on this connection. A short one does with their stored profiles. */
  #watchAllPeers() {
    const peers = this.#listed()
      .slice(0, MAX_WATCHED_ROWS)
      .flatMap((row) => row.with ?? [])
    this.#watch(peers.filter((user) => !this.#wanted.has(user)))
  }

  /** @param {Conversation} row @returns {Conversation} */
  conversation(row) {
    const { name, picture = row.picture } = row.with ? this.#live(row.with).value : {}
    const last = row.last && this.texts.shown(row.last)
    return variant(row, { title: name || row.title, picture, last, ...this.#draftsOf(row) })
  }

  /** @param {Conversation} row */
  #draftsOf(row) {
    const { drafts, threadDrafts } = this.#device.state
    if (!drafts.size) return { draft: undefined, thread_draft: undefined }
    const direct = isPair(row) && row.with ? [draftKey({ to: row.with })] : []
    const keys = [...direct, draftKey({ conversation: row.id })]
    return {
      draft: this.#draftAt(keys.find((key) => drafts.has(key))),
      thread_draft: this.#draftAt(keys.flatMap((key) => threadDrafts.get(key) ?? [])[0]),
    }
  }

  #draftAt(key = '') {
    const { drafts, restores } = this.#device.state
    const stored = drafts.get(key)
    if (!stored || typeof stored !== 'object') return
    if (this.#drafts.get(stored)?.[0] !== restores) {
      const [draft, thread] = [fromStored(current(stored, restores)), targetOfKey(key)?.thread]
      this.#drafts.set(stored, [restores, draft && thread ? { ...draft, thread } : draft])
    }
    return this.#drafts.get(stored)?.[1]
  }

  /**
   * Handles a status change, a chunk of streamed text, or profile updates.
   * @param {import('./watches.js').Notice & { status?: import('./types.js').Status, piece?: import('./texts.js').Piece }} notice
   */
  noticed({ status, piece, profiles = [], unwatched = [] }) {
    if (status) clearTimeout(this.#timer)
    if (status?.state === 'online') {
      this.#timer = setTimeout(() => this.#watchAllPeers(), LASTED_MS)
      // Watches do not survive a reconnect.
      const isFirst = !this.#hasWatched && !this.#device.effort.isInBackground
      this.#hasWatched ||= isFirst
      this.#watch([...new Set([...this.#wanted, ...(isFirst ? this.#peers : [])])])
      this.texts.catchUp()
    }
    if (status?.state === 'closed') this.texts.changed({ reset: true })
    if (piece) this.texts.take(piece)
    for (const user of unwatched) {
      this.#wanted.delete(user)
      this.#peers.delete(user)
      if (this.#profiles.get(user)?.isObserved) continue
      this.#profiles.delete(user)
      this.#stored.delete(user)
    }
    let isNew = false
    for (const [user, profile] of profiles) {
      const live = this.#profiles.get(user)
      if (live) this.#stored.set(user, null)
      if (!live || JSON.stringify(live.value) === JSON.stringify(profile)) continue
      live.set(profile)
      isNew = true
    }
    if (isNew) this.#changed()
  }

  /** Does nothing while offline: all watches are renewed on the next connection. @param {string[]} users */
  #watch(users) {
    if (users.length) this.#device.ask('watch', users).catch(() => {})
  }
}
