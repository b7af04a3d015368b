// A user's access: buttons to sign out everywhere, to revoke after a leak, to suspend, to end a suspension, and to delete the user.

import { el } from '../shared/dom.js'
import { path } from './api.js'
import { choices } from './fields.js'
import { confirmChange, setText } from './parts.js'
import { time } from './words.js'
import { say } from './words-access.js'

/** The method and the path of each change. */
const CHANGES = /** @type {const} */ ({
  sign_out: ['POST', (/** @type {string} */ user) => path`/v1/users/${user}/sign-out`],
  revoke_name: ['POST', (/** @type {string} */ user) => path`/v1/revocations/names/${user}`],
  suspend: ['PUT', (/** @type {string} */ user) => path`/v1/users/${user}/suspension`],
  unsuspend: ['DELETE', (/** @type {string} */ user) => path`/v1/users/${user}/suspension`],
})

/**
 * Asks for confirmation, and resolves with whether it was done.
 * @param {import('./api.js').Api} api @param {string} user @param {keyof typeof CHANGES} action
 */
export function changeAccess(api, user, action) {
  const [method, route] = CHANGES[action]
  return confirmChange({
    title: say(`${action}_title`, { user }),
    says: say(`${action}_says`),
    action: say(action),
    danger: action !== 'unsuspend',
    run: () => api.change(method, route(user)),
  })
}

/**
 * Asks for confirmation, deletes the user, and resolves with whether it was done.
 * @param {import('./api.js').Api} api @param {string} user
 */
export function deleteUser(api, user) {
  // Neither is chosen at first, so that a second Enter deletes nothing.
  const messages = choices(say('messages'), 'radio', [
    ['keep', say('keep_messages')],
    ['remove', say('remove_messages')],
  ])
  return confirmChange({
    title: say('delete_title', { user }),
    says: say('delete_says'),
    field: messages.node,
    action: say('delete'),
    run: () => api.change('DELETE', path`/v1/users/${user}?messages=${messages.chosen()[0]}`),
  })
}

/** @param {import('./api.js').Api} api @param {string} user */
export function accessOf(api, user) {
  const base = path`/v1/users/${user}`
  const note = el('p', { class: 'note warn', hidden: true })
  const signOut = el('button', { class: 'button', type: 'button' }, `${say('sign_out')}…`)
  const toggle = el('button', { class: 'button danger', type: 'button', hidden: true })
  const remove = el('button', { class: 'button danger', type: 'button' }, `${say('delete')}…`)
  const revoke = el('button', { class: 'button', type: 'button' }, `${say('revoke_name')}…`)
  const buttons = [signOut, revoke, toggle, remove]
  let deleted = false

  /** @param {keyof typeof CHANGES} action */
  async function change(action) {
    await changeAccess(api, user, action)
    await refresh()
  }

  async function refresh() {
    // The user's view reports it if no node answers.
    const state = await api.get(`${base}/suspension`).catch(() => undefined)
    if (!state || deleted) return
    const action = state.suspended ? 'unsuspend' : 'suspend'
    note.hidden = !state.suspended
    if (state.suspended) setText(note, say('suspended', { time: time(state.since_ms) }))
    setText(toggle, `${say(action)}…`)
    toggle.hidden = false
    toggle.onclick = () => change(action)
  }

  signOut.onclick = () => change('sign_out')
  revoke.onclick = () => change('revoke_name')
  remove.onclick = async () => {
    deleted = await deleteUser(api, user)
    if (!deleted) return
    for (const button of buttons) button.hidden = true
    setText(note, say('deleted', { user }))
    note.hidden = false
    document.querySelector('h1')?.focus()
  }
  return { buttons, note, refresh }
}

/** A checkbox that also revokes a removed device's tokens. */
export function revocation() {
  const box = el('input', { type: 'checkbox' })
  return { field: el('label', {}, box, ' ', say('revoke')), query: () => (box.checked ? '?revoke=true' : '') }
}
