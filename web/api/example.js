// Generates example values from JSON schemas, such as a request body that is ready to send.
//
// An example in the schema wins. Otherwise a field's name counts before its type: `user` gets a user ID, and `at_ms` a
// timestamp.

import { choices, variants } from './schema.js'

/** @typedef {import('./description.js').Schema} Schema */
/** @typedef {import('./description.js').Description} Description */

/** @type {Record<string, unknown>} */
const BY_NAME = {
  body: 'Hello',
  body_base64: 'SGVsbG8=',
  client_addr: 'node-1:7070',
  content_type: 'text/plain',
  conversation: 'g-0-1',
  device: 'phone',
  kind: 'group',
  members: 'bob',
  name: 'Lunch',
  nodes: 'node-1:7070',
  owner: 'alice',
  peer_addr: 'node-4:7071',
  sender: 'alice',
  user: 'alice',
  with: 'bob',
}

/** @type {Record<string, string>} */
const BY_FORMAT = {
  date: '2026-01-31',
  'date-time': '2026-01-31T12:00:00Z',
  uri: 'https://example.org/',
  uuid: '5f0c8f3e-8a53-4a2e-9f0c-3a1d2b4c5d6e',
}

const MOMENT = 1_760_000_000_000
const DAY = 86_400_000

/**
 * @param {Description} from @param {Schema | boolean | undefined} schema
 * @param {string} [name] of the field that it is for
 * @param {string[]} [around] the names of the schemas that this one is in
 * @returns {unknown} undefined where the schema would recurse forever
 */
export function example(from, schema, name = '', around = []) {
  const it = from.follow(schema)
  for (const key of ['example', 'const']) if (key in it) return it[key]
  if (it.examples?.length) return it.examples[0]
  if (it.enum) return it.enum.includes(BY_NAME[name]) ? BY_NAME[name] : it.enum[0]
  if (around.includes(it.$name)) return undefined
  const within = it.$name ? [...around, it.$name] : around
  const [first] = variants(it)
  if (first && !it.properties) return example(from, first, name, within)
  const types = [it.type ?? (it.properties ? 'object' : it.items ? 'array' : 'string')].flat()
  // Nullable strings are usually null.
  if (types.includes('null') && types.includes('string') && !(name in BY_NAME)) return null
  const [type] = types
  if (type === 'object') return object(from, it, within)
  if (type === 'array') {
    const item = example(from, it.items, name, within)
    return item === undefined ? [] : [item]
  }
  if (it.default !== undefined) return it.default
  if (type === 'boolean') return false
  if (type === 'null') return null
  return type === 'string' ? text(it, name) : number(it, name)
}

/** @param {Description} from @param {Schema} it @param {string[]} within */
function object(from, it, within) {
  const { properties = {}, required = [], additionalProperties: others } = it
  const [chosen, ...instead] = choices(it)
  const left = instead.flat().filter((name) => !chosen.includes(name))
  /**
   * A text field and its base64 form are mutually exclusive.
   * @param {string} name
   */
  const isBytes = (name) => name.endsWith('_base64') && name.replace('_base64', '') in properties
  /**
   * Optional expiry fields are omitted: they are rare, and what a user creates here should last.
   * @param {string} name
   */
  const isEnd = (name) => /^(ttl|expires)_/.test(name) && from.follow(properties[name]).default === undefined
  const names = Object.keys(properties).filter(
    (name) => required.includes(name) || !(left.includes(name) || isBytes(name) || isEnd(name)),
  )
  const fields = names.map((name) => [name, example(from, properties[name], name, within)])
  if (!fields.length && typeof others === 'object') fields.push(['1', example(from, others, '', within)])
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined))
}

/** @param {Schema} it @param {string} name */
function text({ format = '', maxLength = Infinity }, name) {
  // `client_id` is an idempotency key, so each example needs a new one.
  if (name === 'client_id') return Math.random().toString(36).slice(2, 10)
  return String(BY_NAME[name] ?? BY_FORMAT[format] ?? '…').slice(0, maxLength)
}

/** @param {Schema} it @param {string} name */
function number({ minimum = 0, maximum = Infinity }, name) {
  const wanted = /(^at|_at|ed)_ms$/.test(name) ? MOMENT : name.endsWith('_ms') ? DAY : 1
  return Math.min(maximum, Math.max(minimum, wanted))
}
