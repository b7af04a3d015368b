// `roost-im/backend` against three real nodes.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { after, before, test } from 'node:test'
import { promisify } from 'node:util'
import { Backend, verifyWebhook } from '../src/backend.js'
import { Roost } from '../src/index.js'
import { Cluster, freePort, until } from './cluster.js'

/** Nothing listens here. */
const DEAD = `127.0.0.1:${freePort()}`
const [SILENT_PORT, WEBHOOK_PORT] = [freePort(), freePort()]

/** @type {Cluster} */
let cluster
/** @type {Backend} */
let backend
/** @type {Backend} */
let admin
let token = ''
/** Accepts requests and never answers, like a frozen node. */
const silent = createServer(() => {}).listen(SILENT_PORT, '127.0.0.1')
/**
 * A call that tries the silent server first. It waits while other tests run.
 * @type {ReturnType<Backend['createToken']>}
 */
let delayed
before(async () => {
  cluster = await Cluster.start()
  await cluster.upgraded()
  token = cluster.token('shop', '1h', '--backend')
  backend = new Backend({ nodes: cluster.addresses, token })
  admin = new Backend({ nodes: cluster.addresses, token: cluster.token('ops', '1h', '--admin') })
  delayed = new Backend({ nodes: [`127.0.0.1:${SILENT_PORT}`, ...cluster.addresses], token }).createToken('a')
})
after(() => silent.close())
after(() => cluster.stop())

/** @template T @param {AsyncIterable<T>} list */
async function all(list) {
  const found = []
  for await (const entry of list) found.push(entry)
  return found
}

/** @param {string} conversation @param {Parameters<Backend['history']>[1]} [options] */
const bodies = async (conversation, options) =>
  (await backend.history(conversation, options)).items.map(({ body }) => body)

/** A client whose requests pass through `fetch`. @param {typeof globalThis.fetch} fetch */
const backendWith = (fetch) => new Backend({ nodes: cluster.addresses, token, fetch })

test("the documentation's first program works as it stands", async () => {
  const text = readFileSync(new URL('../backend.md', import.meta.url), 'utf8')
  const [, program] = /```js\n(.*?)```/s.exec(text) ?? []
  const { stdout } = await promisify(execFile)(
    'node',
    ['--input-type=module', '--eval', program.replace('127.0.0.1:7070', cluster.addresses[0])],
    { cwd: new URL('..', import.meta.url), env: { ...process.env, ROOST_BACKEND_TOKEN: token } },
  )
  assert.equal(stdout, 'order-17 Order 17\n')
})

test('a conversation is created once for its key, found, changed and deleted', async () => {
  const key = 'cart/1 & ü'
  assert.equal(await backend.findConversation(key), null)
  const data = { cart: '1' }
  const id = await backend.createConversation(['a', 'b'], {
    key,
    name: 'Cart',
    data,
    terms: { add: 'admins' },
  })
  assert.equal(await backend.createConversation(['c'], { key }), id)
  const found = await backend.findConversation(key)
  assert.deepEqual(
    [found?.id, found?.data, found?.terms, found?.member_count],
    [id, data, { add: 'admins' }, 2],
  )
  for (const filter of [{ key_prefix: 'cart/' }, { name_prefix: 'cAR' }, { prefix: id }])
    assert.deepEqual(await all(backend.allConversations(filter)), [found])

  const { version } = await backend.conversation(id)
  assert.equal((await backend.changeConversation(id, { name: 'Basket', version })).done, true)
  assert.equal((await backend.changeConversation(id, { name: 'Late', version })).done, false)
  await backend.send('old', { sender: 'a', conversation: id })
  assert.equal(await backend.dryRunRetention(id, 60_000), 0)
  await backend.setRetention(id, 60_000)
  const { name, retention } = await backend.conversation(id)
  assert.deepEqual([name, retention], ['Basket', { ttl_ms: 60_000 }])
  await backend.deleteConversation(id)
  assert.equal(await backend.findConversation(key), null)
  await assert.rejects(backend.conversation(id), { name: 'RoostError', code: 'not_found' })
})

test("a message's readers are counted and paged", async () => {
  const conversation = await backend.createConversation(['r1', 'r2', 'r3', 'r4'])
  const { seq } = await backend.act('r1', 'send', { conversation, body: 'x' })
  await backend.act('r3', 'read', { conversation, seq })
  const { read_count, unread_count, users } = await backend.readers(conversation, seq)
  assert.deepEqual([read_count, unread_count, users], [1, 2, ['r3']])
  const first = await backend.readers(conversation, seq, { unread: true, limit: 1 })
  const second = await backend.readers(conversation, seq, { unread: true, after: first.next })
  assert.deepEqual([first.users, first.more, second.users, second.more], [['r2'], true, ['r4'], false])
  await assert.rejects(backend.readers(conversation, seq, { user: 'r5' }), { code: 'not_a_member' })
})

test('members are added, given roles, muted, banned and removed', async () => {
  const odd = 'd/e?f#g%'
  const conversation = await backend.createConversation(['a'])
  for (const user of ['b', odd]) await backend.addMember(conversation, user)
  await backend.setRole(conversation, odd, 'admin')
  const first = await backend.members(conversation, { limit: 2 })
  const second = await backend.members(conversation, { after: first.next })
  assert.deepEqual(
    [first.more, second.more, second.items.map(({ user, role }) => [user, role])],
    [true, false, [[odd, 'admin']]],
  )
  await backend.mute(conversation, 'b')
  await assert.rejects(backend.act('b', 'send', { conversation, body: 'x' }), { code: 'forbidden' })
  await backend.mute(conversation, 'b', { on: false })
  await backend.act('b', 'send', { conversation, body: 'x' })
  await backend.ban(conversation, 'b')
  assert.deepEqual((await backend.conversation(conversation)).banned, ['b'])
  await backend.ban(conversation, 'b', { on: false })
  await backend.removeMember(conversation, odd)
  const { banned, member_count } = await backend.conversation(conversation)
  assert.deepEqual([banned, member_count], [[], 1])
})

test('messages: direct, binary, from the system, in threads, edited and recalled', async () => {
  const { conversation, seq } = await backend.send('offer', {
    sender: 'seller',
    to: 'buyer',
    data: { price: '9' },
  })
  await backend.send(new Uint8Array([0, 255]), { sender: 'seller', to: 'buyer', silent: true })
  await backend.send('why?', { sender: 'seller', conversation, thread: seq, reply_to: seq })
  await backend.editMessage(conversation, seq, { data: { price: '7' } })
  const unread = async () => (await backend.conversations('buyer', { newest_first: true })).items[0].unread
  await backend.sendSystem(conversation, 'packed')
  assert.equal(await unread(), 2)
  await backend.sendSystem(conversation, 'shipped', { sender: 'post', notify: true })
  assert.equal(await unread(), 3)

  const [offer, binary, , packed, shipped] = (await backend.history(conversation)).items
  assert.deepEqual([offer.conversation, offer.body, offer.data], [conversation, 'offer', { price: '7' }])
  assert.equal(binary.body_base64, 'AP8=')
  assert.deepEqual([packed.sender, shipped.sender, shipped.system], ['system', 'post', true])
  assert.deepEqual(await bodies(conversation, { thread: seq }), ['why?'])
  await backend.editMessage(conversation, packed.seq, { body: 'boxed' })
  await backend.recall(conversation, shipped.seq)
  assert.deepEqual(await bodies(conversation, { after: 3 }), ['boxed'])
  assert.ok((await backend.queue('buyer')).items.some(({ message }) => message?.body === 'why?'))

  await backend.deleteConversation(conversation)
  const again = await backend.send('again', { sender: 'seller', to: 'buyer' })
  assert.deepEqual(await bodies(again.conversation), ['again'])
})

test('lists and presence cover more than one request', async (test) => {
  const users = [...Array.from({ length: 105 }, (_, index) => `many-${1000 + index}`), 'many-a,b']
  await backend.createConversation(users)
  await backend.act('many-1003', 'set_profile', { name: 'Zoë' })
  const ids = async (/** @type {object} */ filter) =>
    (await all(backend.allUsers(filter))).map(({ id }) => id)
  assert.deepEqual(await ids({ prefix: 'many-' }), users)
  assert.deepEqual(await ids({ name_prefix: 'zo' }), ['many-1003'])

  const roost = new Roost({ nodes: cluster.addresses, token: (await backend.createToken('many-a,b')).token })
  test.after(() => roost.close())
  await until('it is online', async () => (await backend.presence(['many-a,b']))['many-a,b'].online)
  const presence = await backend.presence(users)
  assert.equal(Object.keys(presence).length, users.length)
  assert.deepEqual(presence['many-1104'], { online: false, devices: [], last_seen_at_ms: null })
  assert.deepEqual(await backend.presence([]), {})
})

test('a report reaches the feed, and its user is suspended, exported and deleted', async () => {
  const { conversation, seq } = await backend.send('spam', { sender: 'eve', to: 'ann' })
  const waiting = backend.events((await backend.events()).next, { wait_s: 20, kinds: ['report'] })
  await backend.act('ann', 'report', { conversation, seq, reason: 'ads' })
  const [{ report: heard }] = (await waiting).events
  const [report] = await all(backend.reports())
  assert.deepEqual(
    [report.id, report.user, report.reason, report.message?.body],
    [heard?.id, 'eve', 'ads', 'spam'],
  )
  assert.deepEqual(await backend.report(report.id), report)
  await backend.closeReport(report.id)
  assert.deepEqual(await all(backend.reports()), [])

  const eve = new Roost({ nodes: cluster.addresses, token: cluster.token('eve'), device: 'phone' })
  await until('it is online', () => eve.status.value.state === 'online').finally(() => eve.close())
  assert.equal((await backend.devices('eve'))[0].id, 'phone')
  await backend.removeDevice('eve', 'phone', { revoke: true })
  assert.deepEqual(await backend.devices('eve'), [])
  await backend.signOut('eve')
  await backend.suspend('eve')
  assert.equal(typeof (await backend.suspendedSinceMs('eve')), 'number')
  await backend.suspend('eve', { on: false })
  assert.equal(await backend.suspendedSinceMs('eve'), null)
  assert.equal((await backend.exportUser('eve')).find(({ kind }) => kind === 'message')?.message.body, 'spam')
  assert.equal((await backend.deleteUser('eve', { keep_messages: false })).messages, 'remove')
  await until('it is deleted', async () => (await backend.deletion('eve')).done)
  await backend.restoreUser('eve')
  await backend.send('hello', { sender: 'eve', to: 'bob' })
})

test("a backend sets a user's own limits", async () => {
  await backend.setUserLimits('fay', { user_rate: 7 })
  assert.equal((await backend.userLimits('fay')).user_rate, 7)
  await backend.setUserLimits('fay', {})
  assert.equal((await backend.userLimits('fay')).user_rate, null)
})

test("an administrator revokes a backend's name", async () => {
  const leaked = new Backend({ nodes: cluster.addresses, token: cluster.token('leaked', '1h', '--backend') })
  await leaked.createToken('eve')
  await admin.revokeName('leaked')
  await until('it is refused', () =>
    leaked.createToken('eve').then(
      () => false,
      ({ code }) => code === 'unauthorized',
    ),
  )
  leaked.close()
})

test("a node's webhook requests are verified, and changed or old ones are not", async (test) => {
  /** @type {{ body: Buffer, headers: import('node:http').IncomingHttpHeaders }[]} */
  const requests = []
  const receiver = createServer(async (request, response) => {
    requests.push({ body: await buffer(request), headers: request.headers })
    response.writeHead(204).end()
  }).listen(WEBHOOK_PORT, '127.0.0.1')
  test.after(() => receiver.close())
  const url = `http://127.0.0.1:${WEBHOOK_PORT}/`
  await assert.rejects(backend.setWebhook('shop', url), { code: 'forbidden' })
  const old = (await admin.setWebhook('shop', url, { kinds: ['message'] })) ?? ''
  const secret = await admin.renewWebhookSecret('shop')
  await backend.send('grüße', { sender: 'a', to: 'b' })
  const { body, headers } = await until('a request', () => requests[0])

  assert.equal(verifyWebhook(secret, body, headers).events[0].message?.body, 'grüße')
  assert.equal(verifyWebhook(old, body.toString(), new Headers(Object(headers))).webhook, 'shop')
  const refused = { code: 'unauthorized' }
  assert.throws(() => verifyWebhook(`whsec_${randomBytes(24).toString('base64')}`, body, headers), refused)
  assert.throws(() => verifyWebhook(secret, `${body} `, headers), refused)
  for (const name of ['id', 'timestamp', 'signature'])
    for (const value of [undefined, 'v1,', `${Math.floor(Date.now() / 1_000) + 100}`])
      assert.throws(() => verifyWebhook(secret, body, { ...headers, [`webhook-${name}`]: value }), refused)
  assert.throws(() => verifyWebhook('', body, headers), TypeError)
  assert.throws(() => verifyWebhook(secret, JSON.parse(body.toString()), headers), /raw/)
  const later = Date.now() + 301_000
  test.mock.method(Date, 'now', () => later)
  assert.throws(() => verifyWebhook(secret, body, headers), /timestamp/)
  test.mock.restoreAll()

  // Try a follower first, which does not know the webhook's delivery status.
  const nodes = [cluster.addresses[(await cluster.leader()) % 3], ...cluster.addresses]
  const remote = new Backend({ nodes, token: cluster.token('ops', '1h', '--admin') })
  await until('the call is counted', async () => (await remote.webhooks())[0].calls.taken)
  await admin.replayWebhook('shop')
  await until('the replay', () => requests.length > 1)
  await admin.removeWebhook('shop')
  assert.deepEqual(await admin.webhooks(), [])

  await admin.setPolicies({ ...(await admin.policies()), blocks: 'strict' })
  assert.equal((await admin.policies()).blocks, 'strict')
})

test('files are uploaded, sent and read, also when requests break', async () => {
  const folder = join(cluster.folder, 'files')
  mkdirSync(folder)
  const [content, source, copy] = [randomBytes(600_000), join(folder, 'plan.pdf'), join(folder, 'copy')]
  writeFileSync(source, content)
  const broken = new Set()
  // Loses the response to the first chunk, and ends the first download after one byte.
  const flaky = backendWith(async (url, init) => {
    const response = await fetch(url, init)
    const kind = String(url).includes('/v1/files/') ? 'download' : init?.method
    if (broken.has(kind) || (kind !== 'PATCH' && kind !== 'download')) return response
    broken.add(kind)
    if (kind === 'PATCH') throw new Error('lost')
    return new Response(content.subarray(0, 1), { headers: response.headers })
  })
  let progress = 0
  const uploaded = await flaky.upload(source, { user: 'a', onProgress: (done) => (progress = done) })
  assert.deepEqual(
    [uploaded.name, uploaded.content_type, progress],
    ['plan.pdf', 'application/pdf', content.length],
  )
  const { conversation } = await backend.send(null, { sender: 'a', to: 'reader', files: [uploaded] })
  const [file] = (await backend.history(conversation)).items[0].files ?? []
  assert.equal(await flaky.download(file, copy, { user: 'reader' }), content.length)
  assert.ok(readFileSync(copy).equals(content))
  assert.equal(broken.size, 2)

  assert.deepEqual(await buffer(backend.stream(file, { start: 599_990 })), content.subarray(599_990))
  assert.deepEqual(await all(backend.stream(file, { start: content.length })), [])
  await assert.rejects(backend.download(file, copy, { user: 'stranger' }), { code: 'not_found' })
  assert.deepEqual(
    [readdirSync(folder).sort(), readFileSync(copy).length],
    [['copy', 'plan.pdf'], content.length],
  )

  const unsent = await backend.upload(new Uint8Array(0), { user: 'a' })
  assert.equal(await backend.download(unsent, copy), 0)
  await backend.deleteUpload(unsent)
  const [signed, gone] = await backend.fileUrls([file, unsent])
  assert.equal((await (await fetch(signed?.url ?? '')).arrayBuffer()).byteLength, content.length)
  assert.equal(gone, null)

  const cancel = new AbortController()
  const options = { user: 'a', client_id: 'cancelled' }
  const onProgress = (/** @type {number} */ done) => done && cancel.abort()
  await assert.rejects(backend.upload(content, { ...options, signal: cancel.signal, onProgress }), {
    name: 'AbortError',
  })
  // The upload was deleted, so its client ID can be reused.
  assert.equal((await backend.upload(new Blob(['other']), options)).size, 5)
})

test('WeChat followers are bound, listed, read and unbound', async () => {
  const secrets = { secret: 'a'.repeat(32), token: 'token', aes_key: 'A'.repeat(43) }
  const account = { user: 'shop', app_id: 'wx0123456789abcdef', url: `http://${DEAD}`, skip_check: true }
  await admin.request('PUT', '/v1/wechat/shop', { ...account, ...secrets })
  const bound = await backend.bindFollower('shop', 'o-1', 'wendy')
  assert.deepEqual([bound.user, bound.bound, bound.device], ['wendy', true, 'wx-shop-o-1'])
  await backend.bindFollower('shop', 'o-2', 'will')
  const first = await backend.followers('shop', { limit: 1 })
  const second = await backend.followers('shop', { after: first.next })
  assert.deepEqual(
    [first.items, first.more, second.items[0].user, second.more],
    [[bound], true, 'will', false],
  )
  await backend.send('held', { sender: 'shop', to: 'will' })
  const { items } = await backend.followers('shop', { held: true })
  assert.deepEqual(
    items.map(({ openid, held, waiting }) => [openid, held, waiting]),
    [['o-2', 'window_closed', 1]],
  )
  await backend.unbindFollower('shop', 'o-1')
  assert.equal((await backend.follower('shop', 'o-1')).user, 'wx-shop-o-1')
  await assert.rejects(backend.follower('shop', 'o-3'), { code: 'not_found' })
})

test('mistakes are refused before they change something else', async () => {
  const offline = new Backend({ nodes: DEAD, token, timeout_ms: 1 })
  for (const user of ['.', '..', '', undefined])
    await assert.rejects(offline.suspend(/** @type {string} */ (user), { on: false }), {
      code: 'bad_request',
    })
  await assert.rejects(offline.suspend('a', /** @type {any} */ (false)), TypeError)
  await assert.rejects(offline.createConversation('ann'), TypeError)
  await assert.rejects(offline.findConversation(/** @type {any} */ (undefined)), TypeError)
  await assert.rejects(offline.send('x', { sender: 'a' }), TypeError)
  await assert.rejects(offline.send(null, { sender: 'a', to: 'b' }), TypeError)
  await assert.rejects(offline.upload(join(cluster.folder, 'missing'), { user: 'a' }), { code: 'ENOENT' })
})

test('a refused token is replaced once, and calls end with their time, signal or client', async () => {
  const forged = `${token.slice(0, -8)}AAAAAAAA`
  const tokens = [forged, token]
  const renewing = new Backend({ nodes: cluster.addresses, token: async () => tokens.shift() ?? forged })
  await renewing.createToken('a')
  await renewing.createToken('a')
  for (const token of [forged, () => forged])
    await assert.rejects(new Backend({ nodes: cluster.addresses, token }).createToken('a'), {
      code: 'unauthorized',
    })
  await assert.rejects(new Backend({ nodes: DEAD, token, timeout_ms: 200 }).createToken('a'), {
    code: 'unreachable',
  })

  const { next } = await renewing.events()
  const quiet = { wait_s: 60, kinds: ['report'] }
  await assert.rejects(renewing.events(next, { ...quiet, signal: AbortSignal.timeout(20) }), {
    name: 'TimeoutError',
  })
  const waiting = renewing.events(next, quiet)
  renewing.close()
  await assert.rejects(waiting, { code: 'closed' })
})

test('a call leaves a node that says nothing', async () => {
  assert.ok((await delayed).expires_at_ms > Date.now())
})

test('with lost responses and a killed leader, each call takes effect once', async () => {
  const seen = new Set()
  const lossy = backendWith(async (url, init) => {
    const response = await fetch(url, init)
    const request = `${init?.method} ${new URL(String(url)).pathname} ${init?.body}`
    if (seen.has(request)) return response
    seen.add(request)
    throw new Error('lost')
  })
  const conversation = await lossy.createConversation(['once'])
  assert.equal((await lossy.send('one', { sender: 'once', conversation })).duplicate, true)
  await lossy.recall(conversation, (await lossy.sendSystem(conversation, 'gone')).seq)

  const leader = await cluster.leader()
  const failing = new Backend({ nodes: [cluster.addresses[leader - 1], ...cluster.addresses], token })
  await cluster.kill(leader)
  await failing.send('two', { sender: 'once', conversation })
  assert.deepEqual(await bodies(conversation), ['one', 'two'])
  assert.equal((await backend.conversations('once')).items.length, 1)
})
