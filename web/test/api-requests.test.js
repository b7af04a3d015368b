// Checks the schemas of `POST /v1/users/{user}/requests` against the protocol's golden requests and replies.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { Description } from '../api/description.js'

const GOLDEN = new URL('../../protocol/tests/golden/', import.meta.url)
/** The route refuses these: they concern a device or a connection. */
const DEVICE_OPERATIONS = ['connect', 'ack', 'ping', 'set_push', 'presence']
/** These have no golden file: `protocol/tests/it/` pins their fields. */
const WITHOUT_GOLDEN = ['join', 'report', 'signal', 'append', 'partial', 'search']

const api = new Description(
  JSON.parse(readFileSync(new URL('../../docs/reference/openapi.json', import.meta.url), 'utf8')),
)
const operations = api.document.components.schemas.UserRequest.properties

/** The envelopes in the golden files with this prefix, by the rest of their names. @param {string} prefix */
const golden = (prefix) =>
  readdirSync(GOLDEN)
    .filter((file) => file.startsWith(prefix))
    .map((file) => {
      const [, json] = /^json (.*)$/m.exec(readFileSync(new URL(file, GOLDEN), 'utf8')) ?? []
      const { id: _, ...envelope } = JSON.parse(json)
      return { name: file.slice(prefix.length, -'.txt'.length), envelope }
    })

/** @param {import('../api/description.js').Schema} schema @param {object} value @param {string} name */
function assertDescribes(schema, value, name) {
  const { properties, required = [], additionalProperties: others } = api.resolve(schema)
  for (const field of required) assert.ok(field in value, `${name} has no ${field}`)
  if (typeof others === 'object') return
  for (const field of Object.keys(value)) assert.ok(field in properties, `${name}.${field} is not described`)
}

test('every operation that a back end may ask for is described with all its fields', () => {
  const covered = new Set(WITHOUT_GOLDEN)
  for (const { envelope } of golden('request_')) {
    const [[operation, fields]] = Object.entries(envelope)
    if (DEVICE_OPERATIONS.includes(operation)) continue
    covered.add(operation)
    assert.ok(operation in operations, `${operation} is not described`)
    assertDescribes(operations[operation], fields, operation)
  }
  assert.deepEqual(Object.keys(operations).sort(), [...covered].sort())
})

test('every operation names the schema of its answer, and the route lists that', () => {
  const { responses } = api.document.paths['/v1/users/{user}/requests'].post
  const answers = api.resolve(responses[200].content['application/json'].schema).anyOf
  const named = new Set(Object.values(operations).map((operation) => operation['x-answer'].$ref))
  assert.deepEqual(new Set(answers.map((/** @type {{ $ref: string }} */ { $ref }) => $ref)), named)
  for (const { name, envelope } of golden('reply_'))
    if (name in operations) assertDescribes(operations[name]['x-answer'], envelope.ok, name)
})
