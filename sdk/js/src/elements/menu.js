// A popup menu, shown beside its button or docked at the bottom of a touch screen, and long-press detection.

import { el, icon, isTouch } from './dom.js'
import { h, render } from './render.js'

/**
 * @typedef {object} Action
 * @property {string} label
 * @property {() => unknown} run
 * @property {Parameters<typeof icon>[0]} [icon]
 * @property {string} [part]
 * @property {boolean} [isDestructive]
 * @typedef {{ text: string, label: string, isOn: boolean, run: () => unknown }} Toggle
 */

const LONG_PRESS_MS = 450
/** How far a finger may move during a long press, and a menu's distance from the window's edge, in pixels. */
const [TOUCH_SLOP, MARGIN] = [10, 8]

/**
 * @param {import('./context.js').Context} context
 * @param {Element} anchor
 * @param {{ title: string, caption?: string, actions: Action[], toggles?: Toggle[] }} menu `caption` names the subject on a touch screen, where the menu may cover it
 */
export function openMenu(context, anchor, { title, caption = title, actions, toggles = [] }) {
  const dialog = el('dialog', { class: isTouch() ? 'menu docked' : 'menu', part: 'menu', ariaLabel: title })
  /** @param {() => unknown} run @param {object} attributes @param {import('./render.js').Content[]} children */
  const item = (run, attributes, ...children) => {
    const onclick = () => {
      dialog.close()
      run()
    }
    return h('button', { type: 'button', onclick, ...attributes }, ...children)
  }
  const choices = toggles.map(({ text, label, isOn, run }) =>
    item(run, { role: 'menuitemcheckbox', 'aria-label': label, 'aria-checked': String(isOn) }, text),
  )
  const entries = actions.map(({ label, run, icon: name = 'next', part = '', isDestructive }) =>
    item(
      run,
      { role: 'menuitem', class: isDestructive && 'danger', part: `menu-item ${part}` },
      icon(name),
      h('span', {}, label),
    ),
  )
  render(dialog, [
    isTouch() && h('p', { class: 'caption', dir: 'auto' }, caption),
    h(
      'div',
      { role: 'menu', 'aria-label': title },
      choices.length && h('div', { class: 'palette', role: 'group' }, ...choices),
      ...entries,
    ),
  ])
  listen(dialog)
  const { left, right, top, bottom } = anchor.getBoundingClientRect()
  context.host.frame.append(dialog)
  dialog.showModal()
  if (isTouch()) return dialog
  const { offsetWidth: width, offsetHeight: height } = dialog
  const clamp = (/** @type {number} */ value, /** @type {number} */ max) =>
    `${Math.max(MARGIN, Math.min(value, max - MARGIN))}px`
  dialog.style.left = clamp(left + right < innerWidth ? left : right - width, innerWidth - width)
  dialog.style.top = clamp(bottom + height < innerHeight ? bottom : top - height, innerHeight - height)
  return dialog
}

/** @param {HTMLDialogElement} dialog */
function listen(dialog) {
  // Lifting the finger that opened it must not press what has appeared under it.
  let isPressed = false
  dialog.onpointerdown = () => (isPressed = true)
  const guard = (/** @type {MouseEvent} */ event) => {
    if (event.detail && !isPressed) event.stopPropagation()
    else if (event.target === dialog) dialog.close()
  }
  dialog.addEventListener('click', guard, true)
  dialog.oncontextmenu = () => false
  dialog.onclose = () => dialog.remove()
  dialog.onkeydown = (event) => {
    const items = [...dialog.querySelectorAll('button')].filter((item) => item.offsetWidth)
    const at = items.indexOf(/** @type {HTMLButtonElement} */ (event.target))
    const right = getComputedStyle(dialog).direction === 'rtl' ? -1 : 1
    const to = {
      ArrowDown: at + 1,
      ArrowUp: at - 1,
      ArrowRight: at + right,
      ArrowLeft: at - right,
      Home: 0,
      End: -1,
    }[event.key]
    if (to === undefined) return
    event.preventDefault()
    items.at(to % items.length)?.focus()
  }
}

/**
 * Calls `listener` on a long press, and sets the class `touch` while the element is used by touch.
 * @param {HTMLElement} element @param {(path: EventTarget[]) => void} listener
 */
export function onLongPress(element, listener) {
  /** @type {{ x: number, y: number, fire: () => void, timer: ReturnType<typeof setTimeout> } | undefined} */
  let press
  const cancel = () => {
    clearTimeout(press?.timer)
    press = undefined
  }
  const trackPointerType = (/** @type {PointerEvent} */ { pointerType }) =>
    element.classList.toggle('touch', pointerType !== 'mouse')
  element.classList.toggle('touch', isTouch())
  element.addEventListener('keyup', () => element.classList.remove('touch'))
  element.addEventListener('pointerdown', (event) => {
    cancel()
    // Links, players and fields have the browser's own menu.
    const isNative = /** @type {Element} */ (event.target).closest('a, audio, video, input, textarea')
    if (!trackPointerType(event) || !event.isPrimary || isNative) return
    const path = event.composedPath()
    const fire = () => {
      cancel()
      listener(path)
    }
    press = { x: event.x, y: event.y, fire, timer: setTimeout(fire, LONG_PRESS_MS) }
  })
  element.addEventListener('pointermove', (event) => {
    trackPointerType(event)
    if (press && Math.hypot(event.x - press.x, event.y - press.y) > TOUCH_SLOP) cancel()
  })
  for (const type of ['pointerup', 'pointercancel']) element.addEventListener(type, cancel)
  // The system may recognize a long press before our timer does.
  element.addEventListener('contextmenu', (event) => {
    if (!press) return
    event.preventDefault()
    press.fire()
  })
}
