// The JavaScript SDK's adapter: reads requests from stdin, and writes what the SDK says to stdout.
// With `wechat` or `react-native` as its argument, the SDK runs in that platform's simulated runtime.
// In Node, a `store` is the phones' key-value store; the browser tests cover IndexedDB.

import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { createInterface } from 'node:readline'
import { chunkFolder } from '../../../sdk/js/src/key-value-files.js'
import { inMemory, mobile } from '../../../sdk/js/src/mobile.js'
import { Roost } from '../../../sdk/js/src/node.js'
import { NodeWebSocket } from '../../../sdk/js/src/node-websocket.js'
import { web } from '../../../sdk/js/src/platform.js'
import { FolderDisk } from '../../../sdk/js/test/platforms/folder-disk.js'
import { Disk, Native } from '../../../sdk/js/test/platforms/native.js'

/** @typedef {{ roost: Roost, native: Native }} Client */

const name = /** @type {'wechat' | 'react-native' | undefined} */ (process.argv[2])
const Runtime = name && (await import('../../../sdk/js/test/platforms/runtime.js')).Runtime

/** @param {object} line */
const tell = (line) => process.stdout.write(`${JSON.stringify(line)}\n`)

/** The requests for a token that wait for the runner. @type {((token: string) => void)[]} */
const tokens = []
/** @returns {Promise<string>} */
const askToken = () =>
  new Promise((resolve) => {
    tokens.push(resolve)
    tell({ token: true })
  })
/** @type {Map<string | undefined, Client>} */
const clients = new Map()

/** Gives Node a store and a background. @param {Native} native @param {import('../../../sdk/js/src/mobile.js').MobileOptions} options @returns {Partial<typeof web>} */
const nodePlatform = (native, options) => ({
  ...mobile(options, native.disk, web, (store) => chunkFolder(native.disk, store)),
  content: (/** @type {any} */ data) => inMemory(data) ?? data,
  watch(listener) {
    if (native.isInBackground) listener(true)
    for (const listeners of Object.values(native.listeners))
      listeners.add(() => listener(native.isInBackground))
    return () => {}
  },
})

/** @param {Record<string, any>} fields */
function open({ client, nodes, user, device, token = askToken, store, background = false, cache_bytes }) {
  const options = { nodes, user, device, token, storageLimit: cache_bytes ?? undefined }
  const disk = store ? new FolderDisk(store) : new Disk()
  const runtime = name && Runtime && new Runtime(name, disk)
  const native = runtime ?? new Native(disk, NodeWebSocket)
  native.isInBackground = background
  const roost =
    runtime?.roost(options) ?? new Roost({ ...options, platform: store && nodePlatform(native, options) })
  if (background && name === 'wechat') native.emit('background')
  clients.set(client, { roost, native })
  return roost
}

/** @param {Roost} roost */
function listen(roost) {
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

/** On a phone, each file is a picker's result, which is gone once the outbox has it. @param {Client} client @param {any} fields */
function send({ roost, native }, { paths = [], ...fields }, accepted = () => {}) {
  const files = paths.map((/** @type {string} */ path) => {
    if (!name) return { content: readFileSync(path), name: basename(path) }
    const uri = `file:///${randomUUID()}`
    native.files.set(uri, readFileSync(path))
    return { uri, name: basename(path) }
  })
  const onAccepted = () => {
    for (const { uri } of files) native.files.delete(uri)
    accepted()
  }
  return roost.send({ files, ...fields }, { onAccepted })
}

/** @param {Client} client @param {{ older?: number, timelines?: boolean }} fields */
async function view({ roost }, { older = 0, timelines = true }) {
  // Any read waits for the store.
  await roost.draft('')
  const conversations = []
  for (const row of roost.conversations.value) {
    const history = timelines ? roost.history(row.id) : undefined
    const wanted = (history?.value.length ?? 0) + older
    while (history?.more && history.value.length < wanted) await history.older(200)
    const shown = history?.value ?? []
    const pending = shown.filter(({ place }) => place).map(({ body }) => body)
    conversations.push({ ...row, messages: shown.filter(({ place }) => !place), pending })
  }
  const names = conversations.flatMap((row) => (row.with ? [[row.with, row.title]] : []))
  const outbox = roost.outbox.value.map((entry) =>
    entry.error === 'already_exists'
      ? { ...entry, ...entry.fields, client_id: entry.client_id, conflict: true }
      : entry,
  )
  return { conversations, names: Object.fromEntries(names), outbox }
}

/** @param {Roost} roost @param {string} id */
const entryOf = (roost, id) => roost.outbox.value.filter(({ client_id }) => client_id === id)[0]

/** @type {Record<string, (client: Client, fields: any) => unknown>} */
const calls = {
  open: (_, fields) => open(fields).draft(''),
  close: ({ roost }) => roost.close(),
  send: (client, fields) => send(client, fields).then(({ conversation, seq }) => ({ conversation, seq })),
  accept: (client, fields) =>
    new Promise((resolve, reject) => {
      const entry = () => client.roost.outbox.value.filter(({ body }) => body === fields.body).pop()
      send(client, fields, () => resolve({ client_id: entry()?.client_id })).catch(reject)
    }),
  create: async ({ roost }, fields) => ({ conversation: await roost.create(fields) }),
  edit: ({ roost }, fields) => roost.edit(fields),
  retry: ({ roost }, { client_id }) => roost.overwrite(entryOf(roost, client_id)),
  discard: async ({ roost }, { client_id }) => ({ done: await roost.discard(entryOf(roost, client_id)) }),
  recall: ({ roost }, fields) => roost.recall(fields),
  react: ({ roost }, { conversation, seq, reaction, on }) => roost.react(conversation, seq, reaction, on),
  read: ({ roost }, fields) => roost.read(fields),
  history: async ({ roost }, fields) => ({ count: (await roost.request('history', fields)).messages.length }),
  view,
  sync: ({ roost }, fields) => roost.sync(fields),
  background: ({ native }) => native.emit('background'),
  foreground: ({ native }) => native.emit('foreground'),
  set_push: ({ roost }, { token, service }) => roost.setPush(token, service),
  logout: async ({ roost, native }) => {
    await roost.logout()
    return { done: !native.disk.getAllKeys().length }
  },
}

const lines = createInterface({ input: process.stdin })
lines.on('line', async (text) => {
  const { id, ...line } = JSON.parse(text)
  const [[operation, fields]] = Object.entries(line)
  if (operation === 'start') return listen(open(fields))
  if (operation === 'token') return tokens.shift()?.(fields)
  try {
    tell({
      id,
      ok: (await calls[operation](/** @type {Client} */ (clients.get(fields.client)), fields)) ?? {},
    })
  } catch (error) {
    tell({ id, error: String(error) })
  }
})
lines.on('close', async () => {
  for (const { roost, native } of clients.values()) {
    await roost.close()
    // On a phone, a pending logout and a socket that is not open yet last until the application ends.
    native.kill()
  }
})
