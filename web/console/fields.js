// Labelled form fields, and the box that shows a new secret.

import { el } from '../shared/dom.js'
import { copyable } from './parts.js'
import { say } from './words.js'

/** @param {Record<string, unknown>} properties */
export const input = (properties) =>
  el('input', { class: 'field', autocomplete: 'off', spellcheck: false, ...properties })

/** @param {string} label @param {HTMLElement} field */
export const labelled = (label, field) => el('label', { class: 'labelled' }, label, field)

/**
 * A group of checkboxes, or of radio buttons of which one must be chosen.
 * @param {string} legend
 * @param {'checkbox' | 'radio'} type
 * @param {[value: string, label: string][]} options
 */
export function choices(legend, type, options) {
  const boxes = options.map(([value]) =>
    el('input', { type, name: legend, value, required: type === 'radio' }),
  )
  const labels = options.map(([, label], index) => el('label', {}, boxes[index], label))
  return {
    node: el('fieldset', { class: 'choices' }, el('legend', {}, legend), ...labels),
    chosen: () => boxes.filter((box) => box.checked).map((box) => box.value),
    /** @param {string[]} values */
    choose(values) {
      for (const box of boxes) box.checked = values.includes(box.value)
    },
  }
}

/**
 * Shows a secret until it is dismissed or the view is left. The page keeps no other copy.
 * @param {HTMLElement} container
 * @param {string} title
 * @param {string} secret
 */
export function showSecret(container, title, secret) {
  const heading = el('h2', { tabIndex: -1 }, title)
  const done = el('button', { class: 'button', type: 'button' }, say('secret_saved'))
  const box = el(
    'section',
    { class: 'card stack secret', ariaLabel: title },
    heading,
    el('p', {}, say('secret_says')),
    copyable(secret, title),
    done,
  )
  done.onclick = () => {
    box.remove()
    document.querySelector('h1')?.focus()
  }
  container.append(box)
  heading.focus()
}
