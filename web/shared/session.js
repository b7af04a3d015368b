// The session of the console or the demo, which is kept for one tab. It comes from the secret in a link, or from `keep`.
//
//   const session = await signIn('console')      or 'chat', for the demo
//   if (!session) …                              no link and no session: say how to get a link
//   onSignOut((revoked) => …)                    the console: another tab or page has signed this browser out
//   await signOut()                              the console: ends its token and the chat's, also once the network is back
//   forget('console')                            drops a session that a node has refused
//
// `signIn` throws a `RequestError`: `used_link`, `incomplete_link`, or one for a node that cannot serve. The secret leaves
// the address bar before anything else happens.

import { ownUrl, PREFIX } from './address.js'
import { browser, hasSignedOutSince, noteSignOut } from './browser.js'
import { ask, patiently, RequestError } from './nodes.js'
import { finishRevocations, revoke } from './revocations.js'

/**
 * @typedef {{ user: string, name: string, token: string }} Person
 * @typedef {{ page: 'chat', people: Person[], nodes: string[], expires_at_ms: number, dev?: boolean }} ChatSession
 * @typedef {{ page: 'console', user: string, token: string, nodes: string[], expires_at_ms: number, credentials_not_asked?: boolean }} ConsoleSession
 */

/** How long to keep trying a node that has just started, and may not know its leader yet. */
const PATIENCE_MS = 10_000
/** The length of a link's secret. */
const SECRET_LENGTH = 22

const secret = new URLSearchParams(location.hash.slice(1)).get('k')
if (secret !== null) history.replaceState(history.state, '', location.pathname + location.search)

// Opening a new link in this tab changes only the fragment, which does not reload the page by itself.
addEventListener('hashchange', () => {
  if (new URLSearchParams(location.hash.slice(1)).has('k')) location.reload()
})

/** @param {string} page */
const key = (page) => `roost-${page}${PREFIX}`
/** @param {string} page */
const saved = (page) => JSON.parse(sessionStorage.getItem(key(page)) ?? 'null') ?? undefined

/**
 * @template {'chat' | 'console'} Page
 * @param {Page} page
 * @returns {Promise<(Page extends 'chat' ? ChatSession : ConsoleSession) | undefined>}
 */
export async function signIn(page) {
  finishRevocations()
  followSignOut()
  if (secret !== null) {
    const session = await exchange(secret)
    keep(session)
    if (session.page !== page) location.replace(ownUrl(session.page === 'console' ? '/console' : '/'))
  }
  const session = saved(page)
  return session?.expires_at_ms > Date.now() ? session : undefined
}

/** @param {ChatSession | ConsoleSession} session */
export const keep = (session) =>
  sessionStorage.setItem(key(session.page), JSON.stringify({ ...session, signOuts: browser.read().signOuts }))

/** @param {'chat' | 'console'} page */
export const forget = (page) => sessionStorage.removeItem(key(page))

/** Ends this tab's console session if the browser was signed out. @returns {Promise<void> | undefined} if it was */
function followSignOut() {
  const session = saved('console')
  if (!session || !hasSignedOutSince(session)) return undefined
  forget('console')
  return revoke({ token: session.token, nodes: session.nodes, path: '/v1/session' })
}

/** @param {(revoked: Promise<void>) => void} listener `revoked` resolves once the token has ended, or no node responds soon */
export function onSignOut(listener) {
  const check = () => {
    const revoked = followSignOut()
    if (revoked) listener(revoked)
  }
  browser.onChange(check)
  // A page in the back-forward cache gets no events.
  addEventListener('pageshow', check)
}

/** Signs this browser out of the console and the chat. */
export async function signOut() {
  noteSignOut()
  // The chat's messages must go although it is closed. A static import would put its code into the other pages too.
  const chat = import('../team/session.js').then(({ followSignOut }) => followSignOut())
  await Promise.allSettled([followSignOut(), chat])
}

/** @param {string} secret @returns {Promise<ChatSession | ConsoleSession>} */
async function exchange(secret) {
  try {
    return await patiently(() => ask([], 'POST', '/v1/session', { body: { secret } }), PATIENCE_MS)
  } catch (error) {
    if (/** @type {RequestError} */ (error).code !== 'unauthorized') throw error
    throw new RequestError(secret.length < SECRET_LENGTH ? 'incomplete_link' : 'used_link')
  }
}
