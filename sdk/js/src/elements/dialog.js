// Modal dialogs on the native `<dialog>`, which traps the focus, closes on Escape, and restores the focus.
//
//   const sheet = openDialog('New group', el('form', …), { close: 'Close', wide: true })
//   sheet.close()
//
// A click on the backdrop also closes a dialog. A closed dialog is removed from the document.

import { el, icon } from './dom.js'

/**
 * @param {string} title
 * @param {Node} content
 * @param {{ close: string, wide?: boolean, parent?: Element }} options `close` names the button for screen readers
 * @returns {HTMLDialogElement}
 */
export function openDialog(title, content, { close, wide = false, parent = document.body }) {
  const heading = el('h2', { id: `dialog-${parent.querySelectorAll('dialog').length}` }, title)
  const button = el('button', { class: 'icon-button', type: 'button', ariaLabel: close }, icon('close'))
  const dialog = el(
    'dialog',
    { class: wide ? 'sheet wide' : 'sheet', part: 'dialog', 'aria-labelledby': heading.id },
    el('header', { role: 'none' }, heading, button),
    content,
  )
  button.onclick = () => dialog.close()
  // A click on the dialog's padding, or a selection dragged past its edge, is not a backdrop click.
  const isOutside = (/** @type {MouseEvent} */ { target, x, y }) => {
    const { left, right, top, bottom } = dialog.getBoundingClientRect()
    return target === dialog && (x < left || x > right || y < top || y > bottom)
  }
  let beganOutside = false
  dialog.onpointerdown = (event) => {
    beganOutside = isOutside(event)
  }
  // This handler must not return false, which would cancel clicks inside the dialog.
  dialog.onclick = (event) => {
    if (beganOutside && isOutside(event) && event.detail < 2) dialog.close()
  }
  dialog.onclose = () => dialog.remove()
  parent.append(dialog)
  // Otherwise the close button would get the focus.
  dialog.querySelector('input, textarea, select')?.toggleAttribute('autofocus', true)
  dialog.showModal()
  return dialog
}
