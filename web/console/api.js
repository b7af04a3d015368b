// The admin console's HTTP client: adds the admin token, fails over between nodes, and throws errors with a code.
//
//   const api = new Api(session)
//   await api.get('/v1/users/bob/devices')
//   await api.change('DELETE', path`/v1/conversations/${id}/members/${user}`)
//
// Without a quorum, reads fall back to one node's local state, since that is when an operator needs them most.

/** The timeout of a read at one node. */
const READ_TIMEOUT_MS = 6_000
/** Longer than the ten seconds after which a node itself reports that a write has no quorum. */
const WRITE_TIMEOUT_MS = 12_000
/** The error codes for a missing quorum or a timeout. */
const UNAVAILABLE_CODES = ['not_available', 'no_answer', 'deadline_exceeded']
/** The maximum attempts to update a setting that others change concurrently. */
const MERGE_ATTEMPTS = 10

/** The `ETag` of the last response, which the next request sends as `If-Match`. @typedef {{ value?: string | null }} Tag */

export class ApiError extends Error {
  /** @param {string} code @param {string} message @param {number} [status] */
  constructor(code, message, status = 0) {
    super(message)
    this.name = 'ApiError'
    this.code = code
    this.status = status
  }
}

/**
 * A template tag that percent-encodes the IDs in a path.
 * @param {TemplateStringsArray} texts @param {(string | number)[]} ids
 */
export const path = (texts, ...ids) =>
  texts.map((text, index) => text + (index < ids.length ? encodeURIComponent(ids[index]) : '')).join('')

export class Api {
  /** The nodes' origins in the order to try, initially with this page's own first. @type {string[]} */
  #origins

  /**
   * @param {{ token: string, nodes: string[] }} session
   * @param {() => void} [onTokenExpired] called when a node rejects the token
   */
  constructor({ token, nodes }, onTokenExpired = () => {}) {
    this.token = token
    this.onTokenExpired = onTokenExpired
    const others = nodes.filter((node) => node !== location.host)
    this.#origins = ['', ...others.map((node) => `${location.protocol}//${node}`)]
  }

  /** Whether the cluster is believed to have a quorum. Without one, a node takes ten seconds to refuse a request. */
  isAvailable = true
  /** The origins of unreachable nodes, which are tried last. @type {Set<string>} */
  unreachable = new Set()

  /** @param {string} path @returns {Promise<any>} */
  async get(path) {
    const local = `${path}${path.includes('?') ? '&' : '?'}local=true`
    if (!this.isAvailable) return this.#requestWithFailover('GET', local)
    try {
      return await this.#requestWithFailover('GET', path)
    } catch (error) {
      if (!(error instanceof ApiError) || !UNAVAILABLE_CODES.includes(error.code)) throw error
      return await this.#requestWithFailover('GET', local)
    }
  }

  /**
   * Sends a write. All of the console's writes are safe to retry.
   * @param {'POST' | 'PUT' | 'PATCH' | 'DELETE'} method @param {string} path @param {unknown} [body] @returns {Promise<any>}
   */
  async change(method, path, body) {
    // A browser resolves these segments, so the request would change something else.
    if (/\/\.\.?(\/|\?|$)/.test(path)) throw new ApiError('dot_id', path)
    return this.#requestWithFailover(method, path, body)
  }

  /**
   * Updates some fields of a setting by compare-and-swap, which preserves concurrent changes to the others.
   * @param {string} path @param {object} fields @returns {Promise<any>}
   */
  async merge(path, fields) {
    for (let attempt = 1; ; attempt++) {
      const tag = {}
      const current = await this.#requestWithFailover('GET', path, undefined, tag)
      try {
        return await this.#requestWithFailover('PUT', path, { ...current, ...fields }, tag)
      } catch (error) {
        if (!(error instanceof ApiError) || error.status !== 412 || attempt === MERGE_ATTEMPTS) throw error
      }
    }
  }

  /** @param {string} method @param {string} path @param {unknown} [body] @param {Tag} [tag] */
  async #requestWithFailover(method, path, body, tag) {
    const untried = new ApiError('not_available', 'no node answers')
    let failure = untried
    let outcomeUnknown = false
    const rank = (/** @type {string} */ origin) => Number(this.unreachable.has(origin))
    for (const origin of [...this.#origins].sort((a, b) => rank(a) - rank(b))) {
      // Once a live node has returned an error, unreachable nodes are not worth trying.
      if (this.unreachable.has(origin) && failure.status) break
      try {
        const timeoutMs = method === 'GET' ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS
        const value = await this.at(origin, path, { method, body, timeoutMs, tag })
        // The node that answers is asked first from now on.
        if (origin !== this.#origins[0])
          this.#origins = [origin, ...this.#origins.filter((other) => other !== origin)]
        return value
      } catch (error) {
        if (!(error instanceof ApiError)) throw error
        // An earlier attempt, whose response was lost, deleted the resource.
        if (outcomeUnknown && method === 'DELETE' && error.status === 404) return {}
        if (error.status && error.status !== 503) throw error
        outcomeUnknown ||= !error.status
        if (error.status || failure === untried) failure = error
      }
    }
    throw failure
  }

  /**
   * One request to one node.
   * @param {string} origin empty for this page's own
   * @param {string} path
   * @param {{ method?: string, body?: unknown, text?: boolean, timeoutMs?: number, tag?: Tag }} [options]
   */
  async at(origin, path, { method = 'GET', body, text = false, timeoutMs = READ_TIMEOUT_MS, tag } = {}) {
    /** @type {Record<string, string>} */
    const headers = { Authorization: `Bearer ${this.token}` }
    if (body !== undefined) headers['Content-Type'] = 'application/json'
    if (tag?.value) headers['If-Match'] = tag.value
    let response
    let payload
    try {
      response = await fetch(origin + path, {
        method,
        headers,
        body: body === undefined ? undefined : JSON.stringify(body),
        signal: AbortSignal.timeout(timeoutMs),
        cache: 'no-store',
      })
      payload = text && response.ok ? await response.text() : await response.json()
    } catch {
      throw new ApiError('no_answer', 'no answer')
    }
    if (response.ok && tag) tag.value = response.headers.get('ETag')
    if (response.ok) return payload
    if (response.status === 401) this.onTokenExpired()
    throw new ApiError(payload?.error?.code ?? 'internal', payload?.error?.message ?? '', response.status)
  }
}
