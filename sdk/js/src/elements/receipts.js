// The dialogs that say who reacted to a message, and who has read it.

import { PagedList } from './paged.js'
import { drawPerson } from './portrait.js'
import { h } from './render.js'

/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('../roost.js').Place} Place
 */

/** @param {Context} context @param {Place} message */
export function openReactions(context, { conversation, seq }) {
  const { client, say } = context
  /** @type {PagedList<{ user: string, texts: string[] }>} */
  const list = new PagedList(context, async (range) => {
    const { reactions, next } = await client.request('reactions', { conversation, seq, ...range })
    return { items: reactions, next }
  })
  const draw = () => [
    list.draw(say('reactions'), ({ user, texts }) =>
      h('li', { key: user }, ...drawPerson(context, 'reacted', user), h('span', {}, texts.join(' '))),
    ),
  ]
  context.liveDialog(say('whoReacted'), draw, [
    client.on(
      'reaction',
      (event) => event.conversation === conversation && event.seq === seq && list.refresh(),
      { onSkip: list.refresh },
    ),
  ])
}

/** @param {Context} context @param {Place} message */
export function openReaders(context, message) {
  const { client, say } = context
  const sections = /** @type {const} */ (['readBy', 'notReadBy']).map((key) => {
    const unread = key === 'notReadBy'
    let n = 0
    const list = new PagedList(context, async (range) => {
      const page = await client.readers(message, { ...range, unread })
      n = unread ? page.unread_count : page.read_count
      return { items: page.users, next: page.next }
    })
    const row = (/** @type {string} */ user) => h('li', { key: user }, ...drawPerson(context, key, user))
    return {
      draw: () => h('div', {}, h('h3', {}, say(key, { n })), list.draw(say(key, { n }), row)),
      stop: client.on('read', ({ conversation }) => conversation === message.conversation && list.refresh(), {
        onSkip: list.refresh,
      }),
    }
  })
  context.liveDialog(
    say('whoRead'),
    () => sections.map(({ draw }) => draw()),
    sections.map(({ stop }) => stop),
  )
}
