// Finds users by any word of their name or by their ID, with buttons to suspend, export and delete each.

import { el } from '../shared/dom.js'
import { changeAccess, deleteUser, exportUser } from './access.js'
import { path } from './api.js'
import { input, labelled } from './fields.js'
import { recall, remember } from './kept.js'
import { listWithMore } from './more.js'
import { button, setText } from './parts.js'
import { lookUp, noteName, personLink } from './people.js'
import { nearMatches, similarConversations } from './unknown.js'
import { costliestUsers } from './usage.js'
import { say as common, time } from './words.js'
import { say as access } from './words-access.js'
import { say } from './words-moderation.js'

/** @typedef {{ id: string, profile: Omit<import('./people.js').Named, 'id'>, suspended: boolean, last_seen_at_ms: number | null }} User */

const PAGE = 50
/** The pause in typing after which the list follows. */
const TYPING_MS = 250

/** @param {import('./main.js').Context} context @param {URLSearchParams} query */
export function usersView({ api }, query) {
  const field = input({ name: 'search', dir: 'auto', value: query.get('search') ?? recall('users') ?? '' })
  const form = el(
    'form',
    { class: 'card lookup query' },
    labelled(say('name_or_id'), field),
    el('button', { class: 'button primary' }, common('find')),
  )
  const others = el('div', { class: 'notes' })
  const list = listWithMore({ label: common('users'), empty: say('no_users') })
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer

  /** Offers what else a text may mean. @param {string} text @param {boolean} hasUsers */
  async function showOthers(text, hasUsers) {
    const [conversations, found] = await Promise.all([
      similarConversations(api, text),
      hasUsers ? undefined : lookUp(text).catch(() => undefined),
    ])
    if (text !== field.value.trim()) return
    const people = found?.similar.map(({ id }) => personLink(id)) ?? []
    const exact = found && el('p', {}, el('a', { href: path`#/users/${text}` }, say('open_id', { id: text })))
    others.replaceChildren(nearMatches([...people, ...conversations]) || '', exact ?? '')
  }

  function find() {
    clearTimeout(timer)
    const search = field.value.trim()
    remember('users', field.value)
    others.replaceChildren()
    list.show(async (after) => {
      const query = new URLSearchParams({
        ...(search && { search }),
        limit: String(PAGE),
        ...(after && { after }),
      })
      /** @type {{ users: User[], next: string | null }} */
      const { users, next } = await api.get(`/v1/users?${query}`)
      if (search && !after) showOthers(search, users.length > 0)
      return { entries: users.map((user) => row(api, user, list.remove)), next }
    })
  }

  field.oninput = () => {
    remember('users', field.value)
    history.replaceState(null, '', `#/users?${new URLSearchParams({ search: field.value })}`)
    clearTimeout(timer)
    timer = setTimeout(find, TYPING_MS)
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
    list.node,
    others,
  )
  return { node, title: common('users'), stop: () => clearTimeout(timer) }
}

/** @param {import('./api.js').Api} api @param {User} user @param {(entry: HTMLElement) => void} remove */
function row(api, { id, profile, suspended, last_seen_at_ms: seen }, remove) {
  noteName({ id, name: profile.name, kind: profile.kind })
  const badge = el('span', { class: 'badge warn' }, say('suspended'))
  const toggle = el('button', { class: 'button small', type: 'button' })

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
  /** @type {HTMLElement} */
  const entry = el(
    'li',
    { class: 'card account', ariaLabel: id },
    personLink(id),
    el('span', { class: 'hint' }, seen === null ? say('never_seen') : say('last_seen', { time: time(seen) })),
    badge,
    el(
      'div',
      { class: 'actions' },
      toggle,
      button(`${access('export')}…`, () => exportUser(api, id), 'small', id),
      button(
        `${access('delete')}…`,
        async () => (await deleteUser(api, id)) && remove(entry),
        'small danger',
        id,
      ),
    ),
  )
  return entry
}
