// The chat for people who sign in: shows the chat while there is a session, and otherwise the ways to get one.

import { browser, hasSignedOutSince } from '../shared/browser.js'
import { el } from '../shared/dom.js'
import { finishSignIn, isHandedOver, isReturn, takeOver } from '../shared/provider.js'
import { finishRevocations } from '../shared/revocations.js'
import { chatView } from './chat.js'
import { deviceOf, refreshOptions } from './cluster.js'
import { doorView } from './door.js'
import { openEarlySocket } from './early-socket.js'
import {
  begin,
  clearAfterRefusal,
  finishLeaving,
  followSignOut,
  invitationIn,
  isLive,
  noteRefusalOf,
  signOut,
  verify,
} from './session.js'
import { onChange, read } from './stored.js'
import { installWorker, storePage } from './subscription.js'
import { say } from './words.js'

/** @typedef {{ nodes: Node[], stop: () => void }} View */
/** @typedef {import('./stored.js').Session} Session */

/**
 * How long a start waits to learn that the device was signed out, before it shows the stored messages. On a slow link it
 * does not wait, since that would delay every visit by seconds.
 */
const VERIFY_MS = 3_000

/** What is shown. Its `key` changes when another view is needed. @type {View & { key: string }} */
let current = { key: '', nodes: [], stop: () => {} }
/** Whether a sign-in or sign-out is in progress in this tab. */
let isBusy = false
/** The token that a node has last accepted, whatever this device's clock says. */
let accepted = ''
/** The token and the refusal after which this tab has cleared the store. */
let cleared = ''
/** The address that an invitation's link has replaced in this tab, and whose it was. @type {{ hash: string, user?: string }} */
let beforeInvitation = { hash: '' }

/** @param {string} key @param {() => View} create */
function replaceView(key, create) {
  if (key === current.key) return
  for (const dialog of document.querySelectorAll('dialog')) dialog.close()
  current.stop()
  current = { key, ...create() }
  document.body.replaceChildren(...current.nodes)
}

/** Shows only a status while something changes the session. @param {'signingIn' | 'signingOut'} label @param {() => Promise<unknown>} work @param {unknown} [failure] to show afterwards */
async function busy(label, work, failure) {
  isBusy = true
  const status = el('main', { class: 'door' }, el('h1', { class: 'waiting' }, say(label)))
  replaceView(label, () => ({ nodes: [status], stop: () => {} }))
  await work().catch((error) => {
    failure = error
  })
  isBusy = false
  show(failure)
}

function leave() {
  // The address would lead the next person to this one's conversation.
  if (location.hash.startsWith('#/')) history.replaceState(null, '', location.pathname)
  busy('signingOut', signOut)
}

function dropInvitation() {
  const { hash, user } = beforeInvitation
  if (location.hash.startsWith('#inv')) history.replaceState({ user }, '', location.pathname + hash)
}

/** Asks a node about the session, if there is one. It fails only if no node can tell. */
async function check() {
  const { session } = read()
  if (!session) return
  try {
    await verify(session)
    accepted = session.token
    // People return to the chat by the link that they were sent. It is needed if their token is refused.
    if (invitationIn(location.hash)?.user === session.user) dropInvitation()
  } catch (error) {
    if (Object(error).code !== 'unauthorized') throw error
  }
  show()
}

/** @param {Session} session */
function showChat(session) {
  const { user } = session
  const device = deviceOf(session)
  /** @param {{ code?: string, reason?: string }} error */
  const refused = (error) => {
    const { session } = read()
    if (session?.user === user) noteRefusalOf(session, error)
    show()
  }
  replaceView(JSON.stringify([user, device]), () => chatView(user, device, { refused, check, leave }))
}

/** @param {unknown} [failure] of a sign-in */
function show(failure) {
  if (isBusy) return
  const { session } = read()
  if (session && hasSignedOutSince(session)) return void busy('signingOut', followSignOut, failure)
  if (session?.refusal && cleared !== session.token + session.refusal) {
    cleared = session.token + session.refusal
    return void busy('signingOut', () => clearAfterRefusal(session), failure)
  }
  const isSignedIn = session && (isLive(session) || (!session.refusal && session.token === accepted))
  const invitation = invitationIn(location.hash)
  const isCutOff = !invitation && location.hash.startsWith('#inv')
  if (isSignedIn) cleared = ''
  if (isSignedIn && !isCutOff && (!invitation || invitation.user === session.user)) return showChat(session)
  const ended = session && !isSignedIn ? (session.refusal ?? 'token_expired') : undefined
  const done = () => {
    dropInvitation()
    show()
  }
  const door = { ended, isTaken: Boolean(isSignedIn), invitation, isCutOff, failure, check, done, leave }
  replaceView(JSON.stringify([ended, isSignedIn, location.hash]), () => doorView(door))
  // The provider may return after this page's node has failed. An invitation leads to the chat without leaving the page.
  if (!invitation) storePage()
}

async function start() {
  if (isReturn || invitationIn(location.hash)) openEarlySocket()
  finishRevocations()
  await finishLeaving()
  const { session: stored, isLinkSlow } = read()
  if (stored && hasSignedOutSince(stored)) await followSignOut()
  const signedIn = await finishSignIn('chat')
  if (signedIn) return begin(signedIn)
  const checked = check().catch(() => {})
  const showsChat = stored && isLive(stored) && !isHandedOver && !invitationIn(location.hash)
  if (navigator.onLine && !(isLinkSlow && showsChat))
    await Promise.race([checked, new Promise((resolve) => setTimeout(resolve, VERIFY_MS))])
  const { session } = read()
  if (isHandedOver && !(session && isLive(session))) await takeOver('chat', await refreshOptions())
}

installWorker(() => {
  if (document.querySelector('roost-chat')?.client?.status.value.state !== 'online') location.reload()
})
onChange(() => show())
browser.onChange(() => show())
addEventListener('hashchange', ({ oldURL }) => {
  const { hash } = new URL(oldURL)
  if (!hash.startsWith('#inv')) beforeInvitation = { hash, user: read().session?.user }
  show()
  if (location.hash.startsWith('#inv')) check().catch(() => {})
})
// The page may return from the back-forward cache, after another tab has signed out.
addEventListener('pageshow', ({ persisted }) => persisted && location.reload())
busy('signingIn', start)
