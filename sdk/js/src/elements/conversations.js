// `<roost-conversations>`: the user's conversations, and the buttons that start new ones.

import { isPair, unreadOf } from '../items.js'
import { announcer } from './announcer.js'
import { directionOf, isolate } from './direction.js'
import { el, icon, isShown, label, watchFocus } from './dom.js'
import { RoostElement, reflect } from './element.js'
import { textOf } from './facts.js'
import { LIST_STYLE } from './list-style.js'
import { openNewChat, openNewGroup } from './new-chat.js'
import { flush } from './page.js'
import { drawAvatar } from './portrait.js'
import { h, render } from './render.js'
import { Rows } from './rows.js'
import { whenOf } from './time.js'
import { topicOf } from './topic.js'
import { showUnread, unreadBadge } from './unread.js'

/**
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('../roost.js').Target} Target
 */

export class RoostConversations extends RoostElement {
  /** @override */
  static observedAttributes = [...RoostElement.observedAttributes, 'for']

  /** @type {string[]} */
  #people = []

  constructor() {
    super(LIST_STYLE, (context) => new ListView(context, () => this.#people))
  }

  /** The ID of the chat in which it opens conversations; by default the nearest one. */
  get htmlFor() {
    return this.getAttribute('for') ?? ''
  }

  set htmlFor(id) {
    reflect(this, 'for', id)
  }

  /** Users to offer for a new group, besides those with a direct conversation. */
  get people() {
    return this.#people
  }

  set people(users) {
    this.#people = users ?? []
  }
}

class ListView {
  #title = el('p', { class: 'heading', role: 'heading' })
  #search = el('button', { class: 'icon-button', part: 'search-button', type: 'button' }, icon('search'))
  #newChat = el('button', { class: 'icon-button', part: 'new-chat', type: 'button' }, icon('edit'))
  #newGroup = el('button', { class: 'icon-button', part: 'new-group', type: 'button' }, icon('group'))
  #list = el('div', { class: 'list', role: 'listbox' })
  #empty = el('p', { class: 'notice' })
  #rows = new Rows(this.#list, {
    height: 64,
    key: (/** @type {Conversation} */ row) => row.id,
    draw: (row, node) => this.#drawRow(row, node),
    press: (row) => {
      this.#select({ conversation: row.id })
      if (row.marked_unread) this.context.client.arrange(row.id, { unread: false }).catch(() => {})
    },
  })
  /** The last selected conversation, for a list that has no chat. @type {Target | undefined} */
  #selected

  /** @param {import('./context.js').Context} context @param {() => string[]} people */
  constructor(context, people) {
    this.context = context
    const { client } = context
    const shouldAnnounce = (/** @type {string} */ conversation) => {
      const chat = /** @type {import('./chat.js').ChatView | undefined} */ (context.host.partner?.view)
      return conversation !== chat?.mainPane.row?.id || !isShown(chat.element)
    }
    const actions = [el('slot', { name: 'actions' }), this.#search, this.#newChat, this.#newGroup]
    this.element = el(
      'section',
      { class: 'conversations' },
      el('div', { class: 'header', part: 'list-header' }, this.#title, ...actions),
      this.#list,
      this.#empty,
      announcer(context, shouldAnnounce),
    )
    const onStarted = (/** @type {Target} */ target) => this.#select(target, true)
    this.#search.onclick = () => this.#chat?.search()
    this.#newChat.onclick = () => openNewChat(context, onStarted)
    this.#newGroup.onclick = () => openNewGroup(context, people(), onStarted)
    context.onClose(client.conversations.subscribe(context.changed))
  }

  get #chat() {
    return /** @type {import('./chat.js').RoostChat | undefined} */ (this.context.host.partner?.element)
  }

  draw() {
    const { client, say, nameOf } = this.context
    const list = this.context.listed((row) => this.#isOpen(row))
    const hasLostFocus = watchFocus(this.#list)
    this.element.ariaLabel = say('chatsOf', { name: nameOf(client.user) })
    this.#title.textContent = this.#list.ariaLabel = say('chats')
    this.#title.ariaLevel = String(this.context.headingLevel)
    this.#search.hidden = !this.#chat || !this.context.searchable.value
    label(this.#search, say('searchAll'))
    label(this.#newChat, say('newChat'))
    label(this.#newGroup, say('newGroup'))
    this.#list.hidden = !list.length
    this.#empty.hidden = list.length > 0
    this.#empty.textContent = say(client.status.value.state === 'online' ? 'noChats' : 'connecting')
    this.#rows.show(list)
    this.#rows.refresh()
    if (hasLostFocus()) this.focus()
  }

  focus() {
    if (!this.#rows.focus()) this.#newChat.focus()
  }

  moved() {
    this.#rows.refresh()
  }

  close() {
    this.#rows.show([])
  }

  /** @param {Target} target @param {boolean} [isNew] the user is about to write there */
  #select(target, isNew = false) {
    const { host, changed } = this.context
    if (!host.emit('roost-select', target, true)) return
    this.#selected = target
    this.#chat?.open(target)
    flush()
    changed()
    if (isNew || !isShown(host.element)) this.#chat?.focus()
  }

  /** @param {Conversation} row */
  #isOpen(row) {
    const target = this.#chat ? this.#chat.target : this.#selected
    return row.id === target?.conversation || (Boolean(target?.to) && isPair(row) && row.with === target?.to)
  }

  /** @param {Conversation} row @param {HTMLElement} node */
  #drawRow(row, node) {
    const { context } = this
    const { client, say, nameOf } = context
    const { last, typing, pinned } = row
    const [isOpen, subject, topic] = [this.#isOpen(row), context.subjectOf(row), topicOf(row)]
    const omitsSender = last?.sender === client.user || last?.system || row.with
    const draft = !isOpen && !row.unread && row.draft?.body
    const text = draft || (last ? textOf(context, last) : '')
    const said = last && !omitsSender ? say('said', { name: nameOf(last.sender), body: text }) : text
    const preview = draft ? say('draft', { body: draft }) : said
    const typists = typing.map(nameOf).map(isolate).join(', ')
    node.className = 'chat'
    node.part.value = isOpen ? 'conversation selected' : 'conversation'
    node.ariaSelected = String(isOpen)
    const custom = context.outlets.draw(`conversation ${row.id}`, context.host.extension('renderRow'), {
      conversation: row,
      title: subject.title,
      preview,
      unread: unreadOf(row),
      selected: isOpen,
    })
    if (custom) return render(node, [custom])
    const namesake = context.namesakeId(row.with)
    render(node, [
      drawAvatar(context, node, subject),
      h(
        'span',
        { class: 'title', dir: 'auto' },
        // The ID comes first, since a long name is cut off.
        namesake && h('bdi', { class: 'namesake' }, `(${namesake}) `),
        subject.title,
        topic && h('span', { class: 'topic' }, ` · ${isolate(topic)}`),
      ),
      h(
        'span',
        { class: 'time' },
        row.notifications === false && icon('silent', 12),
        pinned && icon('pin', 12),
        pinned && h('span', { class: 'hidden-text' }, `${say('pinned')} `),
        last && whenOf(context, last),
      ),
      h(
        'span',
        { class: 'said', dir: !typists && directionOf(text) },
        typists ? say('typing', { name: typists }) : preview,
      ),
      h(
        'span',
        { class: 'badges' },
        row.mentions > 0 && h('span', { class: 'at', role: 'img', 'aria-label': say('mentionsYou') }, '@'),
        showUnread(say, unreadBadge(), unreadOf(row)),
      ),
    ])
  }
}
