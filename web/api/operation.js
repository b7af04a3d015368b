// An operation's page in the API reference: its description, authorization, parameters, responses and "Try it" form.

import { el, icon } from '../shared/dom.js'
import { attempt } from './attempt.js'
import { example } from './example.js'
import { fields, row } from './fields.js'
import { shown } from './json.js'
import { badge, prose, route, word } from './parts.js'

/** @typedef {import('./description.js').Operation} Operation */
/** @typedef {import('./main.js').Context} Context */

/** @param {Context} context @param {Operation} operation @returns {import('./main.js').View} */
export function operationView(context, operation) {
  const { description: from } = context
  const { method, path, summary, description, deprecated, parameters, body, answers, callers } = operation
  const trial = attempt(context, operation)
  const good = answers.filter(({ status }) => status < '3')
  // Prefer 201: where both exist, 200 means that there was nothing left to do.
  const usual = good.find(({ status }) => status === '201') ?? good[0]
  const jump = el('button', { class: 'button small', type: 'button' }, word('try'))
  jump.onclick = () => {
    trial.node.scrollIntoView()
    const first = /** @type {HTMLElement | null} */ (trial.node.querySelector('input, textarea, button'))
    first?.focus({ preventScroll: true })
  }
  const article = el(
    'article',
    {},
    el('a', { class: 'back', href: '#' }, icon('back', 18), word('all')),
    el('h1', { tabIndex: -1 }, prose(summary)),
    el(
      'p',
      { class: 'address' },
      badge(method),
      route(path),
      deprecated ? word('deprecated', 'badge warn') : null,
      jump,
    ),
    description ? el('p', {}, prose(description)) : null,
    word('callers', '', 'h2'),
    callers.length
      ? el('ul', { class: 'callers' }, ...callers.map((text) => el('li', {}, prose(text))))
      : word('anybody', '', 'p'),
    ...(parameters.length
      ? [
          word('parameters', '', 'h2'),
          el('ul', { class: 'fields' }, ...parameters.map((one) => row(from, { ...one, place: one.in }))),
        ]
      : []),
    ...(body
      ? [
          word('body', '', 'h2'),
          body.description ? el('p', {}, prose(body.description)) : null,
          fields(from, body.schema),
        ]
      : []),
    word('answers', '', 'h2'),
    el('div', { class: 'answers' }, ...answers.map((one) => answer(context, one, one === usual))),
  )
  return {
    node: el('div', { class: 'operation' }, index(context, operation), article, trial.node),
    title: operation.id,
    speak: trial.speak,
  }
}

/** The sidebar that links to all operations. @param {Context} context @param {Operation} current */
function index({ description }, current) {
  const node = el(
    'nav',
    { class: 'index', 'data-label': 'operations' },
    ...description.groups.map(({ name, operations }) =>
      el(
        'section',
        {},
        el('h2', {}, name),
        ...operations.map((one) =>
          el(
            'a',
            { href: `#${one.id}`, 'aria-current': one === current && 'page', title: one.summary },
            badge(one.method),
            el('span', {}, one.id),
          ),
        ),
      ),
    ),
  )
  return node
}

/** @param {Context} context @param {import('./description.js').Answer} answer @param {boolean} open */
function answer({ description: from }, { status, description, content }, open) {
  const summary = [
    el('span', { class: `badge ${status < '4' ? 'good' : 'bad'}` }, status),
    el('span', {}, prose(description)),
  ]
  if (!content.length) return el('div', { class: 'answer' }, ...summary)
  const node = el('details', { class: 'answer', open }, el('summary', {}, ...summary))
  const draw = () => {
    if (node.children.length > 1) return
    for (const { type, schema } of content) {
      const isJson = /\bjson\b/.test(type)
      const value = isJson && example(from, schema)
      node.append(
        isJson ? fields(from, schema, true) : el('p', { class: 'hint code' }, type),
        value && Object.keys(value).length ? shown(JSON.stringify(value), true) : '',
      )
    }
  }
  if (open) draw()
  node.ontoggle = draw
  return node
}
