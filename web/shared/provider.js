// Signs a page in at the cluster's OpenID Connect provider. The tab keeps `state` and `verifier` meanwhile.
//
//   await startSignIn('chat', options)               leaves the page; `provider-parts.js` has the buttons and notes
//   const signedIn = await finishSignIn('chat')      at each start; nothing unless the provider has returned
//   if (isHandedOver) await takeOver('chat', options)
//
// All throw a `RequestError`. Both pages sign in as the browser's one device, and after a sign-out in either, the
// provider is asked for credentials: see `browser.js`.

import { ownUrl, PREFIX } from './address.js'
import { browser } from './browser.js'
import { ask, patiently, RequestError } from './nodes.js'
import { finishRevocations } from './revocations.js'

/**
 * @typedef {'chat' | 'console'} Page
 * @typedef {object} Options
 * @property {string | null} url
 * @property {Page[]} provider_pages
 * @property {string[]} nodes
 * @property {string | null} web_push
 * @property {boolean} [keeps_session] whether the provider is known not to ask for credentials again
 * @property {boolean} [directory] whether people can be found by name
 * @typedef {{ user: string, token: string, expires_at_ms: number, renewable: boolean, renewable_offline?: boolean, credentials_not_asked?: boolean }} SignedIn
 * @typedef {'reauthenticate' | 'choose_account'} Prompt what the provider must ask for, although it knows the browser
 */

const PENDING = `roost-sign-in${PREFIX}`
/** The fragments with which a page at another address hands a sign-in over. The path of its own fragment follows. */
const [START, START_ANEW] = ['#sign-in', '#sign-in-anew']

const returned = new URLSearchParams(location.search)
/** Whether the provider has sent the browser to this page. */
export const isReturn = returned.has('code') || returned.has('error')
/** What follows the `#` of an address within a page, such as `/c/1`. */
const pathIn = (/** @type {string} */ fragment) => /\/.*/.exec(fragment)?.[0] ?? ''
const handedOver = [START, START_ANEW].find((fragment) => fragment + pathIn(location.hash) === location.hash)
if (isReturn || handedOver)
  history.replaceState(null, '', location.pathname + (pathIn(location.hash) && `#${pathIn(location.hash)}`))

/** @param {string[]} [nodes] @returns {Promise<Options>} */
export const readOptions = (nodes = []) => ask(nodes, 'GET', '/v1/sign-in')

/** @param {string} url the configured address, which may spell out a default port */
const isHere = (url) => new URL(`${url}/`).href === ownUrl('/')

/** @param {Page} page @param {Pick<Options, 'url' | 'nodes'>} options @param {Prompt} [prompt] */
export async function startSignIn(page, { url, nodes }, prompt) {
  prompt ??= browser.read().needsCredentials ? 'reauthenticate' : undefined
  // A later revocation of this device would end the new token too.
  await finishRevocations()
  // The provider returns to the configured address, and only a page there can read what this tab keeps.
  if (url && !isHere(url))
    return location.assign(`${url}/${page}${prompt ? START_ANEW : START}${pathIn(location.hash)}`)
  const body = { page, ...(prompt && { [prompt]: true }) }
  const { state, verifier, url: provider } = await ask(nodes, 'POST', '/v1/sign-in/start', { body })
  try {
    sessionStorage.setItem(
      PENDING,
      JSON.stringify({ page, state, verifier, nodes, prompt, hash: location.hash }),
    )
  } catch {
    throw new RequestError('no_storage')
  }
  location.assign(provider)
}

/** Whether a page at another address has asked this one to start a sign-in. */
export const isHandedOver = Boolean(handedOver)

/** Starts the sign-in that was handed over. @param {Page} page @param {Options} options */
export async function takeOver(page, options) {
  // A proxy that redirects the configured address would cause a loop.
  if (!options.url || !isHere(options.url)) throw new RequestError('wrong_address', options.url ?? '')
  await startSignIn(page, options, handedOver === START_ANEW ? 'reauthenticate' : undefined)
}

/**
 * Completes the sign-in with which the provider has returned to this page, if it has. If the node wants credentials
 * first, this leaves the page again, and never settles.
 * @param {Page} page
 * @returns {Promise<(SignedIn & { nodes: string[] }) | undefined>}
 */
export async function finishSignIn(page) {
  if (!isReturn) return
  const pending = JSON.parse(sessionStorage.getItem(PENDING) ?? 'null')
  if (pending?.page !== page || pending.state !== returned.get('state')) throw new RequestError('wrong_state')
  sessionStorage.removeItem(PENDING)
  const { verifier, nodes, prompt, hash } = pending
  if (hash.startsWith('#/')) history.replaceState(null, '', hash)
  if (returned.has('error')) {
    const texts = [returned.get('error'), returned.get('error_description')]
    throw new RequestError('provider', texts.filter(Boolean).join(': ').slice(0, 500))
  }
  const { device } = browser.read()
  const body = { page, device, code: returned.get('code'), verifier, issuer: returned.get('iss') }
  try {
    const signedIn = await patiently(() => ask(nodes, 'POST', '/v1/sign-in', { body }))
    browser.update({ needsCredentials: false })
    return { ...signedIn, nodes }
  } catch (error) {
    const { code, reason } = /** @type {RequestError} */ (error)
    if (reason === 'credentials_needed' && !prompt) {
      await startSignIn(page, { url: null, nodes }, 'reauthenticate')
      await new Promise(() => {})
    }
    // Without a reason, this would read as a token that has ended.
    throw code === 'unauthorized' && !reason ? new RequestError('expired') : error
  }
}
