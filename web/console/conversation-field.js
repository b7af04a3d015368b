// A form's field in which an administrator finds conversations by name or ID, and chooses one or several.

import { el } from '../shared/dom.js'
import { input, labelled } from './fields.js'
import { conversationName, findConversations } from './unknown.js'
import { say } from './words-team.js'

/** The pause in typing after which the list follows. */
const TYPING_MS = 250

/** @param {import('./api.js').Api} api @param {string} label @param {'checkbox' | 'radio'} type */
export function conversationField(api, label, type) {
  const search = input({ name: 'conversations', dir: 'auto', placeholder: say('find_conversation') })
  const list = el('div', { class: 'choices', role: 'group', ariaLabel: say('found') })
  const status = el('p', { class: 'hint', role: 'status' })
  const chosen = () => [...list.querySelectorAll('input')].filter(({ checked }) => checked)
  const validate = () => search.setCustomValidity(chosen().length ? '' : say('choose_conversation'))
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer

  async function find() {
    const text = search.value.trim()
    const found = text ? await findConversations(api, text) : []
    if (text !== search.value.trim()) return
    for (const box of list.querySelectorAll('input')) if (!box.checked) box.parentElement?.remove()
    const ids = chosen().map(({ value }) => value)
    for (const one of found.filter(({ id }) => !ids.includes(id)))
      list.append(
        el('label', {}, el('input', { type, name: 'conversation', value: one.id }), conversationName(one)),
      )
    status.textContent = text && !found.length ? say('none_found') : ''
  }

  search.oninput = () => {
    clearTimeout(timer)
    timer = setTimeout(find, TYPING_MS)
  }
  search.onfocus = find
  list.onchange = validate
  validate()
  return {
    node: el('div', { class: 'notes' }, labelled(label, search), list, status),
    chosen: () => chosen().map(({ value }) => value),
    clear() {
      list.replaceChildren()
      validate()
    },
  }
}
