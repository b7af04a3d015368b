// Tests how the API reference presents schemas, including forms that openapi.json does not use yet.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Description } from '../api/description.js'
import { example } from '../api/example.js'
import { tokenizeJson } from '../api/json-pieces.js'
import { curl, request } from '../api/request.js'
import { limits, nestedEntries, notation } from '../api/schema.js'

const schemas = {
  Id: { type: 'string', minLength: 1, maxLength: 64 },
  Kind: { enum: ['direct', 'group'] },
  Person: { type: 'object', properties: { user: { $ref: '#/components/schemas/Id' } }, required: ['user'] },
  Robot: { type: 'object', properties: { model: { const: 'r2' } } },
  Tree: {
    type: 'object',
    properties: {
      kind: { type: 'string' },
      below: { type: 'array', items: { $ref: '#/components/schemas/Tree' } },
    },
  },
  Json: {
    oneOf: [
      { type: 'string' },
      { type: 'array', items: { $ref: '#/components/schemas/Json' } },
      { type: 'object', additionalProperties: { $ref: '#/components/schemas/Json' } },
    ],
  },
}
/** @param {string} name */
const ref = (name) => ({ $ref: `#/components/schemas/${name}` })
const api = new Description({ components: { schemas } })

test('every kind of schema has a short name, fields and an example', () => {
  /** @type {[import('../api/description.js').Schema, string, string[], unknown][]} */
  const expected = [
    [ref('Id'), 'string', [], '…'],
    [ref('Kind'), '"direct" | "group"', [], 'direct'],
    [{ const: true }, 'true', [], true],
    [{ type: 'array', items: ref('Person') }, 'Person[]', ['user'], [{ user: 'alice' }]],
    [{ type: 'array', items: ref('Kind') }, '("direct" | "group")[]', [], ['direct']],
    [
      { type: 'object', additionalProperties: { type: 'integer' } },
      '{ [key]: integer }',
      ['[key]'],
      { 1: 1 },
    ],
    [{ oneOf: [ref('Person'), { type: 'null' }] }, 'Person | null', ['user'], { user: 'alice' }],
    [{ oneOf: [ref('Robot'), ref('Person')] }, 'Robot | Person', ['', ''], { model: 'r2' }],
    [
      { allOf: [ref('Person'), ref('Robot')] },
      '{ user, model }',
      ['user', 'model'],
      { user: 'alice', model: 'r2' },
    ],
    [{ type: ['integer', 'null'], minimum: 3 }, 'integer | null', [], 3],
    [{ type: 'string', examples: ['g-0-1'] }, 'string', [], 'g-0-1'],
    [ref('Tree'), 'Tree', ['kind', 'below'], { kind: 'group', below: [] }],
    [ref('Json'), 'string | Json[] | { [key]: Json }', ['[key]'], '…'],
    [{}, 'any', [], '…'],
  ]
  for (const [schema, name, fields, value] of expected) {
    assert.equal(notation(api, schema), name)
    assert.deepEqual(
      nestedEntries(api, schema).map((field) => field.name),
      fields,
      name,
    )
    assert.deepEqual(example(api, schema), value, name)
  }
})

test('an example can be sent as it stands', () => {
  const text = { type: 'string' }
  const message = {
    properties: { body: text, body_base64: text, ttl_ms: { type: 'integer' } },
    oneOf: [{ required: ['body'] }, { required: ['body_base64'] }],
  }
  assert.deepEqual(example(api, message), { body: 'Hello' })
})

test('limits are told with their units', () => {
  const formatLimits = (/** @type {object} */ schema) =>
    limits(schema).map(({ text, word }) => [text, word].join(' ').trim())
  assert.deepEqual(formatLimits({ minimum: 1, maximum: 500, default: 100 }), ['1 – 500', '100 preset'])
  assert.deepEqual(formatLimits({ maxItems: 1000 }), ['≤ 1,000 items'])
  assert.deepEqual(formatLimits({ minimum: 0 }), [])
})

test('a request is the same for the browser and for a terminal', () => {
  const document = {
    paths: {
      '/v1/users/{user}/queue': {
        parameters: [{ name: 'user', in: 'path', required: true }],
        post: {
          parameters: [{ name: 'limit', in: 'query' }],
          requestBody: { content: { 'application/json': {} } },
        },
      },
    },
  }
  const [operation] = new Description(document).operations
  /** @type {Record<string, string>} */
  const values = { user: 'a/b', limit: '7' }
  const wanted = request(operation, ({ name }) => values[name], '{\n  "text": "it\'s"\n}')
  assert.equal(wanted.url, '/v1/users/a%2Fb/queue?limit=7')
  assert.equal(
    curl(wanted, 'http://node', true),
    [
      "curl -X POST 'http://node/v1/users/a%2Fb/queue?limit=7'",
      '-H "Authorization: Bearer $ROOST_TOKEN"',
      "-H 'Content-Type: application/json'",
      `-d '{ "text": "it'\\''s" }'`,
    ].join(' \\\n  '),
  )
})

test('numbers that no JavaScript number holds are shown as they came', () => {
  const json = '{"id":18446744073709551615,"none":[],"text":"a \\" {b}, c"}'
  const shown = tokenizeJson(json)
    .map(({ text }) => text)
    .join('')
  assert.equal(shown, '{\n  "id": 18446744073709551615,\n  "none": [],\n  "text": "a \\" {b}, c"\n}')
})
