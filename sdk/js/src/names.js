// Copies users' names and pictures into the stored conversations (rows), so that the list can show them after an
// offline start.

/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Profile} Profile
 */

/**
 * The users that a list entry shows: a direct conversation's peer, and the last message's sender.
 * @param {Conversation} row
 */
export const usersOf = (row) => [...new Set([row.with ?? [], row.last?.sender ?? []].flat())]

export class Names {
  /** @type {Map<string, Profile>} */
  #profiles = new Map()

  /** @param {[string, Profile][]} profiles */
  learn(profiles) {
    for (const [user, { name, picture }] of profiles) {
      if (name || picture) this.#profiles.set(user, { ...(name && { name }), ...(picture && { picture }) })
      else this.#profiles.delete(user)
    }
  }

  /**
   * Returns the row with current profiles, or the same object if none changed.
   * @param {Conversation} row @returns {Conversation}
   */
  named = (row) => {
    /** @type {[string, Profile][]} */
    const profiles = []
    for (const user of usersOf(row)) {
      const profile = this.#profiles.get(user)
      if (profile) profiles.push([user, profile])
    }
    return JSON.stringify(profiles) === JSON.stringify(row.profiles ?? []) ? row : { ...row, profiles }
  }
}
