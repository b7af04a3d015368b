// Signed file URLs: requested in batches, cached, and renewed before they expire while they have watchers.

import { RoostError } from './errors.js'
import { tell } from './live.js'
import { isLocal } from './local-files.js'

/**
 * @typedef {ReturnType<typeof import('./attachments.js').downloadFields>} FileRequest
 * @typedef {{ file: FileRequest, resolve: (path: string) => void, reject: (error: unknown) => void, key: string }} Pending
 * @typedef {{ file: FileRequest, listener: (url: string | null) => void, url?: string | null }} Watcher
 */

/** The maximum number of URLs in one request. */
const BATCH = 100
/** The fraction of its lifetime after which a URL is renewed, and how often per lifetime watched URLs are checked. */
const [RENEW_FRACTION, CHECKS_PER_LIFETIME] = [0.7, 10]

export class Urls {
  #http
  /**
   * Signed paths, including pending ones, oldest first.
   * @type {Map<string, { path: Promise<string>, renew_ms: number }>}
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

  /** @param {import('./http.js').Http} http @param {import('./previews.js').Previews} previews */
  constructor(http, previews) {
    this.previews = previews
    this.#http = http
  }

  /** @param {FileRequest} file @returns {Promise<string>} */
  async get(file) {
    if (isLocal(file)) return this.previews.url(file, file.thumbnail)
    const key = JSON.stringify(file)
    let entry = this.#cache.get(key)
    if (!entry || entry.renew_ms <= Date.now()) {
      /** @type {Promise<string>} */
      const path = new Promise((resolve, reject) => {
        if (this.#queued.push({ file, key, resolve, reject }) === 1)
          Promise.resolve().then(() => this.#flush())
      })
      entry = { path, renew_ms: Infinity }
      this.#cache.delete(key)
      this.#cache.set(key, entry)
    }
    return this.#http.url(await entry.path)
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
  }

  /** @param {Watcher} watcher */
  async #notify(watcher) {
    const url = await this.get(watcher.file).catch((error) => {
      // A closed client sends no more updates.
      if (error.code === 'closed' || error.code === 'logged_out') this.#watchers.delete(watcher)
      return null
    })
    if (!this.#watchers.has(watcher)) return
    this.#timer ??= setTimeout(() => this.refresh(), this.#valid_ms / CHECKS_PER_LIFETIME)
    if (url === watcher.url) return
    watcher.url = url
    tell(watcher.listener, url)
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
      const { urls, valid_ms } = JSON.parse(response.body)
      this.#valid_ms = valid_ms
      for (const [at, pending] of batch.entries()) {
        const entry = this.#cache.get(pending.key)
        if (entry) entry.renew_ms = requested_ms + RENEW_FRACTION * valid_ms
        if (urls[at]) pending.resolve(urls[at])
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
