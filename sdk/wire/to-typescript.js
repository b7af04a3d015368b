// Prints the JavaScript SDK's `wire.ts`, from the OpenAPI description on standard input.

import { text } from 'node:stream/consumers'
import openapiTS, { astToString } from 'openapi-typescript'

/** The SDK gets these schemas, and all that they refer to. */
const ROOTS = [
  ...['UserResponse', 'Push', 'Conversation', 'ConversationEntry', 'Deletion', 'Device', 'EventsPage'],
  ...['FileUsage', 'StoredFile', 'Follower', 'Policies', 'UserEntry', 'UserPresence', 'Webhook'],
  ...['Pong', 'UserLimits'],
]

// Formats such as `int64` would only clutter the comments.
const { openapi, info, components } = JSON.parse(await text(process.stdin), (key, value) =>
  key === 'format' && typeof value === 'string' ? undefined : value,
)
const names = new Set(ROOTS)
for (const name of names)
  for (const [, other] of JSON.stringify(components.schemas[name]).matchAll(/#\/components\/schemas\/(\w+)/g))
    names.add(other)
const schemas = Object.fromEntries([...names].sort().map((name) => [name, components.schemas[name]]))

const types = await openapiTS({ openapi, info, components: { schemas } }, { defaultNonNullable: false })
console.log('// Generated from docs/reference/openapi.json by `just sdk-types`. Do not edit.\n')
console.log(astToString(types).replaceAll('@description ', '').trimEnd())
