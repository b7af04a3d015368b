// Outlets are slots for the content of the host page's custom renderers. That content stays in the light DOM, so the
// page's styles and events apply to it.

import { el } from './dom.js'

/**
 * @typedef {object} Outlet
 * @property {HTMLSlotElement} slot
 * @property {HTMLElement[]} holders children of the elements; the last one has the content
 * @property {AbortController} aborter
 * @property {unknown} [renderer]
 * @property {string} [state]
 */

let count = 0

/** Calls a callback of the host page. An exception is reported and not propagated. @template T @param {() => T} call */
export function callHostPage(call) {
  try {
    return call()
  } catch (error) {
    reportError(error)
    return undefined
  }
}

export class Outlets {
  /** @type {Map<unknown, Outlet>} */
  #outlets = new Map()
  #isSweeping = false
  #host

  /** @param {import('./host.js').Host} host */
  constructor(host) {
    this.#host = host
  }

  /**
   * Returns the slot with the renderer's content for the key `slotKey`, or `undefined` if there is no such content.
   * @template Subject
   * @param {unknown} slotKey
   * @param {import('./extensions.js').Renderer<Subject> | undefined} renderer
   * @param {Subject} subject
   * @param {unknown} [dependencies] the renderer is called again when these change
   */
  draw(slotKey, renderer, subject, dependencies = subject) {
    this.sweep()
    if (!renderer) return undefined
    const state = JSON.stringify(dependencies)
    let outlet = this.#outlets.get(slotKey)
    if (outlet?.renderer === renderer && outlet.state === state) return outlet.slot
    const aborter = outlet?.aborter ?? new AbortController()
    const previous = outlet?.holders.at(-1)?.firstChild ?? undefined
    const content = callHostPage(() => renderer(subject, { previous, signal: aborter.signal }))
    if (!content) return undefined
    outlet ??= this.#create(aborter)
    this.#outlets.set(slotKey, Object.assign(outlet, { renderer, state }))
    if (content !== previous) outlet.holders.at(-1)?.replaceChildren(content)
    return outlet.slot
  }

  /** Schedules the removal of content whose slot is no longer rendered. */
  sweep() {
    if (this.#isSweeping || !this.#outlets.size) return
    this.#isSweeping = true
    queueMicrotask(() => {
      this.#isSweeping = false
      for (const [slotKey, { slot, holders, aborter }] of this.#outlets) {
        if (this.#host.frame.contains(slot)) continue
        this.#outlets.delete(slotKey)
        for (const holder of holders) holder.remove()
        aborter.abort()
      }
    })
  }

  /** @param {AbortController} aborter @returns {Outlet} */
  #create(aborter) {
    const name = `roost-${++count}`
    const { element, partner } = this.#host
    const holder = el('div', { slot: name })
    // The built-in list is inside its chat's shadow root, so its slot is passed on.
    const holders =
      partner?.element.shadowRoot === element.getRootNode()
        ? [element.appendChild(el('slot', { name, slot: name })), partner.element.appendChild(holder)]
        : [element.appendChild(holder)]
    return { slot: el('slot', { name, class: 'outlet' }), holders, aborter }
  }
}
