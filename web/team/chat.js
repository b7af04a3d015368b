// The view of a person who is signed in: the chat element, under a bar that leads to the account.

import '../../sdk/elements.js'
import { el, logo } from '../shared/dom.js'
import { live, onLanguage, tag } from '../shared/language.js'
import { keepTrying, obstacleOf, obstacleText } from '../shared/obstacles.js'
import { unaskedText } from '../shared/provider-parts.js'
import { openAccount } from './account.js'
import { linkOf, placeOfLink } from './address.js'
import { followMessages } from './alerts.js'
import { openClient, refreshOptions } from './cluster.js'
import { followHistory } from './history.js'
import { notificationOffer } from './notifications.js'
import { button, text } from './parts.js'
import { peopleFinder } from './people.js'
import { ownName, portrait } from './profile.js'
import { renew } from './session.js'
import { read, updateSession } from './stored.js'
import { storePage } from './subscription.js'
import { say } from './words.js'

/** @typedef {import('../../sdk/roost.js').Roost} Roost */
/**
 * @typedef {object} Events
 * @property {(error: { code?: string, reason?: string }) => void} refused a node has refused the token
 * @property {() => Promise<void>} check asks a node about the session, and fails if none can tell
 * @property {() => void} leave the person signs out
 */

/** How often to check whether the token is due for renewal. */
const RENEWAL_CHECK_MS = 10 * 60 * 1_000

/** The attributes that make the element a team's chat. */
const FEATURES = ['channels', 'shortcuts', 'notifies', 'markdown', 'mention-all', 'show-ids']

/** A line above the chat. @param {Node} says @param {Node[]} buttons */
const banner = (says, ...buttons) =>
  el('div', { class: 'offer', role: 'alert' }, el('p', {}, says), ...buttons)

/** @param {string} user @param {string} device @param {Events} events @returns {import('./main.js').View} */
export function chatView(user, device, { refused, check, leave }) {
  const client = openClient(user, device)
  const chat = el('roost-chat')
  for (const feature of FEATURES) chat.toggleAttribute(feature)
  const people = peopleFinder(client, relabel)
  chat.client = client
  chat.findPeople = people.find
  chat.linkOf = linkOf
  chat.addEventListener('roost-link', (event) => {
    const place = placeOfLink(event.detail.url)
    if (!place) return
    event.preventDefault()
    chat.go(place)
  })

  const [face, name, notice] = [portrait(client), el('span', { dir: 'auto' }), el('div')]
  const purpose = el('span', { class: 'hidden-text' }, text('account'), ' ')
  const guest = el('small', { class: 'hint', hidden: true }, text('guest'))
  const account = el('button', { class: 'me', type: 'button' }, purpose, name, guest, face.node)
  account.onclick = () => openAccount(client, device, leave)
  const bar = el('header', { class: 'bar' }, el('h1', {}, logo(26), 'Roost'), account)

  function relabel() {
    chat.lang = tag()
    chat.labels = people.labels()
  }

  let isStopped = false
  const renewal = setInterval(() => renew(user), RENEWAL_CHECK_MS)
  const offer = notificationOffer(client)
  const outage = outageNotice(client, check)
  const stops = [
    face.stop,
    followHistory(chat, user),
    outage.stop,
    onLanguage(relabel),
    followMessages(chat, client),
    client.profile(user).subscribe((profile) => {
      if (profile.name) updateSession(user, { name: profile.name })
      name.textContent = ownName(client)
      guest.hidden = profile.kind !== 'guest'
    }),
    client.badge().subscribe((unread) => {
      document.title = unread ? `(${unread}) Roost` : 'Roost'
      navigator.setAppBadge?.(unread).catch(() => {})
    }),
    client.status.subscribe(({ state, error }) => {
      if (state === 'online') {
        storePage()
        Promise.all([refreshOptions(), renew(user)]).then(
          () => isStopped || offer.start(),
          () => {},
        )
      }
      // The caller replaces this view, which may still be under construction.
      if (error?.code === 'unauthorized') queueMicrotask(() => isStopped || refused(error))
      else if (state === 'closed')
        notice.replaceChildren(
          banner(
            text('closed'),
            button('small', 'reload', () => location.reload()),
          ),
        )
    }),
  ]
  const notices = [notice, outage.node, unaskedNotice(client, leave), offer.node]
  return {
    nodes: [bar, el('main', { class: 'room' }, ...notices, chat)],
    stop() {
      isStopped = true
      for (const stop of stops) stop()
      clearInterval(renewal)
      navigator.clearAppBadge?.().catch(() => {})
      chat.remove()
      client.close()
    },
  }
}

/**
 * Says that the cluster has no quorum, which the element cannot tell from a missing network. It asks only while the
 * client is not connected, or the same message still waits.
 * @param {Roost} client @param {Events['check']} check
 */
function outageNotice(client, check) {
  const node = el('div')
  /** @type {unknown} */
  let oldest
  const stop = keepTrying(async () => {
    const before = oldest
    oldest = client.outbox.value.find(({ seq, error }) => !seq && !error)?.place
    const isStuck = client.status.value.state !== 'online' || (oldest !== undefined && oldest === before)
    const obstacle = isStuck ? await check().catch(obstacleOf) : undefined
    if (obstacle !== 'no_quorum') node.replaceChildren()
    else if (!node.firstChild) node.append(banner(live(() => obstacleText(obstacle))))
  })
  return { node, stop }
}

/** Says who is signed in, if the provider did not ask for credentials. @param {Roost} client @param {() => void} leave */
function unaskedNotice(client, leave) {
  if (!read().session?.credentials_not_asked) return undefined
  const { user } = client
  const wording = () => unaskedText(say('person', { name: ownName(client), user }))
  const says = live(wording)
  const confirm = () => {
    updateSession(user, { credentials_not_asked: undefined })
    node.remove()
  }
  const node = banner(says, button('small', 'thatIsMe', confirm), button('small danger', 'signOut', leave))
  client.profile(user).subscribe(() => {
    says.data = wording()
  })
  return node
}
