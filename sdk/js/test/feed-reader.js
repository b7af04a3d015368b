// A backend for `tests/sdk/no_leader.py`: waits on the feed, and prints the first event's ID.

import { Backend } from '../src/backend.js'

const [token, after, ...nodes] = process.argv.slice(2)
const backend = new Backend({ nodes, token })
const { events } = await backend.events(after, { wait_s: 60 })
process.stdout.write(events[0].id)
backend.close()
