// The demo's "How this page works" panel: lists the SDK calls of lines.js, and highlights each when it runs.

import { el, glow } from '../shared/dom.js'
import { onSdkCall, SDK_CALLS } from './lines.js'

/** @param {HTMLElement} container */
export function showSdkCalls(container) {
  /** @type {Map<string, { node: HTMLElement, count: HTMLElement, runs: number }>} */
  const lines = new Map()
  for (const [name, code] of Object.entries(SDK_CALLS)) {
    const count = el('span', { class: 'runs numbers' })
    const node = el('li', {}, el('code', { class: 'code' }, ...highlight(code)), count)
    lines.set(name, { node, count, runs: 0 })
    container.append(node)
  }
  const colour = 'color-mix(in srgb, var(--bo) 55%, transparent)'
  onSdkCall((name) => {
    const line = lines.get(name)
    if (!line) return
    line.runs += 1
    line.count.textContent = String(line.runs)
    glow(line.node, colour)
  })
}

/** Highlights the SDK's class and method names. @param {string} code */
const highlight = (code) =>
  code.split(/(\bRoost\b|\.\w+(?=\())/).map((part, index) => (index % 2 ? el('b', {}, part) : part))
