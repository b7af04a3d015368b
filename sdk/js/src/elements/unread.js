// The unread badge: a visible count, with a text for screen readers.

import { el } from './dom.js'

export const unreadBadge = () => el('span', { class: 'unread', part: 'unread', hidden: true })

/** @param {(key: 'unread', values: { n: number }) => string} say @param {HTMLElement} badge @param {number} count */
export function showUnread(say, badge, count) {
  badge.hidden = count <= 0
  badge.replaceChildren(
    el('span', { 'aria-hidden': 'true' }, count > 999 ? '999+' : String(count)),
    el('span', { class: 'hidden-text' }, ` ${say('unread', { n: count })}`),
  )
  return badge
}
