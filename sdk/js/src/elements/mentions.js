// Suggests members while the user types `@` and a name.

import { hasFocus, icon } from './dom.js'
import { PeopleSearch } from './people.js'
import { drawPerson } from './portrait.js'
import { h } from './render.js'
import { mayMentionAll } from './roster.js'
import { lookbehind } from './support.js'
import { EVERYBODY } from './typed.js'

/** @typedef {import('../types.js').Conversation} Conversation */

const MAX_SUGGESTIONS = 6
/** Stands for `@channel` among the suggested users. No user has this ID. */
const ALL = '\0'
/** An `@` that is not part of an address, and the text from there to the caret. */
const MENTION_PREFIX = lookbehind('(?<![\\w./])[@＠]((?:[^\\s@＠][^\\n@＠]{0,39})?)$')

let count = 0

/** Removes case and accents, for matching. @param {string} text */
const normalize = (text) => text.normalize('NFD').replace(/\p{M}/gu, '').toLowerCase()

export class Mentions {
  #id = `mentions-${++count}`
  /** What follows the `@`, while there are suggestions to make. @type {string | undefined} */
  #text
  /** @type {Conversation | undefined} */
  #row
  /** @type {string[]} */
  #suggested = []
  /** The suggestion selected with the arrow keys. */
  #active = ''
  #finder
  #roster
  #context
  #input
  #onChoose

  /**
   * @param {import('./context.js').Context} context @param {HTMLTextAreaElement} input
   * @param {import('./roster.js').Roster} roster
   * @param {(person?: import('./typed.js').Person) => void} onChoose a name, or `@channel`, was put into the field
   */
  constructor(context, input, roster, onChoose) {
    this.#context = context
    this.#input = input
    this.#onChoose = onChoose
    this.#roster = roster
    this.#finder = new PeopleSearch(context)
    input.ariaAutoComplete = 'list'
    for (const type of ['blur', 'pointerdown']) input.addEventListener(type, () => this.close())
  }

  /** Call it after each input. @param {Conversation | undefined} conversation */
  onInput(conversation) {
    const text = this.#beforeCaret()
    if (!conversation || text === undefined) return this.close()
    const isNew = this.#text === undefined
    this.#text = text
    this.#active = ''
    this.#row = conversation
    if (isNew) this.#roster.load(conversation)
    this.#finder.users = []
    this.#finder.find(text.trim(), conversation.id)
  }

  close() {
    if (this.#text === undefined) return
    this.#text = undefined
    this.#suggested = []
    this.#finder.stop()
    this.#context.changed()
  }

  /** Returns whether the key was for the suggestions. @param {KeyboardEvent} event */
  handleKey({ key, shiftKey }) {
    if (this.#beforeCaret() !== this.#text) this.close()
    const users = this.#suggested
    if (!users.length || shiftKey) return false
    const at = Math.max(0, users.indexOf(this.#active))
    const step = { ArrowDown: 1, ArrowUp: -1 }[key]
    if (step) this.#active = users[(at + step + users.length) % users.length]
    else if (key === 'Enter' || key === 'Tab') this.#choose(users[at])
    else if (key === 'Escape') this.close()
    else return false
    this.#context.changed()
    return true
  }

  draw() {
    const context = this.#context
    const matching = this.#matching()
    const users = matching.slice(0, MAX_SUGGESTIONS)
    if (this.#matchesAll()) users.push(ALL)
    this.#suggested = users
    const active = Math.max(0, users.indexOf(this.#active))
    for (const [name, id] of [
      ['aria-controls', this.#id],
      ['aria-activedescendant', `${this.#id}-${active}`],
    ]) {
      if (users.length) this.#input.setAttribute(name, id)
      else this.#input.removeAttribute(name)
    }
    const options = users.map((user, at) =>
      h(
        'div',
        {
          key: user,
          id: `${this.#id}-${at}`,
          role: 'option',
          'aria-selected': String(at === active),
          onclick: () => this.#choose(user),
        },
        ...(user === ALL ? this.#drawAll() : drawPerson(context, this.#id, user, context.listedId(user))),
      ),
    )
    return (
      users.length > 0 &&
      h(
        'div',
        {
          id: this.#id,
          class: 'people suggestions',
          part: 'suggestions',
          role: 'listbox',
          'aria-label': context.say('suggestions'),
          onmousedown: () => false,
        },
        ...options,
        // A list box may have only options.
        matching.length > MAX_SUGGESTIONS &&
          h('small', { class: 'aside', 'aria-hidden': 'true' }, context.say('morePeople')),
      )
    )
  }

  #beforeCaret() {
    const { value, selectionEnd } = this.#input
    return MENTION_PREFIX.exec(value.slice(Math.max(0, selectionEnd - 64), selectionEnd))?.[1]
  }

  #matchesAll() {
    const text = this.#text?.toLowerCase()
    if (text === undefined || !hasFocus(this.#input)) return false
    return mayMentionAll(this.#context, this.#row) && EVERYBODY.some((word) => word.startsWith(text))
  }

  #drawAll() {
    const note = h('small', {}, this.#context.say('everybody'))
    return [
      h('span', { class: 'portrait everybody' }, icon('megaphone')),
      h('span', { class: 'who' }, h('span', {}, `@${EVERYBODY[0]}`), ' ', note),
    ]
  }

  #matching() {
    if (this.#text === undefined || !this.#row || !hasFocus(this.#input)) return []
    const { client, bareNameOf } = this.#context
    const [text, { users, more }] = [normalize(this.#text), this.#roster.of(this.#row)]
    // Match Latin text at word starts, and other text anywhere, since some scripts have no spaces.
    const start = /^[a-z]/.test(text) ? ' ' : ''
    const matches = (/** @type {string} */ user) =>
      normalize(` ${bareNameOf(user)}\n ${user}`).includes(start + text)
    const found = text.endsWith(' ') ? [] : this.#finder.users.filter((user) => more || users.includes(user))
    return [...new Set([...users.filter(matches), ...found])].filter((user) => user !== client.user)
  }

  /** @param {string} user */
  #choose(user) {
    const name = user === ALL ? EVERYBODY[0] : this.#context.bareNameOf(user)
    const [text, end] = [this.#beforeCaret(), this.#input.selectionEnd]
    this.close()
    if (text === undefined) return
    this.#input.setRangeText(`@${name} `, end - text.length - 1, end, 'end')
    this.#onChoose(user === ALL ? undefined : [user, name])
  }
}
