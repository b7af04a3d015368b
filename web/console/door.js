// The console without a session: why there is none, and how to sign in. It also ends a session.

import { within } from '../../sdk/backoff.js'
import { noteRefusal } from '../shared/browser.js'
import { el, logo } from '../shared/dom.js'
import { languageButton, live, onLanguage } from '../shared/language.js'
import { keepTrying, obstacleOf, obstacleText } from '../shared/obstacles.js'
import { readOptions, startSignIn } from '../shared/provider.js'
import { failureNote, keptSessionNote, providerButtons } from '../shared/provider-parts.js'
import { hasOpenRevocations } from '../shared/revocations.js'
import { forget, signOut } from '../shared/session.js'
import { keepOnlyFor } from './kept.js'
import { copyable } from './parts.js'
import { say } from './words.js'

/** Why a session has ended; `left` by a sign-out in this browser. @typedef {import('../shared/obstacles.js').Obstacle | 'left'} Ending */

/** How long a sign-out waits to learn whether the page can be loaded again. */
const PATIENCE_MS = 3_000
/** How long the request that tells it may take. */
const PROBE_MS = 20_000

const session = new AbortController()
/** Is aborted when the session ends. */
export const sessionEnd = session.signal
let isReloading = false

/** A reload without a node would show the browser's error page. @param {Ending} ending */
async function reloadIfServed(ending) {
  const request = { cache: /** @type {const} */ ('no-store'), signal: AbortSignal.timeout(PROBE_MS) }
  const response = await fetch(location.pathname, request).catch(() => undefined)
  if (!response?.ok) return false
  // A second reload would cancel the first.
  if (isReloading) return true
  isReloading = true
  // The address may have changed meanwhile, which drops the state.
  history.replaceState({ ending }, '')
  location.reload()
  return true
}

/**
 * Clears the page, and reloads it as soon as a node serves it, so that nothing of the session stays in memory.
 * @param {Ending} ending @param {() => unknown} end
 */
async function endSession(ending, end) {
  if (sessionEnd.aborted) return
  session.abort()
  keepOnlyFor()
  history.replaceState({ ending }, '')
  const working = el('p', { class: 'working', role: 'status' }, say('leaving'))
  document.body.replaceChildren(el('main', { class: 'door' }, working))
  await end()
  // A request that still runs must not make the browser ask.
  addEventListener('beforeunload', (event) => event.stopImmediatePropagation(), { capture: true })
  if (await within(PATIENCE_MS, reloadIfServed(ending))) return
  document.title = 'Roost'
  showDoor()
  keepTrying(() => reloadIfServed(ending))
}

/** Signs this browser out. */
export const leave = () => endSession('left', signOut)

/** Another tab or the chat has signed this browser out. @param {Promise<void>} revoked */
export const followSignOut = (revoked) => endSession('left', () => revoked)

/** A node has refused the session's token. @param {import('./api.js').ApiError} error */
export const followRefusal = (error) =>
  endSession(obstacleOf(error) ?? 'token_expired', () => {
    noteRefusal(error)
    forget('console')
  })

/** @param {Ending} ending */
function endingNote(ending) {
  if (ending === 'left' && !hasOpenRevocations())
    return el('p', { class: 'note', role: 'status' }, say('signed_out'))
  const text = () => (ending === 'left' ? say('sign_out_waits') : obstacleText(ending))
  return el('p', { class: 'note warn', role: 'alert' }, live(text))
}

/** @param {unknown} [failure] of the sign-in that led here */
export function showDoor(failure) {
  /** @type {Ending | undefined} */
  const ending = history.state?.ending
  /** @type {import('../shared/provider.js').Options | undefined} */
  let options
  /** Why the node cannot say whether there is a provider. @type {unknown} */
  let outage
  let isStarting = false

  /** @param {import('../shared/provider.js').Prompt} [prompt] */
  async function start(prompt) {
    if (!options || isStarting) return
    isStarting = true
    draw()
    await startSignIn('console', options, prompt).catch((error) => {
      failure = error
    })
    isStarting = false
    if (failure) draw()
  }

  function draw() {
    // The page on which a session has ended is about to reload, which would cancel a sign-in.
    const hasProvider = !sessionEnd.aborted && options?.provider_pages.includes('console')
    const problem = failure ?? outage
    const main = el(
      'main',
      { class: 'door' },
      logo(48),
      el('h1', {}, say('sign_in')),
      ending && !failure && endingNote(ending),
      problem && !isStarting ? failureNote(problem) : null,
      isStarting && el('p', { class: 'working', role: 'status' }, say('signing_in')),
      hasProvider && keptSessionNote(options),
      ...(hasProvider ? providerButtons({ label: say('sign_in_provider'), failure, start }) : []),
      el('p', {}, say(hasProvider ? 'sign_in_or' : 'sign_in_how')),
      copyable('roost open --console'),
      languageButton(),
    )
    document.body.replaceChildren(main)
  }

  const shown = () =>
    JSON.stringify([options?.provider_pages.includes('console') ?? false, !outage, hasOpenRevocations()])
  let drawn = shown()
  async function refresh() {
    try {
      options ??= await readOptions()
      outage = undefined
    } catch (error) {
      outage = error
    }
    if (drawn !== shown()) draw()
    drawn = shown()
  }

  // A link works without a quorum, so the page does not wait for the options.
  onLanguage(draw)
  refresh()
  keepTrying(refresh)
}
