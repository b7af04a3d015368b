// Creates clients from the elements' attributes, and supplies their tokens. Elements with the same nodes and user share
// a client.

import { base } from '../connection.js'
import { clearCachesOf, handOver, openSuccessor } from '../hand-over.js'
import { web } from '../platform.js'
import { claims, userOf } from '../token.js'
import { Observer } from './observer.js'

/**
 * @typedef {import('../roost.js').Roost} Roost
 * @typedef {import('../roost.js').Options['token']} Token
 * @typedef {{ nodes: string | null, cluster: string | null, token: Token | undefined, url: string | null, observed: string | null, backgroundWhenHidden: boolean }} Settings
 * @typedef {object} Problem
 * @property {'missing_token' | 'bad_token' | 'bad_nodes' | 'bad_client' | 'no_token' | 'unauthorized' | 'no_connection' | 'logged_out' | 'closed'} code
 * @property {import('./words.js').Key} [label] shown in place of the code's
 * @property {string} [detail] in English, for developers
 * @typedef {{ client?: Roost, problem?: Problem, isSignedOut?: boolean }} Source an element's client, or why it has none or cannot use it
 */

/** The timeout for fetching a token from the token URL. */
const TOKEN_TIMEOUT_MS = 15_000

/** How often a signed-out chat asks whether a user has signed in. */
const RECHECK_MS = 15_000

/** @type {Set<SharedClient>} */
const sharedClients = new Set()

/** The sources of the chats that observe a conversation. @type {Set<Source & { key: string, token: Token | undefined }>} */
const observers = new Set()

class SharedClient {
  /** The static tokens currently set on the elements that share this client. @type {Set<string>} */
  staticTokens = new Set()
  /** @type {Set<string>} */
  #refusedTokens = new Set()
  #currentToken = ''
  /** The user of the first token. @type {string | undefined} */
  #user
  #onReplaced
  /** @type {Promise<void> | undefined} */
  #cleared
  /** @type {Problem | undefined} */
  problem
  /** Whether the token URL now refuses a user that it served before. An outage leaves this unchanged. */
  isSignedOut = false
  /** Has the other tabs check their user too: a hidden one would keep the connection. */
  #channel = new BroadcastChannel('roost-signed-out')
  /** @type {ReturnType<typeof setInterval> | undefined} */
  #timer

  /**
   * @param {string} key @param {string[]} nodes @param {Settings} settings @param {string | undefined} user of a fixed token
   * @param {() => void} onReplaced its elements need another client
   */
  constructor(key, nodes, { cluster, token, url, backgroundWhenHidden }, user, onReplaced) {
    this.#onReplaced = onReplaced
    this.key = key
    this.source = typeof token === 'function' ? token : undefined
    const getToken = this.source ?? (() => fetchToken(url ?? '', () => this.#signOut(url ?? '', cluster)))
    const next = user ? () => this.#pickStaticToken() : () => this.#requestToken(getToken)
    this.client = openSuccessor(
      { nodes, name: cluster ?? undefined, user, token: next, backgroundWhenHidden },
      token ? '' : (url ?? ''),
    )
    /** Notices a sign-in as somebody else, without waiting until the token expires. */
    this.recheck = async () => user || this.#checkUser(await getToken())
    this.#channel.onmessage = () => this.isSignedOut || this.recheck().catch(() => {})
  }

  /** Closes the client, and deletes what the cluster also has. @param {string} url @param {string | null} cluster */
  #signOut(url, cluster) {
    if (this.isSignedOut || !sharedClients.has(this)) return
    // The browser may forbid `localStorage`.
    const clear = () => clearCachesOf(url, cluster ?? '').catch(() => {})
    // The access may have ended while no page was open.
    if (!this.#user) {
      this.#cleared ??= clear()
      return
    }
    this.isSignedOut = true
    this.client.close().then(clear, clear)
    this.#channel.postMessage('')
    this.#timer = setInterval(() => document.hidden || this.recheck().catch(() => {}), RECHECK_MS)
    this.#onReplaced()
  }

  /** Ends its checks. Returns whether it was in use. */
  release() {
    clearInterval(this.#timer)
    this.#channel.close()
    return sharedClients.delete(this)
  }

  /**
   * Whether an element with this token should use this client. Once the client is closed, a new token gets a new
   * client.
   * @param {string} [token]
   */
  acceptsToken(token) {
    return (
      !token ||
      this.client.status.value.state !== 'closed' ||
      token === this.#currentToken ||
      this.#refusedTokens.has(token)
    )
  }

  /** The longest-lived token that no node has refused. Without one, the client stops trying. */
  #pickStaticToken() {
    const { error } = this.client.status.value
    if (error?.code === 'unauthorized') this.#refusedTokens.add(this.#currentToken)
    const usable = [...this.staticTokens].filter((token) => !this.#refusedTokens.has(token))
    const [token] = usable.sort((a, b) => claims(b, web).exp - claims(a, web).exp)
    if (!token) {
      this.problem = { code: 'unauthorized', detail: error?.message }
      this.client.close()
      throw new Error('no token is left')
    }
    this.#currentToken = token
    return token
  }

  /**
   * Logs the current user out if the token belongs to someone else, since the site has then switched users.
   * After a sign-out, any user gets a new client, which logs an earlier one out.
   * @param {string} token
   */
  #checkUser(token) {
    const tokenUser = userOf(token)
    this.#user ??= tokenUser
    if (!tokenUser || (tokenUser === this.#user && !this.isSignedOut) || !this.release()) return
    if (!this.isSignedOut) handOver(this.client)
    this.#onReplaced()
  }

  /** @param {() => string | Promise<string>} getToken */
  async #requestToken(getToken) {
    try {
      const token = await getToken()
      if (!userOf(token)) throw new Error('the answer is not a JWT')
      this.#checkUser(token)
      this.problem = undefined
      return token
    } catch (error) {
      this.problem = { code: 'no_token', detail: /** @type {Error} */ (error)?.message }
      throw error
    }
  }
}

/**
 * Fetches a token. The response is the token itself, or JSON with a `token` field.
 * @param {string} url @param {() => void} onRefused
 */
async function fetchToken(url, onRefused) {
  const response = await fetch(url, { cache: 'no-store', signal: AbortSignal.timeout(TOKEN_TIMEOUT_MS) })
  if (response.status === 401 || response.status === 403) onRefused()
  if (!response.ok) throw new Error(`${url} answered with status ${response.status}`)
  const text = (await response.text()).trim()
  const body = /^["{]/.test(text) ? JSON.parse(text) : text
  return body.token ?? body
}

/** The node that served this module, or else the page's origin. */
const defaultNode = () =>
  /^(https?:.+)\/sdk\/elements(\/clients)?\.js(\?|$)/.exec(import.meta.url)?.[1] ?? location.host

/** @param {Settings} settings @param {() => void} onReplaced @returns {Source} */
function sourceFor(settings, onReplaced) {
  const { cluster, token, url } = settings
  if (!token && !url) return { problem: { code: 'missing_token' } }
  const staticToken = token && typeof token !== 'function' ? String(token).trim() : undefined
  const user = userOf(staticToken)
  if (staticToken !== undefined && !user) return { problem: { code: 'bad_token' } }
  const nodes = settings.nodes?.match(/[^\s,]+/g) ?? [defaultNode()]
  const bad = nodes.find((node) => !isAddress(node))
  if (bad !== undefined) return { problem: { code: 'bad_nodes', detail: bad } }
  if (settings.observed) return observerFor(nodes, settings.observed, staticToken ?? token, url)

  const key = JSON.stringify([nodes, cluster, user, token ? null : url, settings.backgroundWhenHidden])
  const source = typeof token === 'function' ? token : undefined
  const shared =
    [...sharedClients].find(
      (candidate) =>
        candidate.key === key && candidate.source === source && candidate.acceptsToken(staticToken),
    ) ?? new SharedClient(key, nodes, settings, user, onReplaced)
  sharedClients.add(shared)
  if (staticToken) shared.staticTokens.add(staticToken)
  return shared
}

/** @param {string[]} nodes @param {string} conversation @param {Token | undefined} token @param {string | null} url @returns {Source} */
function observerFor(nodes, conversation, token, url) {
  const key = JSON.stringify([nodes, conversation, url])
  const known = [...observers].find((source) => source.key === key && source.token === token)
  if (known) return known
  const signOut = () => observer.close({ code: 'logged_out', message: '' })
  const observer = new Observer(nodes, conversation, token || (() => fetchToken(url ?? '', signOut)))
  // It has the part of a client that a chat uses when the user may do nothing.
  const source = { key, token, client: /** @type {Roost} */ (/** @type {unknown} */ (observer)) }
  observers.add(source)
  return source
}

/** @param {string} node */
function isAddress(node) {
  try {
    return /^https?:\/\/[^/%]/.test(base(node))
  } catch {
    return false
  }
}

/** Checks each client's user again, since someone else may have signed in from another tab. */
export function recheckUsers() {
  if (document.visibilityState === 'visible')
    for (const shared of sharedClients) shared.recheck().catch(() => {})
}

/**
 * Finds or makes a client for each of these settings.
 * @param {(Settings | undefined)[]} all those of every element in the page @param {() => void} onReplaced asks for another call
 */
export function sourcesFor(all, onReplaced) {
  for (const shared of sharedClients) shared.staticTokens.clear()
  return all.map((settings) => settings && sourceFor(settings, onReplaced))
}

/** Closes the clients that no element uses any more. @param {(Source | undefined)[]} used */
export function closeUnused(used) {
  for (const source of observers)
    if (!used.includes(source) && observers.delete(source)) source.client?.close()
  for (const shared of sharedClients) {
    if (used.includes(shared)) continue
    shared.release()
    shared.client.close()
  }
}
