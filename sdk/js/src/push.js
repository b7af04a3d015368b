// Web Push subscriptions. Each user gets a separate service worker registration, whose scope contains no page, so that
// it replaces neither the application's worker nor another user's subscription.

import { RoostError } from './errors.js'

/**
 * @typedef {object} PushOptions
 * @property {string | URL} [worker] the URL of `push-worker.js` on the page's origin; `/sdk/push-worker.js` by default
 * @property {string | URL} [url] the page that a click on a notification shows; by default this one, without its query
 */

/** Chromium has `PushManager` also on plain HTTP and in workers. */
const isSupported = () =>
  typeof PushManager !== 'undefined' && typeof document !== 'undefined' && 'serviceWorker' in navigator

/**
 * The suffix of a user's service worker scope. A scope must not contain `%2F`.
 * @param {import('./device.js').Device} device
 */
const scopeOf = ({ options, state }) =>
  `roost-push/${encodeURIComponent(`${options.name ?? ''}:${state.user}`).replace(/%/g, '=')}/`

/**
 * Resolves with the token for `set_push`.
 * @param {import('./device.js').Device} device @param {import('./http.js').Http} http
 * @param {string} sender @param {PushOptions} options
 */
export async function subscribe(device, http, sender, { worker = '/sdk/push-worker.js', url }) {
  if (!isSupported())
    throw new RoostError('unsupported', 'Web Push needs a page on HTTPS, in a browser that supports it')
  // Ask first, since browsers show the permission prompt only right after a click.
  if ((await Notification.requestPermission()) !== 'granted')
    throw new RoostError('denied', 'the user does not allow notifications')
  const { body } = await http.persist(() => http.once(`/v1/push/${encodeURIComponent(sender)}/key`, {}))
  const base64 = JSON.parse(body).public_key.replace(/-/g, '+').replace(/_/g, '/')
  const key = Uint8Array.from(atob(base64), (char) => char.charCodeAt(0))

  const script = new URL(worker, location.href)
  script.searchParams.set(
    'page',
    url ? new URL(url, location.href).href : location.origin + location.pathname,
  )
  const scope = new URL(scopeOf(device), script).href
  const { pushManager } = await activated(await navigator.serviceWorker.register(script, { scope }))
  const old = await pushManager.getSubscription()
  // A browser refuses a second application server key, such as after the push sender was recreated.
  if (old && `${new Uint8Array(old.options.applicationServerKey ?? [])}` !== `${key}`) await old.unsubscribe()
  return JSON.stringify(await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key }))
}

/** Removes the user's subscription, notifications and worker, if there are any. @param {import('./device.js').Device} device */
export async function unsubscribe(device) {
  if (!isSupported()) return
  await device.ready
  for (const registration of await navigator.serviceWorker.getRegistrations()) {
    if (!registration.scope.endsWith(scopeOf(device))) continue
    for (const notification of await registration.getNotifications()) notification.close()
    // This ends the subscription too, and needs no network.
    await registration.unregister()
  }
}

/** @param {ServiceWorkerRegistration} registration */
async function activated(registration) {
  while (!registration.active) {
    const worker = registration.installing ?? registration.waiting
    if (!worker) throw new TypeError('the service worker failed to install')
    await new Promise((resolve) => worker.addEventListener('statechange', resolve, { once: true }))
  }
  return registration
}
