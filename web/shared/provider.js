// Signs a page in at the cluster's OpenID Connect provider. The tab keeps `state` and `verifier` meanwhile.
//
//   button.onclick = () => startSignIn('chat', options)          leaves the page
//   const signedIn = await finishSignIn('chat', device)          at each start; nothing unless the provider has returned
//
// Both throw a `RequestError`, which `failureNote` explains.

import { el } from './dom.js'
import { words } from './language.js'
import { ask, RequestError } from './nodes.js'
import { reasonText } from './reasons.js'

/**
 * @typedef {'chat' | 'console'} Page
 * @typedef {{ url: string | null, provider_pages: Page[], nodes: string[], web_push: string | null }} Options
 * @typedef {{ user: string, token: string, expires_at_ms: number, renewable: boolean }} SignedIn
 */

const { say } = words(
  {
    no_answer: 'The server cannot be reached. Check your connection, and try again.',
    not_available: 'Signing in is not possible at the moment. Try again in a few minutes.',
    rate_limited: 'There were too many attempts from your network. Try again in a minute.',
    unauthorized: 'The sign-in has expired or was already used. Start again, or ask for a new invitation.',
    forbidden: 'Your account does not have access. Ask your administrator for help.',
    wrong_state: 'This sign-in was not started in this tab. Start again here.',
    wrong_address: 'This page is not at its configured address. Tell your administrator.',
    provider: 'The sign-in service refused. Try again, or show this to your administrator:',
    no_storage: 'Your browser does not let this page store anything. Allow that, and try again.',
    other: 'Signing in failed. Try again, and tell your administrator if it fails again.',
  },
  {
    no_answer: '无法连接服务器。请检查网络后重试。',
    not_available: '暂时无法登录。请几分钟后重试。',
    rate_limited: '来自你所在网络的尝试过多。请一分钟后重试。',
    unauthorized: '此次登录已过期或已被使用。请重新开始，或索取新的邀请。',
    forbidden: '你的账号没有访问权限。请联系管理员。',
    wrong_state: '此次登录不是在本标签页发起的。请在这里重新开始。',
    wrong_address: '本页面不在配置的地址上。请告知管理员。',
    provider: '登录服务拒绝了请求。请重试，或把以下内容告知管理员：',
    no_storage: '浏览器不允许本页面存储数据。请允许后重试。',
    other: '登录失败。请重试；如果仍然失败，请告知管理员。',
  },
)

/** How long a code is offered to a cluster that does not answer, or has no leader. */
const RETRY_MS = 20_000
const PENDING = 'roost-sign-in'
/** The fragments with which a page at another address hands a sign-in over. */
const [START, START_ANEW] = ['#sign-in', '#sign-in-anew']

const returned = new URLSearchParams(location.search)
const isReturn = returned.has('code') || returned.has('error')
const handedOver = [START, START_ANEW].find((fragment) => fragment === location.hash)
if (isReturn || handedOver) history.replaceState(null, '', location.pathname)

/** @param {string[]} [nodes] @returns {Promise<Options>} */
export const readOptions = (nodes = []) => ask(nodes, 'GET', '/v1/sign-in')

/**
 * After a sign-out the provider must ask again, or the next person at this browser would get the same account.
 * @param {Page} page @param {boolean} [value] to set
 */
export function hasSignedOut(page, value) {
  const key = `roost-signed-out-${page}`
  try {
    if (value) localStorage.setItem(key, '1')
    else if (value === false) localStorage.removeItem(key)
    return localStorage.getItem(key) !== null
  } catch {
    return true
  }
}

/** @param {Page} page @param {Options} options @param {boolean} [anew] whether the provider must ask for credentials */
export async function startSignIn(page, { url, nodes }, anew = false) {
  const reauthenticate = anew || hasSignedOut(page)
  // The provider returns to the configured address, and only a page there can read what this tab keeps.
  if (url && url !== location.origin)
    return location.assign(`${url}/${page}${reauthenticate ? START_ANEW : START}`)
  const started = await ask(nodes, 'POST', '/v1/sign-in/start', { body: { page, reauthenticate } })
  const { state, verifier } = started
  try {
    sessionStorage.setItem(PENDING, JSON.stringify({ page, state, verifier, nodes, hash: location.hash }))
  } catch {
    throw new RequestError('no_storage', '')
  }
  location.assign(started.url)
}

/** Whether a page at another address has asked this one to start a sign-in. */
export const isHandedOver = Boolean(handedOver)

/** Starts the sign-in that was handed over. @param {Page} page @param {Options} options */
export async function takeOver(page, options) {
  // A proxy that redirects the configured address would cause a loop.
  if (options.url !== location.origin) throw new RequestError('wrong_address', options.url ?? '')
  await startSignIn(page, options, handedOver === START_ANEW)
}

/**
 * Completes the sign-in with which the provider has returned to this page, if it has.
 * @param {Page} page @param {string} [device]
 * @returns {Promise<(SignedIn & { nodes: string[] }) | undefined>}
 */
export async function finishSignIn(page, device) {
  if (!isReturn) return
  const pending = JSON.parse(sessionStorage.getItem(PENDING) ?? 'null')
  if (pending?.page !== page || pending.state !== returned.get('state'))
    throw new RequestError('wrong_state', '')
  sessionStorage.removeItem(PENDING)
  if (returned.has('error')) {
    const texts = [returned.get('error'), returned.get('error_description')]
    throw new RequestError('provider', texts.filter(Boolean).join(': ').slice(0, 500))
  }
  const { verifier, nodes, hash } = pending
  const body = { page, device, code: returned.get('code'), verifier, issuer: returned.get('iss') }
  const signedIn = await redeem(nodes, body)
  hasSignedOut(page, false)
  if (hash.startsWith('#/')) history.replaceState(null, '', hash)
  return { ...signedIn, nodes }
}

/** @param {string[]} nodes @param {object} body @returns {Promise<SignedIn>} */
async function redeem(nodes, body) {
  for (const began = Date.now(); ; ) {
    try {
      return await ask(nodes, 'POST', '/v1/sign-in', { body })
    } catch (error) {
      const { code, reason } = /** @type {RequestError} */ (error)
      const isPassing = ['no_answer', 'not_available'].includes(code) && reason !== 'provider_unavailable'
      if (!isPassing || Date.now() - began > RETRY_MS) throw error
      await new Promise((resolve) => setTimeout(resolve, 1_000))
    }
  }
}

/** Tells a person what to do about a failed sign-in. @param {any} error */
export function failureNote(error) {
  const { code, message } = error
  const known = say(code)
  // These hold the provider's answer or the configured address, for the administrator.
  const hasDetail = code === 'provider' || code === 'wrong_address'
  return el(
    'div',
    { class: 'note bad', role: 'alert' },
    el('p', {}, reasonText(error) || (known === String(code) ? say('other') : known)),
    hasDetail && message && el('p', { class: 'code', lang: 'en' }, message),
  )
}
