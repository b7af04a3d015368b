// The controls that turn notifications on and off: an offer above the chat, and switches in the account.
//
// An open page notifies by itself. With a Web Push sender, the same switch also covers the closed page.

import { el } from '../shared/dom.js'
import { live } from '../shared/language.js'
import { notifies, sounds } from './alerts.js'
import { advice, button, newAction, text } from './parts.js'
import { playSound } from './sound.js'
import { read, updateSession } from './stored.js'
import { endSubscription, subscribe } from './subscription.js'

/** @typedef {import('../../sdk/roost.js').Roost} Roost */

/** Chromium has `Notification` also on plain HTTP, and refuses it there. */
const isSupported = isSecureContext && 'Notification' in self

let redrawOffer = () => {}
let redrawSection = () => {}
/** Why this page could not subscribe to push. @type {unknown} */
let pushFailure

/** Subscribes to push, if that is wanted and possible. The next connection repeats a failure. @param {Roost} client */
async function keepSubscribed(client) {
  const isWanted = notifies() && read().options?.web_push
  pushFailure = isWanted && (await subscribe(client).catch((error) => error))
  redrawSection()
}

/** It must be called from a click, since it asks for permission. @param {Roost} client @param {boolean} isOn */
async function choose(client, isOn) {
  if (isOn && (await Notification.requestPermission()) !== 'granted') throw { code: 'denied' }
  updateSession(client.user, { notifies: isOn })
  // A browser's push service may take long, or be out of reach.
  keepSubscribed(client)
  if (isOn) return
  await endSubscription()
  client.setPush(null).catch(() => {})
}

/** A line that offers notifications until the person has decided. `start` is called with each connection. @param {Roost} client */
export function notificationOffer(client) {
  const action = newAction('notifications')
  /** @param {boolean} isOn @param {HTMLElement} pressed */
  const decide = async (isOn, pressed) => (await action.run(() => choose(client, isOn), pressed)) && draw()
  const node = el(
    'div',
    { class: 'offer', hidden: true },
    el('p', {}, text('offer')),
    button('small primary', 'turnOn', (pressed) => decide(true, pressed)),
    button('small quiet', 'notNow', (pressed) => decide(false, pressed)),
    action.node,
  )
  const draw = () => {
    node.hidden =
      !isSupported || read().session?.notifies !== undefined || Notification.permission === 'denied'
  }
  redrawOffer = draw
  draw()
  const start = () => {
    draw()
    // Browsers replace subscriptions, and a sign-out everywhere removes them from the cluster.
    keepSubscribed(client)
  }
  return { node, start }
}

/** The account's switches for this browser. @param {Roost} client */
export function notificationsSection(client) {
  const action = newAction('notifications')
  const [toggle, sound] = [0, 1].map(() => el('input', { class: 'switch', type: 'checkbox', role: 'switch' }))
  const hint = el('p', { class: 'hint' })
  const draw = () => {
    toggle.checked = notifies()
    sound.checked = sounds()
    const isOnlyOpen = notifies() && (pushFailure || !read().options?.web_push)
    hint.hidden = isSupported && !isOnlyOpen
    hint.replaceChildren(
      text(isSupported ? 'onlyWhileOpen' : 'e_no_worker'),
      pushFailure ? live(() => ` ${advice(pushFailure)}`) : '',
    )
  }
  toggle.disabled = !isSupported
  toggle.onclick = () => !action.isRunning
  toggle.onchange = async () => {
    await action.run(() => choose(client, toggle.checked), toggle)
    draw()
    redrawOffer()
  }
  sound.onchange = () => {
    updateSession(client.user, { sounds: sound.checked })
    if (sound.checked) playSound()
  }
  redrawSection = () => action.isRunning || draw()
  draw()
  return el(
    'div',
    { class: 'part' },
    el('label', { class: 'row' }, text('notifications'), toggle),
    hint,
    action.node,
    el('label', { class: 'row' }, text('sound'), sound),
  )
}
