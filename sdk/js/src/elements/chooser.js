// A dialog in which the user types, and chooses one of the results. The field and the results share the keyboard.

import { el, isComposing } from './dom.js'

/**
 * @param {import('./context.js').Context} context
 * @param {object} chooser
 * @param {string} chooser.title
 * @param {(text: string) => void} chooser.find called at first, and whenever the text changes
 * @param {() => boolean} chooser.isSettled whether the first result is final, so that Enter may choose it
 * @param {(input: HTMLInputElement, attempt: (action: Promise<unknown>) => void) => import('./render.js').Content[]} chooser.draw
 *   each result is a button with the class `choice`
 */
export function openChooser(context, { title, find, isSettled, draw }) {
  const input = el('input', {
    class: 'field',
    role: 'searchbox',
    autocomplete: 'off',
    autocapitalize: 'none',
    enterKeyHint: 'go',
    dir: 'auto',
  })
  /** Whether Enter was pressed before the results were there. */
  let isChoosing = false
  /** @returns {HTMLElement[]} */
  const choices = () => [...dialog.querySelectorAll('button')].filter((node) => node.matches('.choice'))
  const chooseFirst = () => {
    if (!isChoosing || !isSettled() || !dialog.open) return
    isChoosing = false
    choices()[0]?.click()
  }
  input.oninput = () => {
    isChoosing = false
    find(input.value.trim())
    context.changed()
  }
  find('')
  const dialog = context.liveDialog(title, (attempt) => {
    if (isChoosing) queueMicrotask(chooseFirst)
    return draw(input, attempt)
  })
  dialog.classList.add('chooser')
  dialog.onkeydown = (event) => {
    const { key, target, ctrlKey, metaKey, altKey } = event
    if (isComposing(event) || ctrlKey || metaKey || altKey) return
    const step = { ArrowDown: 1, ArrowUp: -1 }[key]
    if (step) {
      const stops = [input, ...choices()]
      const at = stops.findIndex((stop) => stop === target || stop.nextSibling === target)
      stops.at((at + step) % stops.length)?.focus()
      event.preventDefault()
    } else if (key === 'Enter' && target === input) {
      isChoosing = true
      // Otherwise the key would also act on what gets the focus.
      event.preventDefault()
      chooseFirst()
    } else if (key === 'Backspace' || (key?.length === 1 && key !== ' ')) input.focus()
  }
  input.focus()
  return dialog
}
