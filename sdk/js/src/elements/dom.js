// DOM helpers. Strings become text nodes with balanced bidi controls, so user input is never parsed as HTML.
//
//   el('button', { class: 'button', type: 'button', onclick: save, ariaLabel: 'Save' }, icon('check'), 'Save')
//
// Names that an element has as properties are set as such (`onclick`, `value`, `hidden`, `ariaLabel`),
// all others as attributes. `undefined` and `false` leave an attribute out.

import { balance } from './direction.js'

/**
 * @typedef {Node | string | number | false | null | undefined} Child
 * @param {Element} node
 * @param {Record<string, any>} properties
 */
function setProperties(node, properties) {
  for (const [name, value] of Object.entries(properties)) {
    if (name !== 'list' && name !== 'form' && name in node) /** @type {any} */ (node)[name] = value
    else if (value !== undefined && value !== false) node.setAttribute(name, value === true ? '' : value)
  }
}

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, any>} [properties]
 * @param {Child[]} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function el(tag, properties = {}, ...children) {
  const node = document.createElement(tag)
  setProperties(node, properties)
  for (const child of children)
    if (child || child === 0) node.append(typeof child === 'object' ? child : balance(String(child)))
  return node
}

/** Whether the focus is on or in a node, also inside a shadow root or a slot. @param {Element} node */
export const hasFocus = (node) =>
  node.matches(':focus-within') || node.contains(/** @type {Document} */ (node.getRootNode()).activeElement)

/**
 * Call this before rendering. The returned function tells whether the focused element in `node` was removed or hidden
 * since.
 * @param {Element} node
 */
export function watchFocus(node) {
  const root = /** @type {Document} */ (node.getRootNode())
  const had = hasFocus(node)
  return () => had && (!hasFocus(node) || Boolean(root.activeElement?.closest('[hidden]')))
}

/** Whether a node is rendered and not hidden by a style. @param {Element} node */
export const isShown = (node) =>
  node.checkVisibility?.({ visibilityProperty: true, opacityProperty: true }) ??
  node.getClientRects().length > 0

/** Whether the device is mainly used by touch. */
export const isTouch = () => matchMedia('(pointer: coarse)').matches

/**
 * Whether a key event is part of an IME composition. Safari ends the composition first, and then sends key code 229.
 * @param {KeyboardEvent} event
 */
export const isComposing = (event) => event.isComposing || event.keyCode === 229

/** Three moving dots, for somebody who types or thinks. */
export const dots = () => el('span', { class: 'dots', 'aria-hidden': 'true' }, el('i'), el('i'), el('i'))

/** Gives a button without text its name and tooltip. @param {HTMLElement} button @param {string} text */
export function label(button, text) {
  button.ariaLabel = button.title = text
}

const SVG = 'http://www.w3.org/2000/svg'

/** SVG paths on a 20 by 20 grid. */
const ICONS = {
  again: 'M16 10a6 6 0 1 1-1.8-4.3M14.5 2.5V6H11',
  answer: 'M3.5 4.5h13v9H10L6.5 16.5v-3h-3z',
  archive: 'M3 4h14v3.5H3zM4.5 7.5V16h11V7.5M8 10.5h4',
  attach:
    'm15.5 9.5-5.6 5.6a3.5 3.5 0 0 1-5-5l6-6a2.4 2.4 0 0 1 3.4 3.4l-5.9 5.9a1.2 1.2 0 0 1-1.7-1.7l5.2-5.2',
  back: 'M12 4.5 6.5 10l5.5 5.5',
  ban: 'M10 17a7 7 0 1 0 0-14 7 7 0 0 0 0 14zM5 5l10 10',
  check: 'm4.5 10.5 3.5 3.5 7.5-8',
  clock: 'M10 17a7 7 0 1 0 0-14 7 7 0 0 0 0 14zM10 6v4.3l2.7 1.7',
  close: 'm5.5 5.5 9 9m0-9-9 9',
  code: 'm7 5.5-4.5 4.5L7 14.5m6-9 4.5 4.5-4.5 4.5',
  copy: 'M7.5 7.5h8v8h-8zM12.5 7.5v-3h-8v8h3',
  down: 'm5 8 5 5 5-5',
  edit: 'm4.5 15.5.7-3.2 8-8 2.5 2.5-8 8zM11.5 6l2.5 2.5',
  file: 'M5 2.5h6.5L15 6v11.5H5zM11.5 2.5V6H15',
  flag: 'M5 17V3.5h10l-2.5 3.5L15 10.5H5',
  forward: 'M13 4.5 16.5 8 13 11.5M16.5 8h-8a5 5 0 0 0-5 5v2.5',
  group:
    'M7.5 9.5a2.5 2.5 0 1 0 0-5 2.5 2.5 0 0 0 0 5zM2.5 15.5c.4-2.5 2.3-4 5-4s4.6 1.5 5 4M13 9.5a2.3 2.3 0 0 0 0-4.6M14.5 11.9c1.7.4 2.8 1.7 3 3.6',
  hash: 'M8 3.5 6.5 16.5M13.5 3.5 12 16.5M4 7.5h12.5M3.5 12.5H16',
  hide: 'M2.5 10S5 5 10 5s7.5 5 7.5 5-2.5 5-7.5 5-7.5-5-7.5-5zM4 16 16 4',
  info: 'M10 17a7 7 0 1 0 0-14 7 7 0 0 0 0 14zM10 9.5v4M10 6.7h.01',
  language: 'M10 17.5a7.5 7.5 0 1 0 0-15 7.5 7.5 0 0 0 0 15zM2.5 10h15M10 2.5c4 4 4 11 0 15-4-4-4-11 0-15z',
  leave: 'M8.5 4h-4v12h4M8.5 10h8M13.5 7l3 3-3 3',
  link: 'M8.5 11.5l3-3M7 9l-2 2a2.8 2.8 0 0 0 4 4l2-2M13 11l2-2a2.8 2.8 0 0 0-4-4L9 7',
  lock: 'M5 9h10v7.5H5zM7 9V6.5a3 3 0 0 1 6 0V9',
  megaphone: 'M3.5 8v4H7l8.5 4V4L7 8zM7 12l1 4.5',
  microphone: 'M7.5 5a2.5 2.5 0 0 1 5 0v4.5a2.5 2.5 0 0 1-5 0zM4.8 9.5a5.2 5.2 0 0 0 10.4 0M10 14.8v2.7',
  minus: 'M4.5 10h11',
  more: 'M4.2 9.7h.6v.6h-.6zM9.7 9.7h.6v.6h-.6zM15.2 9.7h.6v.6h-.6z',
  next: 'M8 4.5 13.5 10 8 15.5',
  nodes: 'M3.5 4.5h13v4.5h-13zM3.5 11h13v4.5h-13zM6.5 6.75h.01M6.5 13.25h.01',
  phone: 'M6 2.5h8v15H6zM9 15h2',
  pin: 'M7 3.5h6M8 3.5v4.5l-2.5 3h9L12 8V3.5M10 11v5.5',
  plus: 'M10 4.5v11M4.5 10h11',
  search: 'M9 14.5a5.5 5.5 0 1 0 0-11 5.5 5.5 0 0 0 0 11zM13 13l3.5 3.5',
  send: 'M10 16V4.5M5 9l5-5 5 5',
  settings: 'M3.5 6.5h13M3.5 13.5h13M7.5 4v5M12.5 11v5',
  silent: 'M4 14h12l-1.5-2.5V8a4.5 4.5 0 0 0-9 0v3.5zM8.5 16.8h3M3.5 3l13 14',
  smile: 'M10 17a7 7 0 1 0 0-14 7 7 0 0 0 0 14zM7.5 8h.01M12.5 8h.01M7 11.8c1.5 2 4.5 2 6 0',
  stop: 'M5.5 5.5h9v9h-9z',
  thread: 'M4 5h12M7.5 10H16M7.5 15H16M4 8v7',
  undo: 'M7 4.5 3.5 8 7 11.5M3.5 8h8a4 4 0 0 1 0 8H8',
  unread: 'M3 5h14v10H3zM3 5.5l7 5.5 7-5.5',
  warning: 'M10 3.5 17.5 16h-15zM10 8.5v3.5M10 14h.01',
}

/**
 * An SVG icon in the current text colour, hidden from screen readers.
 * @param {keyof typeof ICONS} name
 * @param {number} [size] in pixels
 */
export function icon(name, size = 20) {
  const svg = drawing(ICONS[name], size)
  svg.dataset.icon = name
  return svg
}

/** @param {string} lines @param {number} size @param {string} [box] */
export function drawing(lines, size, box = '0 0 20 20') {
  const svg = document.createElementNS(SVG, 'svg')
  const attributes = {
    viewBox: box,
    width: size,
    height: size,
    fill: 'none',
    stroke: 'currentColor',
    'stroke-width': 1.6,
    'stroke-linecap': 'round',
    'stroke-linejoin': 'round',
    'aria-hidden': 'true',
  }
  for (const [name, value] of Object.entries(attributes)) svg.setAttribute(name, String(value))
  const path = document.createElementNS(SVG, 'path')
  path.setAttribute('d', lines)
  svg.append(path)
  return svg
}
