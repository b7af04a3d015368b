// The keys of a chat with `shortcuts`. They work wherever the focus is in the page, except in a dialog.

import { isComposing } from './dom.js'

/** @typedef {'goTo' | 'browseChannels' | 'nextUnread' | 'previousUnread' | 'markAllRead'} Command */

const isApple = () => /^(Mac|iP)/.test(navigator.platform)

/** Each command's keys, in the notation of `aria-keyshortcuts`. @returns {Record<Command, string>} */
export function shortcuts() {
  const main = isApple() ? 'Meta' : 'Control'
  return {
    goTo: `${main}+K`,
    browseChannels: `${main}+Shift+L`,
    nextUnread: 'Alt+Shift+ArrowDown',
    previousUnread: 'Alt+Shift+ArrowUp',
    markAllRead: 'Shift+Escape',
  }
}

/** A command's keys as a keyboard labels them. @param {Command} command */
export const keysOf = (command) =>
  shortcuts()
    [command].replace('Meta+', '⌘')
    .replace('Control', 'Ctrl')
    .replace('ArrowDown', '↓')
    .replace('Escape', 'Esc')

/** @param {KeyboardEvent} event */
function commandOf({ key = '', code, ctrlKey, metaKey, altKey, shiftKey }) {
  // A layout without Latin letters has them by position.
  const name = /^[a-z]$/i.test(key) ? key.toUpperCase() : key.length === 1 ? code.replace('Key', '') : key
  const held = [ctrlKey && 'Control', metaKey && 'Meta', altKey && 'Alt', shiftKey && 'Shift', name]
  const pressed = held.filter(Boolean).join('+')
  const [command] = Object.entries(shortcuts()).find(([, keys]) => keys === pressed) ?? []
  return /** @type {Command | undefined} */ (command)
}

/** @param {import('./context.js').Context} context @param {(command: Command) => void} run */
export function listenToShortcuts(context, run) {
  /** @param {KeyboardEvent} event */
  const listener = (event) => {
    const command = context.host.attribute('shortcuts') !== null && !isComposing(event) && commandOf(event)
    if (!command || event.composedPath().some((node) => node instanceof HTMLDialogElement)) return
    event.preventDefault()
    event.stopPropagation()
    run(command)
  }
  addEventListener('keydown', listener, true)
  context.onClose(() => removeEventListener('keydown', listener, true))
}
