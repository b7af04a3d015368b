// Renders a schema's fields as rows, with nested fields that expand on demand.

import { el } from '../shared/dom.js'
import { prose, word } from './parts.js'
import { choices, inside, limits, notation } from './schema.js'
import { translate } from './words.js'

/** @typedef {import('./description.js').Description} Description */
/** @typedef {import('./description.js').Schema} Schema */

/** @param {Description} from @param {Schema} schema @param {boolean} [given] whether the schema describes a response */
export function fields(from, schema, given = false) {
  const rows = inside(from, schema).map((field) => row(from, field, given))
  const either = choices(from.follow(schema)).flatMap((names, index) => [
    index ? word('or') : word('one_of'),
    el('code', { class: 'code' }, names.join(' + ')),
  ])
  return el(
    'div',
    {},
    rows.length ? el('ul', { class: 'fields' }, ...rows) : null,
    either.length ? el('p', { class: 'hint either' }, ...either) : null,
  )
}

/**
 * The row of a parameter or field. Requests mark the required fields, and responses the optional ones.
 * @param {Description} from
 * @param {{ name: string, schema: Schema, required: boolean, description?: string, place?: string }} field
 * @param {boolean} [given]
 */
export function row(from, { name, schema, required, description, place }, given = false) {
  const it = from.follow(schema)
  const about = description || it.description || ''
  // Omit a length limit that the description states, since the description has the right unit.
  const known = limits(it).filter(
    ({ word }) => word !== 'characters' || !about.includes(String(it.maxLength)),
  )
  return el(
    'li',
    {},
    el(
      'div',
      { class: 'field-head' },
      name ? el('code', { class: 'code name' }, name) : null,
      el('code', { class: 'code type' }, notation(from, schema)),
      place && place !== 'path' ? el('span', { class: 'hint' }, place) : null,
      required && !given ? word('required', 'required') : null,
      !required && given && name && name !== '[key]' ? word('optional', 'optional') : null,
      ...known.map((limit) =>
        el(
          'span',
          { class: 'hint limit' },
          limit.word === 'preset' ? word('preset') : null,
          el('code', { class: 'code' }, limit.text),
          limit.word && limit.word !== 'preset' ? word(limit.word) : null,
        ),
      ),
    ),
    about ? el('p', {}, prose(about)) : null,
    inside(from, schema).length ? more(from, schema, given) : null,
  )
}

/**
 * An expander for nested fields. It renders lazily, since a schema may be recursive.
 * @param {Description} from @param {Schema} schema @param {boolean} given
 */
function more(from, schema, given) {
  const node = el('details', {}, el('summary', {}, word('fields')))
  node.ontoggle = () => {
    if (node.children.length > 1) return
    const all = fields(from, schema, given)
    node.append(all)
    translate(all)
  }
  return node
}
