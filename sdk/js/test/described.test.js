// The fields of the SDK's requests, checked against the OpenAPI description with TypeScript's
// type checker. A field that only one side has fails the test, unless it is listed here.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import ts from '@typescript/typescript6'
import { MARKED } from '../src/marks.js'

/** @typedef {Record<string, any>} Schema */

/** Request fields that the SDK has no use for, or that its connection adds to each such request. */
const UNUSED = [
  '*.applied',
  'edit.body_base64',
  'conversations.label',
  'set_profile.kind',
  ...MARKED.map((operation) => `${operation}.mark`),
]

const source = (/** @type {string} */ name) => fileURLToPath(new URL(`../src/${name}`, import.meta.url))
const program = ts.createProgram([source('index.js')], {
  allowJs: true,
  strict: true,
  module: ts.ModuleKind.NodeNext,
  target: ts.ScriptTarget.ES2022,
  types: [],
})
const checker = program.getTypeChecker()

/** @returns {Record<string, Schema>} */
const schemas = () =>
  JSON.parse(readFileSync(new URL('../../../docs/reference/openapi.json', import.meta.url), 'utf8'))
    .components.schemas

/** The alternatives of a type, without `null` and `undefined`. @param {ts.Type} type */
function alternatives(type) {
  const present = checker.getNonNullableType(type)
  return present.isUnion() ? present.types : [present]
}

/** A type's name in JSON Schema. @param {ts.Type} type */
function kindOf(type) {
  if (type.flags & ts.TypeFlags.StringLike) return 'string'
  if (type.flags & ts.TypeFlags.NumberLike) return 'integer'
  if (type.flags & ts.TypeFlags.BooleanLike) return 'boolean'
  return checker.isArrayType(type) ? 'array' : 'object'
}

/** Collects what differs between types and schemas. */
class Comparison {
  /** @type {Set<string>} */
  found = new Set()

  /** @param {Record<string, Schema>} named */
  constructor(named) {
    this.named = named
  }

  /** @param {Schema} schema @param {ts.Type[]} types all that a value may be @param {string} name */
  compare(schema, types, name) {
    if (schema.$ref) {
      const target = schema.$ref.split('/').pop()
      this.compare(this.named[target], types, target)
    } else if (schema.anyOf) this.compare(schema.anyOf[0], types, name)
    else if (schema.oneOf) {
      // Requests may use only some of the forms.
      const kinds = types.flatMap(alternatives).map(kindOf)
      const isUnused = (/** @type {Schema} */ { type }) => type && !kinds.includes(type)
      const forms = schema.oneOf.every(isUnused)
        ? schema.oneOf
        : schema.oneOf.filter((/** @type {Schema} */ one) => !isUnused(one))
      for (const one of forms) this.compare(one, types, name)
    } else if (schema.type !== 'null') this.#plain(schema, types, name)
  }

  /** @param {Schema} schema @param {ts.Type[]} all @param {string} name */
  #plain(schema, all, name) {
    if (all.some((type) => type.flags & ts.TypeFlags.Any)) return
    const [kind] = [schema.type].flat()
    const types = all.flatMap(alternatives).filter((type) => kindOf(type) === kind)
    if (!types.length) this.found.add(`${name} is not of type ${kind}`)
    else if (schema.items) {
      const items = types.flatMap((type) => type.getNumberIndexType() ?? [])
      this.compare(schema.items, items, name)
    } else if (schema.properties) this.#fields(schema.properties, types, name)
    else if (schema.enum && types.every((type) => type.isStringLiteral())) {
      const values = types.map(({ value }) => value)
      for (const value of values)
        if (!schema.enum.includes(value)) this.found.add(`${name} is never ${value}`)
    }
  }

  /** @param {Record<string, Schema>} described @param {ts.Type[]} types @param {string} name */
  #fields(described, types, name) {
    const own = types.flatMap((type) => type.getProperties())
    for (const { name: field } of own)
      if (!(field in described)) this.found.add(`${name}.${field} is not described`)
    for (const [field, schema] of Object.entries(described)) {
      const uses = own.filter((one) => one.name === field).map((one) => checker.getTypeOfSymbol(one))
      if (uses.length) this.compare(schema, uses, `${name}.${field}`)
      else if (!UNUSED.includes(`${name}.${field}`) && !UNUSED.includes(`*.${field}`))
        this.found.add(`${name}.${field} is not used`)
    }
  }
}

/** The types of the fields in each `request('operation', fields)` and `once` of the SDK, by operation. */
function requests() {
  /** @type {Map<string, ts.Type[]>} */
  const found = new Map()
  /** @param {ts.Node} node */
  const visit = (node) => {
    if (ts.isCallExpression(node) && /(\.request|device\.once)$/.test(node.expression.getText())) {
      const [name, fields] = node.arguments
      if (fields && ts.isStringLiteral(name))
        found.set(name.text, [...(found.get(name.text) ?? []), checker.getTypeAtLocation(fields)])
    }
    node.forEachChild(visit)
  }
  for (const file of program.getSourceFiles()) if (!file.isDeclarationFile) visit(file)
  return found
}

/** @param {Record<string, Schema>} named */
function differences(named) {
  const comparison = new Comparison(named)
  const operations = { ...named.UserRequest.properties, ...named.ConnectionRequest.properties }
  for (const [name, types] of requests()) {
    assert.ok(name in operations, `${name} is not described`)
    comparison.compare(operations[name], types, name)
  }
  return [...comparison.found].sort()
}

test('the SDK and the description have the same fields', () => {
  assert.deepEqual(differences(schemas()), [])
})

test('a field that is renamed, added or of another type is noticed', () => {
  const named = schemas()
  const { send, pin } = named.UserRequest.properties
  const { reply_to, ...others } = send.properties
  send.properties = { ...others, answers: reply_to, priority: { type: 'integer' } }
  pin.properties.seq = { type: 'string' }
  assert.deepEqual(differences(named), [
    'pin.seq is not of type string',
    'send.answers is not used',
    'send.priority is not used',
    'send.reply_to is not described',
  ])
})
