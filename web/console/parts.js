// UI components shared by the console's views: definition lists, copyable text, errors and confirmation dialogs.

import { openDialog } from '/sdk/elements/dialog.js'
import { el, icon } from '../shared/dom.js'
import { explain, say } from './words.js'

/** Sets a text only if it changed, so that screen readers do not repeat it. @param {Node} node @param {string} text */
export function setText(node, text) {
  if (node.textContent !== text) node.textContent = text
}

/** A text with a copy button, such as a command or a token. @param {string} text @param {string} [name] */
export function copyable(text, name = text) {
  const button = el('button', { class: 'button small', type: 'button' }, icon('copy', 16), say('copy'))
  button.ariaLabel = `${say('copy')}: ${name}`
  const code = el('code', { class: 'code', tabIndex: 0 }, text)
  button.onclick = async () => {
    // Over plain HTTP from another machine there is no clipboard: the text is selected instead.
    const done = await navigator.clipboard?.writeText(text).then(
      () => true,
      () => false,
    )
    if (!done) getSelection()?.selectAllChildren(code)
    button.replaceChildren(icon(done ? 'check' : 'copy', 16), done ? say('copied') : 'Ctrl+C')
    setTimeout(() => button.replaceChildren(icon('copy', 16), say('copy')), 2_000)
  }
  return el('div', { class: 'copyable' }, code, button)
}

/** A definition list of names and values. @param {[string, import('../shared/dom.js').Child][]} pairs */
export const definitionList = (pairs) =>
  el('dl', { class: 'facts' }, ...pairs.flatMap(([name, value]) => [el('dt', {}, name), el('dd', {}, value)]))

/**
 * Updates a definition list in place, which preserves the selection and the keyboard position.
 * @param {HTMLElement} list @param {[string, string][]} pairs
 */
export function updateDefinitions(list, pairs) {
  const texts = pairs.flat()
  if (list.children.length !== texts.length) list.replaceChildren(...definitionList(pairs).children)
  else for (const [index, text] of texts.entries()) setText(list.children[index], text)
}

/**
 * A field and a button beside a heading.
 * @param {{ name: string, label: string, action: string, numeric?: boolean }} texts
 * @param {(value: string) => void} run
 */
export function inlineForm({ name, label, action, numeric = false }, run) {
  const field = el('input', {
    class: 'field',
    name,
    inputMode: numeric ? 'numeric' : 'text',
    placeholder: label,
    ariaLabel: label,
    autocomplete: 'off',
    spellcheck: false,
  })
  const form = el('form', { class: 'small-form' }, field, el('button', { class: 'button small' }, action))
  form.onsubmit = (event) => {
    event.preventDefault()
    if (field.value.trim()) run(field.value.trim())
  }
  return form
}

/** A form that jumps to a sequence number. @param {(seq: number) => void} onJump */
export const jumpForm = (onJump) =>
  inlineForm({ name: 'seq', label: say('jump'), action: say('go'), numeric: true }, (value) => {
    const seq = Number(value.replace(/\D/g, ''))
    if (seq) onJump(seq)
  })

/** The "not found" notice for an ID. @param {string} id @param {string} hint */
export const notFoundNotice = (id, hint) =>
  el(
    'section',
    { class: 'card nothing', role: 'status' },
    el('h2', {}, say('not_there', { id })),
    el('p', {}, hint),
  )

/** @param {any} error @param {() => void} [retry] */
export function errorNotice(error, retry) {
  // An operator needs the node's own message too, which names the setting or field.
  const detail = error?.status && error.message && el('span', { lang: 'en' }, ` (${error.message})`)
  const note = el('div', { class: 'note bad trouble', role: 'alert' }, el('p', {}, explain(error), detail))
  if (retry)
    note.append(el('button', { class: 'button small', type: 'button', onclick: retry }, say('again')))
  return note
}

/**
 * A confirmation dialog for a change. It calls `run` when confirmed, and stays open with the error if that fails.
 * @param {{ title: string, says: string, field?: Node, action: string, danger?: boolean, run: () => Promise<unknown> }} change
 *   `field` is an optional input
 * @returns {Promise<boolean>} whether it was done
 */
export function confirmChange({ title, says, field, action, danger = true, run }) {
  return new Promise((resolve) => {
    const submit = el(
      'button',
      { class: danger ? 'button destroys' : 'button primary', type: 'submit' },
      action,
    )
    const cancel = el('button', { class: 'button', type: 'button', autofocus: true }, say('cancel'))
    const failure = el('div')
    const form = el(
      'form',
      { method: 'dialog' },
      el('p', {}, says),
      field,
      failure,
      el('div', { class: 'actions' }, cancel, submit),
    )
    const dialog = openDialog(title, form, { close: say('close') })
    let done = false
    cancel.onclick = () => dialog.close()
    dialog.addEventListener('close', () => resolve(done))
    form.onsubmit = async (event) => {
      event.preventDefault()
      submit.disabled = true
      try {
        await run()
        done = true
        dialog.close()
      } catch (error) {
        failure.replaceChildren(errorNotice(error))
        submit.disabled = false
        // The button lost the focus while it was disabled.
        if (document.activeElement === document.body) submit.focus()
      }
    }
  })
}
