// Tracks the online status of the users that this tab watches.

import { Live } from './live.js'

/** @typedef {{ user: string, device: string, online: boolean }} Change */

/** The maximum number of users in one request. */
const BATCH = 1_000

export class Presence {
  /** @type {Live<Record<string, boolean>>} */
  online = new Live({})
  /** The devices that are online, of each watched user. @type {Map<string, Set<string>>} */
  #devices = new Map()
  /**
   * For each in-flight request, the changes pushed meanwhile. They are reapplied, since the response may be older.
   * @type {Set<Change[]>}
   */
  #pushed = new Set()
  #device

  /** @param {import('./device.js').Device} device */
  constructor(device) {
    this.#device = device
  }

  /**
   * Subscribes to users' presence. Watched users are requested again, since a node ends a watch that is no longer
   * allowed.
   * @param {string[]} users
   */
  async watch(users) {
    for (const user of users) if (!this.#devices.has(user)) this.#devices.set(user, new Set())
    for (let from = 0; from < users.length; from += BATCH)
      await this.#request(users.slice(from, from + BATCH))
  }

  /**
   * Handles a connection status change or a presence push.
   * @param {{ status?: import('./types.js').Status, presence?: Change }} notice
   */
  noticed({ status, presence }) {
    if (status?.state === 'online') {
      // Watches do not survive a reconnect, and the new responses supersede the old connection's pushes.
      for (const changes of this.#pushed) changes.length = 0
      this.watch([...this.#devices.keys()]).catch(() => {})
    }
    if (!presence) return
    for (const changes of this.#pushed) changes.push(presence)
    this.#show([presence])
  }

  /** @param {string[]} users */
  async #request(users) {
    /** @type {Change[]} */
    const changes = []
    this.#pushed.add(changes)
    try {
      /** @type {Record<string, { device: string }[]>} */
      const found = await this.#device.request('presence', { users })
      for (const [user, devices] of Object.entries(found))
        this.#devices.set(user, new Set(devices.map(({ device }) => device)))
      this.#show(changes)
    } finally {
      this.#pushed.delete(changes)
    }
  }

  /** @param {Change[]} changes */
  #show(changes) {
    for (const { user, device, online } of changes)
      this.#devices.get(user)?.[online ? 'add' : 'delete'](device)
    this.online.set(Object.fromEntries([...this.#devices].map(([user, devices]) => [user, devices.size > 0])))
  }
}
