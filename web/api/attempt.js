// The API reference's "Try it" form: sends a request to this node, shows the response, and shows the equivalent curl
// command.

import { copyable } from '../console/parts.js'
import { el } from '../shared/dom.js'
import { example } from './example.js'
import { renderBody } from './json.js'
import { translated } from './parts.js'
import { curl, request } from './request.js'
import { say, translate } from './words.js'

/** @typedef {import('./description.js').Operation} Operation */
/** @typedef {import('./description.js').Parameter} Parameter */
/** @typedef {import('./main.js').Context} Context */

const TIMEOUT_MS = 30_000

/** @param {Context} context @param {Operation} operation */
export function tryItForm(context, operation) {
  const { description, session, savedInputs } = context
  const { method, path, parameters, callers, answers } = operation
  const terminal = el('div', { class: 'terminal' })
  const result = el('div', { class: 'result', 'aria-live': 'polite' })
  const title = translated('try', '', 'h2')

  if (answers.some(({ status }) => status === '101')) {
    const address = `${location.protocol.replace('http', 'ws')}//${location.host}${path}`
    const updateTexts = () => terminal.replaceChildren(copyable(`new WebSocket('${address}')`))
    updateTexts()
    return {
      node: el('section', { class: 'try card' }, title, translated('websocket', 'hint', 'p'), terminal),
      updateTexts,
    }
  }

  /**
   * The key under which a parameter's input is remembered, so that operations with the same path prefix share it.
   * @param {Parameter} parameter
   */
  const key = ({ in: paramIn, name }) =>
    paramIn === 'path' ? path.slice(0, path.indexOf(`{${name}}`)) : `${operation.id} ${paramIn} ${name}`
  const inputs = parameters.map((parameter) =>
    field(context, parameter, savedInputs.get(key(parameter)) ?? ''),
  )
  const token = el('input', {
    class: 'field',
    type: 'password',
    name: 'token',
    autocomplete: 'off',
    value: savedInputs.get('token') ?? '',
    required: !session,
  })
  const body = el('textarea', { class: 'field code', name: 'body', spellcheck: false })
  const fillExample = () => {
    const value = operation.body && example(description, operation.body.schema)
    body.value = value === undefined ? '' : JSON.stringify(value, null, 2)
    body.rows = Math.min(16, body.value.split('\n').length + 1)
  }
  fillExample()

  const buildRequest = () =>
    request(operation, (parameter) => inputs[parameters.indexOf(parameter)].value(), body.value)
  const updateTexts = () =>
    terminal.replaceChildren(copyable(curl(buildRequest(), location.origin, callers.length > 0), 'curl'))
  const submit = el(
    'button',
    { class: `button ${method === 'DELETE' ? 'destroys' : 'primary'}` },
    translated('send'),
  )
  const resetButton = el('button', { class: 'button small quiet', type: 'button' }, translated('fresh'))
  resetButton.onclick = () => {
    fillExample()
    updateTexts()
  }

  const form = el(
    'form',
    {},
    ...inputs.map(({ node }) => node),
    callers.length
      ? el(
          'label',
          { class: 'labelled' },
          translated('token'),
          token,
          session
            ? el('span', { class: 'hint' }, translated('token_console'), ` ${session.user}`)
            : translated('token_hint', 'hint'),
        )
      : null,
    operation.body
      ? el(
          'div',
          { class: 'body' },
          el('label', { for: 'body' }, translated('body')),
          resetButton,
          Object.assign(body, { id: 'body' }),
        )
      : null,
    submit,
  )
  form.oninput = () => {
    for (const [index, parameter] of parameters.entries())
      savedInputs.set(key(parameter), inputs[index].value())
    savedInputs.set('token', token.value)
    updateTexts()
  }
  body.onkeydown = (event) => {
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) form.requestSubmit()
  }
  form.onsubmit = async (event) => {
    event.preventDefault()
    submit.disabled = true
    const { url, headers, ...rest } = buildRequest()
    const bearer = token.value || session?.token
    const authorization = callers.length && bearer ? { Authorization: `Bearer ${bearer}` } : undefined
    result.replaceChildren(...(await send(url, { ...rest, headers: { ...headers, ...authorization } })))
    translate(result)
    result.scrollIntoView({ block: 'nearest' })
    submit.disabled = false
  }
  updateTexts()
  const node = el(
    'section',
    { class: 'try card' },
    title,
    form,
    result,
    translated('in_terminal', '', 'h3'),
    terminal,
    callers.length
      ? el('p', { class: 'hint' }, el('code', {}, '$ROOST_TOKEN'), ' ', translated('terminal_token'))
      : null,
  )
  return { node, updateTexts }
}

/** The input field for a parameter. @param {Context} context @param {Parameter} parameter @param {string} initialValue */
function field({ description }, { name, schema, required }, initialValue) {
  const resolved = description.resolve(schema)
  if (resolved.type === 'boolean' && !required) {
    const box = el('input', {
      type: 'checkbox',
      role: 'switch',
      class: 'switch',
      name,
      checked: initialValue === 'true',
    })
    return {
      node: el('label', { class: 'yes' }, box, el('code', { class: 'code' }, name)),
      value: () => (box.checked === (resolved.default ?? false) ? '' : String(box.checked)),
    }
  }
  const defaultValue = resolved.default === undefined ? '' : String(resolved.default)
  const input = resolved.enum
    ? el(
        'select',
        { class: 'field', name },
        ...['', ...resolved.enum].map((value) => el('option', { value }, value || defaultValue)),
      )
    : el('input', {
        class: 'field',
        name,
        required,
        placeholder: defaultValue,
        inputMode: resolved.type === 'integer' ? 'numeric' : 'text',
        autocomplete: 'off',
        spellcheck: false,
      })
  input.value = initialValue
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
  const startedAt = performance.now()
  try {
    const response = await fetch(url, {
      ...options,
      signal: AbortSignal.timeout(TIMEOUT_MS),
      cache: 'no-store',
    })
    const text = await response.text()
    const elapsedMs = Math.max(1, Math.round(performance.now() - startedAt))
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
        el('span', { class: 'hint' }, `${elapsedMs} ms`),
      ),
      text ? renderBody(text, isJson) : translated('empty', 'hint', 'p'),
    ]
  } catch (error) {
    const timedOut = error instanceof DOMException && error.name === 'TimeoutError'
    return [el('p', { class: 'note bad' }, say(timedOut ? 'slow' : 'no_answer'))]
  }
}
