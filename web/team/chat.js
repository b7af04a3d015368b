// The view of a person who is signed in: the chat element, under a bar that leads to the account.

import { el } from '../shared/dom.js'
import { onLanguage, tag } from '../shared/language.js'
import { openAccount } from './account.js'
import { closeNotifications, notificationOffer, onNotificationClick } from './notifications.js'
import { button } from './parts.js'
import { peopleFinder } from './people.js'
import { ownName, portrait } from './profile.js'
import { openClient, refreshOptions, renew } from './session.js'
import { updateSession } from './stored.js'
import { say } from './words.js'

/** How often to check whether the token is due for renewal. */
const RENEWAL_CHECK_MS = 10 * 60 * 1_000

/**
 * @param {string} user @param {string} device
 * @param {{ refused: () => void, leave: () => void }} events a node has refused the token; the person signs out
 * @returns {import('./main.js').View}
 */
export function chatView(user, device, { refused, leave }) {
  const client = openClient(user, device)
  const chat = el('roost-chat')
  chat.client = client
  chat.findPeople = peopleFinder(client)

  const [face, name, notice] = [portrait(client), el('span', { dir: 'auto' }), el('div')]
  const purpose = el('span', { class: 'hidden-text' })
  const account = el('button', { class: 'me', type: 'button' }, purpose, name, face.node)
  account.onclick = () => openAccount(client, device, leave)
  const mark = el('img', { src: '/web/shared/mark.svg', alt: '', width: 31, height: 26 })
  const bar = el('header', { class: 'bar' }, el('h1', {}, mark, 'Roost'), account)

  // The shown conversation is an entry of the history, so a reload keeps it, and a phone's back button leaves it.
  const restore = () => chat.open(history.state?.user === user ? history.state.target : undefined)
  chat.addEventListener('roost-open', ({ detail: target }) => {
    if (history.state) history.replaceState({ user, target: target ?? undefined }, '')
    else if (target) history.pushState({ user, target }, '')
    if (target?.conversation) closeNotifications(target.conversation)
  })
  addEventListener('popstate', restore)
  restore()

  let isStopped = false
  const renewal = setInterval(() => renew(user), RENEWAL_CHECK_MS)
  const offer = notificationOffer(client)
  const stops = [
    face.stop,
    onLanguage(() => {
      chat.lang = tag()
      purpose.textContent = `${say('account')} `
      offer.draw()
    }),
    onNotificationClick(user, (conversation) => chat.open(conversation)),
    client.profile(user).subscribe((profile) => {
      if (profile.name) updateSession(user, { name: profile.name })
      name.textContent = ownName(client)
    }),
    client.badge().subscribe((unread) => {
      document.title = unread ? `(${unread}) Roost` : 'Roost'
      navigator.setAppBadge?.(unread).catch(() => {})
    }),
    client.status.subscribe(({ state, error }) => {
      if (state === 'online') {
        renew(user)
        refreshOptions().then(offer.start, () => {})
      }
      // The caller replaces this view, which may still be under construction.
      if (error?.code === 'unauthorized') queueMicrotask(() => isStopped || refused())
      else if (state === 'closed') {
        const reload = button('small', say('reload'), () => location.reload())
        notice.replaceChildren(
          el('div', { class: 'offer', role: 'alert' }, el('p', {}, say('closed')), reload),
        )
      }
    }),
  ]
  return {
    nodes: [bar, el('main', { class: 'room' }, notice, offer.node, chat)],
    stop() {
      isStopped = true
      for (const stop of stops) stop()
      clearInterval(renewal)
      removeEventListener('popstate', restore)
      navigator.clearAppBadge?.().catch(() => {})
      chat.remove()
      client.close()
    },
  }
}
