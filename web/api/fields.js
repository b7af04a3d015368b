// Renders a schema's fields as rows, with nested fields that expand on demand.

import { el } from '../shared/dom.js'
import { prose, translated } from './parts.js'
import { choices, limits, nestedEntries, notation } from './schema.js'
import { translate } from './words.js'

/** @typedef {import('./description.js').Description} Description */
/** @typedef {import('./description.js').Schema} Schema */

/** @param {Description} api @param {Schema} schema @param {boolean} [isResponse] whether the schema describes a response */
export function fields(api, schema, isResponse = false) {
  const rows = nestedEntries(api, schema).map((field) => row(api, field, isResponse))
  const alternatives = choices(api.resolve(schema)).flatMap((names, index) => [
    index ? translated('or') : translated('one_of'),
    el('code', { class: 'code' }, names.join(' + ')),
  ])
  return el(
    'div',
    {},
    rows.length ? el('ul', { class: 'fields' }, ...rows) : null,
    alternatives.length ? el('p', { class: 'hint either' }, ...alternatives) : null,
  )
}

/**
 * The row of a parameter or field. Requests mark the required fields, and responses the optional ones.
 * @param {Description} api
 * @param {{ name: string, schema: Schema, required: boolean, description?: string, place?: string }} field
 * @param {boolean} [isResponse]
 */
export function row(api, { name, schema, required, description, place }, isResponse = false) {
  const resolved = api.resolve(schema)
  const helpText = description || resolved.description || ''
  // Omit a length limit that the description states, since the description has the right unit.
  const constraints = limits(resolved).filter(
    ({ word }) => word !== 'characters' || !helpText.includes(String(resolved.maxLength)),
  )
  return el(
    'li',
    {},
    el(
      'div',
      { class: 'field-head' },
      name ? el('code', { class: 'code name' }, name) : null,
      el('code', { class: 'code type' }, notation(api, schema)),
      place && place !== 'path' ? el('span', { class: 'hint' }, place) : null,
      required && !isResponse ? translated('required', 'required') : null,
      !required && isResponse && name && name !== '[key]' ? translated('optional', 'optional') : null,
      ...constraints.map((limit) =>
        el(
          'span',
          { class: 'hint limit' },
          limit.word === 'preset' ? translated('preset') : null,
          el('code', { class: 'code' }, limit.text),
          limit.word && limit.word !== 'preset' ? translated(limit.word) : null,
        ),
      ),
    ),
    helpText ? el('p', {}, prose(helpText)) : null,
    nestedEntries(api, schema).length ? nestedFields(api, schema, isResponse) : null,
  )
}

/**
 * An expander for nested fields. It renders lazily, since a schema may be recursive.
 * @param {Description} api @param {Schema} schema @param {boolean} isResponse
 */
function nestedFields(api, schema, isResponse) {
  const node = el('details', {}, el('summary', {}, translated('fields')))
  node.ontoggle = () => {
    if (node.children.length > 1) return
    const all = fields(api, schema, isResponse)
    node.append(all)
    translate(all)
  }
  return node
}
