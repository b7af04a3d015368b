// A conversation pane's header: the title, the peer's presence or the member count, and buttons.

import { unreadOf } from '../items.js'
import { drawChannelIcon } from './channels.js'
import { iconButton } from './controls.js'
import { el, icon } from './dom.js'
import { PeopleSearch } from './people.js'
import { drawAvatar, drawName } from './portrait.js'
import { h, render } from './render.js'
import { topicOf, topicOfChannel } from './topic.js'
import { showUnread, unreadBadge } from './unread.js'

/**
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {Record<'back' | 'search' | 'closeThread', () => void> & Record<'details', (row: Conversation) => void>} Actions
 */

export class PaneHeader {
  title = el('p', { class: 'heading', role: 'heading', part: 'title', dir: 'auto', tabIndex: -1 })
  #otherUnread = unreadBadge()
  /** The user whose presence was last requested. */
  #watched = ''
  /** The name that was last looked up. */
  #searched = ''
  #people
  #context
  #actions

  /** @param {import('./context.js').Context} context @param {Actions} actions */
  constructor(context, actions) {
    this.#context = context
    this.#actions = actions
    this.#people = new PeopleSearch(context)
  }

  /**
   * @param {Conversation | undefined} conversation
   * @param {string | undefined} other the other user of a direct conversation
   * @param {{ isThread: boolean, isSearching: boolean }} view
   */
  draw(conversation, other, { isThread, isSearching }) {
    const [context, actions] = [this.#context, this.#actions]
    const { host, say } = context
    const subject = context.subjectOf(conversation, other)
    const { title } = subject
    const isPeer = other && other !== context.client.user
    const topic =
      conversation && !other && host.hasChannels ? topicOfChannel(conversation) : topicOf(conversation)
    const named = isPeer ? [drawName(context, other)] : [drawChannelIcon(context, conversation), title]
    render(this.title, isThread ? [say('thread')] : named)
    this.title.ariaLevel = String(context.headingLevel)
    this.title.hidden = !title
    const header = { class: 'header', part: 'header' }
    if (isThread)
      return h(
        'div',
        header,
        h('div', { class: 'subject' }, this.title, h('p', { class: 'detail' }, title)),
        iconButton('close', say('closeThread'), actions.closeThread, { part: 'close-thread' }),
      )

    const dependencies = [
      title,
      other,
      conversation?.id,
      conversation?.version,
      conversation?.data,
      conversation?.member_count,
      conversation?.role,
    ]
    const custom =
      title &&
      context.outlets.draw(
        this,
        host.extension('renderHeader'),
        { title, conversation, user: other },
        dependencies,
      )
    if (other && context.bareNameOf(other) !== other) this.#findNamesakes(other, context.bareNameOf(other))
    const namesake = context.namesakeId(other)
    // Of a conversation that the user has lost, only the name is left.
    const isLost = conversation?.preview && !context.rowOf(conversation.id)
    this.title.classList.toggle('hidden-text', Boolean(custom))
    const others =
      host.partner && !isSearching ? context.listed().filter(({ id }) => id !== conversation?.id) : []
    showUnread(
      say,
      this.#otherUnread,
      others.reduce((sum, row) => sum + unreadOf(row), 0),
    )
    return h(
      'div',
      header,
      h(
        'button',
        { class: 'back', part: 'back', type: 'button', onclick: actions.back },
        icon('back'),
        h('span', { class: 'hidden-text' }, say(isSearching ? 'results' : 'backToChats')),
        this.#otherUnread,
      ),
      title && !custom && drawAvatar(context, this.title, subject),
      h(
        'div',
        { class: 'subject' },
        this.title,
        custom ||
          h(
            'div',
            { class: 'details' },
            namesake && h('p', { class: 'detail namesake', dir: 'auto' }, namesake),
            topic && h('p', { class: 'detail topic', dir: 'auto', title: topic }, topic),
            this.#detail(conversation, other),
          ),
      ),
      h('slot', { name: 'actions' }),
      conversation &&
        !isLost &&
        context.searchable.value &&
        iconButton('search', say('searchHere'), actions.search, { part: 'search-button' }),
      conversation &&
        !isLost &&
        !context.isObserving &&
        iconButton('info', say('details'), () => actions.details(conversation), { part: 'details' }),
    )
  }

  /** Asks the page's `findPeople` who else has this name. @param {string} user @param {string} name */
  #findNamesakes(user, name) {
    const { client } = this.#context
    if (name === this.#searched || user === client.user || client.status.value.state !== 'online') return
    this.#searched = name
    this.#people.find(name)
  }

  /** @param {Conversation | undefined} conversation @param {string | undefined} other */
  #detail(conversation, other) {
    const { client, say } = this.#context
    const n = conversation?.member_count
    if (!other) return h('p', { class: 'detail' }, n ? say(n > 1 ? 'members' : 'oneMember', { n }) : '')
    if (other !== this.#watched) client.watch([other]).catch(() => {})
    this.#watched = other
    const isOnline = client.online.value[other]
    if (other === client.user || client.status.value.state !== 'online' || isOnline === undefined)
      return undefined
    return h('p', { class: isOnline ? 'detail online' : 'detail' }, say(isOnline ? 'online' : 'offline'))
  }
}
