// The dialog that opens a conversation by its name: one of the user's, an open channel, or one with a person.

import { isPair } from '../items.js'
import { ChannelSearch, drawChannelIcon, mayBrowse, sizeOf } from './channels.js'
import { openChooser } from './chooser.js'
import { matchOf } from './matching.js'
import { PeopleSearch } from './people.js'
import { drawAvatar, drawPerson } from './portrait.js'
import { h } from './render.js'
import { topicOf } from './topic.js'
import { drawBadges, needsReading } from './unread.js'

/**
 * @typedef {import('../roost.js').Target} Target
 * @typedef {{ target: Target, match: number, draw: () => import('./render.js').Content[] }} Entry
 */

/** The maximum number of results. Typing finds the others. */
const MAX_RESULTS = 30

/** @param {import('./context.js').Context} context @param {(target: Target) => void} open */
export function openSwitcher(context, open) {
  const { client, say } = context
  const [channels, people] = [new ChannelSearch(context), new PeopleSearch(context)]
  /** New messages reorder the list, which must not move another row under the pointer. */
  const rows = [...context.listed()].sort((a, b) => Number(needsReading(b)) - Number(needsReading(a)))
  const [ids, peers] = [
    new Set(rows.map(({ id }) => id)),
    new Set(rows.map((row) => isPair(row) && row.with)),
  ]
  let text = ''

  /** @param {import('../types.js').Conversation} row @returns {Entry} */
  function ownEntry(row) {
    const names = [row.with === client.user ? say('self') : row.title, topicOf(row), row.with ?? '']
    const draw = () => {
      const subject = context.subjectOf(row)
      const note = topicOf(row) || context.namesakeId(row.with) || (row.terms?.archived && say('archived'))
      const person = row.with && row.with !== client.user && drawPerson(context, 'switch', row.with, note)
      return [
        ...(person || [
          drawAvatar(context, `switch ${row.id}`, subject, 'person-avatar'),
          drawTitle(row, subject.title, note),
        ]),
        drawBadges(context, row),
      ]
    }
    const match = text ? Math.max(...names.map((name) => matchOf(name, text))) : 1
    return { target: context.targetOf(row), match, draw }
  }

  /** @param {import('./channels.js').Settings} channel @param {string} title @param {string | false} [note] */
  const drawTitle = (channel, title, note) =>
    h(
      'span',
      { class: 'who' },
      h('span', {}, drawChannelIcon(context, channel), title),
      note && ' ',
      note && h('small', {}, note),
    )

  /** @param {import('./channels.js').Listed} channel @returns {Entry} */
  function channelEntry(channel) {
    const { id, name, terms, member_count } = channel
    const subject = { id, kind: /** @type {const} */ ('conversation'), title: name ?? '', url: '' }
    const draw = () => [
      drawAvatar(context, `switch ${id}`, subject, 'person-avatar'),
      drawTitle(channel, subject.title, terms?.archived ? say('archived') : sizeOf(context, member_count)),
    ]
    return { target: { conversation: id }, match: matchOf(subject.title, text), draw }
  }

  /** @param {string} user @returns {Entry} */
  const personEntry = (user) => ({
    target: { to: user },
    match: Math.max(matchOf(context.bareNameOf(user), text), matchOf(user, text), Number(!people.isBusy)),
    draw: () => drawPerson(context, 'switch', user, context.listedId(user)),
  })

  /** The user's own come first, so that the first result stays when a node answers. */
  function entries() {
    const best = (/** @type {Entry[]} */ all) =>
      all.filter(({ match }) => match).sort((a, b) => b.match - a.match)
    const others = [
      ...channels.channels.filter(({ id }) => !ids.has(id)).map(channelEntry),
      ...people.users.filter((user) => !peers.has(user)).map(personEntry),
    ]
    return [...best(rows.map(ownEntry)), ...(text ? best(others) : [])].slice(0, MAX_RESULTS)
  }

  /** @param {Entry} entry */
  function drawEntry({ target, draw }) {
    const onclick = () => {
      dialog.close()
      open(target)
    }
    return h('button', { key: JSON.stringify(target), class: 'choice', type: 'button', onclick }, ...draw())
  }

  const isBusy = () => channels.isBusy || people.isBusy
  const dialog = openChooser(context, {
    title: say('goTo'),
    find(typed) {
      text = typed.replace(/^[#@]\s*/, '')
      if (!text) return
      if (mayBrowse(context)) channels.find(text, true)
      people.find(text)
    },
    isSettled: () => !isBusy() || rows.some((row) => ownEntry(row).match),
    draw(input) {
      const found = entries()
      const waiting = client.status.value.state === 'online' ? 'searching' : 'waitingForConnection'
      const status = isBusy() ? say(waiting) : channels.failure || people.failure || say('nothingFound')
      return [
        h('label', { class: 'labelled' }, say('goToField'), input),
        h(
          'div',
          { class: 'found' },
          h('p', { class: 'aside', role: 'status' }, text && !found.length && status),
          h('div', { class: 'people', part: 'people' }, ...found.map(drawEntry)),
        ),
      ]
    },
  })
}
