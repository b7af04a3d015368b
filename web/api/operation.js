// An operation's page in the API reference: its description, authorization, parameters, responses and "Try it" form.

import { el, icon } from '../shared/dom.js'
import { tryItForm } from './attempt.js'
import { example } from './example.js'
import { fields, row } from './fields.js'
import { renderBody } from './json.js'
import { badge, prose, route, translated } from './parts.js'

/** @typedef {import('./description.js').Operation} Operation */
/** @typedef {import('./main.js').Context} Context */

/** @param {Context} context @param {Operation} operation @returns {import('./main.js').View} */
export function operationView(context, operation) {
  const { description: api } = context
  const { method, path, summary, description, deprecated, parameters, body, answers, callers } = operation
  const tryIt = tryItForm(context, operation)
  const successes = answers.filter(({ status }) => status < '3')
  // Prefer 201: where both exist, 200 means that there was nothing left to do.
  const mainResponse = successes.find(({ status }) => status === '201') ?? successes[0]
  const jump = el('button', { class: 'button small', type: 'button' }, translated('try'))
  jump.onclick = () => {
    tryIt.node.scrollIntoView()
    const first = /** @type {HTMLElement | null} */ (tryIt.node.querySelector('input, textarea, button'))
    first?.focus({ preventScroll: true })
  }
  const article = el(
    'article',
    {},
    el('a', { class: 'back', href: '#' }, icon('back', 18), translated('all')),
    el('h1', { tabIndex: -1 }, prose(summary)),
    el(
      'p',
      { class: 'address' },
      badge(method),
      route(path),
      deprecated ? translated('deprecated', 'badge warn') : null,
      jump,
    ),
    description ? el('p', {}, prose(description)) : null,
    translated('callers', '', 'h2'),
    callers.length
      ? el('ul', { class: 'callers' }, ...callers.map((text) => el('li', {}, prose(text))))
      : translated('anybody', '', 'p'),
    ...(parameters.length
      ? [
          translated('parameters', '', 'h2'),
          el('ul', { class: 'fields' }, ...parameters.map((one) => row(api, { ...one, place: one.in }))),
        ]
      : []),
    ...(body
      ? [
          translated('body', '', 'h2'),
          body.description ? el('p', {}, prose(body.description)) : null,
          fields(api, body.schema),
        ]
      : []),
    translated('answers', '', 'h2'),
    el('div', { class: 'answers' }, ...answers.map((one) => answer(context, one, one === mainResponse))),
  )
  return {
    node: el('div', { class: 'operation' }, sidebar(context, operation), article, tryIt.node),
    title: operation.id,
    updateTexts: tryIt.updateTexts,
  }
}

/** The sidebar that links to all operations. @param {Context} context @param {Operation} current */
function sidebar({ description }, current) {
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

/** @param {Context} context @param {import('./description.js').ApiResponse} answer @param {boolean} open */
function answer({ description: api }, { status, description, content }, open) {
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
      const value = isJson && example(api, schema)
      node.append(
        isJson ? fields(api, schema, true) : el('p', { class: 'hint code' }, type),
        value && Object.keys(value).length ? renderBody(JSON.stringify(value), true) : '',
      )
    }
  }
  if (open) draw()
  node.ontoggle = draw
  return node
}
