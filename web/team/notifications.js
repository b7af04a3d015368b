// The page's service worker, and the notifications that it shows while the page is closed.
//
// The client's `subscribePush` registers a worker of its own, which this page's Trusted Types policy does not allow.

import { el } from '../shared/dom.js'
import { ask } from '../shared/nodes.js'
import { button, errorNote } from './parts.js'
import { read, updateSession } from './stored.js'
import { say } from './words.js'

/** @typedef {import('/sdk/roost.js').Roost} Roost */

const SCOPE = '/chat'
/** `page` is what a click on a notification opens. */
const SCRIPT = `/web/team/worker.js?page=${SCOPE}`
/** In `sessionStorage`: a clicked notification that waits for its user to sign in. */
const CLICKED = 'roost-clicked'

/** Missing on plain HTTP. @type {ServiceWorkerContainer | undefined} */
const workers = navigator.serviceWorker
const isSupported = Boolean(workers && 'PushManager' in self && 'Notification' in self)

/** Nothing if the browser refuses a worker, as for a certificate that it does not trust. @type {Promise<ServiceWorkerRegistration | undefined> | undefined} */
let registration
let deliverClick = () => {}

/** Registers the worker, and has it store the page for use without a network. */
export function installWorker() {
  if (!workers) return
  workers.addEventListener('message', ({ data }) => {
    if (data?.type !== 'roost-notification' || !data.conversation) return
    sessionStorage.setItem(CLICKED, JSON.stringify(data))
    deliverClick()
  })
  const policy = Reflect.get(self, 'trustedTypes')?.createPolicy('worker', { createScriptURL: () => SCRIPT })
  registration = workers.register(policy?.createScriptURL('') ?? SCRIPT, { scope: SCOPE }).then(
    () => workers.ready,
    () => existing(),
  )
  registration.then((found) => found?.active?.postMessage('store'))
}

const existing = async () => workers?.getRegistration(SCOPE).catch(() => undefined)

/** @param {string} user @param {(conversation: string) => void} open @returns {() => void} stops it */
export function onNotificationClick(user, open) {
  deliverClick = () => {
    const clicked = JSON.parse(sessionStorage.getItem(CLICKED) ?? 'null')
    sessionStorage.removeItem(CLICKED)
    if (clicked?.user === user) open(clicked.conversation)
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

/** @param {string} [conversation] by default all */
export async function closeNotifications(conversation) {
  const shown = await (await existing())?.getNotifications?.({ tag: conversation })
  for (const notification of shown ?? []) notification.close()
}

/** Ends this browser's subscription, so that the next person gets none of the last one's notifications. */
export async function endSubscription() {
  if (!isSupported) return
  const unsubscribe = async () => (await (await existing())?.pushManager.getSubscription())?.unsubscribe()
  await Promise.allSettled([unsubscribe(), closeNotifications()])
}

/** @param {Roost} client */
async function subscribe(client) {
  const { web_push: sender, nodes = [] } = read().options ?? {}
  const { pushManager } = (await registration) ?? {}
  if (!sender || !pushManager) throw { code: 'no_worker' }
  const { public_key } = await ask(nodes, 'GET', `/v1/push/${encodeURIComponent(sender)}/key`)
  const bytes = atob(public_key.replaceAll('-', '+').replaceAll('_', '/'))
  const key = Uint8Array.from(bytes, (byte) => byte.charCodeAt(0))
  const old = await pushManager.getSubscription()
  // A browser refuses a second key, as after the sender was replaced.
  if (old && `${new Uint8Array(old.options.applicationServerKey ?? [])}` !== `${key}`) await old.unsubscribe()
  const subscription = await pushManager
    .subscribe({ userVisibleOnly: true, applicationServerKey: key })
    .catch(() => Promise.reject({ code: 'no_push_service' }))
  await client.setPush(JSON.stringify(subscription), sender)
}

/** It must be called from a click, since it asks for permission. @param {Roost} client @param {boolean} notifies */
async function choose(client, notifies) {
  if (notifies) {
    if ((await Notification.requestPermission()) !== 'granted') throw { code: 'denied' }
    await subscribe(client)
  } else {
    await endSubscription()
    client.setPush(null).catch(() => {})
  }
  updateSession(client.user, { notifies })
  redrawOffer()
}

const isOn = () => isSupported && Notification.permission === 'granted' && Boolean(read().session?.notifies)

let redrawOffer = () => {}

/** A line that offers notifications until the person has decided. `start` is called with each connection. @param {Roost} client */
export function notificationOffer(client) {
  const node = el('div', { class: 'offer', hidden: true })
  const draw = () => {
    const { options, session } = read()
    node.hidden =
      !isSupported ||
      !options?.web_push ||
      session?.notifies !== undefined ||
      Notification.permission === 'denied'
    const text = el('p', {}, say('offer'))
    const accept = () => choose(client, true).catch((error) => node.firstChild?.replaceWith(errorNote(error)))
    node.replaceChildren(
      text,
      button('small primary', say('turnOn'), accept),
      button('small quiet', say('notNow'), () => choose(client, false)),
    )
  }
  redrawOffer = draw
  const start = () => {
    draw()
    // Browsers replace subscriptions, and a sign-out everywhere removes them from the cluster.
    if (isOn()) subscribe(client).catch(() => {})
  }
  return { node, draw, start }
}

/** The account's switch; nothing if the cluster has no Web Push sender. @param {Roost} client */
export function notificationsSection(client) {
  if (!read().options?.web_push) return undefined
  const toggle = el('input', { class: 'switch', type: 'checkbox', role: 'switch', checked: isOn() })
  const outcome = el('div', {}, !isSupported && el('p', { class: 'hint' }, say('e_no_worker')))
  toggle.disabled = !isSupported
  toggle.onchange = async () => {
    outcome.replaceChildren()
    await choose(client, toggle.checked).catch((error) => outcome.replaceChildren(errorNote(error)))
    toggle.checked = isOn()
  }
  return el('div', { class: 'part' }, el('label', { class: 'row' }, say('notifications'), toggle), outcome)
}
