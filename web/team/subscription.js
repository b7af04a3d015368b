// The page's service worker, its Web Push subscription, and the notifications that it or the page shows.
//
// The client's `subscribePush` registers a worker of its own, which this page's Trusted Types policy does not allow.

import { ownUrl, PREFIX } from '../shared/address.js'
import { ask } from '../shared/nodes.js'
import { deviceOf, nodes } from './cluster.js'
import { read } from './stored.js'

const SCOPE = `${PREFIX}/chat`
/** `page` is what a click on a notification opens. */
const SCRIPT = `${PREFIX}/web/team/worker.js?page=${SCOPE}`
/** In `sessionStorage`: a clicked notification that waits for its user to sign in. */
const CLICKED = `roost-clicked${PREFIX}`
/** The cache with what `worker-renewal.js` needs. A worker cannot read `localStorage`. */
const RENEWAL = `roost-renewal${SCOPE}`

/** Missing on plain HTTP. @type {ServiceWorkerContainer | undefined} */
const workers = navigator.serviceWorker

/** @typedef {{ user: string, conversation: string, seq?: number }} Subject what a notification is about */

/** Nothing if the browser refuses a worker, as for a certificate that it does not trust. @type {Promise<ServiceWorkerRegistration | undefined> | undefined} */
let registration
let deliverClick = () => {}
/** The notifications that the page has shown itself, for lack of a worker. @type {Set<Notification>} */
const ownNotifications = new Set()
/** The client for which this page has subscribed. @type {import('../../sdk/roost.js').Roost | undefined} */
let subscriber

/** @param {() => void} onIntercepted called if a proxy responds in this page's place, such as with its own sign-in */
export function installWorker(onIntercepted) {
  if (!workers) return
  workers.addEventListener('message', ({ data, ports: [port] }) => {
    if (data?.type === 'roost-resubscribe' && subscriber?.status.value.state === 'online')
      subscribe(subscriber).then(() => port.postMessage('done'), reportError)
    if (data?.type === 'roost-notification' && data.conversation) noteClick(data)
    if (data?.type === 'roost-intercepted') onIntercepted()
  })
  const policy = Reflect.get(self, 'trustedTypes')?.createPolicy('worker', { createScriptURL: () => SCRIPT })
  registration = workers.register(policy?.createScriptURL('') ?? SCRIPT, { scope: SCOPE }).then(
    () => workers.ready,
    () => existing(),
  )
  // Another version's worker may have kept its copy elsewhere.
  workers.addEventListener('controllerchange', storePage)
}

/** Has the worker update the copy from which the next visit starts. Call it when nothing urgent needs the network. */
export function storePage() {
  registration?.then((found) => found?.active?.postMessage('store'))
}

const existing = async () => workers?.getRegistration(SCOPE).catch(() => undefined)

/** @param {Subject} subject */
function noteClick(subject) {
  sessionStorage.setItem(CLICKED, JSON.stringify(subject))
  deliverClick()
}

/** @param {string} user @param {(clicked: Subject) => void} open @returns {() => void} stops it */
export function onNotificationClick(user, open) {
  deliverClick = () => {
    const clicked = JSON.parse(sessionStorage.getItem(CLICKED) ?? 'null')
    sessionStorage.removeItem(CLICKED)
    if (clicked?.user === user) open(clicked)
  }
  try {
    deliverClick()
  } catch {
    // A browser that forbids storage has no worker either.
  }
  return () => {
    deliverClick = () => {}
  }
}

/** It replaces the one of the same conversation, as a push does. @param {string} title @param {NotificationOptions} content @param {Subject} subject */
export async function showNotification(title, content, subject) {
  const data = { type: 'roost-notification', ...subject }
  const options = {
    ...content,
    data,
    tag: subject.conversation,
    renotify: true,
    icon: ownUrl('/web/team/icon-192.png'),
  }
  const worker = await existing()
  // Phones show only a worker's notifications.
  if (worker?.active) return worker.showNotification(title, options)
  await closeNotifications(subject.conversation)
  const notification = new Notification(title, options)
  ownNotifications.add(notification)
  notification.onclose = () => ownNotifications.delete(notification)
  notification.onclick = () => {
    focus()
    notification.close()
    noteClick(subject)
  }
}

/** @param {string} [conversation] by default all */
export async function shownNotifications(conversation) {
  const ofWorker = await (await existing())?.getNotifications?.({ tag: conversation }).catch(() => [])
  return [...(ofWorker ?? []), ...[...ownNotifications].filter(({ tag }) => tag === (conversation ?? tag))]
}

/** @param {string} [conversation] by default all @param {(seq: number) => boolean} [isObsolete] by default all */
export async function closeNotifications(conversation, isObsolete = () => true) {
  for (const notification of await shownNotifications(conversation)) {
    if (!isObsolete(notification.data?.seq)) continue
    ownNotifications.delete(notification)
    notification.close()
  }
}

/** Removes the shown notifications, and the worker's copy of the token. */
export async function stopNotifying() {
  subscriber = undefined
  await Promise.allSettled([closeNotifications(), self.caches?.delete(RENEWAL)])
}

/** Also ends this browser's subscription, so that the next person gets none of the last one's notifications. */
export async function endSubscription() {
  const unsubscribe = async () => (await (await existing())?.pushManager.getSubscription())?.unsubscribe()
  await Promise.allSettled([unsubscribe(), stopNotifying()])
}

/** @param {import('../../sdk/roost.js').Roost} client */
export async function subscribe(client) {
  const sender = read().options?.web_push
  const { pushManager } = (await registration) ?? {}
  if (!sender || !pushManager) throw { code: 'no_worker' }
  const { public_key } = await ask(nodes(), 'GET', `/v1/push/${encodeURIComponent(sender)}/key`)
  const bytes = atob(public_key.replaceAll('-', '+').replaceAll('_', '/'))
  const key = Uint8Array.from(bytes, (byte) => byte.charCodeAt(0))
  const old = await pushManager.getSubscription()
  // A browser refuses a second key, as after the sender was replaced.
  if (old && `${new Uint8Array(old.options.applicationServerKey ?? [])}` !== `${key}`) await old.unsubscribe()
  const subscription = await pushManager
    .subscribe({ userVisibleOnly: true, applicationServerKey: key })
    .catch(() => Promise.reject({ code: 'no_push_service' }))
  if (!read().session?.notifies) return void (await subscription.unsubscribe())
  await client.setPush(JSON.stringify(subscription), sender)
  subscriber = client
  // A full storage must not keep notifications off.
  await prepareRenewal(client.user, sender, [...key]).catch(() => {})
}

/** @param {string} user @param {string} sender @param {number[]} key */
async function prepareRenewal(user, sender, key) {
  const cache = await caches.open(RENEWAL)
  const { session } = read()
  if (session?.user !== user) return
  const urls = nodes().map((node) => ownUrl('/v1/ws', node).replace('http', 'ws'))
  const renewal = { sender, key, urls, token: session.token, device: deviceOf(session) }
  await cache.put(`${SCOPE}?renewal`, new Response(JSON.stringify(renewal)))
}
