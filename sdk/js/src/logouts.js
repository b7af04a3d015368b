// Persists logouts that no node has confirmed, such as those made offline, and retries them. They are stored separately
// from any user's data, so that the next client of any user can complete them.

import { pause, within } from './backoff.js'
import { randomId } from './random.js'

/**
 * @typedef {import('./key-value-pages.js').KeyValueStorage} KeyValueStorage
 * @typedef {{ key: string, nodes: string[], device: string }} Logout `key` can only remove that device
 */

/** The prefix of the storage keys. The number is the format version. */
const PREFIX = 'roost-logout-1/'
const MAX_RECORDS = 32
const REQUEST_MS = 5_000

/** The fallback when `localStorage` is missing or forbidden. @type {Record<string, string>} */
const memory = {}
function local() {
  try {
    return (globalThis.document && localStorage) || memory
  } catch {
    return memory
  }
}

/** @type {KeyValueStorage} */
export const webStorage = {
  getItem: (key) => local()[key],
  setItem: (key, value) => (local()[key] = value),
  removeItem: (key) => delete local()[key],
  getAllKeys: () => Object.keys(local()),
}

/** Each storage has one retry timer, which outlives its client. @type {WeakMap<KeyValueStorage, any>} */
const timers = new WeakMap()
/** The devices of this program's open clients. @type {Set<Logouts>} */
const open = new Set()

export class Logouts {
  #device = ''
  #storage

  /** @param {import('./platform.js').Platform} platform @param {string[]} nodes @param {import('./roost.js').Options['fetch']} [fetch] */
  constructor(platform, nodes, fetch = platform.fetch) {
    this.platform = platform
    this.nodes = nodes
    this.fetch = fetch
    this.#storage = platform.logouts ?? webStorage
  }

  /**
   * Marks a device as signed in, so that `flush` skips a pending logout for the same device ID.
   * @param {string} device with its store's name
   */
  open(device) {
    this.#device = device
    open.add(this)
  }

  /** @param {string} device with its store's name */
  static isOpen(device) {
    return [...open].some((other) => other.#device === device)
  }

  close() {
    open.delete(this)
  }

  /**
   * Records a logout, erases the user's data, and sends the logout to a node.
   * @param {string | undefined} key @param {() => Promise<void>} erase @param {number} wait_ms @param {string} [device]
   */
  async add(key, erase, wait_ms, device = this.#device) {
    if (!key) return erase()
    const logout = { key, nodes: this.nodes, device }
    const name = `${PREFIX}${Date.now()}-${randomId(this.platform)}`
    const write = async () => this.#storage.setItem(name, JSON.stringify(logout))
    const written = write()
    await written.catch(() => {})
    try {
      await erase()
    } finally {
      // A full storage may have space now.
      const sent = written.catch(write).then(
        () => this.flush(),
        () => this.#post(logout),
      )
      await within(wait_ms, sent)
    }
  }

  /**
   * Cancels a pending logout of this device, which has signed in again, and calls `clearPush` instead.
   * @param {() => Promise<unknown>} clearPush
   */
  async reclaim(clearPush) {
    for (const [name, { device }] of await this.#read()) {
      if (device !== this.#device) continue
      await clearPush()
      await this.#remove(name)
    }
  }

  /** Sends all pending logouts, and retries with backoff. Never rejects. */
  async flush(tries = 0) {
    const report = async (/** @type {[string, Logout]} */ [name, logout]) => {
      if (Logouts.isOpen(logout.device)) return
      const outcome = await this.#post(logout)
      if (outcome === 'done') await this.#remove(name)
      return outcome
    }
    if (!(await Promise.all((await this.#read()).map(report))).includes('failed')) return
    clearTimeout(timers.get(this.#storage))
    timers.set(
      this.#storage,
      setTimeout(() => this.flush(tries + 1), pause(tries + 3)),
    )
    timers.get(this.#storage).unref?.()
  }

  /** @param {string} name */
  async #remove(name) {
    try {
      await this.#storage.removeItem(name)
    } catch {
      // The record stays, so the logout is sent again.
    }
  }

  async #read() {
    /** @type {[string, Logout][]} */
    const records = []
    try {
      const names = (await this.#storage.getAllKeys()).filter((name) => name.startsWith(PREFIX))
      for (const name of names.sort().reverse()) {
        const logout = parseLogout(await this.#storage.getItem(name))
        if (logout && records.length < MAX_RECORDS) records.push([name, logout])
        else await this.#remove(name)
      }
    } catch {
      // The storage is read again on the next connection.
    }
    return records
  }

  /**
   * Sends a logout to each node until one accepts. `refused` means that all belong to another cluster or lack the
   * route.
   * @param {Logout} logout
   */
  async #post({ key, nodes }) {
    const { platform, fetch = globalThis.fetch } = this
    const init = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ key }),
    }
    let outcome = 'refused'
    for (const node of new Set([...this.nodes, ...nodes])) {
      const aborter = platform.abortController()
      const request = async () => {
        const response = await fetch(`${platform.base(node)}/v1/logout`, { ...init, signal: aborter.signal })
        // A captive portal, or a site's fallback page, answers 200 with HTML.
        return (await response.text()).trim().startsWith('<') && response.ok ? 0 : response.status
      }
      const status = await within(REQUEST_MS, request())
      aborter.abort()
      if (status === 200) return 'done'
      if (status !== 403 && status !== 404) outcome = 'failed'
    }
    return outcome
  }
}

/** @param {unknown} text @returns {Logout | undefined} */
function parseLogout(text) {
  try {
    const logout = JSON.parse(String(text))
    return Array.isArray(logout.nodes) ? logout : undefined
  } catch {
    return undefined
  }
}
