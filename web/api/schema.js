// Summarizes a JSON schema for display: its type in TypeScript notation, its constraints, and its fields.

/** @typedef {import('./description.js').Schema} Schema */
/** @typedef {import('./description.js').Description} Description */

/** How many field names are shown for an anonymous object. */
const MAX_SHOWN_FIELDS = 3

/**
 * Such as `"direct" | "group"`, `string | null`, `Member[]`, `{ [key]: integer }`.
 * @param {Description} api @param {Schema | boolean | undefined} schema
 * @param {string[]} [ancestors] the names of the enclosing schemas @returns {string}
 */
export function notation(api, schema, ancestors = []) {
  const resolved = api.resolve(schema)
  if (ancestors.includes(resolved.$name)) return resolved.$name
  const lineage = resolved.$name ? [...ancestors, resolved.$name] : ancestors
  if ('const' in resolved) return JSON.stringify(resolved.const)
  if (resolved.enum) return union(resolved.enum.map((/** @type {unknown} */ value) => JSON.stringify(value)))
  const alternatives = variants(resolved)
  if (alternatives.length) return union(alternatives.map((variant) => notation(api, variant, lineage)))
  const types = [resolved.type ?? (resolved.properties ? 'object' : resolved.items ? 'array' : 'any')].flat()
  if (resolved.nullable) types.push('null')
  return union(types.map((type) => ofType(api, resolved, type, lineage)))
}

/** @param {Description} api @param {Schema} resolved @param {string} type @param {string[]} lineage */
function ofType(api, resolved, type, lineage) {
  if (type === 'array') {
    const item = notation(api, resolved.items, lineage)
    return item.includes(' | ') ? `(${item})[]` : `${item}[]`
  }
  if (type !== 'object') return type
  if (resolved.$name) return resolved.$name
  const names = Object.keys(resolved.properties ?? {})
  if (names.length)
    return `{ ${names.slice(0, MAX_SHOWN_FIELDS).join(', ')}${names.length > MAX_SHOWN_FIELDS ? ', …' : ''} }`
  return isMap(resolved) ? `{ [key]: ${notation(api, resolved.additionalProperties, lineage)} }` : type
}

/** @param {string[]} texts */
const union = (texts) => [...new Set(texts)].join(' | ')

/** Whether a schema is a map: arbitrary keys, with values of one type. @param {Schema} resolved */
const isMap = (resolved) => typeof resolved.additionalProperties === 'object'

/** The alternatives of a `oneOf` or `anyOf`, except those that only list required fields. @param {Schema} resolved */
export const variants = (resolved) =>
  /** @type {Schema[]} */ (resolved.oneOf ?? resolved.anyOf ?? []).filter((variant) => !isChoice(variant))

/** Alternative sets of required fields, such as `body` or `body_base64`. @param {Schema} resolved */
export const choices = (resolved) => [
  .../** @type {Schema[]} */ (resolved.oneOf ?? resolved.anyOf ?? [])
    .filter(isChoice)
    .map(({ required }) => required),
  ...Object.entries(resolved.properties ?? {}).flatMap(([name, { 'x-instead-of': other }]) =>
    other ? [[other], [name]] : [],
  ),
]

/** @param {Schema} variant */
const isChoice = (variant) => Object.keys(variant).join() === 'required'

/**
 * A schema's constraints and default, each as a text with an optional translation key.
 * @param {Schema} resolved a resolved schema
 * @returns {{ text: string, word?: 'characters' | 'items' | 'preset' }[]}
 */
export function limits(resolved) {
  /** @type {{ text: string, word?: 'characters' | 'items' | 'preset' }[]} */
  const constraints = [
    // A minimum of 0 is not worth showing.
    { text: range(resolved.minimum || undefined, resolved.maximum) },
    { text: range(resolved.exclusiveMinimum, resolved.exclusiveMaximum, '<') },
    { text: range(resolved.minLength, resolved.maxLength), word: 'characters' },
    { text: range(resolved.minItems, resolved.maxItems), word: 'items' },
    { text: resolved.pattern ?? '' },
    // The width of an integer matters only to generators.
    { text: resolved.format?.replace(/^int\d+$/, '') ?? resolved.contentEncoding ?? '' },
  ]
  if (resolved.default !== undefined)
    constraints.push({ text: JSON.stringify(resolved.default), word: 'preset' })
  return constraints.filter(({ text }) => text)
}

/** @param {number | undefined} min @param {number | undefined} max */
function range(min, max, less = '≤') {
  const [from, to] = [min?.toLocaleString('en'), max?.toLocaleString('en')]
  if (from && to) return less === '≤' ? `${from} – ${to}` : `${from} < … < ${to}`
  if (from) return `${less === '≤' ? '≥' : '>'} ${from}`
  return to ? `${less} ${to}` : ''
}

/**
 * A schema's nested entries: an object's fields, or else its component schemas that have nested entries themselves.
 * @typedef {{ name: string, schema: Schema, required: boolean }} Field
 * @param {Description} api @param {Schema | undefined} schema
 * @param {string[]} [ancestors] the names of the enclosing schemas
 * @returns {Field[]} entries without a name are the alternatives of a union
 */
export function nestedEntries(api, schema, ancestors = []) {
  const resolved = api.resolve(schema)
  if (ancestors.includes(resolved.$name)) return []
  const lineage = resolved.$name ? [...ancestors, resolved.$name] : ancestors
  const fields = Object.entries(resolved.properties ?? {}).map(([name, field]) => ({
    name,
    schema: field,
    required: Boolean(resolved.required?.includes(name)),
  }))
  if (isMap(resolved)) fields.push({ name: '[key]', schema: resolved.additionalProperties, required: false })
  if (fields.length) return fields
  if (resolved.items) return nestedEntries(api, resolved.items, lineage)
  const parts = variants(resolved).filter((variant) => nestedEntries(api, variant, lineage).length)
  if (parts.length === 1) return nestedEntries(api, parts[0], lineage)
  return parts.map((variant) => ({ name: '', schema: variant, required: false }))
}
