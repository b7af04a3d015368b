// The JavaScript SDK's adapter: reads requests from stdin, and writes what the SDK says to stdout.
// With `wechat` or `react-native` as its argument, the SDK runs in that platform's simulated runtime.
// In Node, a `store` is the phones' key-value store; the browser tests cover IndexedDB.

import { createHash, randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import { setImmediate } from 'node:timers/promises'
import { finishLogouts, Roost } from '../../../sdk/js/src/index.js'
import { chunkFolder } from '../../../sdk/js/src/key-value-files.js'
import { inMemory, mobile } from '../../../sdk/js/src/mobile.js'
import { web } from '../../../sdk/js/src/platform.js'
import { receive } from '../../../sdk/js/src/receive.js'
import { FolderDisk } from '../../../sdk/js/test/platforms/folder-disk.js'
import { Disk, Native } from '../../../sdk/js/test/platforms/native.js'

/** @typedef {{ roost: Roost, native: Native, store?: string, lists: Map<string, import('../../../sdk/js/src/index.js').ListWindow> }} Client */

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

/**
 * The application that has a store: the running one, or else a new one. Returns its SDK, and the options for that.
 * @param {Record<string, any>} fields
 */
function application({ nodes, user, device, token = askToken, store, cache_bytes, media_bytes }) {
  const limits = { storageLimit: cache_bytes ?? undefined, mediaLimit: media_bytes ?? undefined }
  const options = { nodes, user, device, token, ...limits }
  const isRunning = (/** @type {Client} */ client) =>
    store && client.store === store && client.roost.status.value.state !== 'closed'
  const disk = () => (store ? new FolderDisk(store) : new Disk())
  const native =
    [...clients.values()].find(isRunning)?.native ??
    (name && Runtime ? new Runtime(name, disk()) : new Native(disk(), WebSocket))
  if (Runtime && native instanceof Runtime)
    return { native, sdk: native.sdk, options: { ...native.modules, ...options } }
  const platform = store && nodePlatform(native, options)
  return { native, sdk: { Roost, receive, finishLogouts }, options: { ...options, platform } }
}

/** @param {Record<string, any>} fields */
function open({ client, background = false, ...fields }) {
  const { native, sdk, options } = application(fields)
  native.isInBackground = background
  const roost = new sdk.Roost(options)
  if (background && name === 'wechat') native.emit('background')
  clients.set(client, { roost, native, store: fields.store, lists: new Map() })
  return roost
}

/** @param {Record<string, any>} fields */
async function receiveNow({ timeout_ms, ...fields }) {
  const { sdk, options } = application(fields)
  return { messages: await sdk.receive({ ...options, timeout_ms }) }
}

/** @param {{ nodes: string[], folder: string }} fields */
async function finish({ nodes, folder }) {
  const { sdk, options } = application({ nodes, store: join(folder, 'nobody') })
  return { done: await sdk.finishLogouts(options) }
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
async function view({ roost, native }, { older = 0, timelines = true }) {
  // Any read waits for the store.
  await roost.draft('')
  const conversations = []
  for (const row of roost.conversations.value) {
    const history = timelines ? roost.history(row.id) : undefined
    const wanted = (history?.value.length ?? 0) + older
    while (history?.more && history.value.length < wanted) await history.older(200)
    const shown = history?.value ?? []
    const pending = shown.filter(({ place }) => place).map(({ body }) => body)
    const senders = Object.fromEntries((row.profiles ?? []).map(([user, { name }]) => [user, name]))
    conversations.push({ ...row, messages: shown.filter(({ place }) => !place), pending, senders })
  }
  const names = conversations.flatMap((row) => (row.with ? [[row.with, row.title]] : []))
  const outbox = roost.outbox.value.map(({ durable = true, ...entry }) => ({
    ...entry,
    durable,
    // The copies are named after these IDs.
    paths: entry.files?.map(({ id }) => id),
    limit: entry.limited?.limit,
    ...(entry.error === 'already_exists' && { ...entry.fields, conflict: true }),
  }))
  const { state, error, durable } = roost.status.value
  // A phone cannot close a socket that never opens.
  const isConnected = [...native.sockets].some(({ readyState }) => readyState === 1)
  const isSuspended = state === 'connecting' && !error && native.isInBackground && !isConnected
  const status = isSuspended ? 'suspended' : state
  return {
    status,
    durable,
    presence: roost.online.value,
    conversations,
    names: Object.fromEntries(names),
    outbox,
  }
}

/** This SDK's `last` is the newest unsent message, if there is one. @param {Client} client @param {{ name: string, length: number }} fields */
function list({ roost, lists }, { name, length }) {
  const window = lists.get(name) ?? roost.list({ length })
  lists.set(name, window)
  window.extend(length - window.length)
  const conversations = window.value.map((row) => {
    if (!row.last?.place) return { ...row, unsent: [] }
    const shown = roost.history(row.id).value
    const unsent = shown.filter(({ place }) => place).map(({ body }) => body)
    return { ...row, last: shown.filter(({ place }) => !place).pop(), unsent }
  })
  return { conversations }
}

/** @param {Client} client @param {{ conversation: string, seq: number, index?: number }} fields */
async function media({ roost }, { conversation, seq, index = 0 }) {
  const { files = [] } = (await roost.message(conversation, seq)) ?? {}
  const { bytes, path } = await roost.files.cached(files[index])
  return { sha256: createHash('sha256').update(bytes).digest('hex'), path }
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
  list,
  media,
  draft: ({ roost }, { conversation, ...draft }) =>
    roost.setDraft({ conversation }, draft.body ? draft : undefined),
  file_url: async ({ roost }, { file: id, ...place }) => ({ url: await roost.files.url({ id, ...place }) }),
  watch: ({ roost }, { users }) => roost.watch(users),
  // Like every call to a simulated phone's storage, it follows those that were made before.
  log: ({ roost }) => setImmediate().then(() => ({ text: roost.debugLog() })),
  receive: (_, fields) => receiveNow(fields),
  finish_logouts: (_, fields) => finish(fields),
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
  // Node keeps a closed WebSocket until the other side responds, which it never does on a silent network.
  const isLeftOver = (/** @type {string} */ kind) => kind === 'TCPSocketWrap' || kind === 'PipeWrap'
  setInterval(() => process.getActiveResourcesInfo().every(isLeftOver) && process.exit(), 2_000).unref()
})
