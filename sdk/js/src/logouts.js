// Persists logouts that no node has confirmed, such as those made offline, and retries them. They are stored separately
// from any user's data, so that the next client of any user can complete them. So is the intent to erase a store,
// since a page may leave right after it has called `logout`.

import { pause, within } from './backoff.js'
import { RoostError } from './errors.js'
import { web } from './platform.js'
import { randomId } from './random.js'

/**
 * @typedef {import('./key-value-pages.js').KeyValueStorage} KeyValueStorage
 * @typedef {{ key: string, nodes: string[], device: string }} Logout `key` can only remove that device
 */

/** The prefix of the storage keys. The number is the format version. */
const PREFIX = 'roost-logout-1/'
/** The same for a store that is to be erased. Its name follows. */
const ERASE = 'roost-erase-1/'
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
/** The stores that this program is erasing, by name. @type {WeakMap<KeyValueStorage, Map<string, Promise<unknown>>>} */
const erasing = new WeakMap()

/**
 * Finishes the logouts that were interrupted or made offline, while nobody is signed in.
 * @param {Pick<import('./roost.js').Options, 'nodes' | 'fetch' | 'platform'>} [options]
 * @returns {Promise<boolean>} whether none is left
 */
export async function finishLogouts({ nodes = [globalThis.location?.host], fetch, platform } = {}) {
  const logouts = new Logouts({ ...web, ...platform }, nodes, fetch)
  const isErased = await logouts.eraseAll()
  return (await logouts.flush()) && isErased
}

export class Logouts {
  #device = ''
  #storage
  /** @type {Map<string, Promise<unknown>>} */
  #erasing

  /** @param {import('./platform.js').Platform} platform @param {string[]} nodes @param {import('./roost.js').Options['fetch']} [fetch] */
  constructor(platform, nodes, fetch = platform.fetch) {
    this.platform = platform
    this.nodes = nodes
    this.fetch = fetch
    this.#storage = platform.logouts ?? webStorage
    this.#erasing = erasing.get(this.#storage) ?? new Map()
    erasing.set(this.#storage, this.#erasing)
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
   * Records at once that a store is to be erased, and removes that record when `work` has done so.
   * @param {string} name @param {boolean} isCustom only its own client can open it
   * @param {() => Promise<boolean>} work resolves with `false` if the store is out of reach
   */
  intend(name, isCustom, work) {
    const write = async () =>
      this.#storage.setItem(ERASE + name, JSON.stringify({ nodes: this.nodes, isCustom }))
    // A full storage takes no record, but can still be erased.
    const written = write().catch(() => {})
    return this.#exclusively(name, async () => {
      const forget = () => written.then(() => this.#storage.removeItem(ERASE + name))
      const isErased = await work().catch(async (error) => {
        // A newer client has the store.
        if (error.code === 'closed') await forget()
        throw error
      })
      if (isErased) await forget()
    })
  }

  /** @param {string} name */
  async isErasing(name) {
    return Boolean(await this.#storage.getItem(ERASE + name))
  }

  /**
   * Erases a store and ends its device, if a logout was interrupted.
   * @param {string} name @param {import('./types.js').Store} [custom]
   */
  erase(name, custom) {
    return this.#exclusively(name, async () => {
      const record = parseLogout(await this.#storage.getItem(ERASE + name))
      if (!record || (record.isCustom && !custom)) return
      const store = custom ?? (await this.#openStore(name))
      try {
        const stored = await store?.load()
        // Another tab may have done it meanwhile, and the user may have signed in again.
        if (!(await this.isErasing(name))) return
        const others = new Logouts(this.platform, record.nodes, this.fetch)
        await others.add(
          stored?.position?.logout_key,
          async () => store?.clear(),
          0,
          `${name} ${stored?.device}`,
        )
        await this.#storage.removeItem(ERASE + name)
      } finally {
        if (!custom) await store?.close()
      }
    })
  }

  /** Fails instead of waiting for a blocked store. @param {string} name @returns {Promise<import('./types.js').Store | undefined>} */
  #openStore(name) {
    return new Promise((resolve, reject) => {
      const blocked = () => {
        reject(new RoostError('storage', 'another tab blocks the database'))
        opening.then((store) => store?.close()).catch(() => {})
      }
      const opening = this.platform.open(name, { gone() {}, damaged() {}, blocked })
      opening.then(resolve, reject)
    })
  }

  /** The same for the stores of all users. Never rejects. @returns {Promise<boolean>} whether none has failed */
  async eraseAll() {
    try {
      const keys = (await this.#storage.getAllKeys()).filter((key) => key.startsWith(ERASE))
      await Promise.all(keys.map((key) => this.erase(key.slice(ERASE.length))))
      return true
    } catch {
      return false
    }
  }

  /** @param {string} name @param {() => Promise<void>} work */
  #exclusively(name, work) {
    const result = this.#erasing.get(name)?.then(work) ?? work()
    /** @type {Promise<unknown>} */
    const last = result
      .catch(() => {})
      .then(() => this.#erasing.get(name) === last && this.#erasing.delete(name))
    this.#erasing.set(name, last)
    return result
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

  /** Sends all pending logouts, and retries with backoff. Never rejects. @returns {Promise<boolean>} whether none is left */
  async flush(tries = 0) {
    const report = async (/** @type {[string, Logout]} */ [name, logout]) => {
      if (Logouts.isOpen(logout.device)) return
      const outcome = await this.#post(logout)
      if (outcome === 'done') await this.#remove(name)
      return outcome
    }
    const outcomes = await Promise.all((await this.#read()).map(report))
    if (!outcomes.includes('failed')) return !outcomes.includes('refused')
    clearTimeout(timers.get(this.#storage))
    timers.set(
      this.#storage,
      setTimeout(() => this.flush(tries + 1), pause(tries + 3)),
    )
    timers.get(this.#storage).unref?.()
    return false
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

/** @param {unknown} text @returns {(Logout & { isCustom?: boolean }) | undefined} */
function parseLogout(text) {
  try {
    const logout = JSON.parse(String(text))
    return Array.isArray(logout.nodes) ? logout : undefined
  } catch {
    return undefined
  }
}
