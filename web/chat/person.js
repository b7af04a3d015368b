// One person's side of the page: a client of one's own, the wire it hangs on, the chats and the open one.

import { openDialog } from '../shared/dialog.js'
import { isolate } from '../shared/direction.js'
import { bird, el, icon } from '../shared/dom.js'
import { onLanguage } from '../shared/language.js'
import { Rows } from '../shared/rows.js'
import { Avatars, avatar, showAvatar } from './avatars.js'
import { Cable } from './cable.js'
import { connect } from './lines.js'
import { BY_PAGE, textOf, timeOf } from './message.js'
import { hueOf, nameOf, titleOf, unreadOf } from './people.js'
import { openPhone } from './phone.js'
import { Talk } from './talk.js'
import { unreadBadge } from './unread.js'
import { say } from './words.js'

/**
 * @typedef {import('/sdk/index.js').Conversation} Conversation
 * @typedef {import('/sdk/index.js').Message} Message
 * @typedef {import('./lines.js').Target} Target
 */

export class Person {
  /** Somebody wrote here: the page leaves the talking to people. */
  touched = () => {}
  /** The number of unread messages changed, or the name. @type {(unread: number) => void} */
  counted = () => {}

  /** In all conversations. */
  unread = 0
  /** @type {Set<string>} */
  #watched = new Set()
  /** Messages that are announced when their text is complete. @type {Set<string>} */
  #streaming = new Set()
  heading = el('h2')
  picture = el('span', { class: 'portrait', hidden: true })
  status = el('p', { class: 'status' })
  switch = el('input', { class: 'switch', type: 'checkbox', role: 'switch', checked: true })
  phone = el('button', { class: 'icon-button', type: 'button' }, icon('phone'))
  group = el('button', { class: 'icon-button', type: 'button' }, icon('plus'))
  chats = el('h3')
  list = el('div', { class: 'list', role: 'listbox' })
  rows = new Rows(this.list, {
    height: 60,
    key: (/** @type {Conversation} */ row) => row.id,
    draw: (row, node) => this.#draw(row, node),
    press: (row) => {
      this.open({ conversation: row.id })
      if (row.marked_unread) this.lines.read({ conversation: row.id, seq: row.tail }).catch(() => {})
    },
  })

  /**
   * @param {import('../shared/session.js').Person} who
   * @param {string[]} nodes the first is tried first
   * @param {{ others: string[], tally: import('./tally.js').Tally, announce: (from: Person, text: string) => void }} page
   *   `others` are on this page too
   */
  constructor({ user, token }, nodes, page) {
    this.user = user
    this.token = token
    this.page = page
    this.cable = new Cable()
    const { roost, lines } = connect({
      nodes,
      user,
      token,
      WebSocket: this.cable.WebSocket,
      fetch: this.cable.fetch,
    })
    this.roost = roost
    this.lines = lines
    this.avatars = new Avatars(lines, () => this.refresh())
    this.talk = new Talk(this)
    this.view = el(
      'div',
      { class: 'chats', 'data-view': 'talk' },
      el('nav', {}, el('header', {}, this.chats, this.group), this.list),
      this.talk.element,
    )
    this.element = el(
      'section',
      { class: 'person', 'data-hue': hueOf(user) },
      el(
        'header',
        { class: 'perch' },
        el('span', { class: 'bird' }, bird(48)),
        this.picture,
        el('div', {}, this.heading, this.status),
        this.phone,
        this.switch,
      ),
      this.view,
    )
    // A page with one person is the one on the phone.
    this.phone.hidden = !page.others.length
    this.#listen()
  }

  get name() {
    return nameOf(this.user)
  }

  #listen() {
    const { roost, lines } = this
    lines.list((list) => {
      this.unread = list.reduce((sum, row) => sum + unreadOf(row), 0)
      this.counted(this.unread)
      this.rows.show(list)
      this.talk.update()
      this.#watch(list.flatMap((row) => row.with ?? []))
    })
    roost.status.subscribe(() => {
      this.#tell()
      this.talk.update()
    })
    roost.online.subscribe(() => this.talk.update())
    const announce = (/** @type {Message} */ message) =>
      this.page.announce(this, say('said', { name: nameOf(message.sender), body: textOf(message) }))
    roost.on('message', (message) => {
      this.page.tally.saw(this.user, [message])
      if (message.streaming) this.#streaming.add(`${message.conversation} ${message.seq}`)
      else announce(message)
    })
    roost.on('edit', (message) => {
      if (!message.streaming && this.#streaming.delete(`${message.conversation} ${message.seq}`))
        announce(message)
    })
    roost.on('reaction', ({ user, text, on }) => {
      if (on && user !== this.user) this.page.announce(this, say('reacted', { name: nameOf(user), text }))
    })
    roost.on('recall', ({ sender }) => this.page.announce(this, say('tookBack', { name: nameOf(sender) })))
    this.switch.onchange = () => {
      if (this.switch.checked) this.cable.plug()
      else this.cable.pull()
      this.#tell()
    }
    onLanguage(() => this.refresh())
    this.phone.onclick = () => openPhone(this)
    this.group.onclick = () => this.#newGroup()
    this.talk.back.onclick = () => this.#view('list')
  }

  /** Asks who is online, of those that it did not ask about yet. @param {string[]} users */
  #watch(users) {
    const fresh = users.filter((user) => !this.#watched.has(user))
    for (const user of fresh) this.#watched.add(user)
    if (fresh.length) this.lines.watch(fresh).catch(() => {})
  }

  /** @param {'talk' | 'list'} view where there is room for one of them only */
  #view(view) {
    this.view.dataset.view = view
    this.talk.glance()
  }

  #tell() {
    const { state, node = 0 } = this.roost.status.value
    const cut = this.cable.out
    this.element.dataset.state = cut ? 'cut' : state
    this.status.textContent = cut
      ? say('cutLong')
      : state === 'online'
        ? say('connected', { node })
        : say('connecting')
  }

  /** Draws all again, such as with other names. */
  refresh() {
    const { name } = this
    this.element.ariaLabel = this.heading.textContent = isolate(name)
    showAvatar(this.picture, this.avatars.ofUser(this.user))
    this.switch.ariaLabel = say('connection', { name })
    this.phone.ariaLabel = this.phone.title = say('phone', { name })
    this.group.ariaLabel = this.group.title = say('newGroup')
    this.chats.textContent = this.list.ariaLabel = say('chats')
    this.rows.refresh()
    this.counted(this.unread)
    this.#tell()
    this.talk.update()
  }

  /** Takes a conversation out of the list until something is said there. @param {Conversation} row */
  async hide(row) {
    await this.lines.arrange(row.id, { hidden: true })
    const next = this.roost.conversations.value.find(({ id }) => id !== row.id)
    if (next) this.open({ conversation: next.id })
    this.#view('list')
  }

  /** @param {Target} target */
  open(target) {
    this.talk.open(target)
    this.rows.refresh()
    this.#view('talk')
  }

  /**
   * @param {Target & { reply_to?: number, thread?: number, files?: import('/sdk/index.js').Attachment[] }} target where to, which message it
   *   answers, its thread and its files
   * @param {string} body
   * @param {boolean} [byPage] the page wrote it, not a person
   */
  send(target, body, byPage = false) {
    if (!byPage) this.touched()
    const row = this.roost.history(target).conversation
    const to = target.to ?? row?.with
    const readers = to ? this.page.others.filter((user) => user === to) : this.page.others
    const sent = this.lines.send({ ...target, body, content_type: byPage ? BY_PAGE : undefined })
    this.page.tally.send(readers, sent)
    return sent
  }

  /** @param {Message[]} messages */
  saw(messages) {
    this.page.tally.saw(this.user, messages.slice(-1_000))
  }

  /** @param {Conversation} row @param {HTMLElement} node */
  #draw(row, node) {
    const { last, typing, pinned } = row
    const open = this.talk.row?.id === row.id
    node.className = 'chat'
    node.ariaSelected = String(open)
    node.dataset.hue = row.with ? hueOf(row.with) : 'group'
    const isBare = last?.sender === this.user || last?.system || row.with
    const said =
      last && (isBare ? textOf(last) : say('said', { name: nameOf(last.sender), body: textOf(last) }))
    node.replaceChildren(
      avatar(this.avatars.ofConversation(row)),
      el('span', { class: 'title', dir: 'auto' }, titleOf(row, this.user)),
      el(
        'span',
        { class: 'time' },
        pinned && icon('pin', 12),
        pinned && el('span', { class: 'hidden-text' }, `${say('pinned')} `),
        last && timeOf(last),
      ),
      el(
        'span',
        { class: 'said', dir: isBare && !typing.length ? 'auto' : 'ltr' },
        typing.length ? say('typing', { name: typing.map(nameOf).map(isolate).join(', ') }) : (said ?? ''),
      ),
      unreadBadge(unreadOf(row)),
    )
  }

  #newGroup() {
    const known = this.roost.conversations.value.flatMap((row) => row.with ?? [])
    const people = [...new Set([...this.page.others, ...known])].filter((user) => user !== this.user)
    const name = el('input', {
      class: 'field',
      name: 'name',
      required: true,
      maxLength: 60,
      autocomplete: 'off',
    })
    const boxes = people
      .slice(0, 50)
      .map((user) => el('input', { type: 'checkbox', value: user, checked: true }))
    const form = el(
      'form',
      { method: 'dialog' },
      el('label', { class: 'labelled' }, say('groupName'), name),
      el(
        'fieldset',
        { class: 'choices' },
        el('legend', {}, say('groupWith')),
        ...boxes.map((box) => el('label', {}, box, nameOf(box.value))),
        !people.length && el('p', {}, say('groupNobody')),
      ),
      el('div', { class: 'actions' }, el('button', { class: 'button primary' }, say('create'))),
    )
    form.onsubmit = async () => {
      const members = boxes.filter((box) => box.checked).map((box) => box.value)
      const conversation = await this.lines.group(name.value.trim(), members)
      this.open({ conversation })
      this.talk.input.focus()
    }
    openDialog(say('newGroup'), form, { close: say('close') })
  }
}
