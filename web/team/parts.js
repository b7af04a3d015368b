// Texts, buttons, dialogs and error notes that the page's views share. They follow the language without being drawn again.

import { openDialog } from '../../sdk/elements/dialog.js'
import { Action, confirmAction } from '../shared/action.js'
import { el } from '../shared/dom.js'
import { live, onLanguage } from '../shared/language.js'
import { obstacleOf, obstacleText } from '../shared/obstacles.js'
import { reasonText } from '../shared/reasons.js'
import { say } from './words.js'

/** @typedef {Parameters<typeof say>[0]} Key */

/** @param {Key} key @param {Parameters<typeof say>[1]} [values] */
export const text = (key, values) => live(() => say(key, values))

/** @param {string} kind further classes @param {Key} label @param {(button: HTMLElement) => unknown} action */
export function button(kind, label, action) {
  const node = el('button', { class: `button ${kind}`, type: 'button' }, text(label))
  node.onclick = () => void action(node)
  return node
}

/** @param {Key} title @param {import('../shared/dom.js').Child[]} children */
export function dialog(title, ...children) {
  const sheet = openDialog('', el('div', { class: 'stack' }, ...children), { close: '' })
  sheet.querySelector('h2')?.append(text(title))
  const stop = onLanguage(() =>
    sheet.querySelector('header button')?.setAttribute('aria-label', say('close')),
  )
  sheet.addEventListener('close', stop)
  return sheet
}

/** What to do about an error. @param {any} error */
export function advice(error) {
  const obstacle = obstacleOf(error)
  if (obstacle) return obstacleText(obstacle)
  const key = /** @type {Key} */ (`e_${error.code}`)
  return reasonText(error) || say(say(key) === key ? 'e_other' : key)
}

/** @param {unknown} error */
const explain = (error) =>
  el(
    'p',
    { class: 'note bad', role: 'alert' },
    live(() => advice(error)),
  )

/** Runs requests, and shows their progress and outcome. @param {Key} title @param {{ cancellable?: boolean }} [options] */
export const newAction = (title, options) => new Action({ title: () => say(title), explain, ...options })

/**
 * Asks before an action, and resolves with whether it was confirmed and done.
 * @param {string} title @param {(string | false | undefined)[]} says @param {string} action
 * @param {() => unknown} [run] none if the caller replaces the whole view afterwards
 */
export const confirmFirst = (title, says, action, run = () => {}) =>
  confirmAction({ title, says, action, explain, run })

/** Fails a change that would wait for a connection, and that a reload would lose. @param {import('../../sdk/roost.js').Roost} client */
export function requireConnection(client) {
  if (client.status.value.state !== 'online') throw { code: 'lost' }
}
