// The entry points for mini programs and React Native against a real node, each in a runtime without browser globals.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { after, before, describe, test } from 'node:test'
import { runInContext } from 'node:vm'
import { Roost } from '../src/index.js'
import * as mobile from '../src/mobile.js'
import { web } from '../src/platform.js'
import { Cluster, DEADLINE_MS, eventually, freePort, until } from './cluster.js'
import { committed, MIB, sha256 } from './content.js'
import { Disk } from './platforms/native.js'
import { PLATFORMS, Runtime } from './platforms/runtime.js'
import { assertSame, onDevice, onServer } from './views.js'

/**
 * @typedef {import('node:test').TestContext} Test
 * @typedef {import('../src/index.js').Roost} Client
 */

/** The origins that platforms.md tells operators to allow. */
const ALLOWED = ['https://servicewechat.com', 'weapp://wechat-game-runtime']

/** @type {Cluster} */
let cluster
before(async () => {
  cluster = await Cluster.start(1, ['--allowed-origins', ALLOWED.join()])
  await cluster.upgraded()
  await cluster.call('PUT', '/v1/policies', { presence: 'anyone' })
})
after(() => cluster?.stop())

/** @param {string} user @returns {Promise<string>} */
const token = async (user) => (await cluster.call('POST', '/v1/tokens', { user })).token
/** @param {Client} roost */
const online = (roost) => until('a connection', () => roost.status.value.state === 'online')
/** @param {Client} roost @param {string} to */
const bodies = (roost, to) => Array.from(roost.history({ to }).value, ({ body }) => body)
/** @param {Client} roost */
const assertInSync = (roost) =>
  eventually(async () =>
    assertSame(await onDevice(roost), await onServer((...request) => cluster.act(roost.user, ...request))),
  )
/** An address at which nothing listens. */
const unreachableNodes = () => [`127.0.0.1:${freePort()}`]

/** @param {Test} test @param {string} user */
async function nodeClient(test, user) {
  const roost = new Roost({ nodes: cluster.addresses, token: await token(user) })
  test.after(() => roost.close())
  await online(roost)
  return roost
}

for (const platform of PLATFORMS)
  describe(platform, { concurrency: true }, () => {
    let users = 0
    const newUserPair = () => [`安-${platform}-${++users}`, `bob-${platform}-${users}`]

    /** @param {Test} test @param {string} user @param {Partial<import('../src/wechat.js').Options> & { disk?: Disk, Socket?: typeof WebSocket }} [options] */
    function start(test, user, { disk, Socket, ...options } = {}) {
      const runtime = new Runtime(platform, disk, Socket)
      test.after(() => runtime.kill())
      return {
        runtime,
        roost: runtime.roost({ nodes: cluster.addresses, token: () => token(user), user, ...options }),
      }
    }

    test('it has no browser globals and adds none; a logout leaves nothing', async (test) => {
      const [ann, bob] = newUserPair()
      let kind = ''
      class Socket extends WebSocket {
        /** @override @param {string} text */
        send(text) {
          kind ||= JSON.parse(text).connect.device.kind
          super.send(text)
        }
      }
      const runtime = new Runtime(platform, new Disk(), Socket)
      test.after(() => runtime.kill())
      const globals = () => runInContext('Object.getOwnPropertyNames(this)', runtime.context).join(' ')
      const names = globals()
      assert.doesNotMatch(
        names,
        /\b(URL|TextEncoder|TextDecoder|crypto|atob|window|document|BigInt|queueMicrotask)\b/,
      )
      assert.throws(() => runtime.roost({ token: 'none' }), /which nodes/)
      assert.throws(() => runtime.roost({ token: 'none', nodes: ['a b'] }), /not a node's address/)
      const roost = runtime.roost({ nodes: cluster.addresses, token: await token(ann) })
      await roost.send({ to: bob, body: '你好 👋' })
      await roost.setPush('a-token', 'apns')
      assert.equal(roost.user, ann)
      assert.equal(kind, platform === 'wechat' ? 'mini_program' : 'app')
      await roost.logout()
      assert.deepEqual([runtime.disk.getAllKeys(), globals()], [[], names])
      assert.ok(Object.values(runtime.listeners).every(({ size }) => !size))
    })

    test('history and outbox survive a kill, and show without a network', async (test) => {
      const [[ann, bob], disk] = [newUserPair(), new Disk()]
      const first = start(test, ann, { disk })
      await first.roost.send({ to: bob, body: 'one' })
      await cluster.act(bob, 'send', { to: ann, body: 'two' })
      await until('his answer', () => bodies(first.roost, bob).length === 2)
      first.runtime.kill()
      const second = start(test, ann, { disk, nodes: unreachableNodes(), token: () => new Promise(() => {}) })
      second.roost.send({ to: bob, body: 'three' })
      await until('all three', () => bodies(second.roost, bob).join() === 'one,two,three')
      second.runtime.kill()
      const { roost } = start(test, ann, { disk })
      await until('it is sent', () => roost.history({ to: bob }).value[2]?.seq === 3)
      await assertInSync(roost)
    })

    test('killed after each number of writes, it loses and repeats nothing', async (test) => {
      const [[ann, bob], disk] = [newUserPair(), new Disk()]
      /** Messages that were on the screen. @type {Set<string | undefined>} */
      const shown = new Set()
      for (let writes = 1; writes <= 24; writes++) {
        const { runtime, roost } = start(test, ann, { disk, device: 'phone', storageLimit: 30_000 })
        const last = disk.writes + writes
        disk.onwrite = () => disk.writes === last && runtime.kill()
        roost.history({ to: bob }).subscribe((messages) => {
          for (const { body } of messages) shown.add(body)
        })
        for (let count = 0; runtime.isAlive; count++) {
          const body = `hers ${writes} ${count}`
          roost.send({ to: bob, body, files: (writes + count) % 2 ? [Buffer.from(body)] : [] })
          await cluster.act(bob, 'send', { to: ann, body: `his ${writes} ${count}`.padEnd(2_000) })
          await new Promise((resolve) => setTimeout(resolve, 20))
        }
      }
      const { roost } = start(test, ann, { disk, device: 'phone' })
      roost.on('damaged', () => assert.fail('damaged'))
      const { conversation } = await roost.send({ to: bob, body: 'last' })
      await assertInSync(roost)
      const all = roost.history({ conversation }).value.map(({ body }) => body)
      assert.equal(new Set(all).size, all.length)
      assert.ok(shown.size > 24)
      const withFiles = roost.history({ conversation }).value.filter(({ files }) => files)
      assert.ok(withFiles.length > 3)
      for (const { body, files = [] } of withFiles)
        assert.equal(String(Buffer.from(await roost.files.bytes(files[0]))), body)
      await until(
        'no copy is left',
        () => ![...disk.getAllKeys(), ...disk.files.keys()].join().includes('local-'),
      )
      assert.deepEqual(
        [...shown].filter((body) => !all.includes(body)),
        [],
      )
    })

    test('evicted history is fetched again, and damaged storage is reported and resynced', async (test) => {
      const [[ann, bob], disk] = [newUserPair(), new Disk()]
      const first = start(test, ann, { disk, storageLimit: 6_000 })
      await online(first.roost)
      for (let count = 0; count < 20; count++)
        await cluster.act(bob, 'send', { to: ann, body: `${count}`.padEnd(500) })
      await until('all of them', () => bodies(first.roost, bob).length === 20)
      await first.roost.close()
      assert.ok(disk.bytes < 7_000)
      const second = start(test, ann, { disk })
      await assertInSync(second.roost)
      await second.roost.close()
      for (const [key, value] of disk.items)
        if (key.includes('history')) disk.items.set(key, value.slice(0, 99))
      const { roost } = start(test, ann, { disk })
      assert.deepEqual(
        { ...(await new Promise((resolve) => roost.on('damaged', resolve))) },
        { outbox: false },
      )
      await online(roost)
      await assertInSync(roost)
    })

    test('with full storage it continues in memory, and stores everything once there is space', async (test) => {
      const [ann, bob] = newUserPair()
      const { roost, runtime } = start(test, ann)
      await online(roost)
      const { disk } = runtime
      const { capacity } = disk
      disk.capacity = 0
      await roost.send({ to: bob, body: 'out', files: [new Uint8Array(9)] })
      await cluster.act(bob, 'send', { to: ann, body: 'in' })
      await until('his message', () => bodies(roost, bob).join() === 'out,in')
      assert.equal(roost.status.value.durable, false)
      // A commit that has begun on the full storage goes on without the history.
      const refusals = [disk.refusals]
      await until('a pause between two attempts', () => {
        refusals.push(disk.refusals)
        return refusals.at(-10) === disk.refusals
      })
      disk.capacity = capacity
      await until('the commit', () => roost.status.value.durable)
      runtime.kill()
      const offline = start(test, ann, { disk, nodes: unreachableNodes() }).roost
      await until('both', () => bodies(offline, bob).join() === 'out,in')
    })

    test('files and drafts are there offline, until a recall or the limit', async (test) => {
      const [ann, bob] = newUserPair()
      const { roost, runtime } = start(test, ann, { mediaLimit: 250 })
      const photo = (/** @type {number} */ byte) => ({
        content: new Uint8Array(100).fill(byte),
        name: 'a.jpg',
      })
      const other = await nodeClient(test, bob)
      for (const byte of [1, 2]) await other.send({ to: ann, files: [photo(byte)] })
      await roost.sync()
      const history = roost.history({ to: bob })
      const files = () => Array.from(history.value, ({ files = [] }) => files[0])
      await until('both', () => files().length === 2)
      for (const at of [0, 1, 0]) await roost.files.cached(files()[at])
      await roost.send({ to: bob, files: [photo(3)] })
      await roost.setDraft({ to: bob }, { body: 'half' })
      await roost.sync()
      const cached = () =>
        [...runtime.disk.files.keys(), ...runtime.disk.items.keys()].filter((key) =>
          /file-[^/]*\.jpg$/.test(key),
        )
      assert.equal(cached().length, 2)
      await roost.close()
      const offline = start(test, ann, { disk: runtime.disk, nodes: unreachableNodes() }).roost
      for (const at of [0, 2]) assert.equal((await offline.files.cached(files()[at])).bytes[0], at + 1)
      assert.equal(offline.conversations.value[0].draft?.body, 'half')
      await offline.close()
      await other.recall({ conversation: history.value[0].conversation, seq: 1 })
      start(test, ann, { disk: runtime.disk })
      await until('the removal', () => cached().length === 1)
    })

    test('`receive` stores a new message without the list or the outbox, and listeners get it later', async (test) => {
      const [ann, bob] = newUserPair()
      const first = start(test, ann)
      const options = {
        ...first.runtime.modules,
        nodes: cluster.addresses,
        token: () => token(ann),
        user: ann,
        timeout_ms: DEADLINE_MS,
      }
      const { disk } = first.runtime
      await first.roost.sync()
      first.runtime.emit('background')
      await until('no connection', () => !first.runtime.sockets.size)
      await cluster.act('cy', 'send', { to: ann, body: 'through the client' })
      assert.equal((await first.runtime.sdk.receive(options))[0].body, 'through the client')
      await assert.rejects(first.runtime.sdk.receive({ ...options, user: 'nobody' }), { code: 'signed_out' })
      await first.roost.close()
      const writer = start(test, ann, { disk, nodes: unreachableNodes() })
      await new Promise((resolve) =>
        writer.roost.send({ to: bob, body: 'waits' }, { onAccepted: () => resolve(0) }),
      )
      writer.runtime.kill()
      await cluster.act(bob, 'send', { to: ann, body: 'call me' })
      /** @type {string[]} */
      const operations = []
      class Socket extends WebSocket {
        /** @override @param {string} text */
        send(text) {
          operations.push(Object.keys(JSON.parse(text))[1])
          super.send(text)
        }
      }
      const handler = new Runtime(platform, disk, Socket)
      test.after(() => handler.kill())
      const messages = await handler.sdk.receive({ ...options, ...handler.modules })
      assert.deepEqual(
        Array.from(messages, ({ body }) => body),
        ['call me'],
      )
      assert.deepEqual(
        operations.filter((name) => name !== 'ping'),
        ['connect', 'pull', 'conversation'],
      )
      const offline = start(test, ann, { disk, nodes: unreachableNodes() })
      await until('the message', () => bodies(offline.roost, bob).join() === 'call me,waits')
      offline.runtime.kill()
      const { roost } = start(test, ann, { disk })
      assert.equal((await new Promise((resolve) => roost.on('message', resolve))).body, 'call me')
    })

    test('in the background it is connected only while a request is pending', async (test) => {
      const [ann, bob] = newUserPair()
      const { roost, runtime } = start(test, ann)
      const other = await nodeClient(test, bob)
      await Promise.all([online(roost), other.watch([ann])])
      const untilOffline = () =>
        until('she is away', () => !runtime.sockets.size && other.online.value[ann] === false)
      // Mini programs have no presence.
      await until('she is there', () => platform === 'wechat' || other.online.value[ann])
      const sent = roost.send({ to: bob, body: 'leaving' })
      runtime.emit('background')
      await sent
      await untilOffline()
      assert.deepEqual({ ...roost.status.value }, { state: 'connecting', durable: true })
      await roost.setPush('a-new-token', 'apns')
      await untilOffline()
      await other.send({ to: ann, body: 'meanwhile' })
      runtime.emit('network')
      await cluster.act(bob, 'unread')
      assert.deepEqual([runtime.sockets.size, roost.conversations.value[0]?.unread ?? 0], [0, 0])
      runtime.emit('foreground')
      await until('his message', () => bodies(roost, bob).join() === 'leaving,meanwhile')
    })

    test('a network change and the foreground each end the reconnect backoff', async (test) => {
      let attempts = 0
      const Socket = /** @type {any} */ (
        class {
          constructor() {
            attempts += 1
            throw new Error('no network')
          }
        }
      )
      const { roost, runtime } = start(test, newUserPair()[0], { Socket })
      // No timer fires, so only the events can cause an attempt.
      runtime.context.setTimeout = () => 0
      await until('the first failure', () => /no network/.test(roost.status.value.error?.message ?? ''))
      for (const event of /** @type {const} */ (['network', 'foreground'])) {
        const [before, status] = [attempts, roost.status.value]
        runtime.emit(event)
        await until('another failure', () => roost.status.value !== status)
        assert.equal(attempts, before + 1)
      }
    })

    test('a socket that opens after it was given up is closed', async (test) => {
      /** @type {(() => void)[]} */
      const late = []
      class Socket extends WebSocket {
        /** @param {string | URL} url @param {string | string[]} [protocol] */
        constructor(url, protocol) {
          super(url, protocol)
          if (!late.length)
            Object.defineProperty(this, 'onopen', { set: (open) => late.push(open), get: () => null })
        }
      }
      const { roost, runtime } = start(test, newUserPair()[0], { Socket })
      await online(roost)
      assert.ok(runtime.sockets.size > 1)
      late[0]()
      await until('one socket', () => runtime.sockets.size === 1)
    })

    test('it writes and reads streamed text', async (test) => {
      const [ann, bob] = newUserPair()
      const [writer, reader] = [start(test, ann).roost, start(test, bob).roost]
      await online(reader)
      async function* pieces() {
        yield* ['你\ud83d', '\udc4b']
        await until('the first part', () => bodies(reader, ann)[0] === '你👋')
        yield '好'.repeat(30_000)
      }
      await assert.rejects(writer.stream({ to: bob }, pieces()), { code: 'too_large' })
      await until('all that fits', () => bodies(reader, ann)[0] === `你👋${'好'.repeat(21_843)}`)
    })

    test('a picked file is uploaded and downloaded through failures', async (test) => {
      const [ann, bob] = newUserPair()
      const [{ roost, runtime }, other] = [start(test, ann), await nodeClient(test, bob)]
      const bytes = randomBytes(MIB + 7)
      const path = platform === 'wechat' ? 'wxfile://tmp_1.jpg' : 'file:///cache/1.jpg'
      runtime.files.set(path, bytes)
      let requests = 0
      runtime.via = async (_, pass) => {
        const received = await pass()
        if (++requests % 4 === 2) throw new Error('the response was lost')
        return received
      }
      const picked =
        platform === 'wechat'
          ? { tempFilePath: path, fileType: 'image' }
          : { uri: path, type: 'image', width: 3_000, height: 4_000 }
      const file = await roost.files.upload({ ...picked, name: '照片.JPG' })
      const metadata = {
        name: '照片.JPG',
        content_type: 'image/jpeg',
        size: bytes.length,
        width: 3_000,
        height: 4_000,
      }
      assert.deepEqual(
        { ...file },
        { id: file.id, ...metadata, ...(platform === 'wechat' && { thumbnail: true }) },
      )
      await roost.send({ to: bob, files: [file] })
      const [receivedFile] = await until('the file', () => other.history({ to: ann }).value[0]?.files)
      assert.equal(receivedFile.name, metadata.name)
      assert.equal(sha256(await other.files.bytes(receivedFile)), sha256(bytes))
      assert.equal(sha256(await roost.files.bytes(receivedFile)), sha256(bytes))
      assert.equal(
        sha256(new Uint8Array(await (await fetch(await roost.files.url(receivedFile))).arrayBuffer())),
        sha256(bytes),
      )
      if (platform === 'wechat') {
        assert.equal(
          String(Buffer.from(await roost.files.bytes(receivedFile, { thumbnail: true }))),
          '240 pixels wide',
        )
        assert.equal(
          sha256(runtime.file(await roost.files.save(receivedFile, 'wxfile://usr/1.jpg'))),
          sha256(bytes),
        )
        await assert.rejects(roost.files.save({ ...receivedFile, seq: 9 }, 'wxfile://usr/1.jpg'), {
          code: 'not_found',
        })
        assert.deepEqual(
          [...runtime.files.keys()].filter((path) => path.includes('usr')),
          ['wxfile://usr/1.jpg'],
        )
      } else {
        const again = await roost.files.upload(await /** @type {Client} */ (roost).files.blob(receivedFile))
        assert.equal(sha256(await roost.files.bytes(again)), sha256(bytes))
      }
      // A proxy that ignores ranges.
      runtime.via = (sent, pass) => {
        delete sent.headers.range
        return pass()
      }
      assert.equal(sha256(await roost.files.bytes(receivedFile)), sha256(bytes))
    })

    test('bytes, empty and missing files, and a cancelled upload', async (test) => {
      const [ann] = newUserPair()
      const { roost, runtime } = start(test, ann)
      for (const bytes of [new Uint8Array(0), new Uint8Array([0, 1, 2, 3]).subarray(1)])
        assert.deepEqual([...(await roost.files.bytes(await roost.files.upload(bytes)))], [...bytes])
      await assert.rejects(roost.files.upload({ path: '/gone.png' }), { code: 'unreadable' })
      await assert.rejects(roost.files.upload({}), { name: 'TypeError' })
      const aborter = new (runtime.sdk.AbortController ?? runtime.context.AbortController)()
      let id = ''
      runtime.via = (sent, pass) => {
        if (sent.headers['upload-offset'] && !id) {
          id = sent.url.split('/').pop() ?? ''
          aborter.abort()
        }
        return pass()
      }
      await assert.rejects(roost.files.upload(new ArrayBuffer(MIB), { signal: aborter.signal }), {
        name: 'AbortError',
      })
      await until(
        'it is gone',
        async () => (await committed(cluster.addresses[0], await token(ann), id)) === undefined,
      )
    })
  })

test("the mini program's example logs in, and sends text and a picture", async (test) => {
  const runtime = new Runtime('wechat')
  test.after(() => runtime.kill())
  runtime.via = async ({ url, body }, pass) => {
    if (!url.endsWith('/chat-token')) return pass()
    assert.deepEqual(JSON.parse(String(body)), { code: 'a-login-code' })
    return {
      status: 200,
      headers: {},
      body: Buffer.from(JSON.stringify({ user: 'wx-user', token: await token('wx-user') })),
    }
  }
  /** @type {any} */
  let [app, page] = []
  runtime.files.set('wxfile://tmp_1.png', randomBytes(9))
  Object.assign(runtime.context.wx, {
    chooseMedia: async () => ({ tempFiles: [{ tempFilePath: 'wxfile://tmp_1.png' }] }),
  })
  Object.assign(runtime.context, {
    require: (/** @type {string} */ name) => name === 'roost-im/wechat' && runtime.sdk,
    App: (/** @type {object} */ given) => (app = given),
    Page: (/** @type {object} */ given) =>
      (page = { ...given, setData: (/** @type {object} */ data) => Object.assign(page.data, data) }),
    getApp: () => app,
  })
  for (const name of ['app.js', 'chat.js']) {
    const source = readFileSync(new URL(`../examples/wechat/${name}`, import.meta.url), 'utf8')
    runInContext(source.replace('https://chat.example.org', cluster.addresses[0]), runtime.context)
  }
  app.onLaunch()
  page.onLoad({ to: 'shop' })
  await page.send({ detail: { value: '在吗' } })
  await page.sendPicture()
  await until('the picture', () => page.data.urls[page.data.messages[1]?.files[0].id])
  assert.deepEqual([page.data.messages[0].body, runtime.disk.getItem('chat-user')], ['在吗', 'wx-user'])
  page.onUnload()
})

test("a node accepts React Native's Origin as it is, and WeChat's once they are allowed", async () => {
  const [node] = cluster.addresses
  /** @param {string} origin */
  const status = (origin) =>
    new Promise((resolve, reject) => {
      const key = randomBytes(16).toString('base64')
      const headers = {
        origin,
        connection: 'Upgrade',
        upgrade: 'websocket',
        'sec-websocket-version': '13',
        'sec-websocket-key': key,
      }
      const onResponse = (/** @type {import('node:http').IncomingMessage} */ { statusCode, socket }) => {
        socket.destroy()
        resolve(statusCode)
      }
      request(`http://${node}/v1/ws`, { headers, agent: false }, onResponse)
        .on('upgrade', onResponse)
        .on('error', reject)
        .end()
    })
  assert.deepEqual(
    await Promise.all([`http://${node}`, ...ALLOWED, 'weapp://other'].map(status)),
    [101, 101, 101, 403],
  )
})

test("the polyfills give a browser's results", () => {
  for (const text of ['', 'a', 'ab', '\ufeffé\u07ff\u0800文\uffff👋\u{10ffff}', '\ud800', 'a\udc00\ud83db']) {
    const bytes = web.encode(text)
    assert.deepEqual(mobile.encode(text), bytes)
    for (let end = 0; end <= bytes.length; end++)
      for (const part of [bytes.subarray(0, end), bytes.subarray(end)])
        assert.equal(mobile.decode(part), web.decode(part))
    const binary = String.fromCharCode(...bytes)
    assert.equal(mobile.btoa(binary), btoa(binary))
    for (const base64 of [btoa(binary), btoa(binary).replaceAll('=', '')])
      assert.equal(mobile.atob(base64), binary)
  }
  for (const node of [
    '10.0.0.1:7070',
    '[::1]:7070',
    'Chat.example.org:80',
    'wss://chat.example.org:443/',
    'HTTPS://a.b:8443/Roost/',
  ])
    assert.equal(mobile.base(node), web.base(node))
  for (const node of ['', 'a b', 'a:b', 'a:70000', 'ftp://a'])
    assert.throws(() => mobile.base(node), TypeError)
})
