// A paginated list with a button that loads more, for entries that have their own buttons.

import { el } from '../shared/dom.js'
import { errorNotice } from './parts.js'
import { say } from './words.js'

/**
 * Loads the page after a cursor, or the first page without one. `next` is `null` at the end.
 * @typedef {(after?: string) => Promise<{ entries: HTMLElement[], next: string | null }>} Load
 */

/** @param {{ label: string, empty: string }} texts */
export function listWithMore({ label, empty }) {
  const list = el('ul', { class: 'entries', ariaLabel: label })
  const emptyNotice = el('p', { class: 'note', role: 'status', hidden: true }, empty)
  const failure = el('div')
  const more = el('button', { class: 'button', type: 'button', hidden: true }, say('show_more'))
  const node = el('div', { class: 'record' }, list, emptyNotice, failure, more)
  /** Counts the requests, so that only the latest one shows its page. */
  let requests = 0

  const showIfEmpty = () => {
    emptyNotice.hidden = list.childElementCount > 0 || !more.hidden
  }

  /** @param {Load} load @param {string} [after] */
  async function add(load, after) {
    const request = ++requests
    try {
      let page = await load(after)
      // A page that passed over deleted entries may be empty.
      while (!page.entries.length && page.next !== null && request === requests) page = await load(page.next)
      if (request !== requests) return
      const { entries, next } = page
      const hadFocus = node.contains(document.activeElement)
      for (const entry of entries) entry.tabIndex = -1
      list.append(...entries)
      failure.replaceChildren()
      more.hidden = next === null
      more.onclick = () => add(load, next ?? undefined)
      showIfEmpty()
      if (hadFocus) focus(entries[0] ?? list.lastElementChild)
    } catch (error) {
      if (request === requests) failure.replaceChildren(errorNotice(error, () => add(load, after)))
    }
  }

  return {
    node,
    /** Clears the list, and shows the first page from `load`. @param {Load} load */
    show(load) {
      list.replaceChildren()
      failure.replaceChildren()
      more.hidden = emptyNotice.hidden = true
      add(load)
    },
    /** Takes an entry out, and moves the focus to its neighbour. @param {HTMLElement} entry */
    remove(entry) {
      const neighbour = entry.nextElementSibling ?? entry.previousElementSibling
      entry.remove()
      showIfEmpty()
      focus(neighbour ?? (more.hidden ? null : more))
    },
  }
}

/** @param {Element | null} target without one, the view's heading */
function focus(target) {
  const found = target ?? document.querySelector('h1')
  if (found instanceof HTMLElement) found.focus()
}
