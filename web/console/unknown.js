// What the console says about an ID that nobody uses, with near matches.

import { isolate } from '../../sdk/elements/direction.js'
import { el } from '../shared/dom.js'
import { words } from '../shared/language.js'
import { path } from './api.js'
import { nameOf, personLink } from './people.js'

/** @typedef {import('./people.js').Named} Named */
/** @typedef {import('./people.js').Person} Person */

const { say } = words(
  {
    unknown: 'No user has the ID “{user}”.',
    named: '{user} was written to or added to a group, but has never signed in.',
    invited: '{user} is invited, and has not signed in yet.',
    deleted: '{user} is deleted.',
    near: 'Did you mean:',
  },
  {
    unknown: '没有 ID 为“{user}”的用户。',
    named: '{user} 收到过消息或被加入过群组，但从未登录。',
    invited: '{user} 已受邀，尚未登录。',
    deleted: '{user} 已删除。',
    near: '你要找的是不是：',
  },
)

/** One sentence about an ID that is not an active user's. @param {Person} found */
export const stateText = ({ id, state }) => (state === 'active' ? '' : say(state, { user: nameOf(id) }))

/** Whether nobody is known to use this ID, so that it may be a mistake. @param {Person} found */
export const isDoubtful = ({ state }) => state === 'unknown' || state === 'named'

/** Links to what may have been meant. @param {HTMLElement[]} links */
export const nearMatches = (links) =>
  links.length > 0 &&
  el(
    'div',
    { class: 'near' },
    el('p', {}, say('near')),
    el('ul', {}, ...links.map((link) => el('li', {}, link))),
  )

/** Says so if an ID is not that of an active user, and offers near matches. @param {Person} found */
export const stateNote = (found) =>
  found.state !== 'active' &&
  el(
    'div',
    { class: found.state === 'invited' ? 'note' : 'note warn' },
    el('p', {}, stateText(found)),
    nearMatches(found.similar.map((match) => personLink(match.id))),
  )

/** The groups and channels that a text may mean. It never fails. @param {import('./api.js').Api} api @param {string} text */
export async function findConversations(api, text) {
  const filters = [{ name_prefix: text }, { prefix: text.toLowerCase() }]
  const pages = await Promise.all(
    filters.map((filter) =>
      api
        .get(`/v1/conversations?${new URLSearchParams(Object.entries(filter))}&limit=5`)
        .catch(() => undefined),
    ),
  )
  /** @type {Named[]} */
  const found = pages.flatMap((page) => page?.conversations ?? [])
  return [...new Map(found.map((one) => [one.id, one])).values()]
}

/** @param {Named} conversation */
export const conversationName = ({ id, name }) => (name ? `${isolate(name)} (${isolate(id)})` : id)

/** Links to those. @param {import('./api.js').Api} api @param {string} text */
export const similarConversations = async (api, text) =>
  (await findConversations(api, text)).map((one) =>
    el('a', { href: path`#/conversations/${one.id}` }, conversationName(one)),
  )
