// Buttons and dialogs that several parts of a chat use.

import { el, icon } from './dom.js'
import { h } from './render.js'

/** @typedef {import('./context.js').Context} Context */

/** @param {string} text @param {(event: MouseEvent) => void} onclick @param {object} [attributes] */
export const button = (text, onclick, attributes) =>
  h('button', { class: 'button', type: 'button', onclick, ...attributes }, text)

/** @param {Parameters<typeof icon>[0]} name @param {string} text @param {(event: MouseEvent) => void} onclick @param {object} [attributes] */
export const iconButton = (name, text, onclick, attributes) =>
  h(
    'button',
    { class: 'icon-button', type: 'button', 'aria-label': text, title: text, onclick, ...attributes },
    icon(name),
  )

/** A row of a dialog's list of actions. @param {Parameters<typeof icon>[0]} name @param {string} text @param {() => void} onclick @param {object} attributes */
export const actionButton = (name, text, onclick, attributes) =>
  h('button', { type: 'button', onclick, ...attributes }, icon(name), h('span', { class: 'who' }, text))

/**
 * A dialog that stays open until `perform` has succeeded. That needs a connection, unless it `worksOffline`. A request
 * cannot be recalled, so a dialog that was closed meanwhile returns if it fails, with what was typed.
 * @template T
 * @param {Context} context
 * @param {{ title: string, action: string, fields: (Node | false)[], isDestructive?: boolean, worksOffline?: boolean }} description
 * @param {() => Promise<T>} perform
 * @param {(result: T) => void} [onSuccess]
 */
export function openFormDialog(context, description, perform, onSuccess) {
  const { title, action, fields, isDestructive, worksOffline } = description
  const { say } = context
  const failure = el('p', { class: 'failure', role: 'alert' })
  const submit = el('button', { class: `button primary${isDestructive ? ' danger' : ''}` }, action)
  const cancel = el('button', { class: 'button', type: 'button', autofocus: isDestructive }, say('cancel'))
  const progress = el('p', { class: 'aside', role: 'status' })
  const form = el('form', {}, ...fields, failure, progress, el('div', { class: 'actions' }, cancel, submit))
  submit.autofocus = !isDestructive && !form.querySelector('input, textarea, select')
  const dialog = context.dialog(title, form)
  const showRunning = (/** @type {boolean} */ isRunning) => {
    submit.ariaDisabled = isRunning ? 'true' : null
    cancel.textContent = say(isRunning ? 'close' : 'cancel')
    progress.textContent = isRunning ? say('continues') : ''
  }
  cancel.onclick = () => dialog.close()
  // Ignore the second click of a double click that opened the dialog.
  submit.onclick = ({ detail }) => detail < 2
  form.onsubmit = async (event) => {
    event.preventDefault()
    if (submit.ariaDisabled) return
    failure.textContent = ''
    submit.ariaDisabled = 'true'
    progress.textContent = say('connecting')
    let isSent = false
    try {
      if (!worksOffline) await context.connected()
      if (!dialog.open) return
      isSent = true
      showRunning(true)
      const result = await perform()
      if (!dialog.open) return
      dialog.close()
      onSuccess?.(result)
    } catch (error) {
      failure.textContent = context.errorText(error)
      showRunning(false)
      if (isSent) context.reopen(dialog)
    }
  }
}

/**
 * A confirmation dialog for an irreversible action.
 * @param {Context} context @param {{ title: string, text: string, action: string, worksOffline?: boolean }} question
 * @param {() => Promise<unknown>} perform @param {() => void} [onSuccess]
 */
export const confirm = (context, { text, ...question }, perform, onSuccess) =>
  openFormDialog(
    context,
    { ...question, fields: [el('p', {}, text)], isDestructive: true },
    perform,
    onSuccess,
  )

/** Copies a text, also in a page without HTTPS, which has no Clipboard API. @param {string} text */
export async function copy(text) {
  try {
    await navigator.clipboard.writeText(text)
  } catch (error) {
    const write = (/** @type {ClipboardEvent} */ event) => {
      event.clipboardData?.setData('text/plain', text)
      event.preventDefault()
    }
    document.addEventListener('copy', write, true)
    const isCopied = document.execCommand('copy')
    document.removeEventListener('copy', write, true)
    if (!isCopied) throw error
  }
}
