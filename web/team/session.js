// Begins, checks, renews and ends the session of the person at this browser.

import { clearCache } from '../../sdk/hand-over.js'
import { randomId } from '../../sdk/random.js'
import { PREFIX } from '../shared/address.js'
import { browser, hasSignedOutSince, noteRefusal, noteSignOut } from '../shared/browser.js'
import { newDeviceId } from '../shared/device-id.js'
import { ask } from '../shared/nodes.js'
import { obstacleOf } from '../shared/obstacles.js'
import { finishRevocations, revoke } from '../shared/revocations.js'
import { call, DEVICES_PATH, deviceOf, nodes, openClient } from './cluster.js'
import { openEarlySocket } from './early-socket.js'
import { read, update, updateSession } from './stored.js'
import { endSubscription, stopNotifying } from './subscription.js'

/** @typedef {import('./stored.js').Session} Session */

/** The age at which an invited device's token is renewed. */
const RENEW_AFTER_MS = 24 * 60 * 60 * 1_000

/** A secret is `USER.RANDOM` or `USER.~NAME.RANDOM`, with each part in Base64. */
const INVITATION = /(?:^|#invitation=)(([\w-]+)\.(?:~([\w-]+)\.)?[\w-]{22,})/

/** @param {string} base64 */
function decoded(base64) {
  const bytes = atob(base64.replaceAll('-', '+').replaceAll('_', '/'))
  return new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)))
}

/** The secret in an invitation's link, and the person whom it names. @param {string} link */
export function invitationIn(link) {
  const [, secret, user, name = ''] = INVITATION.exec(link.replace(/\s/g, '')) ?? []
  try {
    return { secret, user: decoded(user), name: decoded(name) }
  } catch {
    return undefined
  }
}

/** @param {string} invitation its secret */
export async function redeem(invitation) {
  openEarlySocket()
  // A later revocation of this device would end the new token too.
  await finishRevocations()
  const { session: before, attempt } = read()
  const body = { invitation, device: browser.read().device, attempt }
  const signedIn = await ask(nodes(), 'POST', '/v1/sign-in', { body })
  // The provider may still have the session of the person who is displaced.
  if (before && before.user !== signedIn.user) browser.update({ needsCredentials: true })
  await begin(signedIn)
}

/** Stores a sign-in, and signs out whoever else was here. @param {import('../shared/provider.js').SignedIn} signedIn */
export async function begin({
  user,
  token,
  expires_at_ms,
  renewable,
  renewable_offline,
  credentials_not_asked,
}) {
  await finishLeaving()
  const { session: before, absent } = read()
  const { device, signOuts } = browser.read()
  const displaced = before?.user === user ? undefined : before
  const { notifies, sounds } = (!displaced && before) || {}
  const kept = { since_ms: Date.now(), device, signOuts, notifies, sounds }
  update({
    session: { user, token, expires_at_ms, renewable, renewable_offline, credentials_not_asked, ...kept },
    attempt: randomId(),
    absent: absent.filter((other) => other !== user),
  })
  if (displaced) await end(displaced, false)
}

/** Signs this browser out of the chat and the console. The caller has closed its client. */
export function signOut() {
  noteSignOut()
  return followSignOut()
}

/** Does the chat's part of a sign-out in either page, which deletes the user's messages from this browser. */
export async function followSignOut() {
  const { session, absent } = read()
  if (session && !hasSignedOutSince(session)) return
  update({ session: undefined })
  const ended = session && end(session, true)
  // A device's sign-out also ends the invitations that were made for its user before.
  if (!absent.length) browser.update({ device: newDeviceId() })
  await ended
}

/** @param {Session} session @param {boolean} erases also the messages that have no other copy */
async function end(session, erases) {
  const { user, token } = session
  const device = deviceOf(session)
  update({ leaving: { user, device, erases } })
  const path = `${DEVICES_PATH}/${encodeURIComponent(device)}`
  await Promise.all([revoke({ token, nodes: nodes(), path }), finishLeaving()])
}

/** Removes the last user's notifications and data. Without a sign-out, messages that have no other copy stay. */
export async function finishLeaving() {
  const { leaving } = read()
  if (!leaving) return
  const { user, device, erases } = leaving
  /** @param {import('../../sdk/types.js').Store} store */
  const clear = async (store) => {
    const { outbox, conversations } = await store.load()
    if (outbox.every(({ seq }) => seq) && !conversations.some(mayHaveOnlyCopies)) return store.clear()
    update({ absent: [...new Set([...read().absent, user])] })
    await store.close()
  }
  await endSubscription()
  // A store that cannot be opened must not keep everybody else out.
  await openClient(user, device)
    .logout(erases ? undefined : { clear })
    .catch(reportError)
  if (!erases && read().absent.includes(user)) await clearCache({ user, name: PREFIX })
  update({ leaving: undefined })
}

/** @param {import('../../sdk/types.js').Conversation} row */
const mayHaveOnlyCopies = ({ retention, kept_to }) => retention === 'until_delivered' || Boolean(kept_to)

/** Whether a session may be shown without asking a node. @param {Session} session */
export const isLive = ({ refusal, expires_at_ms }) => !refusal && expires_at_ms > Date.now()

/** Resolves if a node accepts the session's token, and otherwise records why not. @param {Session} session */
export async function verify(session) {
  try {
    await call(session.user, 'GET', DEVICES_PATH)
  } catch (error) {
    if (Object(error).code === 'unauthorized') noteRefusalOf(session, Object(error))
    throw error
  }
  if (read().session?.refusal) updateSession(session.user, { refusal: undefined })
}

/** @param {Session} session @param {{ code?: string, reason?: string }} error */
export function noteRefusalOf({ user, token }, error) {
  const refusal = obstacleOf(error) ?? 'token_expired'
  if (read().session?.token !== token || read().session?.refusal === refusal) return
  noteRefusal(error)
  updateSession(user, { refusal })
}

/**
 * Removes what a refused session must not show any more. Only what has no other copy stays, unless the user was deleted:
 * then the next person with that ID must get nothing. The caller has closed its client.
 * @param {Session} session
 */
export async function clearAfterRefusal(session) {
  const { user, refusal } = session
  if (refusal !== 'account_deleted')
    return void (await Promise.allSettled([clearCache({ user, name: PREFIX }), stopNotifying()]))
  updateSession(user, { name: undefined, notifies: undefined, sounds: undefined })
  update({ leaving: { user, device: deviceOf(session), erases: true } })
  await finishLeaving()
}

/** Renews a token if that is due: an invited device's, or at a site one whose provider may be unreachable. The next call repeats a failure. @param {string} user */
export async function renew(user) {
  const { session } = read()
  if (session?.user !== user || !(session.renewable || session.renewable_offline)) return
  if (!session.hasAskedToPersist) {
    updateSession(user, { hasAskedToPersist: true })
    // The token is this person's only credential, and a browser may evict what it was not asked to keep.
    navigator.storage?.persist?.().catch(() => {})
  }
  const interval_ms = Math.min(RENEW_AFTER_MS, (session.expires_at_ms - session.since_ms) / 4)
  if (Math.abs(Date.now() - Math.max(session.since_ms, session.declined_ms ?? 0)) < interval_ms) return
  const renewed = await call(user, 'POST', '/v1/sign-in/renewal').catch(({ code }) => {
    // The provider responds, and each further try would cost a call across the site's link.
    if (code === 'forbidden' && session.renewable_offline) updateSession(user, { declined_ms: Date.now() })
  })
  if (renewed && read().session?.token === session.token)
    updateSession(user, { token: renewed.token, expires_at_ms: renewed.expires_at_ms, since_ms: Date.now() })
}
