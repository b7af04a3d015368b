// Coordinates all Roost elements in the document: pairs each conversation list with a chat, and assigns clients.
//
// Changes are collected and applied together in a microtask. So an element that is moved, or gets several attributes in
// a row, keeps its connection and what it shows.

import { closeUnused, recheckUsers, sourcesFor } from './clients.js'

/** @typedef {import('./host.js').Host} Host */

/** The hosts of the elements that are in the document, or have left it since the last update. @type {Set<Host>} */
const hosts = new Set()
let isScheduled = false
let isUpdating = false
/** @type {MutationObserver | undefined} */
let languageObserver

/** Schedules an update after an element has changed. @param {Host} [host] */
export function schedule(host) {
  if (host?.element.isConnected) hosts.add(host)
  if (isScheduled) return
  isScheduled = true
  queueMicrotask(flush)
}

/** Applies the scheduled changes now. Does nothing if an event listener calls it during an update. */
export function flush() {
  if (!isScheduled || isUpdating) return
  isScheduled = false
  isUpdating = true
  try {
    update()
  } finally {
    isUpdating = false
  }
}

function update() {
  const all = [...hosts]
  for (const host of all) {
    host.partner = undefined
    if (!host.element.isConnected) hosts.delete(host)
  }
  const connected = [...hosts].sort((a, b) =>
    a.element.compareDocumentPosition(b.element) & Node.DOCUMENT_POSITION_FOLLOWING ? -1 : 1,
  )
  pair(connected)
  const owners = connected.map((host) => (host.hasCredentials ? host : (host.partner ?? host)))
  const sources = sourcesFor(
    owners.map((owner) => (owner.providedSource ? undefined : owner.settings)),
    schedule,
  )
  for (const host of all) {
    const at = connected.indexOf(host)
    host.update(at < 0 ? undefined : (sources[at] ?? owners[at].providedSource))
  }
  closeUnused(sources)
  document.addEventListener('visibilitychange', recheckUsers)
  languageObserver ??= new MutationObserver(() => schedule())
  if (hosts.size) languageObserver.observe(document, { subtree: true, attributeFilter: ['lang'] })
  else languageObserver.disconnect()
}

/** Gives each list the chat that contains it, the one that it names, or the nearest one that is free. @param {Host[]} connected */
function pair(connected) {
  const unpaired = (/** @type {string} */ name) =>
    connected.filter(({ element, partner, observed }) => element.localName === name && !partner && !observed)
  /** @param {(list: Host, chats: Host[]) => Host | undefined} choose */
  const pairBy = (choose) => {
    for (const list of unpaired('roost-conversations')) {
      list.partner = choose(list, unpaired('roost-chat'))
      if (list.partner) list.partner.partner = list
    }
  }
  pairBy(({ element }, chats) => chats.find((chat) => chat.element === element.parentNode))
  pairBy(({ element }, chats) =>
    chats.find(
      ({ element: chat }) =>
        chat.id && chat.id === element.getAttribute('for') && chat.getRootNode() === element.getRootNode(),
    ),
  )
  pairBy((list, chats) => (list.element.hasAttribute('for') ? undefined : nearest(list, chats)))
  // Built-in lists are paired last, so that the page's own list takes precedence.
  pairBy(({ element }, chats) => chats.find((chat) => chat.element.shadowRoot === element.getRootNode()))
}

/**
 * The same user's chat under the closest common ancestor, preferring one without a fixed conversation.
 * @param {Host} list @param {Host[]} chats
 */
function nearest(list, chats) {
  const listIdentity = list.identity
  const candidates = chats.filter(
    ({ identity }) =>
      !listIdentity || listIdentity.kind !== identity?.kind || listIdentity.id === identity.id,
  )
  for (let node = list.element.parentNode; node; node = node.parentNode) {
    const inside = candidates.filter(({ element }) => node.contains(element))
    if (inside.length)
      return inside.find(({ element }) => !element.matches('[to], [conversation]')) ?? inside[0]
  }
}
