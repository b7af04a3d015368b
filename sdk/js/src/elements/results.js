// The paginated results of one search. Hits track edits, recalls and expiry, so that none shows outdated text.

/**
 * @typedef {import('../search.js').SearchHit} Hit
 * @typedef {import('../types.js').Message} Message
 * @typedef {Omit<import('../search.js').SearchOptions, 'after' | 'limit'> & { text: string }} Query
 */

/** The normal page size, and the largest one for a refresh. */
const [PAGE, LARGE_PAGE] = [20, 100]
/**
 * A node may return empty pages. After this many, wait for the user to ask for more, since searches are rate limited.
 */
const EMPTY_PAGES = 5
/** Changes within this time are coalesced into one new search. */
const REFRESH_DELAY_MS = 500
const LONGEST_TIMEOUT = 2 ** 31 - 1

/** @param {{ conversation: string, seq: number }} message */
export const keyOf = ({ conversation, seq }) => `${seq} ${conversation}`

export class Results {
  /** Newest first. @type {Hit[]} */
  hits = []
  /** Whether a page has arrived. */
  hasLoaded = false
  isComplete = true
  /** Why the last request failed. @type {import('../errors.js').RoostError | undefined} */
  error
  /** @type {string | undefined} */
  #next
  /**
   * Set while a request is in flight: the messages that were edited or recalled (`null`) meanwhile.
   * @type {Map<string, Message | null> | undefined}
   */
  #loading
  /** Whether to search again after that request. */
  #isStale = false
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #refreshTimer
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #expiry
  #client
  #changed
  #stops

  /** It searches as soon as there is a connection. @param {import('../roost.js').Roost} client @param {Query} query @param {() => void} changed */
  constructor(client, query, changed) {
    this.query = query
    this.#client = client
    this.#changed = changed
    let wasOnline = false
    const invalidate = (/** @type {{ conversation: string }} */ { conversation }) => {
      if (this.hits.some((hit) => hit.conversation === conversation)) this.#refreshSoon()
    }
    /** @type {typeof client.on} */
    const on = (name, listener) => client.on(name, listener, { onSkip: () => this.#refreshSoon() })
    this.#stops = [
      on('edit', (message) => this.#replace(keyOf(message), message)),
      on('recall', (message) => this.#replace(keyOf(message), null)),
      // A retention change or a user's deletion removes messages without an event for each.
      on('conversation', invalidate),
      on('member', (event) => event.change === 'joined' || invalidate(event)),
      client.status.subscribe(({ state }) => {
        // Refresh on reconnecting, since a device that was offline for long skips events.
        if (state === 'online' && !wasOnline) this.refresh()
        wasOnline = state === 'online'
      }),
    ]
  }

  /** Whether there may be older hits. */
  get more() {
    return this.#next !== undefined
  }

  get isLoading() {
    return Boolean(this.#loading)
  }

  /** Adds older hits. */
  async older() {
    if (this.more && !this.#loading) await this.#load(this.hits, this.#next, this.hits.length + 1)
  }

  /** Repeats the search for as many hits as are listed. The old hits stay until it finishes. */
  refresh() {
    clearTimeout(this.#refreshTimer)
    this.#refreshTimer = undefined
    this.#isStale = this.isLoading
    if (!this.#isStale) this.#load([], undefined, Math.max(1, this.hits.length))
  }

  close() {
    for (const stop of this.#stops) stop()
    clearTimeout(this.#refreshTimer)
    clearTimeout(this.#expiry)
    this.#loading = undefined
  }

  #refreshSoon() {
    this.#refreshTimer ??= setTimeout(() => this.refresh(), REFRESH_DELAY_MS)
  }

  /** @param {Hit[]} loaded @param {string | undefined} after @param {number} minCount the least number of hits in all */
  async #load(loaded, after, minCount) {
    const { text, ...filters } = this.query
    /** @type {Map<string, Message | null>} */
    const concurrentChanges = new Map()
    this.#loading = concurrentChanges
    this.#changed()
    try {
      const hits = [...loaded]
      let [next, isComplete, emptyPages] = [after, !after || this.isComplete, 0]
      do {
        const limit = Math.min(LARGE_PAGE, Math.max(PAGE, minCount - hits.length))
        const page = await this.#client.search(text, { ...filters, after: next, limit })
        if (this.#loading !== concurrentChanges) return
        hits.push(...page.hits)
        next = page.more ? page.next : undefined
        isComplete &&= page.complete
        if (!page.hits.length) emptyPages += 1
      } while (next && hits.length < minCount && emptyPages < EMPTY_PAGES)
      this.hits = hits
      this.#next = next
      this.isComplete = isComplete
      this.hasLoaded = true
      this.error = undefined
    } catch (error) {
      if (this.#loading !== concurrentChanges) return
      this.error = /** @type {import('../errors.js').RoostError} */ (error)
      if (!this.error.retry) [this.hits, this.#next] = [[], undefined]
    }
    this.#loading = undefined
    for (const [key, message] of concurrentChanges) this.#replace(key, message)
    this.#expire()
    if (this.#isStale) this.refresh()
  }

  /** @param {string} key @param {Message | null} message as it is now; `null` if it was recalled */
  #replace(key, message) {
    this.#loading?.set(key, message)
    const old = this.hits.find((hit) => keyOf(hit.message) === key)
    if (!old || (message && message.body === old.message.body)) return
    // Only a node knows whether the new text matches, and where.
    this.hits = this.hits.flatMap((hit) =>
      hit !== old ? hit : message ? { ...hit, message, ranges: [] } : [],
    )
    if (message) this.#refreshSoon()
    this.#changed()
  }

  /** Removes expired hits, now and when the next one expires. */
  #expire() {
    const now = Date.now()
    const expiryOf = (/** @type {Hit} */ { message }) => message.expires_at_ms ?? Infinity
    this.hits = this.hits.filter((hit) => expiryOf(hit) > now)
    const wait = this.hits.reduce((least, hit) => Math.min(least, expiryOf(hit) - now), Infinity)
    clearTimeout(this.#expiry)
    if (wait < LONGEST_TIMEOUT) this.#expiry = setTimeout(() => this.#expire(), wait)
    this.#changed()
  }
}
