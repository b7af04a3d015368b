// One conversation of one person: its messages, who types, and the place to write.

import { isolate } from '../shared/direction.js'
import { el, glow, icon } from '../shared/dom.js'
import { onLanguage, tag } from '../shared/language.js'
import { Attached } from './attached.js'
import { fileButton, takeDropped, takePasted } from './file-input.js'
import { Log } from './log.js'
import { drawMessage, factsOf, mayChange, textOf } from './message.js'
import { nameOf, titleOf, unreadOf } from './people.js'
import { find, mayCome } from './quote.js'
import { Tray } from './tray.js'
import { showUnread, unreadBadge } from './unread.js'
import { say } from './words.js'

/**
 * @typedef {import('/sdk/index.js').Message} Message
 * @typedef {import('./lines.js').Target} Target
 */

/** A message counts as read once it was on the screen for so long, in milliseconds. */
const GLANCE = 500
/** Messages that are fetched at once for who scrolls up. */
const PAGE = 200

export class Talk {
  /** @type {Target | undefined} */
  target
  /** @type {Message[]} */
  #messages = []
  /** What was written but not sent, and what it answers, by conversation. @type {Map<string, { body: string, answered?: Message }>} */
  #drafts = new Map()
  /** The message that is being edited. @type {Message | undefined} */
  #editing
  /** The message that the next one answers. @type {Message | undefined} */
  #answered
  /** Outgoing messages keep their row when they get their place in the conversation. @type {Set<string>} */
  #sentHere = new Set()
  #stop = () => {}
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #glance
  #stale = false

  /** @param {import('./person.js').Person} person */
  constructor(person) {
    this.person = person
    this.elsewhere = unreadBadge(0)
    this.toList = el('span', { class: 'hidden-text' })
    this.back = el('button', { class: 'back', type: 'button' }, icon('back'), this.toList, this.elsewhere)
    this.title = el('h3', { dir: 'auto' })
    this.detail = el('p', { class: 'detail' })
    this.pin = el('button', { class: 'icon-button', type: 'button' }, icon('pin'))
    this.hide = el('button', { class: 'icon-button', type: 'button' }, icon('hide'))
    this.log = el('div', { class: 'log', role: 'feed' })
    this.empty = el('p', { class: 'empty' })
    this.typist = el('span')
    this.typing = el('p', { class: 'typing nobody' }, dots(), this.typist)
    this.below = unreadBadge(0)
    this.toNewest = el('span', { class: 'hidden-text' })
    this.newest = el(
      'button',
      { class: 'newest', type: 'button', hidden: true },
      icon('down'),
      this.toNewest,
      this.below,
    )
    this.input = el('textarea', { class: 'write', rows: 1, dir: 'auto', enterKeyHint: 'send' })
    this.send = el('button', { class: 'send', type: 'submit' }, icon('send'))
    this.cancel = el('button', { class: 'button quiet small', type: 'button' })
    this.about = el('span')
    this.aboutBar = el('div', { class: 'about', hidden: true }, this.about, this.cancel)
    this.tray = new Tray(person.lines, { changed: () => this.#fit(), leave: () => this.input.focus() })
    this.attach = fileButton((files) => this.#attach(files))
    this.form = el(
      'form',
      { class: 'composer' },
      this.aboutBar,
      this.tray.element,
      el('div', { class: 'box' }, this.input, this.attach, this.send),
    )
    this.element = el(
      'div',
      { class: 'talk' },
      el('header', {}, this.back, el('div', {}, this.title, this.detail), this.pin, this.hide),
      el('div', { class: 'scene' }, this.log, this.empty, this.newest),
      this.typing,
      this.form,
    )
    const attached = new Attached(person.lines)
    this.rows = new Log(this.log, {
      key: (/** @type {Message} */ message) => this.#keyOf(message),
      state: (message, index) => JSON.stringify([this.#facts(index), message.error, tag()]),
      draw: (message, index, node) =>
        drawMessage(
          node,
          message,
          this.#facts(index),
          {
            answer: () => this.#answer(message),
            edit: () => this.#edit(message),
            recall: () => this.person.lines.recall(message).catch(() => {}),
            discard: () => this.person.roost.discard(message),
            original: () => this.#lead(message.reply_to ?? 0).catch(() => {}),
            react: (text, on) => this.person.lines.react(message, text, on).catch(() => {}),
          },
          attached.draw(node, message),
        ),
      drop: (node) => attached.drop(node),
      top: () => this.#history?.older(PAGE),
      moved: (end) => {
        this.newest.hidden = end
        this.glance()
      },
    })
    this.#listen()
    onLanguage(() => this.#describe())
  }

  #listen() {
    const { input, form } = this
    form.onsubmit = (event) => {
      event.preventDefault()
      this.#submit()
    }
    input.oninput = () => {
      this.#fit()
      const { id } = this.row ?? {}
      if (id && input.value) this.person.lines.typing(id)
      this.person.touched()
    }
    input.onkeydown = (event) => {
      // Enter also ends the choice of a Chinese word.
      if (event.isComposing || event.keyCode === 229) return
      if (event.key === 'Enter' && !event.shiftKey) {
        event.preventDefault()
        this.#submit()
      } else if (event.key === 'Escape') this.#forget()
      else if (event.key === 'ArrowUp' && !input.value) {
        event.preventDefault()
        this.#edit(this.#messages.findLast((message) => mayChange(message, this.person.user)))
      }
    }
    takeDropped(this.element, (files) => this.#attach(files))
    takePasted(this.element, (files) => this.#attach(files))
    this.cancel.onclick = () => this.#forget()
    this.newest.onclick = () => this.rows.end()
    this.pin.onclick = () => {
      const { row } = this
      if (row) this.person.lines.arrange(row.id, { pinned: !row.pinned }).catch(() => {})
    }
    this.hide.onclick = () => {
      if (this.row) this.person.hide(this.row).catch(() => {})
    }
    document.addEventListener('visibilitychange', () => this.glance())
    // What is written takes other lines in another width.
    new ResizeObserver(() => this.#fit()).observe(this.element)
  }

  get #history() {
    return this.target && this.person.roost.history(this.target)
  }

  /** The conversation as the list has it; none before the first message to somebody. */
  get row() {
    return this.#history?.conversation
  }

  /** @param {Target} target */
  open(target) {
    const key = (/** @type {Target | undefined} */ one) => one?.conversation ?? one?.to ?? ''
    if (key(target) === key(this.target)) return
    this.#edit()
    this.#drafts.set(key(this.target), { body: this.input.value, answered: this.#answered })
    this.#stop()
    this.target = target
    const { body = '', answered } = this.#drafts.get(key(target)) ?? {}
    this.input.value = body
    this.#answered = answered
    this.tray.open(this.row?.with ?? key(target))
    this.#fit()
    this.rows.clear()
    this.#stop = this.person.lines.messages(target, (messages) => {
      this.#messages = messages
      this.update()
      this.person.saw(messages)
    })
  }

  /** Draws what changed: messages, ticks, who types, who is online. One change is told in several calls. */
  update() {
    if (this.#stale) return
    this.#stale = true
    queueMicrotask(() => {
      this.#stale = false
      this.rows.show(this.#messages)
      this.empty.hidden = this.#messages.length > 0 || (this.#history?.more ?? false)
      this.#describe()
      this.glance()
    })
  }

  #describe() {
    const { row, target, person } = this
    if (!target) return
    const other = row?.with ?? target.to
    const title = other
      ? titleOf({ .../** @type {any} */ (row), kind: 'direct', with: other }, person.user)
      : titleOf(row, person.user)
    const name = person.name
    showUnread(this.elsewhere, person.unread - unreadOf(row))
    const typists = (row?.typing ?? []).map(nameOf).map(isolate).join(', ')
    this.title.textContent = title
    if (other === person.user || person.roost.status.value.state !== 'online') this.detail.textContent = ''
    else if (other) this.detail.textContent = say(person.roost.online.value[other] ? 'online' : 'offline')
    else this.detail.textContent = row?.member_count ? say('members', { n: row.member_count }) : ''
    this.typing.classList.toggle('nobody', !typists)
    if (typists) this.typist.textContent = say('typing', { name: typists })
    for (const button of [this.pin, this.hide]) button.hidden = !row
    this.pin.ariaPressed = String(row?.pinned ?? false)
    this.pin.ariaLabel = this.pin.title = say('pin')
    this.hide.ariaLabel = this.hide.title = say('hide')
    this.log.ariaLabel = say('messages', { title })
    this.input.placeholder = say('write')
    this.input.ariaLabel = say('writeTo', { title, name })
    this.send.ariaLabel = say(this.#editing ? 'save' : 'send')
    this.attach.ariaLabel = this.attach.title = say('attach')
    this.element.dataset.drop = say('dropHere')
    this.toNewest.textContent = say('newest')
    showUnread(this.below, row?.unread ?? 0)
    this.toList.textContent = say('backToChats')
    this.empty.textContent = say('nothing')
    this.cancel.textContent = say('cancel')
    const answered = this.#answered
    this.about.textContent = answered
      ? say('answering', { name: nameOf(answered.sender), body: textOf(answered) })
      : say('editing')
    this.aboutBar.hidden = !answered && !this.#editing
  }

  /** @param {number} index */
  #facts(index) {
    const { row } = this
    const more = this.#history?.more ?? false
    return factsOf(this.#messages, index, { user: this.person.user, row, more })
  }

  /** @param {Message} message */
  #keyOf({ seq, sender, client_id = '' }) {
    if (!seq) this.#sentHere.add(client_id)
    return sender === this.person.user && this.#sentHere.has(client_id) ? `sent ${client_id}` : String(seq)
  }

  /** The newest message is read once somebody could have seen it. */
  glance() {
    clearTimeout(this.#glance)
    const newest = () => this.#messages.findLast(({ place }) => !place)
    const seen = () =>
      document.visibilityState === 'visible' && this.element.checkVisibility() && this.rows.atEnd
    // What is seen takes the browser longer to say.
    if ((newest()?.seq ?? 0) <= (this.row?.read ?? 0) || !seen()) return
    this.#glance = setTimeout(() => {
      const message = newest()
      if (message && seen()) this.person.lines.read(message).catch(() => {})
    }, GLANCE)
  }

  /** Puts a message into the field, or takes it out. @param {Message} [message] */
  #edit(message) {
    if (!message && !this.#editing) return
    this.#editing = message
    this.#answered = undefined
    this.input.value = message?.body ?? ''
    this.#fit()
    this.#describe()
    if (message) this.input.focus()
  }

  /** The next message answers this one, or none. @param {Message} [message] */
  #answer(message) {
    this.#edit()
    this.#answered = message
    this.#describe()
    this.input.focus()
  }

  /** What is written is a new message after all. */
  #forget() {
    if (this.#editing) this.#edit()
    else if (this.#answered) this.#answer()
  }

  /** Shows a message of this conversation, however old it is. @param {number} seq */
  async #lead(seq) {
    const history = this.#history
    while (history && mayCome(this.#messages, seq, history.more)) await history.older(PAGE)
    const message = find(this.#messages, seq)
    if (!message || history !== this.#history) return
    this.rows.show(this.#messages)
    const row = this.rows.lead(message)
    if (row) glow(row, 'color-mix(in srgb, var(--hue) 35%, transparent)')
  }

  /** Adds files to the next message. @param {File[]} files */
  #attach(files) {
    if (!this.target) return
    // An edit cannot add files.
    this.#edit()
    this.tray.add(files)
    this.person.touched()
    this.input.focus()
  }

  get #hasContent() {
    return Boolean(this.input.value.trim()) || (!this.#editing && this.tray.count > 0)
  }

  #submit() {
    const body = this.input.value.trim()
    if (!this.#hasContent || !this.target) return
    const editing = this.#editing
    if (editing) {
      if (body !== editing.body) this.person.lines.edit(editing, body).catch(() => {})
      this.#edit()
    } else {
      const files = this.tray.take()
      if (!files) return
      this.person.send({ ...this.target, reply_to: this.#answered?.seq, files }, body)
    }
    this.#answer()
    this.input.value = ''
    this.#fit()
    this.rows.end()
    this.input.focus()
  }

  /** The field is as high as its text, up to a limit that the style sheet sets. */
  #fit() {
    this.input.style.height = 'auto'
    this.input.style.height = `${this.input.scrollHeight}px`
    this.send.disabled = !this.#hasContent
  }
}

const dots = () => el('span', { class: 'dots', 'aria-hidden': 'true' }, el('i'), el('i'), el('i'))
