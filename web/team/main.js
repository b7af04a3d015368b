// The chat for people who sign in: shows the chat while there is a session, and otherwise the ways to get one.

import { el } from '../shared/dom.js'
import { finishSignIn, isHandedOver, takeOver } from '../shared/provider.js'
import { chatView } from './chat.js'
import { doorView } from './door.js'
import { installWorker } from './notifications.js'
import { begin, finishLeaving, invitationIn, isLive, refreshOptions, signOut, verify } from './session.js'
import { onChange, read, updateSession } from './stored.js'
import { say } from './words.js'

/** @typedef {{ nodes: Node[], stop: () => void }} View */

/** What is shown. Its `key` changes when another view is needed. @type {View & { key: string }} */
let current = { key: '', nodes: [], stop: () => {} }
/** Whether a sign-in or sign-out is in progress in this tab. */
let isBusy = false
/** The token that a node was last asked about. Asking only once prevents a loop. */
let verified = ''
/** A token that a node accepts although this device's clock says that it has expired. */
let accepted = ''

/** @param {string} key @param {() => View} create */
function replaceView(key, create) {
  if (key === current.key) return
  for (const dialog of document.querySelectorAll('dialog')) dialog.close()
  current.stop()
  current = { key, ...create() }
  document.body.replaceChildren(...current.nodes)
}

/** Shows only a status while something changes the session. @param {'signingIn' | 'signingOut'} label @param {() => Promise<unknown>} work */
async function busy(label, work) {
  isBusy = true
  const status = el('main', { class: 'door' }, el('h1', { class: 'waiting' }, say(label)))
  replaceView(label, () => ({ nodes: [status], stop: () => {} }))
  const failure = await work().then(
    () => undefined,
    (error) => error,
  )
  isBusy = false
  show(failure)
}

const leave = () => busy('signingOut', signOut)

/** @param {import('./stored.js').Session} session */
async function resume(session) {
  verified = session.token
  await verify(session)
  accepted = session.token
  show()
}

/** @param {unknown} [failure] of a sign-in */
function show(failure) {
  if (isBusy) return
  const { session, device } = read()
  const isSignedIn = session && (isLive(session) || (!session.isRefused && session.token === accepted))
  const invitation = invitationIn(location.hash)
  const dropInvitation = () => history.replaceState(null, '', location.pathname)
  // People return to the chat by the link that they were sent.
  if (isSignedIn && (!invitation || invitation.user === session.user)) {
    if (invitation) dropInvitation()
    const { user } = session
    const refused = () => {
      updateSession(user, { isRefused: true })
      show()
    }
    return replaceView(JSON.stringify([user, device]), () => chatView(user, device, { refused, leave }))
  }
  const state = isSignedIn ? 'taken' : session ? 'ended' : 'new'
  replaceView(`${state} ${location.hash}`, () =>
    doorView({
      state,
      invitation,
      failure,
      leave,
      resume: async () => {
        const { session } = read()
        if (session) await resume(session)
      },
      done: () => {
        dropInvitation()
        show()
      },
    }),
  )
  if (session && !isSignedIn && session.token !== verified) resume(session).catch(() => {})
}

installWorker()
onChange(() => show())
addEventListener('hashchange', () => show())
// The page may return from the back-forward cache, after another tab has signed out.
addEventListener('pageshow', ({ persisted }) => persisted && location.reload())
busy('signingIn', async () => {
  await finishLeaving()
  const signedIn = await finishSignIn('chat', read().device)
  if (signedIn) return begin(signedIn)
  const { session } = read()
  if (isHandedOver && !(session && isLive(session))) await takeOver('chat', await refreshOptions())
})
