// One conversation of one person: its messages or one of its threads, who types, and the place to write.

import { Excerpt } from '/sdk/index.js'
import { isolate } from '../shared/direction.js'
import { el, glow, icon } from '../shared/dom.js'
import { onLanguage, tag } from '../shared/language.js'
import { Attached } from './attached.js'
import { showAvatar } from './avatars.js'
import { fileButton, takeDropped, takePasted } from './file-input.js'
import { Log } from './log.js'
import { drawMessage, factsOf, mayChange, textOf } from './message.js'
import { nameOf, titleOf, unreadOf } from './people.js'
import { find, Quoted, readable } from './quote.js'
import { openReport } from './report.js'
import { Tray } from './tray.js'
import { showUnread, unreadBadge } from './unread.js'
import { say } from './words.js'

/**
 * @typedef {import('/sdk/index.js').Message} Message
 * @typedef {import('./lines.js').Target} Target
 * @typedef {{ list: import('/sdk/index.js').History | import('/sdk/index.js').Excerpt, stop: () => void }} Followed
 */

/** A message counts as read once it was on the screen for so long, in milliseconds. */
const GLANCE = 500
/** Messages that are fetched at once for who scrolls up. */
const PAGE = 200

export class Talk {
  /** @type {Target | undefined} */
  target
  /** Those of the log. @type {Message[]} */
  #messages = []
  /** The conversation's newest messages, or those around one that was jumped to. @type {Followed | undefined} */
  #main
  /** The replies that are shown in their place, with the message that starts the thread. @type {(Followed & { root: number }) | undefined} */
  #thread
  /** Counts what was asked to be shown: a jump that took longer than the next wish is dropped. */
  #wishes = 0
  /** What the draft in the field belongs to. */
  #draft = ''
  /** What was written but not sent, and what it answers, by conversation and thread. @type {Map<string, { body: string, answered?: Message }>} */
  #drafts = new Map()
  /** The message that is being edited. @type {Message | undefined} */
  #editing
  /** The message that the next one answers. @type {Message | undefined} */
  #answered
  /** Outgoing messages keep their row when they get their place in the conversation. @type {Set<string>} */
  #sentHere = new Set()
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #glance
  /** The message that `#glance` waits to mark. @type {Message | undefined} */
  #glanced
  #stale = false

  /** @param {import('./person.js').Person} person */
  constructor(person) {
    this.person = person
    this.elsewhere = unreadBadge(0)
    this.toList = el('span', { class: 'hidden-text' })
    this.back = el('button', { class: 'back', type: 'button' }, icon('back'), this.toList, this.elsewhere)
    this.picture = el('span', { class: 'portrait', hidden: true })
    this.leave = el('button', { class: 'icon-button', type: 'button', hidden: true }, icon('close'))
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
      el(
        'header',
        {},
        this.back,
        this.picture,
        el('div', {}, this.title, this.detail),
        this.pin,
        this.hide,
        this.leave,
      ),
      el('div', { class: 'scene' }, this.log, this.empty, this.newest),
      this.typing,
      this.form,
    )
    this.quoted = new Quoted(person.lines.message, () => this.update())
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
            thread: () => this.#openThread(message.thread ?? message.seq),
            report: () => openReport((reason) => this.person.lines.report(message, reason)),
            react: (text, on) => this.person.lines.react(message, text, on).catch(() => {}),
          },
          attached.draw(node, message),
        ),
      drop: (node) => attached.drop(node),
      top: () => this.#history?.older(PAGE),
      bottom: () => this.#history?.newer(PAGE),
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
    this.newest.onclick = () => this.#toNewest()
    this.leave.onclick = () => this.#leaveThread()
    this.log.addEventListener('keydown', ({ key }) => key === 'Escape' && this.#leaveThread())
    for (const event of /** @type {const} */ (['edit', 'recall', 'reaction']))
      this.person.roost.on(event, (message) => this.quoted.renew(message))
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
    return (this.#thread ?? this.#main)?.list
  }

  /** The conversation as the list has it; none before the first message to somebody. */
  get row() {
    return this.#history?.conversation
  }

  /** @param {Target} target */
  open(target) {
    if (keyOf(target) === keyOf(this.target)) return
    this.target = target
    this.quoted.clear()
    this.#show(this.#follow(this.person.lines.messages(target)))
  }

  /** @param {Followed['list']} list @returns {Followed} */
  #follow(list) {
    const stop = list.subscribe((messages) => {
      this.update()
      this.person.saw(messages)
    })
    return { list, stop }
  }

  /** Shows other messages, with the draft that goes with them. @param {Followed | undefined} main @param {Followed & { root: number }} [thread] */
  #show(main, thread) {
    for (const old of [this.#main, this.#thread]) {
      if (!old || old === main) continue
      old.stop()
      if (old.list instanceof Excerpt && old.list !== main?.list) old.list.close()
    }
    this.#main = main
    this.#thread = thread
    this.#wishes += 1
    this.#messages = []
    this.rows.clear()
    this.update()
    const suffix = thread ? ` ${thread.root}` : ''
    const draft = keyOf(this.target) + suffix
    if (draft === this.#draft) return
    this.#edit()
    this.#drafts.set(this.#draft, { body: this.input.value, answered: this.#answered })
    this.#draft = draft
    const { body = '', answered } = this.#drafts.get(draft) ?? {}
    this.input.value = body
    this.#answered = answered
    this.tray.open((this.row?.with ?? keyOf(this.target)) + suffix)
    this.#fit()
  }

  /** @param {number} root */
  #openThread(root) {
    if (!this.target) return
    this.#show(this.#main, { ...this.#follow(this.person.lines.thread(this.target, root)), root })
    this.input.focus()
  }

  /** Goes back to the conversation, at the message that starts the thread. */
  #leaveThread() {
    const root = this.#thread?.root
    if (!root) return
    this.#show(this.#main)
    this.input.focus()
    this.#lead(root).catch(() => {})
  }

  #toNewest() {
    if (this.target && this.#history?.moreNewer)
      this.#show(this.#follow(this.person.lines.messages(this.target)))
    this.rows.end()
  }

  /** A message of this conversation: `null` if it is gone, `undefined` until it is read. @param {number} seq */
  #find(seq) {
    const main = this.#main?.list
    const loaded = find(this.#thread?.list.value ?? [], seq) ?? find(main?.value ?? [], seq)
    if (loaded || !main || !this.row) return loaded
    const isPassed = main.value[0]?.seq < seq && !main.value[0].place && !main.moreNewer
    return isPassed && !this.#thread ? null : this.quoted.get(this.row.id, seq)
  }

  #drawRows() {
    const history = this.#history
    const root = this.#thread && !history?.more && this.#find(this.#thread.root)
    const messages = history?.value ?? []
    this.#messages = root ? [root, ...messages] : messages
    this.rows.show(this.#messages, !history?.moreNewer)
  }

  /** Draws what changed: messages, ticks, who types, who is online. One change is told in several calls. */
  update() {
    if (this.#stale) return
    this.#stale = true
    queueMicrotask(() => {
      this.#stale = false
      this.#drawRows()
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
    const thread = this.#thread
    this.title.textContent = thread ? say('thread') : title
    showAvatar(
      this.picture,
      other ? person.avatars.ofUser(other) : row ? person.avatars.ofConversation(row) : '',
    )
    if (thread) this.detail.textContent = isolate(title)
    else if (other === person.user || person.roost.status.value.state !== 'online')
      this.detail.textContent = ''
    else if (other) this.detail.textContent = say(person.roost.online.value[other] ? 'online' : 'offline')
    else this.detail.textContent = row?.member_count ? say('members', { n: row.member_count }) : ''
    this.typing.classList.toggle('nobody', !typists)
    if (typists) this.typist.textContent = say('typing', { name: typists })
    for (const button of [this.pin, this.hide]) button.hidden = !row || Boolean(thread)
    this.leave.hidden = !thread
    this.leave.ariaLabel = this.leave.title = say('closeThread')
    this.pin.ariaPressed = String(row?.pinned ?? false)
    this.pin.ariaLabel = this.pin.title = say('pin')
    this.hide.ariaLabel = this.hide.title = say('hide')
    this.log.ariaLabel = say(thread ? 'threadMessages' : 'messages', { title })
    this.input.placeholder = say(thread ? 'writeThread' : 'write')
    this.input.ariaLabel = say(thread ? 'writeThreadTo' : 'writeTo', { title, name })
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
    const { more = false, moreNewer = false } = this.#history ?? {}
    return factsOf(this.#messages, index, {
      user: this.person.user,
      row: this.row,
      more,
      moreNewer,
      isThread: Boolean(this.#thread),
      find: (seq) => this.#find(seq),
      pictureOf: (user) => this.person.avatars.ofUser(user),
    })
  }

  /** @param {Message} message */
  #keyOf({ seq, sender, client_id = '' }) {
    if (!seq) this.#sentHere.add(client_id)
    return sender === this.person.user && this.#sentHere.has(client_id) ? `sent ${client_id}` : String(seq)
  }

  /** The newest message is read once somebody could have seen all of it. A thread does not show what is between its replies. */
  glance() {
    const newest = () => !this.#thread && readable(this.#messages, this.person.user, this.row?.read ?? 0)
    const seen = () =>
      document.visibilityState === 'visible' && this.element.checkVisibility() && this.rows.atEnd
    // What is seen takes the browser longer to say.
    const next = newest()
    const message = next && seen() ? next : undefined
    // The pieces of a later message do not start the wait again.
    if (message && message === this.#glanced) return
    clearTimeout(this.#glance)
    this.#glanced = message
    if (!message) return
    this.#glance = setTimeout(() => {
      this.#glanced = undefined
      if (seen()) this.person.lines.read(message).catch(() => {})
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

  /** What is written is a new message after all. If it is one already, a thread is closed. */
  #forget() {
    if (this.#editing) this.#edit()
    else if (this.#answered) this.#answer()
    else this.#leaveThread()
  }

  /** Shows a message of this conversation, however old it is. @param {number} seq */
  async #lead(seq) {
    const { target } = this
    if (!target) return
    this.#drawRows()
    if (!find(this.#messages, seq) && find(this.#main?.list.value ?? [], seq)) this.#show(this.#main)
    else if (!find(this.#messages, seq)) {
      const [wish, list] = [++this.#wishes, this.person.lines.around(target, seq)]
      if (!list.value.length) await list.older().catch(() => {})
      if (wish === this.#wishes && find(list.value, seq)) this.#show(this.#follow(list))
      else {
        // A second click on the same quote waits for the same list.
        if (wish === this.#wishes && list !== this.#main?.list) list.close()
        return
      }
    }
    this.#drawRows()
    const message = find(this.#messages, seq)
    if (!message) return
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
      this.person.send(
        { ...this.target, reply_to: this.#answered?.seq, thread: this.#thread?.root, files },
        body,
      )
    }
    this.#answer()
    this.input.value = ''
    this.#fit()
    if (!editing || !this.#history?.moreNewer) this.#toNewest()
    this.input.focus()
  }

  /** The field is as high as its text, up to a limit that the style sheet sets. */
  #fit() {
    this.input.style.height = 'auto'
    this.input.style.height = `${this.input.scrollHeight}px`
    this.send.disabled = !this.#hasContent
  }
}

/** @param {Target | undefined} target */
const keyOf = (target) => target?.conversation ?? target?.to ?? ''

const dots = () => el('span', { class: 'dots', 'aria-hidden': 'true' }, el('i'), el('i'), el('i'))
