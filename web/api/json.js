// Pretty-prints JSON with syntax highlighting.

import { el } from '../shared/dom.js'
import { tokenizeJson } from './json-pieces.js'

/** Longer bodies are not highlighted, which would be too slow. */
const MAX_HIGHLIGHTED_LENGTH = 200_000

/** Renders a body, pretty-printed if it is JSON. @param {string} body @param {boolean} isJson */
export function renderBody(body, isJson) {
  const node = el('pre', { class: 'code', tabIndex: 0 })
  const parts = isJson ? tokenizeJson(body) : []
  if (parts.length && body.length < MAX_HIGHLIGHTED_LENGTH)
    node.append(...parts.map(({ text, kind }) => (kind ? el('span', { class: `json-${kind}` }, text) : text)))
  else node.textContent = parts.length ? parts.map(({ text }) => text).join('') : body
  return node
}
