// Summarizes a JSON schema for display: its type in TypeScript notation, its constraints, and its fields.

/** @typedef {import('./description.js').Schema} Schema */
/** @typedef {import('./description.js').Description} Description */

/** How many field names are shown for an anonymous object. */
const NAMED = 3

/**
 * Such as `"direct" | "group"`, `string | null`, `Member[]`, `{ [key]: integer }`.
 * @param {Description} from @param {Schema | boolean | undefined} schema
 * @param {string[]} [around] the names of the schemas that this one is in @returns {string}
 */
export function notation(from, schema, around = []) {
  const it = from.follow(schema)
  if (around.includes(it.$name)) return it.$name
  const within = it.$name ? [...around, it.$name] : around
  if ('const' in it) return JSON.stringify(it.const)
  if (it.enum) return either(it.enum.map((/** @type {unknown} */ value) => JSON.stringify(value)))
  const several = variants(it)
  if (several.length) return either(several.map((one) => notation(from, one, within)))
  const types = [it.type ?? (it.properties ? 'object' : it.items ? 'array' : 'any')].flat()
  if (it.nullable) types.push('null')
  return either(types.map((type) => ofType(from, it, type, within)))
}

/** @param {Description} from @param {Schema} it @param {string} type @param {string[]} within */
function ofType(from, it, type, within) {
  if (type === 'array') {
    const item = notation(from, it.items, within)
    return item.includes(' | ') ? `(${item})[]` : `${item}[]`
  }
  if (type !== 'object') return type
  if (it.$name) return it.$name
  const names = Object.keys(it.properties ?? {})
  if (names.length) return `{ ${names.slice(0, NAMED).join(', ')}${names.length > NAMED ? ', …' : ''} }`
  return isMap(it) ? `{ [key]: ${notation(from, it.additionalProperties, within)} }` : type
}

/** @param {string[]} texts */
const either = (texts) => [...new Set(texts)].join(' | ')

/** Whether a schema is a map: arbitrary keys, with values of one type. @param {Schema} it */
const isMap = (it) => typeof it.additionalProperties === 'object'

/** The alternatives of a `oneOf` or `anyOf`, except those that only list required fields. @param {Schema} it */
export const variants = (it) =>
  /** @type {Schema[]} */ (it.oneOf ?? it.anyOf ?? []).filter((one) => !isChoice(one))

/** Alternative sets of required fields, such as `body` or `body_base64`. @param {Schema} it */
export const choices = (it) => [
  .../** @type {Schema[]} */ (it.oneOf ?? it.anyOf ?? []).filter(isChoice).map(({ required }) => required),
  ...Object.entries(it.properties ?? {}).flatMap(([name, { 'x-instead-of': other }]) =>
    other ? [[other], [name]] : [],
  ),
]

/** @param {Schema} one */
const isChoice = (one) => Object.keys(one).join() === 'required'

/**
 * A schema's constraints and default, each as a text with an optional translation key.
 * @param {Schema} it a resolved schema
 * @returns {{ text: string, word?: 'characters' | 'items' | 'preset' }[]}
 */
export function limits(it) {
  /** @type {{ text: string, word?: 'characters' | 'items' | 'preset' }[]} */
  const known = [
    // A minimum of 0 is not worth showing.
    { text: range(it.minimum || undefined, it.maximum) },
    { text: range(it.exclusiveMinimum, it.exclusiveMaximum, '<') },
    { text: range(it.minLength, it.maxLength), word: 'characters' },
    { text: range(it.minItems, it.maxItems), word: 'items' },
    { text: it.pattern ?? '' },
    // The width of an integer matters only to generators.
    { text: it.format?.replace(/^int\d+$/, '') ?? it.contentEncoding ?? '' },
  ]
  if (it.default !== undefined) known.push({ text: JSON.stringify(it.default), word: 'preset' })
  return known.filter(({ text }) => text)
}

/** @param {number | undefined} least @param {number | undefined} most */
function range(least, most, less = '≤') {
  const [from, to] = [least?.toLocaleString('en'), most?.toLocaleString('en')]
  if (from && to) return less === '≤' ? `${from} – ${to}` : `${from} < … < ${to}`
  if (from) return `${less === '≤' ? '≥' : '>'} ${from}`
  return to ? `${less} ${to}` : ''
}

/**
 * A schema's nested entries: an object's fields, or else its component schemas that have nested entries themselves.
 * @typedef {{ name: string, schema: Schema, required: boolean }} Field
 * @param {Description} from @param {Schema | undefined} schema
 * @param {string[]} [around] the names of the schemas that were opened on the way here
 * @returns {Field[]} entries without a name are the alternatives of a union
 */
export function inside(from, schema, around = []) {
  const it = from.follow(schema)
  if (around.includes(it.$name)) return []
  const within = it.$name ? [...around, it.$name] : around
  const fields = Object.entries(it.properties ?? {}).map(([name, field]) => ({
    name,
    schema: field,
    required: Boolean(it.required?.includes(name)),
  }))
  if (isMap(it)) fields.push({ name: '[key]', schema: it.additionalProperties, required: false })
  if (fields.length) return fields
  if (it.items) return inside(from, it.items, within)
  const parts = variants(it).filter((one) => inside(from, one, within).length)
  if (parts.length === 1) return inside(from, parts[0], within)
  return parts.map((one) => ({ name: '', schema: one, required: false }))
}
