// Overlays stored conversations with a tab's in-memory data: live user profiles, and the partial text of streaming
// messages.

import { Live } from './live.js'
import { Texts } from './texts.js'
import { variant } from './variant.js'

/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Profile} Profile
 */

/** Peers' profiles are watched for this many conversations at the top of the list. */
const MAX_WATCHED_ROWS = 2_000

export class Display {
  /** @type {Map<string, Live<Profile>>} */
  #profiles = new Map()
  /** The users whose profiles should be watched. @type {Set<string>} */
  #wanted = new Set()
  /** The users for the next watch request. @type {string[]} */
  #batch = []
  /**
   * Profiles from the local store. An entry becomes `null` once a node has sent the current profile.
   * @type {Map<string, Profile | null>}
   */
  #stored = new Map()
  #device
  #changed

  /** @param {import('./device.js').Device} device @param {(conversation?: string) => void} changed refreshes the list, and the given conversation's messages */
  constructor(device, changed) {
    this.#device = device
    this.#changed = changed
    this.texts = new Texts(device, changed)
  }

  /** A user's profile, which is watched from now on. @param {string} user */
  profile(user) {
    const live = this.#profiles.get(user) ?? new Live(this.#stored.get(user) ?? {})
    if (!this.#wanted.has(user)) {
      this.#profiles.set(user, live)
      this.#wanted.add(user)
      if (this.#batch.push(user) === 1) Promise.resolve().then(() => this.#watch(this.#batch.splice(0)))
    }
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

  /** The list of conversations as it is shown. @param {Conversation[]} rows */
  list(rows) {
    for (const row of rows.slice(0, MAX_WATCHED_ROWS)) if (row.with) this.profile(row.with)
    return rows.map((row) => this.conversation(row))
  }

  /** @param {Conversation} row @returns {Conversation} */
  conversation(row) {
    const { name, picture = row.picture } = this.#profiles.get(row.with ?? '')?.value ?? {}
    return variant(row, { title: name || row.title, picture, last: row.last && this.texts.shown(row.last) })
  }

  /**
   * Handles a status change, a chunk of streamed text, or profile updates.
   * @param {import('./watches.js').Notice & { status?: import('./types.js').Status, piece?: import('./texts.js').Piece }} notice
   */
  noticed({ status, piece, profiles = [], unwatched = [] }) {
    if (status?.state === 'online') {
      // Watches do not survive a reconnect.
      this.#watch([...this.#wanted])
      this.texts.catchUp()
    }
    if (status?.state === 'closed') this.texts.changed({ reset: true })
    if (piece) this.texts.take(piece)
    for (const user of unwatched) {
      this.#wanted.delete(user)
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
