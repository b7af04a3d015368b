// Chat pages in real Chromium: networks that break, reloads, several tabs, plain HTTP.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Calls } from '../src/calls.js'
import { Connection } from '../src/connection.js'
import { Roost } from '../src/index.js'
import { web } from '../src/platform.js'
import { launch, PLAIN, serve } from './browser.js'
import { ALL, Cluster, DEADLINE_MS, freePort, nightly, until, variants } from './cluster.js'
import { relayTo } from './launcher.js'

const PAGES = freePort()
const LOCAL = `http://127.0.0.1:${PAGES}`
/** A worker that sends one message as soon as it is told who it is. */
const WORKER = `
import { Roost } from '/src/index.js'
onmessage = async ({ data }) => postMessage(await new Roost(data).send({ to: 'will', body: 'from a worker' }))
`

/** @type {Cluster} */
let cluster
/** @type {import('playwright-core').Browser} */
let browser
/** @type {import('node:http').Server} */
let server
/** @type {Awaited<ReturnType<typeof relayTo>>} */
let network
before(async () => {
  cluster = await Cluster.start(3, ['--allowed-origins', `${LOCAL},http://${PLAIN}:${PAGES}`])
  server = await serve(PAGES, { '/worker.js': WORKER })
  network = await relayTo(cluster.addresses[0])
  browser = await launch()
})
after(async () => {
  await browser?.close()
  server?.close()
  await cluster?.stop()
})

/**
 * Opens a page in which `roost` is a user's client.
 * @param {import('playwright-core').BrowserContext} context the user's browser
 * @param {string} user
 * @param {{ nodes?: string[], origin?: string }} [where]
 */
async function open(context, user, { nodes = [network.address], origin = LOCAL } = {}) {
  const page = await context.newPage()
  const token = cluster.token(user)
  await page.addInitScript({
    content: `window.started = import('/src/index.js').then(({ Roost }) => { window.roost = new Roost(${JSON.stringify({ nodes, token, user })}) })`,
  })
  page.on('pageerror', (error) => console.error(`${user}: ${error.stack}`))
  await page.goto(origin)
  await page.evaluate('started')
  return page
}

/** A browser of its own, which is closed after the test. @param {import('node:test').TestContext} test */
async function person(test) {
  const context = await browser.newContext()
  context.setDefaultTimeout(DEADLINE_MS)
  test.after(() => context.close())
  return context
}

/** @param {import('playwright-core').Page} page */
const online = (page) => page.waitForFunction("roost.status.value.state === 'online'")

/** What a page shows of its messages with somebody. @param {import('playwright-core').Page} page @param {string} to @returns {Promise<string[]>} */
const shown = (page, to) =>
  page.evaluate(`roost.history({ to: '${to}' }).value.map(({ seq, body }) => (seq ? body : body + ' …'))`)

/** @param {import('playwright-core').Page} page @param {string} to @param {string[]} bodies */
const shows = async (page, to, bodies) => {
  await until(
    'all messages',
    async () => (await shown(page, to)).filter((body) => !body.endsWith('…')).length >= bodies.length,
  )
  assert.deepEqual(await shown(page, to), bodies)
}

/** @param {import('playwright-core').Page} page @param {string} to @param {string[]} bodies */
const send = (page, to, bodies) =>
  page.evaluate(`${JSON.stringify(bodies)}.forEach((body) => void roost.send({ to: '${to}', body }))`)

const origins = [
  ['a secure page', LOCAL],
  ['plain HTTP', `http://${PLAIN}:${PAGES}`],
]
for (const [kind, origin] of variants('origins', origins)) {
  test(`on ${kind}, what is written without a network goes out when it is back, once and in order`, async (test) => {
    const [ours, theirs] = [await person(test), await person(test)]
    const user = kind.replace(/ /g, '-')
    const page = await open(ours, user, { origin })
    const other = await open(theirs, `${user}-friend`, { origin, nodes: cluster.addresses })
    await Promise.all([online(page), online(other)])
    assert.equal(await page.evaluate('Boolean(navigator.locks)'), origin === LOCAL)
    await send(page, `${user}-friend`, ['one', 'two'])
    await shows(other, user, ['one', 'two'])

    await network.cut()
    await send(page, `${user}-friend`, ['three', 'four'])
    await until('them on the screen', async () => (await shown(page, `${user}-friend`)).length === 4)
    assert.deepEqual((await shown(page, `${user}-friend`)).slice(2), ['three …', 'four …'])
    await send(other, user, ['meanwhile'])
    // A page that is closed meanwhile, as a laptop.
    await page.close()
    await network.mend()
    const again = await open(ours, user, { origin })
    await shows(again, `${user}-friend`, ['one', 'two', 'meanwhile', 'three', 'four'])
    await shows(other, user, ['one', 'two', 'meanwhile', 'three', 'four'])
  })
}

for (const [kind, origin] of origins) {
  test(`on ${kind}, two tabs share one connection, and either goes on without the other`, async (test) => {
    const context = await person(test)
    const user = `tabs-${kind.replace(/ /g, '-')}`
    await until('no connection', async () => (await network.connections()) === 0)
    const first = await open(context, user, { origin })
    await online(first)
    const second = await open(context, user, { origin })
    await send(first, 'tom', ['from the first'])
    await until('it in the second', async () => (await shown(second, 'tom')).length === 1)
    await send(second, 'tom', ['from the second'])
    await shows(first, 'tom', ['from the first', 'from the second'])
    await shows(second, 'tom', ['from the first', 'from the second'])
    assert.equal(await network.connections(), 1)

    const third = await open(context, user, { origin })
    await first.close()
    await send(second, 'tom', ['alone'])
    for (const tab of [second, third]) {
      await shows(tab, 'tom', ['from the first', 'from the second', 'alone'])
      await online(tab)
    }
    assert.equal(await network.connections(), 1)
  })
}

for (const [kind, origin] of origins) {
  nightly(
    `on ${kind}, a tab that sleeps while it leads gives way to another, and does no harm when it wakes`,
    async (test) => {
      const context = await person(test)
      const user = `sleeper-${kind.length}`
      const sleeper = await open(context, user, { origin })
      await online(sleeper)
      const awake = await open(context, user, { origin })
      await online(awake)
      const devtools = await context.newCDPSession(sleeper)
      await devtools.send('Debugger.enable')
      await devtools.send('Debugger.pause')
      await send(awake, 'yara', ['one', 'two'])
      await shows(awake, 'yara', ['one', 'two'])
      await devtools.send('Debugger.disable')
      await send(sleeper, 'yara', ['three'])
      await shows(sleeper, 'yara', ['one', 'two', 'three'])
      await shows(awake, 'yara', ['one', 'two', 'three'])
      assert.equal(await network.connections(), 1)
    },
  )
}

test('a page that is reloaded in mid-send, while the leader is killed, loses nothing and doubles nothing', async (test) => {
  const context = await person(test)
  const page = await open(context, 'rita', { nodes: cluster.addresses })
  const leader = await cluster.leader()
  const all = []
  for (let round = 0; round < 5; round++) {
    const some = Array.from({ length: 20 }, (_, index) => `${round}.${index}`)
    all.push(...some)
    await send(page, 'sam', some)
    await until('the last one in the outbox', async () =>
      (await shown(page, 'sam')).some((body) => body.startsWith(`${round}.19`)),
    )
    if (round === 1) await cluster.kill(leader)
    await page.reload()
    await page.evaluate('started')
  }
  cluster.run(leader)
  const sam = new Roost({ nodes: cluster.addresses, token: () => cluster.token('sam') })
  const history = sam.history({ to: 'rita' })
  await until('all of them', () => sam.conversations.value[0]?.tail >= all.length)
  while (history.more || !history.value.length) await history.older(200)
  assert.deepEqual(
    history.value.map(({ body }) => body),
    all,
  )
  await sam.close()
})

nightly('a worker sends, over the connection that the page has', async (test) => {
  const page = await open(await person(test), 'wanda')
  await online(page)
  const options = JSON.stringify({ nodes: [network.address], token: cluster.token('wanda') })
  const sent = await page.evaluate(`new Promise((resolve) => {
    const worker = new Worker('/worker.js', { type: 'module' })
    worker.onmessage = ({ data }) => resolve(data.seq)
    worker.postMessage(${options})
  })`)
  assert.equal(sent, 1)
  await shows(page, 'will', ['from a worker'])
  assert.equal(await network.connections(), 1)
})

test('a browser that keeps nothing sends and shows messages all the same', async (test) => {
  const context = await person(test)
  await context.addInitScript({ content: "Object.defineProperty(self, 'indexedDB', { value: undefined })" })
  const page = await open(context, 'xavier')
  await send(page, 'yves', ['one', 'two'])
  await shows(page, 'yves', ['one', 'two'])
  const other = await open(context, 'yves')
  await shows(other, 'xavier', ['one', 'two'])
})

test('logout in one tab ends all of them and removes what was stored', async (test) => {
  const context = await person(test)
  const [first, second] = [await open(context, 'uma'), await open(context, 'uma')]
  await send(first, 'vic', ['secret'])
  await shows(second, 'vic', ['secret'])
  await first.evaluate('roost.logout()')
  await second.waitForFunction("roost.status.value.state === 'closed'")
  await until('no database', async () => (await first.evaluate('indexedDB.databases()')).length === 0)
})

test('without Web Locks, two tabs that ask whether a user is open do not take each other for that user', async (test) => {
  const page = await open(await person(test), 'walt', { origin: `http://${PLAIN}:${PAGES}` })
  await online(page)
  const closed = await page.evaluate(`import('/src/tabs.js').then(async ({ unlessOpen }) => {
    const closed = []
    await Promise.all(['walt', 'gone', 'gone'].map((user) => unlessOpen('roost//' + user, async () => closed.push(user))))
    return closed
  })`)
  assert.deepEqual(closed, ['gone', 'gone'])
})

const ONLY_COPIES = {
  'an unsent message': "await other.enqueue({ to: 'vic', body: 'the only copy', seq: 0 })",
  'a message under `until_delivered`': `await other.commit({
    conversations: [{ id: '7', retention: 'until_delivered' }],
    messages: [{ conversation: '7', seq: 1, body: 'the only copy' }],
  }, await other.lead())`,
}
for (const [what, write] of Object.entries(ONLY_COPIES))
  test(`a change of user keeps ${what} that another tab stores at that moment`, async (test) => {
    const page = await open(await person(test), 'wanda')
    await online(page)
    const kept = await page.evaluate(`(async () => {
      const [{ handOver }, { IndexedStore }] = [await import('/src/hand-over.js'), await import('/src/indexed-store.js')]
      await roost.setDraft('key', 'a draft')
      const other = await IndexedStore.open('roost//wanda', () => {})
      const { load } = IndexedStore.prototype
      IndexedStore.prototype.load = async function () {
        IndexedStore.prototype.load = load
        const stored = await this.load()
        ${write}
        return stored
      }
      await handOver(roost)
      const after = await IndexedStore.open('roost//wanda', () => {})
      const messages = [...(await after.load()).outbox, ...(await after.page('7', 2, 10))]
      return [messages.map(({ body }) => body), await after.draft('key')]
    })()`)
    assert.deepEqual(kept, [['the only copy'], undefined])
  })

for (const moment of ['before', 'after'])
  test(`a user's client that opens just ${moment} that user's sign-out begins stays signed in`, async (test) => {
    const page = await open(await person(test), 'host')
    const [first, second] = ['first', 'second'].map((name) =>
      JSON.stringify({ nodes: cluster.addresses, user: name + moment, token: cluster.token(name + moment) }),
    )
    const seq = await page.evaluate(`(async () => {
      const { openSuccessor } = await import('/src/hand-over.js')
      const earlier = openSuccessor(${first}, '')
      await earlier.send({ to: 'host', body: 'one' })
      await earlier.close()
      await navigator.locks.request('roost//first${moment}', () => {})
      const { request } = navigator.locks
      const returned = await new Promise((resolve) => {
        const signIn = () => new roost.constructor(${first})
        navigator.locks.request = (name, options, action) => {
          if (!options.ifAvailable) return request.call(navigator.locks, name, options, action)
          let client = ${moment === 'before'} && signIn()
          return request.call(navigator.locks, name, options, (lock) => {
            const signOut = action(lock)
            client ||= signIn()
            return signOut
          }).then(() => resolve(client))
        }
        openSuccessor(${second}, '')
      })
      return (await returned.send({ to: 'host', body: 'two' })).seq
    })()`)
    assert.equal(seq, 2)
  })

nightly(
  'a database connection that the browser closes is opened again, and removed data is no logout',
  async (test) => {
    const context = await person(test)
    await context.addInitScript({
      content: `const { transaction } = IDBDatabase.prototype
      IDBDatabase.prototype.transaction = function (...given) { return transaction.apply((window.db = this), given) }`,
    })
    const page = await open(context, 'ida')
    await send(page, 'jon', ['before'])
    await shows(page, 'jon', ['before'])
    await page.evaluate("db.close(), db.dispatchEvent(new Event('close'))")
    await send(page, 'jon', ['after the event'])
    await shows(page, 'jon', ['before', 'after the event'])
    await page.evaluate('db.close()')
    await send(page, 'jon', ['without one'])
    await shows(page, 'jon', ['before', 'after the event', 'without one'])

    const tools = await context.newCDPSession(page)
    await tools.send('Storage.clearDataForOrigin', { origin: LOCAL, storageTypes: 'indexeddb' })
    await page.waitForFunction("roost.status.value.state === 'closed'")
    assert.equal(await page.evaluate('roost.status.value.error.code'), 'storage')
    await page.reload()
    await page.evaluate('started')
    await shows(page, 'jon', ['before', 'after the event', 'without one'])
  },
)

for (const release of variants('releases', ['41973fce', '3e61fdae', 'ede8f65', '40f098e', 'ffa86b3'])) {
  test(`the history and outbox that release ${release} stored show without a network, and go on`, async (test) => {
    const [olga, pete] = [`olga-${release}`, `pete-${release}`]
    const context = await person(test)
    const sources = fileURLToPath(new URL('../../../tests/released/sources', import.meta.url))
    execFileSync(sources, ['unpack', release, cluster.folder])
    appendFileSync(`${cluster.folder}/sdk/js/src/index.js`, `globalThis.release = '${release}'`)
    await context.route('**/src/*.js', (route, request) =>
      route.fulfill({ path: `${cluster.folder}/sdk/js${new URL(request.url()).pathname}` }),
    )
    const old = await open(context, olga)
    assert.equal(await old.evaluate('globalThis.release'), release)
    await send(old, pete, ['one'])
    await shows(old, pete, ['one'])
    await network.cut()
    test.after(() => network.mend())
    await old.evaluate(`void roost.send({ to: '${pete}', body: 'two', reply_to: 1 })`)
    await until('it is in the outbox', async () => (await shown(old, pete)).length === 2)
    await old.close()
    await context.unrouteAll()
    await cluster.act(pete, 'send', { to: olga, body: 'meanwhile' })

    const page = await open(context, olga)
    assert.equal(await page.evaluate('globalThis.release'), undefined)
    await until('what was stored', async () => (await shown(page, pete)).join() === 'one,two …')
    await network.mend()
    await shows(page, pete, ['one', 'meanwhile', 'two'])
    assert.equal((await cluster.call('GET', `/v1/users/${olga}/devices`)).devices.length, 1)
  })
}

const MANY = ALL ? 50_000 : 2_000
test(`${MANY} messages arrive in order, and are all there without a network`, async (test) => {
  const context = await person(test)
  const page = await open(context, 'wes', { nodes: cluster.addresses })
  await online(page)
  const sender = await Connection.open(cluster.addresses[0], WebSocket, web, 5_000, () => {})
  await sender.request('connect', {
    token: cluster.token('xena'),
    device: { id: 'sender', kind: 'app' },
    window: 0,
  })
  /** In the cluster's order. @type {string[]} */
  const all = []
  // A node on a busy machine answers some with `overloaded`, and these are repeated.
  const calls = new Calls(() => {})
  calls.use(sender)
  const sendOne = async (/** @type {string} */ body) => {
    all[(await calls.make('send', { to: 'wes', client_id: body, body })).seq - 1] = body
  }
  for (let from = 0; from < MANY; from += 1_000)
    await Promise.all(Array.from({ length: 1_000 }, (_, index) => sendOne(`message ${from + index}`)))
  assert.equal(all.length, MANY)
  sender.end()
  const began = Date.now()
  await until(
    'all of them',
    async () => (await page.evaluate('roost.conversations.value[0]?.tail')) === all.length,
  )
  test.diagnostic(`taken over ${Date.now() - began} ms after the last was sent`)

  // All of it is there without a node.
  await page.close()
  await network.cut()
  test.after(() => network.mend())
  const again = await open(context, 'wes')
  const ready = await again.evaluate(`(async () => {
    await started
    const history = roost.history({ to: 'xena' })
    await new Promise((resolve) => history.subscribe(({ length }) => length >= 50 && resolve()))
    return performance.now()
  })()`)
  test.diagnostic(`the newest page is there ${Math.round(Number(ready))} ms after its opening`)
  const bodies = await again.evaluate(`(async () => {
    const history = roost.history({ to: 'xena' })
    while (history.more) await history.older(200)
    return history.value.map(({ body }) => body)
  })()`)
  assert.deepEqual(bodies, all)
})

nightly(
  'on plain HTTP, a picture gets a thumbnail, and its message waits in the database across a reload',
  async (test) => {
    await cluster.upgraded()
    const page = await open(await person(test), 'pia', { origin: `http://${PLAIN}:${PAGES}` })
    await online(page)
    await page.evaluate(`(async () => {
    const canvas = new OffscreenCanvas(1000, 10)
    canvas.getContext('2d')
    window.file = await roost.files.upload(await canvas.convertToBlob(), { name: 'strip.png' })
  })()`)
    await network.cut()
    test.after(() => network.mend())
    await page.evaluate("void roost.send({ to: 'quin', files: [file] })")
    const first = "window.roost?.history({ to: 'quin' }).value[0]"
    await page.waitForFunction(first)
    await page.reload()
    await page.waitForFunction(`${first}?.files[0].name === 'strip.png' && !${first}.seq`)
    await network.mend()
    await page.waitForFunction(`${first}.seq && !${first}.place`)
    await page.reload()
    await page.waitForFunction(first)
    const sides = await page.evaluate(`(async () => {
    const [file] = ${first}.files
    const small = await createImageBitmap(await roost.files.blob(file, { thumbnail: true }))
    return [file.width, file.height, small.width, small.height]
  })()`)
    assert.deepEqual(sides, [1000, 10, 320, 3])
  },
)

/** Runs in a page: one side of a call, which is set up by signals alone. @param {{ conversation: string, to: string, calls: boolean }} side */
async function call({ conversation, to, calls }) {
  const page = /** @type {{ roost: Roost, peer: RTCPeerConnection, heard: string[] }} */ (
    /** @type {unknown} */ (window)
  )
  const { roost } = page
  const peer = new RTCPeerConnection()
  Object.assign(page, { peer, heard: [] })
  const tell = (/** @type {string} */ type, /** @type {unknown} */ what) =>
    roost.signal(conversation, type, { json: JSON.stringify(what) }, { to })
  const describe = async () => {
    await peer.setLocalDescription()
    await tell('description', peer.localDescription)
  }
  peer.onicecandidate = ({ candidate }) => candidate && tell('candidate', candidate)
  peer.ontrack = ({ track }) => page.heard.push(track.kind)
  roost.on('signal', async ({ type, data }) => {
    if (type === 'candidate') return peer.addIceCandidate(JSON.parse(data.json))
    await peer.setRemoteDescription(JSON.parse(data.json))
    if (!calls) await describe()
  })
  const channel = peer.createDataChannel('chat', { negotiated: true, id: 0 })
  channel.onopen = () => channel.send(`hello from ${roost.user}`)
  channel.onmessage = ({ data }) => page.heard.push(data)
  if (!calls) return
  for (const kind of ['audio', 'video']) peer.addTransceiver(kind)
  await describe()
}

nightly(
  'tabs that follow set up a WebRTC call across nodes by signals, and see names and streamed text',
  async (test) => {
    await cluster.upgraded()
    const tabs = []
    for (const [at, user] of ['caller', 'callee'].entries()) {
      const [context, nodes] = [await person(test), [cluster.addresses[at + 1]]]
      await online(await open(context, user, { nodes }))
      tabs.push(await open(context, user, { nodes }))
      await online(tabs[at])
    }
    const [caller, callee] = tabs
    const conversation = await caller.evaluate(
      "roost.send({ to: 'callee', body: 'ring' }).then((m) => m.conversation)",
    )
    await shows(callee, 'caller', ['ring'])
    await callee.evaluate(call, { conversation, to: 'caller', calls: false })
    await caller.evaluate(call, { conversation, to: 'callee', calls: true })
    await Promise.all([
      caller.waitForFunction('heard.length === 1'),
      callee.waitForFunction('heard.length === 3'),
    ])
    assert.deepEqual(await callee.evaluate('[peer.connectionState, ...heard]'), [
      'connected',
      'audio',
      'video',
      'hello from caller',
    ])

    await caller.evaluate("roost.setProfile({ name: 'Cal' })")
    await callee.waitForFunction("roost.conversations.value[0].title === 'Cal'")
    await caller.evaluate(
      `void roost.stream({ to: 'callee' }, new ReadableStream({ start: (own) => (window.source = own) }))`,
    )
    await caller.evaluate("source.enqueue('so far')")
    await callee.waitForFunction("roost.conversations.value[0].last.body === 'so far'")
    await caller.evaluate("source.enqueue(', so good'), source.close()")
    await callee.waitForFunction('!roost.conversations.value[0].last.streaming')
    await shows(callee, 'caller', ['ring', 'so far, so good'])
  },
)
