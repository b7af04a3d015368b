// The JavaScript SDK's adapter: reads requests from stdin, and writes what the SDK says to stdout.
// With `wechat` or `react-native` as its argument, the SDK runs in that platform's simulated runtime.

import { createInterface } from 'node:readline'
import { Roost } from '../../../sdk/js/src/node.js'

const platform = /** @type {'wechat' | 'react-native' | undefined} */ (process.argv[2])
const runtime = platform && new (await import('../../../sdk/js/test/platforms/runtime.js')).Runtime(platform)

/** @param {object} line */
const tell = (line) => process.stdout.write(`${JSON.stringify(line)}\n`)

/** The requests for a token that wait for the runner. @type {((token: string) => void)[]} */
const tokens = []
/** @type {Roost} */
let roost

/** @param {{ nodes: string[], user: string, device: string }} fields */
function start({ nodes, user, device }) {
  const options = {
    nodes,
    user,
    device,
    token: () =>
      new Promise((resolve) => {
        tokens.push(resolve)
        tell({ token: true })
      }),
  }
  roost = runtime ? runtime.roost(options) : new Roost(options)
  for (const kind of /** @type {const} */ (['message', 'edit'])) {
    roost.on(kind, ({ conversation, seq, sender, body }) =>
      tell({ seen: { kind, conversation, seq, sender, body } }),
    )
  }
  roost.on('recall', ({ conversation, seq }) => tell({ seen: { kind: 'recall', conversation, seq } }))
  roost.on('read', ({ conversation, seq, user }) => tell({ seen: { kind: 'read', conversation, seq, user } }))
  let told = false
  roost.status.subscribe(({ state }) => {
    if (state === 'online' && !told) {
      told = true
      tell({ online: true })
    }
  })
}

/** @type {Record<string, (fields: any) => Promise<unknown>>} */
const calls = {
  send: async (fields) => {
    const { conversation, seq } = await roost.send(fields)
    return { conversation, seq }
  },
  create: async (fields) => ({ conversation: await roost.create(fields) }),
  edit: (fields) => roost.edit(fields),
  recall: (fields) => roost.recall(fields),
  read: (fields) => roost.read(fields),
  history: async (fields) => ({ count: (await roost.request('history', fields)).messages.length }),
}

const lines = createInterface({ input: process.stdin })
lines.on('line', async (text) => {
  const { id, ...line } = JSON.parse(text)
  const [[operation, fields]] = Object.entries(line)
  if (operation === 'start') return start(fields)
  if (operation === 'token') return tokens.shift()?.(fields)
  try {
    tell({ id, ok: (await calls[operation](fields)) ?? {} })
  } catch (error) {
    tell({ id, error: String(error) })
  }
})
lines.on('close', () => roost.close())
