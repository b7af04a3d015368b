// The profiles that one connection watches for all tabs, within the node's limit.

import { pause, sleep } from './backoff.js'

/**
 * @typedef {import('./types.js').Profile} Profile
 * @typedef {{ profiles?: [string, Profile][], unwatched?: string[] }} Notice
 */

/** Most watches of a connection, and how many of the newest are made again when there is no room. */
const [MOST, RENEWED] = [5_000, 4_000]

/**
 * Asks for profiles in batches that a node accepts.
 * @param {string[]} users
 * @param {(batch: string[]) => Promise<unknown>} ask
 */
export async function inBatches(users, ask) {
  for (let from = 0, size = 100; from < users.length; )
    try {
      await ask(users.slice(from, from + size))
      from += size
    } catch (error) {
      if (size < 100 || /** @type {any} */ (error).code !== 'too_large') throw error
      // So many always fit in a frame.
      size = 32
    }
}

export class Watches {
  /** Those asked for longest ago are first. @type {Set<string>} */
  #watched = new Set()
  /** Whose profiles were pushed since the last request: the response may be older. @type {Set<string>} */
  pushed = new Set()
  /** @type {Promise<unknown>} */
  #last = Promise.resolve()

  /** @param {import('./connection.js').Connection} connection @param {(notice: Notice) => void} tell all tabs */
  constructor(connection, tell) {
    this.connection = connection
    this.tell = tell
  }

  /** Watches these users too, and tells their profiles. @param {string[]} users */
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
    if (this.#watched.size > MOST) {
      // Watches can only be ended all together.
      const all = [...this.#watched]
      wanted = all.slice(-RENEWED)
      this.#watched = new Set(wanted)
      this.tell({ unwatched: all.slice(0, -RENEWED) })
      await inBatches(
        users.filter((user) => !this.#watched.has(user)),
        (batch) => this.#ask(batch, false),
      )
      await this.#ask([], true)
    }
    await inBatches(wanted, (batch) => this.#ask(batch, true))
  }

  /** @param {string[]} users @param {boolean} watch @returns {Promise<unknown>} */
  async #ask(users, watch) {
    for (let tries = 0; ; tries++) {
      this.pushed.clear()
      try {
        const found = new Map(Object.entries(await this.connection.request('profiles', { users, watch })))
        const current = users.filter((user) => !this.pushed.has(user))
        return this.tell({ profiles: current.map((user) => [user, found.get(user) ?? {}]) })
      } catch (failed) {
        const { code, retry, retry_after_ms } = /** @type {import('./errors.js').RoostError} */ (failed)
        if (code === 'bad_request') {
          // One ID that no user can have must not keep the others from their names.
          if (users.length > 1) for (const user of users) await this.#ask([user], watch)
          return
        }
        if (!retry || code === 'lost') throw failed
        await sleep(pause(tries, retry_after_ms))
      }
    }
  }
}
