// The place to write: the text, its files, and the message that it answers or edits.
//
// Drawing never replaces what the user typed or moves the focus, since either would end an input method's composition.

import { el, icon, isComposing, label } from './dom.js'
import { fileButton } from './file-input.js'
import { textOf } from './message.js'
import { Tray } from './tray.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {Map<string, { body: string, answered?: number }>} Drafts what was written but not sent, by conversation and thread
 * @typedef {object} Actions
 * @property {(message: { body: string, reply_to?: number, files: import('../types.js').Attachment[] }) => void} send
 * @property {(message: Message, body: string) => void} edit
 * @property {() => void} typing
 * @property {() => boolean} leave Escape was pressed with nothing to cancel; returns whether that did something
 * @property {() => Message | undefined} lastOwn the newest message that the user may edit
 * @property {(seq: number) => Message | null | undefined} find a message as it is now: `null` if it is gone, `undefined` until it is read
 */

export class Composer {
  input = el('textarea', { class: 'write', part: 'input', rows: 1, dir: 'auto', enterKeyHint: 'send' })
  #send = el('button', { class: 'send', part: 'send', type: 'submit' }, icon('send'))
  #attach = fileButton((files) => this.attach(files))
  #cancel = el('button', { class: 'button quiet', type: 'button' })
  #about = el('span')
  #aboutBar = el('div', { class: 'about', hidden: true }, this.#about, this.#cancel)
  #context
  #drafts
  #actions
  #tray
  /** What the draft in the field belongs to. */
  #key = ''
  /** The message that is being edited, and the draft that waits meanwhile. @type {{ message: Message, draft: string } | undefined} */
  #editing
  /** The sequence of the message that the next one answers; a copy would outlast a recall. @type {number | undefined} */
  #answered

  /** @param {import('./context.js').Context} context @param {Drafts} drafts @param {Actions} actions */
  constructor(context, drafts, actions) {
    this.#context = context
    this.#drafts = drafts
    this.#actions = actions
    this.#tray = new Tray(context, { changed: () => this.fit(), leave: () => this.input.focus() })
    this.element = el(
      'form',
      { class: 'composer', part: 'composer' },
      this.#aboutBar,
      this.#tray.element,
      el('div', { class: 'box', part: 'field' }, this.input, this.#attach, this.#send),
    )
    this.element.onsubmit = (event) => {
      event.preventDefault()
      this.#submit()
    }
    this.input.oninput = () => {
      this.fit()
      if (this.input.value) actions.typing()
    }
    this.input.onkeydown = (event) => this.#pressed(event)
    this.#cancel.onclick = () => this.#forget()
  }

  /** Keeps the present draft, and shows another. @param {string} key */
  open(key) {
    if (key === this.#key) return
    this.#keep()
    this.#key = key
    const { body = '', answered } = this.#drafts.get(key) ?? {}
    this.input.value = body
    this.#answered = answered
    this.#keep()
    this.#tray.open(key)
    this.fit()
  }

  close() {
    this.#keep()
    this.#tray.close()
  }

  /** @param {string} placeholder @param {string} name of the field, for screen readers */
  draw(placeholder, name) {
    const { say, nameOf } = this.#context
    const { input } = this
    const edited = this.#editing?.message
    if (edited && input.value === edited.body && this.#actions.find(edited.seq) === null) this.edit()
    if (input.placeholder !== placeholder) input.placeholder = placeholder
    if (input.ariaLabel !== name) input.ariaLabel = name
    label(this.#send, say(this.#editing ? 'save' : 'send'))
    label(this.#attach, say('attach'))
    this.#cancel.textContent = say('cancel')
    const answered = this.#answered && this.#actions.find(this.#answered)
    const about = answered
      ? say('answering', { name: nameOf(answered.sender), body: textOf(say, answered) })
      : say(this.#editing ? 'editing' : answered === null ? 'absent' : 'earlier')
    this.#about.textContent = about
    this.#aboutBar.hidden = !this.#answered && !this.#editing
    input.ariaDescription = this.#aboutBar.hidden ? null : about
    this.#tray.draw()
  }

  /** Puts a message into the field, or takes it out. @param {Message} [message] */
  edit(message) {
    if (!message && !this.#editing) return
    const draft = this.#editing?.draft ?? this.input.value
    this.#editing = message && { message, draft }
    this.#answered = undefined
    this.input.value = message ? (message.body ?? '') : draft
    this.fit()
    this.#context.changed()
    if (message) this.input.focus()
  }

  /** The next message answers this one, or none. @param {Message} [message] */
  answer(message) {
    this.edit()
    this.#answered = message?.seq
    this.#context.changed()
    this.input.focus()
  }

  /** Adds files to the next message. @param {File[]} files */
  attach(files) {
    // An edit cannot add files.
    this.edit()
    this.#tray.add(files)
    this.input.focus()
  }

  /** Makes the field as high as its text, up to a limit that the style sheet sets. */
  fit() {
    this.input.style.height = 'auto'
    if (this.input.value && this.input.scrollHeight) this.input.style.height = `${this.input.scrollHeight}px`
    this.#send.disabled = !this.#hasContent
  }

  get #hasContent() {
    return Boolean(this.input.value.trim()) || (!this.#editing && this.#tray.count > 0)
  }

  #keep() {
    this.edit()
    this.#drafts.set(this.#key, { body: this.input.value, answered: this.#answered })
  }

  /** @param {KeyboardEvent} event */
  #pressed(event) {
    if (isComposing(event)) return
    if (event.key === 'Enter' && !event.shiftKey) this.#submit()
    else if (event.key === 'ArrowUp' && !this.input.value) this.edit(this.#actions.lastOwn())
    else if (event.key !== 'Escape' || !this.#forget()) return
    event.preventDefault()
    event.stopPropagation()
  }

  /** Cancels an edit or a reply, or else leaves a thread. Returns whether there was one. */
  #forget() {
    if (!this.#editing && !this.#answered) return this.#actions.leave()
    this.answer()
    return true
  }

  #submit() {
    if (!this.#hasContent) return
    const body = this.input.value.trim()
    const edited = this.#editing?.message
    // A reply to a message that is gone becomes an ordinary message.
    const reply_to =
      this.#answered && this.#actions.find(this.#answered) !== null ? this.#answered : undefined
    const files = edited ? [] : this.#tray.take()
    if (!files) return
    this.input.value = ''
    this.answer()
    this.fit()
    if (!edited) this.#actions.send({ body, reply_to, files })
    else if (body !== edited.body) this.#actions.edit(edited, body)
  }
}
