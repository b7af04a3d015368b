// The addresses of the chat's places. They are fragments, so they need no route, and survive a sign-in.
//
//   #/c/ID               a conversation             #/c/ID/thread/7       the thread of message 7
//   #/c/ID/9             its message 9              #/c/ID/thread/7/9     a reply there
//   #/to/USER            a first message            #/search              the search, where it hides the conversation

import { ownUrl } from '../shared/address.js'
import { read } from './stored.js'

/** @typedef {import('../../sdk/elements.js').RoostChat['place']} Place */

const ADDRESS = /^#\/(?:to\/([^/]+)|c\/([^/]+)(?:\/thread\/(\d{1,15}))?(?:\/(\d{1,15}))?)\/?$/

/** Empty for the list. @param {Place} place */
export function addressOf({ conversation, to, thread, seq, search }) {
  if (conversation)
    return `#/c/${encodeURIComponent(conversation)}${thread ? `/thread/${thread}` : ''}${seq ? `/${seq}` : ''}`
  return to ? `#/to/${encodeURIComponent(to)}` : search ? '#/search' : ''
}

/** The list, for anything that is no address. @param {string} fragment @returns {Place} */
export function placeOf(fragment) {
  if (fragment === '#/search') return { search: true }
  const [, to, conversation, thread, seq] = ADDRESS.exec(fragment) ?? []
  try {
    if (!conversation) return to ? { to: decodeURIComponent(to) } : {}
    return {
      conversation: decodeURIComponent(conversation),
      thread: Number(thread) || undefined,
      seq: Number(seq) || undefined,
    }
  } catch {
    return {}
  }
}

/** @param {Place} place */
export const linkOf = (place) => ownUrl(`/chat${addressOf(place)}`)

/** The place to which a link leads, if that is in this chat. @param {string} link */
export function placeOfLink(link) {
  const { origin, pathname, hash } = new URL(link)
  const pages = [ownUrl(), read().options?.url].flatMap((url) => (url ? new URL(`${url}/chat`).href : []))
  return pages.includes(origin + pathname) && ADDRESS.test(hash) ? placeOf(hash) : undefined
}
