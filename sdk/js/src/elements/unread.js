// The unread badge: a visible count, with a text for screen readers.

import { unreadOf } from '../items.js'
import { el } from './dom.js'
import { h } from './render.js'

/** @typedef {import('../types.js').Conversation} Conversation */

/** A reply in a quiet thread counts only as a mention. @param {Conversation} row */
export const needsReading = (row) => unreadOf(row) > 0 || row.mentions > 0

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

/** A conversation's marks in a list. @param {import('./context.js').Context} context @param {Conversation} row */
export const drawBadges = ({ say }, row) =>
  h(
    'span',
    { class: 'badges' },
    row.mentions > 0 && h('span', { class: 'at', role: 'img', 'aria-label': say('mentionsYou') }, '@'),
    showUnread(say, unreadBadge(), unreadOf(row)),
  )
