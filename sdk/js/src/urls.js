// Signed file URLs: requested in batches, cached, and renewed before they expire while they have watchers.

import { RoostError } from './errors.js'
import { tell } from './live.js'
import { isLocal } from './local-files.js'

/**
 * @typedef {ReturnType<typeof import('./attachments.js').downloadFields>} FileRequest
 * @typedef {{ path: string, waiting?: 'coming' | 'on_request' | null }} Signed
 * @typedef {{ request?: () => void }} Waiting the file has yet to cross a site's link; a large one does once `request` is called
 * @typedef {{ file: FileRequest, resolve: (signed: Signed) => void, reject: (error: unknown) => void, key: string }} Pending
 * @typedef {{ file: FileRequest, listener: (url: string | null, waiting?: Waiting) => void, shown?: string | null }} Watcher
 */

/** The maximum number of URLs in one request. */
const BATCH = 100
/** The fraction of its lifetime after which a URL is renewed, and how often per lifetime watched URLs are checked. */
const [RENEW_FRACTION, CHECKS_PER_LIFETIME] = [0.7, 10]
/** How often a node is asked about a watched file that has yet to arrive, in milliseconds. */
const WAITING_MS = 3_000

export class Urls {
  #http
  /**
   * Signed paths, including pending ones, oldest first.
   * @type {Map<string, { signed: Promise<Signed>, renew_ms: number }>}
   */
  #cache = new Map()
  /** @type {Pending[]} */
  #queued = []
  /** @type {Set<Watcher>} */
  #watchers = new Set()
  /** How long the nodes' URLs are valid. */
  #valid_ms = 600_000
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer
  /** Whether the timer is the short one for a waiting file. */
  #isPolling = false

  /** @param {import('./http.js').Http} http @param {import('./previews.js').Previews} previews */
  constructor(http, previews) {
    this.previews = previews
    this.#http = http
  }

  /** @param {FileRequest} file @returns {Promise<string>} */
  async get(file) {
    if (isLocal(file)) return this.previews.url(file, file.thumbnail)
    return this.#http.url((await this.#signed(file)).path)
  }

  /** @param {FileRequest} file */
  #signed(file) {
    const key = JSON.stringify(file)
    let entry = this.#cache.get(key)
    if (!entry || entry.renew_ms <= Date.now()) {
      /** @type {Promise<Signed>} */
      const signed = new Promise((resolve, reject) => {
        if (this.#queued.push({ file, key, resolve, reject }) === 1)
          Promise.resolve().then(() => this.#flush())
      })
      entry = { signed, renew_ms: Infinity }
      this.#cache.delete(key)
      this.#cache.set(key, entry)
    }
    return entry.signed
  }

  /** @param {FileRequest} file @param {Watcher['listener']} listener */
  watch(file, listener) {
    const watcher = { file, listener }
    this.#watchers.add(watcher)
    this.#notify(watcher)
    return () => {
      this.#watchers.delete(watcher)
      if (!this.#watchers.size) this.#stopTimer()
    }
  }

  /** Gives watchers another URL where theirs is about to expire, or names a node that is no longer in use. */
  refresh() {
    this.#stopTimer()
    for (const watcher of this.#watchers) this.#notify(watcher)
  }

  close() {
    this.#stopTimer()
    this.#watchers.clear()
    this.#cache.clear()
  }

  #stopTimer() {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#isPolling = false
  }

  /** @param {Watcher} watcher */
  async #notify(watcher) {
    const { file } = watcher
    const find = async () => {
      if (isLocal(file)) return { url: await this.get(file) }
      const { path, waiting } = await this.#signed(file)
      return { url: waiting ? null : this.#http.url(path), path, waiting }
    }
    const { url, path, waiting } = await find().catch((error) => {
      // A closed client sends no more updates.
      if (error.code === 'closed' || error.code === 'logged_out') this.#watchers.delete(watcher)
      return { url: null, path: undefined, waiting: undefined }
    })
    if (!this.#watchers.has(watcher)) return
    if (waiting && !this.#isPolling) {
      this.#stopTimer()
      this.#isPolling = true
    }
    this.#timer ??= setTimeout(
      () => this.refresh(),
      waiting ? WAITING_MS : this.#valid_ms / CHECKS_PER_LIFETIME,
    )
    if ((waiting ?? url) === watcher.shown) return
    watcher.shown = waiting ?? url
    // The node refuses the download, and fetches the file.
    const request = () => void this.#http.once(path ?? '', { method: 'HEAD' }).catch(() => this.refresh())
    const state = waiting ? (waiting === 'coming' ? {} : { request }) : undefined
    tell((/** @type {string | null} */ url) => watcher.listener(url, state), url)
  }

  #flush() {
    for (const [key, { renew_ms }] of this.#cache) {
      if (renew_ms > Date.now()) break
      this.#cache.delete(key)
    }
    while (this.#queued.length) this.#sign(this.#queued.splice(0, BATCH))
  }

  /** @param {Pending[]} batch */
  async #sign(batch) {
    const body = JSON.stringify({ files: batch.map(({ file }) => file) })
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    let requested_ms = 0
    try {
      const response = await this.#http.persist(() => {
        requested_ms = Date.now()
        return this.#http.once('/v1/file-urls', init)
      })
      const { urls, valid_ms, waiting = [] } = JSON.parse(response.body)
      this.#valid_ms = valid_ms
      for (const [at, pending] of batch.entries()) {
        const entry = this.#cache.get(pending.key)
        if (entry) entry.renew_ms = requested_ms + (waiting[at] ? 0 : RENEW_FRACTION * valid_ms)
        if (urls[at]) pending.resolve({ path: urls[at], waiting: waiting[at] })
        else this.#fail(pending, new RoostError('not_found', 'file not found'))
      }
    } catch (error) {
      // Bisect the batch: one malformed reference, such as another user's `picture`, must not fail the rest.
      if (batch.length > 1 && /** @type {RoostError} */ (error).code === 'bad_request') {
        const half = batch.splice(batch.length >> 1)
        this.#sign(batch)
        this.#sign(half)
      } else for (const pending of batch) this.#fail(pending, error)
    }
  }

  /** @param {Pending} pending @param {unknown} error */
  #fail({ key, reject }, error) {
    this.#cache.delete(key)
    reject(error)
  }
}
