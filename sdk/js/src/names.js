// Stores the names and pictures that the conversation list shows in its rows, for a start without a network.

/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Profile} Profile
 */

/** The users whom a row shows. @param {Conversation} row */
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

  /** The row with the newest profiles; the same object if it has them. @param {Conversation} row @returns {Conversation} */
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
