// A user's access: buttons to sign out everywhere, to suspend, and to end a suspension.

import { el } from '../shared/dom.js'
import { path } from './api.js'
import { ask, write } from './parts.js'
import { time } from './words.js'
import { say } from './words-access.js'

/** @param {import('./api.js').Api} api @param {string} user */
export function accessOf(api, user) {
  const base = path`/v1/users/${user}`
  const note = el('p', { class: 'note warn', hidden: true })
  const signOut = el('button', { class: 'button', type: 'button' }, `${say('sign_out')}…`)
  const turn = el('button', { class: 'button danger', type: 'button', hidden: true })

  /** @param {'sign_out' | 'suspend' | 'unsuspend'} what @param {'POST' | 'PUT' | 'DELETE'} method @param {string} route */
  async function change(what, method, route) {
    await ask({
      title: say(`${what}_title`, { user }),
      says: say(`${what}_says`),
      action: say(what),
      danger: what !== 'unsuspend',
      run: () => api.change(method, `${base}/${route}`),
    })
    await look()
  }

  async function look() {
    // The user's view reports it if no node answers.
    const state = await api.get(`${base}/suspension`).catch(() => undefined)
    if (!state) return
    const what = state.suspended ? 'unsuspend' : 'suspend'
    note.hidden = !state.suspended
    if (state.suspended) write(note, say('suspended', { time: time(state.since_ms) }))
    write(turn, `${say(what)}…`)
    turn.hidden = false
    turn.onclick = () => change(what, state.suspended ? 'DELETE' : 'PUT', 'suspension')
  }

  signOut.onclick = () => change('sign_out', 'POST', 'sign-out')
  return { buttons: [signOut, turn], note, look }
}

/** The choice to revoke a device's tokens as it is removed. */
export function revocation() {
  const box = el('input', { type: 'checkbox' })
  return { field: el('label', {}, box, ' ', say('revoke')), query: () => (box.checked ? '?revoke=true' : '') }
}
