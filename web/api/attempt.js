// The API reference's "Try it" form: sends a request to this node, shows the response, and shows the equivalent curl
// command.

import { copyable } from '../console/parts.js'
import { el } from '../shared/dom.js'
import { example } from './example.js'
import { shown } from './json.js'
import { word } from './parts.js'
import { curl, request } from './request.js'
import { say, translate } from './words.js'

/** @typedef {import('./description.js').Operation} Operation */
/** @typedef {import('./description.js').Parameter} Parameter */
/** @typedef {import('./main.js').Context} Context */

const TIMEOUT_MS = 30_000

/** @param {Context} context @param {Operation} operation */
export function attempt(context, operation) {
  const { description, session, typed } = context
  const { method, path, parameters, callers, answers } = operation
  const terminal = el('div', { class: 'terminal' })
  const result = el('div', { class: 'result', 'aria-live': 'polite' })
  const title = word('try', '', 'h2')

  if (answers.some(({ status }) => status === '101')) {
    const address = `${location.protocol.replace('http', 'ws')}//${location.host}${path}`
    const speak = () => terminal.replaceChildren(copyable(`new WebSocket('${address}')`))
    speak()
    return {
      node: el('section', { class: 'try card' }, title, word('websocket', 'hint', 'p'), terminal),
      speak,
    }
  }

  /**
   * The key under which a parameter's input is remembered, so that operations with the same path prefix share it.
   * @param {Parameter} parameter
   */
  const key = ({ in: place, name }) =>
    place === 'path' ? path.slice(0, path.indexOf(`{${name}}`)) : `${operation.id} ${place} ${name}`
  const inputs = parameters.map((parameter) => field(context, parameter, typed.get(key(parameter)) ?? ''))
  const token = el('input', {
    class: 'field',
    type: 'password',
    name: 'token',
    autocomplete: 'off',
    value: typed.get('token') ?? '',
    required: !session,
  })
  const body = el('textarea', { class: 'field code', name: 'body', spellcheck: false })
  const fill = () => {
    const value = operation.body && example(description, operation.body.schema)
    body.value = value === undefined ? '' : JSON.stringify(value, null, 2)
    body.rows = Math.min(16, body.value.split('\n').length + 1)
  }
  fill()

  const wanted = () => request(operation, (one) => inputs[parameters.indexOf(one)].value(), body.value)
  const speak = () =>
    terminal.replaceChildren(copyable(curl(wanted(), location.origin, callers.length > 0), 'curl'))
  const go = el('button', { class: `button ${method === 'DELETE' ? 'destroys' : 'primary'}` }, word('send'))
  const fresh = el('button', { class: 'button small quiet', type: 'button' }, word('fresh'))
  fresh.onclick = () => {
    fill()
    speak()
  }

  const form = el(
    'form',
    {},
    ...inputs.map(({ node }) => node),
    callers.length
      ? el(
          'label',
          { class: 'labelled' },
          word('token'),
          token,
          session
            ? el('span', { class: 'hint' }, word('token_console'), ` ${session.user}`)
            : word('token_hint', 'hint'),
        )
      : null,
    operation.body
      ? el(
          'div',
          { class: 'body' },
          el('label', { for: 'body' }, word('body')),
          fresh,
          Object.assign(body, { id: 'body' }),
        )
      : null,
    go,
  )
  form.oninput = () => {
    for (const [index, parameter] of parameters.entries()) typed.set(key(parameter), inputs[index].value())
    typed.set('token', token.value)
    speak()
  }
  body.onkeydown = (event) => {
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) form.requestSubmit()
  }
  form.onsubmit = async (event) => {
    event.preventDefault()
    go.disabled = true
    const { url, headers, ...rest } = wanted()
    const as = token.value || session?.token
    const authorization = callers.length && as ? { Authorization: `Bearer ${as}` } : undefined
    result.replaceChildren(...(await send(url, { ...rest, headers: { ...headers, ...authorization } })))
    translate(result)
    result.scrollIntoView({ block: 'nearest' })
    go.disabled = false
  }
  speak()
  const node = el(
    'section',
    { class: 'try card' },
    title,
    form,
    result,
    word('in_terminal', '', 'h3'),
    terminal,
    callers.length
      ? el('p', { class: 'hint' }, el('code', {}, '$ROOST_TOKEN'), ' ', word('terminal_token'))
      : null,
  )
  return { node, speak }
}

/** The input field for a parameter. @param {Context} context @param {Parameter} parameter @param {string} before */
function field({ description }, { name, schema, required }, before) {
  const it = description.follow(schema)
  if (it.type === 'boolean' && !required) {
    const box = el('input', {
      type: 'checkbox',
      role: 'switch',
      class: 'switch',
      name,
      checked: before === 'true',
    })
    return {
      node: el('label', { class: 'yes' }, box, el('code', { class: 'code' }, name)),
      value: () => (box.checked === (it.default ?? false) ? '' : String(box.checked)),
    }
  }
  const preset = it.default === undefined ? '' : String(it.default)
  const input = it.enum
    ? el(
        'select',
        { class: 'field', name },
        ...['', ...it.enum].map((value) => el('option', { value }, value || preset)),
      )
    : el('input', {
        class: 'field',
        name,
        required,
        placeholder: preset,
        inputMode: it.type === 'integer' ? 'numeric' : 'text',
        autocomplete: 'off',
        spellcheck: false,
      })
  input.value = before
  return {
    node: el('label', { class: 'labelled' }, el('code', { class: 'code' }, name), input),
    value: () => input.value,
  }
}

/**
 * Sends the request, and renders its response and duration.
 * @param {string} url @param {RequestInit} options @returns {Promise<Node[]>}
 */
async function send(url, options) {
  const began = performance.now()
  try {
    const response = await fetch(url, {
      ...options,
      signal: AbortSignal.timeout(TIMEOUT_MS),
      cache: 'no-store',
    })
    const text = await response.text()
    const took = Math.max(1, Math.round(performance.now() - began))
    const isJson = /\bjson\b/.test(response.headers.get('Content-Type') ?? '')
    return [
      el(
        'p',
        { class: 'outcome numbers' },
        el(
          'span',
          { class: `badge ${response.ok ? 'good' : 'bad'}` },
          `${response.status} ${response.statusText}`,
        ),
        el('span', { class: 'hint' }, `${took} ms`),
      ),
      text ? shown(text, isJson) : word('empty', 'hint', 'p'),
    ]
  } catch (error) {
    const late = error instanceof DOMException && error.name === 'TimeoutError'
    return [el('p', { class: 'note bad' }, say(late ? 'slow' : 'no_answer'))]
  }
}
