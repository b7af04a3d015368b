// Manages the profile subscriptions (watches) of the connection that all tabs share, within the node's limit.

import { pause, sleep } from './backoff.js'

/**
 * @typedef {import('./types.js').Profile} Profile
 * @typedef {{ profiles?: [string, Profile][], unwatched?: string[] }} Notice
 */

/** The limit on a connection's watches, and how many of the most recent are renewed when it is exceeded. */
const [MAX_WATCHES, RENEWED] = [5_000, 4_000]

/**
 * Asks for profiles in batches that a node accepts.
 * @param {string[]} users
 * @param {(batch: string[]) => Promise<unknown>} request
 */
export async function inBatches(users, request) {
  for (let from = 0, size = 100; from < users.length;)
    try {
      await request(users.slice(from, from + size))
      from += size
    } catch (error) {
      if (size < 100 || /** @type {any} */ (error).code !== 'too_large') throw error
      // This many profiles always fit in a frame.
      size = 32
    }
}

export class Watches {
  /** The watched users, least recently requested first. @type {Set<string>} */
  #watched = new Set()
  /**
   * The users whose profiles were pushed during the current request, whose response may be older.
   * @type {Set<string>}
   */
  pushed = new Set()
  /** @type {Promise<unknown>} */
  #last = Promise.resolve()

  /** @param {import('./connection.js').Connection} connection @param {(notice: Notice) => void} tell notifies all tabs */
  constructor(connection, tell) {
    this.connection = connection
    this.tell = tell
  }

  /** Adds watches for these users, and reports their current profiles. @param {string[]} users */
  add(users) {
    const added = this.#last.then(() => this.#add(users))
    this.#last = added.catch(() => {})
    return added
  }

  /** @param {string[]} users */
  async #add(users) {
    for (const user of users) {
      this.#watched.delete(user)
      this.#watched.add(user)
    }
    let wanted = users
    if (this.#watched.size > MAX_WATCHES) {
      // The protocol can only cancel all watches at once, so cancel them and renew the most recent.
      const all = [...this.#watched]
      wanted = all.slice(-RENEWED)
      this.#watched = new Set(wanted)
      this.tell({ unwatched: all.slice(0, -RENEWED) })
      await inBatches(
        users.filter((user) => !this.#watched.has(user)),
        (batch) => this.#request(batch, false),
      )
      await this.#request([], true)
    }
    await inBatches(wanted, (batch) => this.#request(batch, true))
  }

  /** @param {string[]} users @param {boolean} watch @returns {Promise<unknown>} */
  async #request(users, watch) {
    for (let tries = 0; ; tries++) {
      this.pushed.clear()
      try {
        const found = new Map(Object.entries(await this.connection.request('profiles', { users, watch })))
        const current = users.filter((user) => !this.pushed.has(user))
        return this.tell({ profiles: current.map((user) => [user, found.get(user) ?? {}]) })
      } catch (error) {
        const { code, retry, retry_after_ms } = /** @type {import('./errors.js').RoostError} */ (error)
        if (code === 'bad_request') {
          // Retry one by one, so that an invalid ID does not fail the whole batch.
          if (users.length > 1) for (const user of users) await this.#request([user], watch)
          return
        }
        if (!retry || code === 'lost') throw error
        await sleep(pause(tries, retry_after_ms))
      }
    }
  }
}
