// The dialog that lists and searches the open channels. Choosing one opens it, without joining.

import { ChannelSearch, drawChannelIcon, isForAnnouncements, sizeOf } from './channels.js'
import { openChooser } from './chooser.js'
import { button } from './controls.js'
import { el } from './dom.js'
import { h } from './render.js'
import { join as joinListed } from './site.js'
import { topicOfChannel } from './topic.js'

/**
 * @param {import('./context.js').Context} context
 * @param {{ open: (target: import('../roost.js').Target) => void, create: (name: string) => void }} list
 */
export function openBrowse(context, list) {
  const { client, say } = context
  const search = new ChannelSearch(context)
  const archived = el('input', { type: 'checkbox' })
  let text = ''
  archived.onchange = () => search.find(text, archived.checked)
  /** The channels that are being joined. @type {Set<string>} */
  const joining = new Set()

  /** @param {string} conversation */
  function open(conversation) {
    if (!dialog.open) return
    dialog.close()
    list.open({ conversation })
  }

  /** @param {string} conversation */
  async function join(conversation) {
    if (joining.has(conversation)) return
    joining.add(conversation)
    context.changed()
    await joinListed(context, conversation).finally(() => joining.delete(conversation))
    open(conversation)
  }

  /** @param {import('./channels.js').Listed} channel @param {(action: Promise<unknown>) => void} attempt */
  function drawChannel(channel, attempt) {
    const { id, name, joined, terms, member_count } = channel
    const [title, topic] = [name || say('channel'), topicOfChannel(channel)]
    const notes = [
      sizeOf(context, member_count),
      isForAnnouncements(channel) && say('announcements'),
      terms?.archived && say('archived'),
      joined && say('isMember'),
    ]
    return h(
      'li',
      { key: id, part: 'channel' },
      h(
        'button',
        { class: 'choice who', type: 'button', onclick: () => open(id) },
        h('b', { dir: 'auto' }, drawChannelIcon(context, channel), title),
        ' ',
        topic && h('small', { dir: 'auto' }, topic),
        ' ',
        h('small', {}, notes.filter(Boolean).join(' · ')),
      ),
      !joined &&
        !terms?.archived &&
        button(say('joinAction'), () => attempt(join(id)), {
          part: 'join-channel',
          'aria-label': say('joinTitled', { title }),
          'aria-disabled': joining.has(id) && 'true',
        }),
    )
  }

  function status() {
    if (!search.isBusy) return search.failure || (search.channels.length ? '' : say('noChannelFound'))
    if (client.status.value.state !== 'online') return say('waitingForConnection')
    return search.channels.length ? '' : say('searching')
  }

  const create = () => {
    dialog.close()
    list.create(text)
  }
  const dialog = openChooser(context, {
    title: say('browseChannels'),
    find(typed) {
      text = typed
      search.find(text, archived.checked)
    },
    isSettled: () => !search.isBusy,
    draw: (input, attempt) => [
      h('label', { class: 'labelled' }, say('findChannel'), input),
      h('div', { class: 'choices' }, h('label', {}, archived, say('includeArchived'))),
      h(
        'div',
        { class: 'found' },
        h('p', { class: search.failure ? 'failure' : 'aside', role: 'status' }, status()),
        h('ul', { class: 'channels' }, ...search.channels.map((channel) => drawChannel(channel, attempt))),
        search.hasMore && button(say('showMore'), () => search.more(), { class: 'text-button' }),
      ),
      h('div', { class: 'actions' }, button(say('newChannel'), create)),
    ],
  })
}
