// Buttons, dialogs and error notes that the page's views share.

import { openDialog } from '/sdk/elements/dialog.js'
import { el } from '../shared/dom.js'
import { reasonText } from '../shared/reasons.js'
import { say } from './words.js'

/** @param {string} kind further classes @param {string} text @param {() => unknown} action */
export const button = (kind, text, action) =>
  el('button', { class: `button ${kind}`, type: 'button', onclick: () => void action() }, text)

/** @param {string} title @param {import('../shared/dom.js').Child[]} children */
export const dialog = (title, ...children) =>
  openDialog(title, el('div', { class: 'stack' }, ...children), { close: say('close') })

/** What to do about an error. @param {any} error */
export function advice(error) {
  const key = /** @type {Parameters<typeof say>[0]} */ (`e_${error.code}`)
  return reasonText(error) || say(say(key) === key ? 'e_other' : key)
}

/** @param {unknown} error */
export const errorNote = (error) => el('p', { class: 'note bad', role: 'alert' }, advice(error))

/**
 * Asks before an action, and stays open with the error if that fails.
 * @param {string} title @param {(string | false | undefined)[]} texts @param {string} action @param {() => unknown} run
 */
export function confirmFirst(title, texts, action, run) {
  const failure = el('div')
  const proceed = button('danger', action, async () => {
    try {
      await run()
      sheet.close()
    } catch (error) {
      failure.replaceChildren(errorNote(error))
    }
  })
  const cancel = button('', say('cancel'), () => sheet.close())
  const paragraphs = texts.map((text) => text && el('p', {}, text))
  const sheet = dialog(title, ...paragraphs, failure, el('div', { class: 'actions' }, cancel, proceed))
  cancel.focus()
}
