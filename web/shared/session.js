// Signs a page in by exchanging the secret in its link for a session, which is kept for this tab.
//
//   const session = await signIn('chat')         or 'console'
//   if (!session) …                              no link and no session: say how to get a link
//
// It throws a `SignInError` where a node refused: `code` is `unauthorized` for a link that was used up or is
// too old. `signOut(page)` forgets the session. The secret leaves the address bar before anything else
// happens; the session is kept in `sessionStorage`, so it survives a reload and is private to the tab.

/**
 * @typedef {{ user: string, name: string, token: string }} Person
 * @typedef {{ page: 'chat', people: Person[], nodes: string[], expires_at_ms: number, dev?: boolean }} ChatSession
 * @typedef {{ page: 'console', user: string, token: string, nodes: string[], expires_at_ms: number }} ConsoleSession
 */

/** How long to keep retrying an unavailable node. */
const RETRY_TIMEOUT_MS = 10_000

export class SignInError extends Error {
  /** @param {string} code @param {string} message */
  constructor(code, message) {
    super(message)
    this.name = 'SignInError'
    this.code = code
  }
}

const secret = new URLSearchParams(location.hash.slice(1)).get('k')
if (secret) history.replaceState(history.state, '', location.pathname + location.search)

// Opening a new link in this tab changes only the fragment, which does not reload the page by itself.
addEventListener('hashchange', () => {
  if (new URLSearchParams(location.hash.slice(1)).has('k')) location.reload()
})

/**
 * @template {'chat' | 'console'} Page
 * @param {Page} page
 * @returns {Promise<(Page extends 'chat' ? ChatSession : ConsoleSession) | undefined>}
 */
export async function signIn(page) {
  if (secret) {
    const session = await exchange(secret)
    keep(session)
    if (session.page !== page) location.replace(session.page === 'console' ? '/console' : '/')
  }
  const saved = JSON.parse(sessionStorage.getItem(key(page)) ?? 'null')
  return saved?.expires_at_ms > Date.now() ? saved : undefined
}

/** @param {ChatSession | ConsoleSession} session */
export const keep = (session) => sessionStorage.setItem(key(session.page), JSON.stringify(session))

/** @param {'chat' | 'console'} page */
export const signOut = (page) => sessionStorage.removeItem(key(page))

/** @param {string} page */
const key = (page) => `roost-${page}`

/** @param {string} secret @returns {Promise<ChatSession | ConsoleSession>} */
async function exchange(secret) {
  for (const began = Date.now(); ; ) {
    const response = await fetch('/v1/session', {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ secret }),
    }).catch(() => undefined)
    if (response?.ok) return response.json()
    // A node that has just started may not know its leader yet.
    if ((!response || response.status >= 500) && Date.now() - began < RETRY_TIMEOUT_MS) {
      await new Promise((resolve) => setTimeout(resolve, 300))
      continue
    }
    const { error } = (await response?.json().catch(() => undefined)) ?? {}
    throw new SignInError(error?.code ?? 'not_available', error?.message ?? 'the node does not answer')
  }
}
