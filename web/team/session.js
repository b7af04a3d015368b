// Begins, renews and ends the session of the person at this browser.

import { clearCache, Roost } from '/sdk/elements.js'
import { randomId } from '/sdk/random.js'
import { ask } from '../shared/nodes.js'
import { hasSignedOut, readOptions } from '../shared/provider.js'
import { newDeviceId } from './device-id.js'
import { endSubscription } from './notifications.js'
import { read, update, updateSession } from './stored.js'

/** @typedef {import('./stored.js').Session} Session */

/** The age at which an invited device's token is renewed. */
const RENEW_AFTER_MS = 24 * 60 * 60 * 1_000
/** How long a sign-out waits for a node. The request continues afterwards. */
const SIGN_OUT_MS = 3_000

const nodes = () => [...new Set([location.host, ...(read().options?.nodes ?? [])])]

export async function refreshOptions() {
  const options = await readOptions(nodes())
  update({ options })
  return options
}

/** @param {string} user */
function tokenOf(user) {
  const { session } = read()
  if (session?.user !== user) throw new Error('the user is not signed in')
  return session.token
}

/**
 * An HTTP call in a user's name.
 * @param {string} user @param {Parameters<typeof ask>[1]} method @param {string} path @param {AbortSignal} [signal]
 */
export const call = async (user, method, path, signal) =>
  ask(nodes(), method, path, { token: tokenOf(user), signal })

/** @param {string} user @param {string} device */
export const openClient = (user, device) =>
  new Roost({ nodes: nodes(), user, device, token: () => tokenOf(user) })

/** The secret in an invitation's link, and the user whom it names. @param {string} link */
export function invitationIn(link) {
  const [, secret, name] = /(?:^|#invitation=)(([\w-]+)\.[\w-]{22,})/.exec(link.replace(/\s/g, '')) ?? []
  try {
    const bytes = atob(name.replaceAll('-', '+').replaceAll('_', '/'))
    return { secret, user: new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0))) }
  } catch {
    return undefined
  }
}

/** @param {string} invitation its secret */
export async function redeem(invitation) {
  const { device, attempt } = read()
  await begin(await ask(nodes(), 'POST', '/v1/sign-in', { body: { invitation, device, attempt } }))
}

/** Stores a sign-in, and signs out whoever else was here. @param {import('../shared/provider.js').SignedIn} signedIn */
export async function begin({ user, token, expires_at_ms, renewable }) {
  await finishLeaving()
  const { session: before, device, absent } = read()
  const isSame = before?.user === user
  const notifies = isSame ? before.notifies : undefined
  update({
    session: { user, token, expires_at_ms, renewable, since_ms: Date.now(), notifies },
    attempt: randomId(),
    absent: absent.filter((other) => other !== user),
    leaving: before && !isSame ? { user: before.user, device, erases: false } : undefined,
  })
  if (before && !isSame) revoke(before, device)
  await finishLeaving()
}

/** Without a network, the client's logout removes the device later. @param {Session} session @param {string} device */
const revoke = ({ token }, device) =>
  ask(nodes(), 'DELETE', `/v1/sign-in/devices/${encodeURIComponent(device)}`, { token }).catch(() => {})

/** Signs out, and deletes the user's messages from this browser. The caller has closed its client. */
export async function signOut() {
  const { session, device, absent } = read()
  if (!session) return
  hasSignedOut('chat', true)
  update({
    session: undefined,
    leaving: { user: session.user, device, erases: true },
    // A device's sign-out also ends the invitations that were made for its user before.
    device: absent.length ? device : newDeviceId(),
  })
  const patience = new Promise((resolve) => setTimeout(resolve, SIGN_OUT_MS))
  await Promise.all([Promise.race([revoke(session, device), patience]), finishLeaving()])
}

/** Removes the last user's notifications and data. Without a sign-out, messages that have no other copy stay. */
export async function finishLeaving() {
  const { leaving } = read()
  if (!leaving) return
  const { user, device, erases } = leaving
  /** @param {import('/sdk/types.js').Store} store */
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
  if (!erases && read().absent.includes(user)) await clearCache({ user })
  update({ leaving: undefined })
}

/** @param {import('/sdk/types.js').Conversation} row */
const mayHaveOnlyCopies = ({ retention, kept_to }) => retention === 'until_delivered' || Boolean(kept_to)

/** Whether a session may be shown without asking a node. @param {Session} session */
export const isLive = ({ isRefused, expires_at_ms }) => !isRefused && expires_at_ms > Date.now()

/** Resolves if a node accepts the session's token. After a refusal, only what has no other copy stays. @param {Session} session */
export async function verify({ user, token }) {
  await call(user, 'GET', '/v1/sign-in/devices').catch(async (error) => {
    if (error.code === 'unauthorized' && read().session?.token === token) await clearCache({ user })
    throw error
  })
  updateSession(user, { isRefused: false })
}

/** Renews an invited device's token if that is due. The next call repeats a failure. @param {string} user */
export async function renew(user) {
  const { session } = read()
  if (session?.user !== user || !session.renewable) return
  if (Math.abs(Date.now() - session.since_ms) < RENEW_AFTER_MS) return
  const renewed = await call(user, 'POST', '/v1/sign-in/renewal').catch(() => undefined)
  if (renewed && read().session?.token === session.token)
    updateSession(user, { token: renewed.token, expires_at_ms: renewed.expires_at_ms, since_ms: Date.now() })
}
