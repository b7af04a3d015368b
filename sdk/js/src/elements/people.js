// Choosing people by name, with the page's `findPeople`.

import { el, icon, isComposing } from './dom.js'
import { drawPerson } from './portrait.js'
import { h, render } from './render.js'

/** @typedef {import('./context.js').Context} Context */

/** The debounce delay before calling `findPeople`, in milliseconds. */
const DEBOUNCE_MS = 150
/** The maximum number of people listed. */
const MAX_RESULTS = 50

/** Calls `findPeople` as the user types, and ignores outdated results. */
export class PeopleSearch {
  /** @type {string[]} */
  users = []
  /** Whether `findPeople` gave more than are listed. */
  hasMore = false
  isBusy = false
  failure = ''
  #aborter = new AbortController()
  #context

  /** @param {Context} context */
  constructor(context) {
    this.#context = context
  }

  /** @param {string} text @param {string} [conversation] */
  async find(text, conversation) {
    const context = this.#context
    const findPeople = context.host.extension('findPeople')
    this.stop()
    if (!findPeople) return
    const { signal } = this.#aborter
    this.isBusy = true
    await new Promise((resolve) => setTimeout(resolve, text ? DEBOUNCE_MS : 0))
    if (signal.aborted) return
    try {
      const all = await findPeople(text, { conversation, signal })
      if (signal.aborted) return
      const others = all.filter(({ user }) => user && user !== context.client.user)
      const found = others.slice(0, MAX_RESULTS)
      this.hasMore = others.length > MAX_RESULTS
      for (const { user, name, kind } of found) {
        if (name) context.foundNames.set(user, name)
        if (kind) context.foundKinds.set(user, kind)
      }
      this.users = [...new Set(found.map(({ user }) => user))]
      this.failure = ''
    } catch (error) {
      if (signal.aborted) return
      this.users = []
      this.failure = context.errorText(error)
    }
    this.isBusy = false
    context.changed()
  }

  stop() {
    this.#aborter.abort()
    this.#aborter = new AbortController()
  }
}

/**
 * A search field with its results. The caller must insert it into the document immediately.
 * @param {Context} context
 * @param {Set<string> | ((user: string) => void)} choice collects several people, or takes one
 * @param {(user: string) => boolean} [isOffered] is asked at each redraw
 */
export function peoplePicker(context, choice, isOffered = () => true) {
  const { say, nameOf, changed } = context
  const finder = new PeopleSearch(context)
  const input = el('input', { class: 'field', role: 'searchbox', autocomplete: 'off', dir: 'auto' })
  const element = el('div', { class: 'picker', part: 'people' })
  const chosen = choice instanceof Set ? choice : undefined
  const pick = (/** @type {string} */ user) => () => {
    if (!(choice instanceof Set)) choice(user)
    else if (!choice.delete(user)) choice.add(user)
    changed()
  }
  const chip = (/** @type {string} */ user) => {
    const onclick = () => {
      input.focus()
      pick(user)()
    }
    return h(
      'button',
      { key: user, type: 'button', 'aria-label': say('deselect', { name: nameOf(user) }), onclick },
      nameOf(user),
      icon('close', 14),
    )
  }
  const result = (/** @type {string} */ user) =>
    h(
      'button',
      {
        key: user,
        type: 'button',
        role: chosen && 'checkbox',
        'aria-checked': chosen && String(chosen.has(user)),
        onclick: pick(user),
      },
      ...drawPerson(context, 'found', user, context.listedId(user)),
      chosen && h('span', { class: 'tickbox' }, icon('check', 16)),
    )
  input.oninput = () => finder.find(input.value.trim())
  input.onkeydown = (event) => {
    if (event.key !== 'Enter' || isComposing(event)) return
    event.preventDefault()
    const first = finder.users.find(isOffered)
    if (finder.isBusy || !first) return
    input.select()
    pick(first)()
  }
  finder.find('')
  context.keepDrawn(element, () => {
    const { failure, isBusy, hasMore } = finder
    const users = finder.users.filter(isOffered)
    const none = isBusy ? say('searching') : input.value && say('nobodyFound')
    const status = users.length ? hasMore && say('morePeople') : none
    render(element, [
      h('label', { class: 'labelled' }, say('findPeople'), input),
      h('div', { class: 'people found' }, ...users.map(result)),
      h('p', { class: failure ? 'failure' : 'aside', role: 'status' }, failure || status),
      chosen?.size && h('div', { class: 'chips' }, ...[...chosen].map(chip)),
    ])
  })
  return element
}
