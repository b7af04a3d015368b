// Dialogs: the browser's own, so focus stays inside, Escape closes, and focus goes back to where it was.
//
//   const sheet = openDialog('New group', el('form', …), { close: 'Close', wide: true })
//   sheet.close()
//
// It is gone from the page once it is closed. A click beside it closes it too.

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
  // Neither its own padding nor a selection that is dragged beyond its edge closes it.
  const isOutside = (/** @type {MouseEvent} */ { target, x, y }) => {
    const { left, right, top, bottom } = dialog.getBoundingClientRect()
    return target === dialog && (x < left || x > right || y < top || y > bottom)
  }
  let beganOutside = false
  dialog.onpointerdown = (event) => {
    beganOutside = isOutside(event)
  }
  // A handler that returns false would keep clicks from what is inside.
  dialog.onclick = (event) => {
    if (beganOutside && isOutside(event) && event.detail < 2) dialog.close()
  }
  dialog.onclose = () => dialog.remove()
  parent.append(dialog)
  // Else the button that closes it has the focus.
  dialog.querySelector('input, textarea, select')?.toggleAttribute('autofocus', true)
  dialog.showModal()
  return dialog
}
