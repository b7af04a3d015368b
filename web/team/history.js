// Keeps the chat's place in the browser's address and history. Back closes a dialog, or else returns to the last place.
//
// An entry with the same address as the one before it is spare. A dialog adds one, so that Back has something to leave,
// and so does closing a thread or a conversation. The next place takes it over, and Back passes through it. So the page
// never has to remove an entry, which takes a moment in which it would cancel any other navigation.

import { addressOf, placeOf } from './address.js'

/**
 * @typedef {import('./address.js').Place} Place
 * @typedef {{ user?: string, from?: string }} Entry whose it is, and the address of the entry before it
 */

/** @returns {Entry} */
const entry = () => history.state ?? {}
const address = () => addressOf(placeOf(location.hash))
const isSpare = () => entry().from === address()

/** Whether a place only says more exactly where the last one has led. @param {Place} last @param {Place} next */
const refines = (last, next) =>
  last.conversation
    ? last.conversation === next.conversation && Boolean(last.seq) && last.seq === next.seq
    : Boolean(last.to) && last.to === next.to && !next.thread

/** Whether closing something leads from a place to the next. @param {Place} last @param {Place} next */
const contains = (last, next) =>
  next.conversation ? next.conversation === last.conversation && !next.thread : !next.to

/** @param {import('../../sdk/elements.js').RoostChat} chat @param {string} user */
export function followHistory(chat, user) {
  /** The place of the current entry. @type {Place} */
  let shown = {}
  /** Whether that entry is spare, which the browser no longer tells once it has left it. */
  let wasSpare = false
  /** The page's and the chat's, in the order in which they opened. @type {HTMLDialogElement[]} */
  let dialogs = []

  /** @param {'pushState' | 'replaceState'} method @param {string | undefined} from */
  function write(method, from) {
    history[method]({ user, from }, '', location.pathname + addressOf(shown))
    wasSpare = isSpare()
  }

  /** @param {HTMLDialogElement[]} opened */
  function cover(...opened) {
    dialogs = [...dialogs, ...opened].filter(({ open, isConnected }) => open && isConnected)
    if (dialogs.length && !isSpare()) write('pushState', address())
  }

  /** @param {Place} place */
  function record(place) {
    const [last, { from }] = [shown, entry()]
    shown = place
    if (addressOf(place) === address()) return
    const returns = from === addressOf(place) && contains(last, place)
    if (returns || isSpare() || refines(last, place)) write('replaceState', from)
    else write('pushState', address())
    cover()
  }

  function restore() {
    const isOthers = (entry().user ?? user) !== user
    shown = isOthers ? {} : placeOf(location.hash)
    // An invitation stays in the address until it is checked.
    if (isOthers || !location.hash.startsWith('#inv')) write('replaceState', entry().from)
    chat.go(shown)
  }

  function onPopState() {
    if (location.hash.startsWith('#inv')) return
    const open = dialogs.filter(({ open }) => open)
    const hasLeftSpare = wasSpare && entry().user === user && address() === addressOf(shown)
    wasSpare = isSpare()
    if (hasLeftSpare && !open.length) return history.back()
    for (const dialog of hasLeftSpare ? open.slice(-1) : open) dialog.close()
    if (hasLeftSpare) cover()
    else restore()
  }

  const observer = new MutationObserver((changes) =>
    cover(
      ...changes
        .flatMap(({ addedNodes }) => [...addedNodes])
        .filter((node) => node instanceof HTMLDialogElement),
    ),
  )
  observer.observe(document.body, { childList: true })
  chat.addEventListener('roost-dialog', ({ detail }) => cover(detail))
  chat.addEventListener('roost-place', ({ detail }) => record(detail))
  addEventListener('popstate', onPopState)
  restore()
  return () => {
    observer.disconnect()
    removeEventListener('popstate', onPopState)
  }
}
