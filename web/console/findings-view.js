// Renders the cluster's problems (findings.js), each with an explanation and a remedy. The worst and all urgent ones
// start expanded.

import { isolate } from '/sdk/elements/direction.js'
import { el } from '../shared/dom.js'
import { tag } from '../shared/language.js'
import { copyable } from './parts.js'
import { count, duration, say, size } from './words.js'
import { FINDINGS } from './words-findings.js'

/** @typedef {import('./findings.js').Finding} Finding */

export class Findings {
  node = el('section', { class: 'findings', hidden: true, ariaLabel: say('todo') })
  /**
   * The rendered findings by kind and subject, so that an update keeps them expanded and in place.
   * @type {Map<string, { node: HTMLDetailsElement, json: string }>}
   */
  #shown = new Map()

  /** @param {Finding[]} found the worst first */
  show(found) {
    const subjects = found.map(
      ({ kind, values }) =>
        `${kind} ${values.code ?? ''} ${values.name ?? ''} ${values.webhook ?? values.node ?? ''}`,
    )
    // Number duplicate keys, since one push sender may fail in several ways.
    const keys = subjects.map(
      (subject, index) => `${subject} ${subjects.slice(0, index).filter((it) => it === subject).length}`,
    )
    for (const [key, { node }] of this.#shown)
      if (!keys.includes(key)) {
        node.remove()
        this.#shown.delete(key)
      }
    for (const [index, finding] of found.entries()) {
      const json = JSON.stringify(finding)
      const old = this.#shown.get(keys[index])
      if (old?.json === json && this.node.children[index] === old.node) continue
      const open = finding.level === 'bad' || (!index && finding.level === 'warn')
      const node = old?.json === json ? old.node : draw(finding, old ? old.node.open : open)
      if (old && old.node !== node) old.node.replaceWith(node)
      if (this.node.children[index] !== node) this.node.insertBefore(node, this.node.children[index] ?? null)
      this.#shown.set(keys[index], { node, json })
    }
    this.node.hidden = !found.length
  }
}

const language = () => (tag() === 'en' ? 'en' : 'zh')

/** @param {Finding} finding @param {boolean} open */
function draw({ kind, level, values }, open) {
  const { title, means, todo } = FINDINGS[kind][language()]
  const steps = todo.map((line) => {
    const text = interpolate(line, values)
    return text.startsWith('$ ') ? copyable(text.slice(2)) : el('p', {}, ...withCodeSpans(text))
  })
  return el(
    'details',
    { class: `finding ${level}`, open },
    el(
      'summary',
      {},
      el('span', { class: `dot ${level === 'info' ? '' : level}` }),
      el('h2', {}, interpolate(title, values)),
    ),
    el(
      'div',
      { class: 'means' },
      el('p', {}, ...withCodeSpans(interpolate(means, values))),
      el('h3', {}, say('todo')),
      ...steps,
    ),
  )
}

/** @param {string} text @param {Finding['values']} values */
const interpolate = (text, values) =>
  text.replace(/\{(\w+)\}/g, (_, name) => {
    // A command is copied, so it gets no invisible characters.
    const shown = text.startsWith('$ ') ? String : isolate
    if (name === 'duration') return duration(Number(values.seconds))
    if (name === 'free') return size(Number(values.free_bytes))
    const value = values[name]
    return typeof value === 'number' && name !== 'node' ? count(value) : shown(String(value))
  })

/** Renders text between backquotes as code. @param {string} text */
const withCodeSpans = (text) =>
  text.split('`').map((part, index) => (index % 2 ? el('code', { class: 'code' }, part) : part))
