// Finds users by the start of their ID or name, with buttons to suspend and to delete each.

import { el } from '../shared/dom.js'
import { changeAccess, deleteUser } from './access.js'
import { input, labelled } from './fields.js'
import { listWithMore } from './more.js'
import { setText } from './parts.js'
import { costliestUsers } from './usage.js'
import { say as common, time } from './words.js'
import { say as access } from './words-access.js'
import { say } from './words-moderation.js'

/** @typedef {{ id: string, profile: { name?: string }, suspended: boolean, last_seen_at_ms: number | null }} User */

const PAGE = 50

/** @param {import('./main.js').Context} context */
export function usersView({ api }) {
  const prefix = input({ name: 'prefix' })
  const by = el(
    'select',
    { class: 'field', name: 'by' },
    el('option', { value: 'prefix' }, say('by_id')),
    el('option', { value: 'name_prefix' }, say('by_name')),
  )
  const form = el(
    'form',
    { class: 'card lookup' },
    labelled(say('find_by'), by),
    labelled(say('begins_with'), prefix),
    el('button', { class: 'button primary' }, common('find')),
  )
  const outcome = el('div', { role: 'status' })
  const list = listWithMore({ label: common('users'), empty: say('no_users') })

  /** @param {HTMLElement} entry @param {string} user */
  function deleted(entry, user) {
    list.remove(entry)
    outcome.replaceChildren(el('p', { class: 'note' }, access('deleted', { user })))
  }

  function find() {
    const filter = prefix.value ? { [by.value]: prefix.value } : {}
    outcome.replaceChildren()
    list.show(async (after) => {
      const query = new URLSearchParams({ ...filter, limit: String(PAGE), ...(after && { after }) })
      /** @type {{ users: User[], next: string | null }} */
      const { users, next } = await api.get(`/v1/users?${query}`)
      return { entries: users.map((user) => row(api, user, deleted)), next }
    })
  }

  form.onsubmit = (event) => {
    event.preventDefault()
    find()
  }
  find()
  const node = el(
    'div',
    { class: 'record' },
    el('header', { class: 'title' }, el('h1', { tabIndex: -1 }, common('users'))),
    el('p', { class: 'summary' }, say('users_says')),
    costliestUsers(api),
    form,
    outcome,
    list.node,
  )
  return { node, title: common('users'), stop: () => {} }
}

/** @param {import('./api.js').Api} api @param {User} user @param {(entry: HTMLElement, user: string) => void} deleted */
function row(api, { id, profile, suspended, last_seen_at_ms: seen }, deleted) {
  const badge = el('span', { class: 'badge warn' }, say('suspended'))
  const toggle = el('button', { class: 'button small', type: 'button' })
  const remove = el('button', { class: 'button small danger', type: 'button' }, `${access('delete')}…`)
  remove.ariaLabel = `${remove.textContent} ${id}`

  /** @param {boolean} suspended */
  function show(suspended) {
    const action = suspended ? 'unsuspend' : 'suspend'
    badge.hidden = !suspended
    setText(toggle, `${access(action)}…`)
    toggle.ariaLabel = `${toggle.textContent} ${id}`
    toggle.onclick = async () => {
      if (await changeAccess(api, id, action)) show(!suspended)
    }
  }

  show(suspended)
  remove.onclick = async () => {
    if (await deleteUser(api, id)) deleted(entry, id)
  }
  const entry = el(
    'li',
    { class: 'card account', ariaLabel: id },
    el('a', { href: `#/users/${encodeURIComponent(id)}` }, id),
    profile.name && el('strong', { dir: 'auto' }, profile.name),
    el('span', { class: 'hint' }, seen === null ? say('never_seen') : say('last_seen', { time: time(seen) })),
    badge,
    el('div', { class: 'actions' }, toggle, remove),
  )
  return entry
}
