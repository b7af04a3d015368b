// `<roost-conversations>`: the user's conversations, and the buttons that start new ones.

import { isPair, unreadOf } from '../items.js'
import { announcer } from './announcer.js'
import { drawChannelIcon, isGuest, mayBrowse } from './channels.js'
import { commandsFor } from './commands.js'
import { directionOf, isolate } from './direction.js'
import { el, icon, isShown, isTouch, label, watchFocus } from './dom.js'
import { RoostElement, reflect } from './element.js'
import { textOf } from './facts.js'
import { LIST_STYLE } from './list-style.js'
import { openMenu } from './menu.js'
import { openNewChat, openNewGroup } from './new-chat.js'
import { flush } from './page.js'
import { drawAvatar, drawName } from './portrait.js'
import { h, render } from './render.js'
import { Rows } from './rows.js'
import { keysOf, listenToShortcuts, shortcuts } from './shortcuts.js'
import { whenOf } from './time.js'
import { topicOf } from './topic.js'
import { drawBadges } from './unread.js'

/**
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('../roost.js').Target} Target
 */

/** How long a notice stays above the list, in milliseconds. */
const NOTICE_MS = 4_000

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
  #more = el(
    'button',
    { class: 'icon-button', part: 'list-menu', type: 'button', ariaHasPopup: 'menu' },
    icon('more'),
  )
  #ways = el('div', { class: 'ways' })
  #notice = el('p', { class: 'told', role: 'status' })
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #noticeTimer
  #list = el('div', { class: 'list', role: 'listbox' })
  #empty = el('p', { class: 'notice' })
  #rows = new Rows(this.#list, {
    height: 64,
    key: (/** @type {Conversation} */ row) => row.id,
    draw: (row, node) => this.#drawRow(row, node),
    press: (row) => this.#select(this.context.targetOf(row)),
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
    const actions = [el('slot', { name: 'actions' }), this.#search, this.#newChat, this.#newGroup, this.#more]
    this.element = el(
      'section',
      { class: 'conversations' },
      el('div', { class: 'header', part: 'list-header' }, this.#title, ...actions),
      this.#ways,
      this.#notice,
      this.#list,
      this.#empty,
      announcer(context, shouldAnnounce),
    )
    const onStarted = (/** @type {Target} */ target) => this.#select(target, true)
    this.#search.onclick = () => this.#chat?.search()
    this.#newChat.onclick = () => openNewChat(context, onStarted)
    this.#newGroup.onclick = () =>
      context.host.hasChannels ? this.#commands.newChannel() : openNewGroup(context, people(), onStarted)
    this.#more.onclick = () => this.#openMenu()
    listenToShortcuts(context, (command) => this.#commands[command]())
    context.onClose(client.conversations.subscribe(context.changed))
  }

  get #chat() {
    return /** @type {import('./chat.js').RoostChat | undefined} */ (this.context.host.partner?.element)
  }

  /** Their dialogs open in the chat, since a narrow chat or its search may hide the list. */
  get #commands() {
    const { host } = this.context
    return commandsFor(host.partner?.view?.context ?? this.context, {
      open: (target) => this.#select(target, true),
      isOpen: (row) => this.#isOpen(row),
      tell: (text) => {
        this.#notice.textContent = text
        clearTimeout(this.#noticeTimer)
        this.#noticeTimer = setTimeout(() => this.#notice.replaceChildren(), NOTICE_MS)
      },
    })
  }

  /** A command's keys, if there are any to press. @param {import('./shortcuts.js').Command} command */
  #keysOf(command) {
    return this.context.host.attribute('shortcuts') === null || isTouch() ? '' : keysOf(command)
  }

  #openMenu() {
    const { context } = this
    /** @type {['nextUnread' | 'markAllRead', 'down' | 'check', string][]} */
    const entries = [
      ['nextUnread', 'down', 'next-unread'],
      ['markAllRead', 'check', 'mark-all-read'],
    ]
    const actions = entries.map(([command, icon, part]) => ({
      label: context.say(command),
      icon,
      part,
      run: this.#commands[command],
    }))
    const menu = openMenu(context, this.#more, { title: context.say('more'), actions })
    for (const [at, item] of [...menu.querySelectorAll('button')].entries())
      item.dataset.keys = this.#keysOf(entries[at][0])
  }

  /** @param {'goTo' | 'browseChannels'} command @param {'next' | 'hash'} name of its icon @param {string} part */
  #drawWay(command, name, part) {
    const keys = this.#keysOf(command)
    return h(
      'button',
      {
        type: 'button',
        part,
        onclick: () => void this.#commands[command](),
        'aria-keyshortcuts': Boolean(keys) && shortcuts()[command],
      },
      icon(name, 16),
      h('span', {}, this.context.say(command)),
      keys && h('kbd', { 'aria-hidden': 'true' }, keys),
    )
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
    label(this.#more, say('more'))
    this.#newGroup.hidden = isGuest(this.context)
    this.#ways.hidden = this.#more.hidden = !this.context.host.hasChannels
    render(this.#ways, [
      !this.#ways.hidden && this.#drawWay('goTo', 'next', 'go-to'),
      mayBrowse(this.context) && this.#drawWay('browseChannels', 'hash', 'browse'),
    ])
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
    clearTimeout(this.#noticeTimer)
    this.#rows.show([])
  }

  /** @param {Target} target @param {boolean} [isNew] the user is about to write there */
  #select(target, isNew = false) {
    const { client, host, changed } = this.context
    const row = client.conversations.value.find(({ id }) => id === target.conversation)
    if (row?.marked_unread) client.arrange(row.id, { unread: false }).catch(() => {})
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
    const draft = !isOpen && !row.unread && (row.draft ?? row.thread_draft)?.body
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
        drawChannelIcon(context, row),
        // The ID comes first, since a long name is cut off.
        namesake && h('bdi', { class: 'namesake' }, `(${namesake}) `),
        row.with && row.with !== client.user ? drawName(context, row.with) : subject.title,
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
        row.refused && h('b', { class: 'unsent' }, `${say('refused')} · `),
        typists ? say('typing', { name: typists }) : preview,
      ),
      drawBadges(context, row),
    ])
  }
}
