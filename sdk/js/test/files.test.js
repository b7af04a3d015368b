// Files against real nodes: uploads and downloads that are interrupted, messages, pictures and signed URLs.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { openAsBlob, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { MemoryStore, pictureFile, Roost } from '../src/index.js'
import { Cluster, freePort, until } from './cluster.js'
import { committed, MIB, sha256 } from './content.js'

/**
 * @typedef {import('../src/index.js').Progress} Progress
 * @typedef {import('node:test').TestContext} Test
 * @typedef {{ url: string, method: string, offset: number, body: any }} Sent
 */

/** @type {Cluster} */
let cluster
before(async () => {
  cluster = await Cluster.start(3, ['--max-file-size', '40MiB'])
  await cluster.upgraded()
})
after(() => cluster?.stop())

/**
 * A client whose HTTP requests are recorded.
 * @param {Test} test @param {string} user
 * @param {Partial<import('../src/index.js').Options> & { via?: (sent: Sent, pass: () => Promise<Response>) => Promise<Response> }} [options]
 *   `via` stands between the client and the nodes
 */
function client(test, user, { via = (_, forward) => forward(), ...options } = {}) {
  /** @type {Sent[]} */
  const requests = []
  const token = cluster.token(user)
  const roost = new Roost({
    nodes: cluster.addresses,
    token,
    fetch: (url, init) => {
      const offset = Number(new Headers(init.headers).get('upload-offset'))
      const sent = { url, method: init.method ?? 'GET', offset, body: init.body }
      requests.push(sent)
      return via(sent, () => fetch(url, init))
    },
    ...options,
  })
  test.after(() => roost.close())
  const stored = (/** @type {string} */ url) =>
    committed(cluster.addresses[1], token, url.split('/').pop() ?? '')
  return Object.assign(roost, { requests, stored })
}

/** Kills the first node; it runs again after the test. @param {Test} test */
function killFirst(test) {
  test.after(async () => {
    cluster.run(1)
    await cluster.ready()
  })
  return cluster.kill(1)
}

/** @param {Sent[]} requests */
const patches = (requests) => requests.filter(({ method }) => method === 'PATCH')

/** @param {Roost} roost @param {string} from */
const received = (roost, from) =>
  until('the message', () => roost.history({ to: from }).value.find(({ seq, files }) => seq && files))

test('a file is uploaded with progress in growing chunks, sent, and read in every form', async (test) => {
  const store = new MemoryStore()
  const [ann, bob] = [client(test, 'ann'), client(test, 'bob', { store })]
  await until('he is online', () => bob.status.value.state === 'online')
  const event = new Promise((resolve) => bob.on('message', resolve))
  const bytes = randomBytes(5 * MIB + 7)
  /** @type {Progress[]} */
  const reports = []
  const metadata = { name: 'план, 计划.pdf', content_type: 'application/pdf' }
  const file = await ann.files.upload(bytes, {
    ...metadata,
    onProgress: (progress) => reports.push(progress),
  })
  assert.deepEqual(file, { id: file.id, ...metadata, size: bytes.length })
  assert.deepEqual(
    reports.map(({ sent }) => sent),
    [...patches(ann.requests).map(({ offset }) => offset), bytes.length],
  )
  assert.ok(reports.length > 3 && reports.length < 21, `${reports.length} reports`)
  assert.equal(sha256(await ann.files.bytes(file)), sha256(bytes))

  const sent = await ann.send({ to: 'bob', files: [file] })
  const { conversation, seq } = sent
  const message = await received(bob, 'ann')
  const fresh = client(test, 'bob')
  const offline = client(test, 'bob', { store, nodes: [`127.0.0.1:${freePort()}`] })
  for (const view of [
    sent,
    message,
    await event,
    bob.conversations.value[0].last,
    (await bob.conversation(conversation)).last,
    await received(offline, 'ann'),
    await received(fresh, 'ann'),
  ])
    assert.deepEqual([view.body, view.files], ['', [{ ...file, conversation, seq }]])

  const [got] = message.files ?? []
  const blob = await bob.files.blob(got)
  assert.deepEqual([blob.size, blob.type], [bytes.length, 'application/octet-stream'])
  for (const response of [new Response(await bob.files.stream(got)), await fetch(await bob.files.url(got))])
    assert.equal(sha256(new Uint8Array(await response.arrayBuffer())), sha256(bytes))

  await ann.edit({ ...sent, body: 'the plan' })
  await until('the edit', () => bob.history({ to: 'ann' }).value[0].body)
  assert.deepEqual(bob.history({ to: 'ann' }).value[0].files, [got])
})

test('an empty file, and one with a thumbnail and dimensions', async (test) => {
  const ann = client(test, 'ann')
  assert.equal((await ann.files.bytes(await ann.files.upload(new Blob([])))).length, 0)
  const options = {
    width: 4,
    height: 3,
    duration_ms: 1.6,
    thumbnail: new Blob(['small']),
    client_id: 'c'.repeat(64),
  }
  const file = await ann.files.upload(new Blob(['large']), options)
  assert.deepEqual(await ann.files.upload(new Blob(['large']), options), file)
  const { conversation, seq } = await ann.send({ to: 'tim', files: [file.id] })
  const [got] = (await received(client(test, 'tim'), 'ann')).files ?? []
  assert.deepEqual(got, { ...file, conversation, seq, width: 4, height: 3, duration_ms: 2, thumbnail: true })
  assert.equal(await (await ann.files.blob(got, { thumbnail: true })).text(), 'small')
})

test('a cancelled upload is deleted, also if its creation was not answered', async (test) => {
  for (const [method, offset] of [
    ['PATCH', MIB],
    ['POST', 0],
  ]) {
    const aborter = new AbortController()
    let location = ''
    const ann = client(test, 'ann', {
      via: async (sent, forward) => {
        const response = await forward()
        location ||= response.headers.get('location') ?? ''
        if (sent.method === method && sent.offset >= Number(offset)) aborter.abort()
        return response
      },
    })
    await assert.rejects(ann.files.upload(randomBytes(8 * MIB), { signal: aborter.signal }), {
      name: 'AbortError',
    })
    await until('it is gone', async () => (await ann.stored(location)) === undefined)
  }
  const ann = client(test, 'ann')
  const file = await ann.files.upload(randomBytes(10))
  await ann.files.delete(file)
  await assert.rejects(ann.files.bytes(file), { code: 'not_found' })
})

test('an upload whose node is killed goes on at another, from the committed offset', async (test) => {
  /** @type {Promise<void> | undefined} */
  let killed
  const ann = client(test, 'ann', {
    via: (sent, forward) => {
      const response = forward()
      if (sent.offset >= 4 * MIB)
        killed ??= new Promise((go) => setTimeout(go, 5)).then(() => killFirst(test))
      return response
    },
  })
  const bytes = randomBytes(24 * MIB)
  const file = await ann.files.upload(bytes)
  await killed
  const elsewhere = patches(ann.requests).filter(({ url }) => !url.includes(cluster.addresses[0]))
  assert.ok(elsewhere[0].offset >= 4 * MIB)
  assert.equal(sha256(await ann.files.bytes(file)), sha256(bytes))
})

test('a download whose node is killed goes on at another', async (test) => {
  const ann = client(test, 'ann')
  const bytes = randomBytes(32 * MIB)
  const file = await ann.files.upload(bytes)
  const reader = client(test, 'ann')
  const stream = await reader.files.stream(file)
  await killFirst(test)
  assert.equal(sha256(new Uint8Array(await new Response(stream).arrayBuffer())), sha256(bytes))
  assert.ok(reader.requests.length > 1)

  const aborter = new AbortController()
  const aborted = await reader.files.stream(file, { signal: aborter.signal })
  aborter.abort()
  await assert.rejects(aborted.pipeTo(new WritableStream()), { name: 'AbortError' })
})

test('another client resumes an upload by its client ID', async (test) => {
  const [first, second] = [client(test, 'ann'), client(test, 'ann')]
  const [bytes, client_id] = [randomBytes(6 * MIB), 'holiday']
  const onProgress = (/** @type {Progress} */ { sent }) => sent >= 2 * MIB && first.close()
  await assert.rejects(first.files.upload(bytes, { client_id, onProgress }), { code: 'closed' })
  const file = await second.files.upload(bytes, { client_id })
  assert.ok(patches(second.requests)[0].offset >= 2 * MIB)
  await assert.rejects(second.files.upload(bytes, { client_id, name: 'other' }), { code: 'client_id_reused' })
  assert.equal(sha256(await second.files.bytes(file)), sha256(bytes))
})

test("an upload gets past 429, 503, an old token, a lost answer and a proxy's body limit", async (test) => {
  const statuses = [429, 503, 401, 0]
  let tokens = 0
  const ann = client(test, 'ann', {
    token: () => cluster.token('ann', `${++tokens}h`),
    via: async ({ method, body }, forward) => {
      if (method !== 'PATCH') return forward()
      if (body.byteLength > 100_000) return new Response('<html>', { status: 413 })
      const status = statuses.shift()
      if (status) return new Response('', { status })
      const response = await forward()
      if (status === 0) throw new TypeError('fetch failed')
      return response
    },
  })
  const bytes = randomBytes(MIB)
  const codes = new Set()
  const file = await ann.files.upload(bytes, { onProgress: ({ error }) => error && codes.add(error.code) })
  assert.deepEqual([...codes], ['too_large', 'rate_limited', 'not_available', 'unauthorized', 'lost'])
  assert.ok(tokens > 1)
  assert.equal(sha256(await ann.files.bytes(file)), sha256(bytes))
})

test('what cannot be uploaded or sent is refused, and not tried again', async (test) => {
  const ann = client(test, 'ann')
  await assert.rejects(ann.files.upload(new Uint8Array(40 * MIB + 1)), { code: 'too_large' })
  assert.equal(ann.requests.length, 1)
  await assert.rejects(ann.files.upload(/** @type {any} */ ('plan.pdf')), TypeError)
  const path = join(cluster.folder, 'changing')
  writeFileSync(path, 'before')
  const changed = await openAsBlob(path)
  writeFileSync(path, 'and after')
  await assert.rejects(ann.files.upload(changed), { name: 'NotReadableError' })
  assert.equal(ann.requests.at(-1)?.method, 'DELETE')

  const files = await Promise.all(Array.from({ length: 11 }, () => ann.files.upload(randomBytes(300_000))))
  await assert.rejects(ann.send({ to: 'bob', files }), { code: 'too_large' })
  await assert.rejects(client(test, 'eve').send({ to: 'bob', files: [files[0]] }), { code: 'not_found' })
})

test('a forwarded file waits in the outbox across a restart, and outlives the original', async (test) => {
  const store = new MemoryStore()
  const [dan, eli, fay] = [client(test, 'dan'), client(test, 'eli', { store }), client(test, 'fay')]
  const original = await dan.send({ to: 'eli', files: [await dan.files.upload(new Blob(['minutes']))] })
  const { files = [] } = await received(eli, 'dan')
  await eli.close()

  const offline = client(test, 'eli', { store, nodes: [`127.0.0.1:${freePort()}`] })
  offline.send({ to: 'fay', body: 'see this', files })
  const waiting = await until('it waits', () => offline.history({ to: 'fay' }).value[0])
  assert.deepEqual([waiting.seq, waiting.files], [0, files])
  await offline.close()

  const back = client(test, 'eli', { store })
  const [forwarded] = (await received(fay, 'eli')).files ?? []
  await dan.recall(original)
  await assert.rejects(back.files.bytes(files[0]), { code: 'not_found' })
  assert.equal(await (await fay.files.blob(forwarded)).text(), 'minutes')
})

test("a profile's and a conversation's picture can be a file", async (test) => {
  const [gus, hal] = [client(test, 'gus'), client(test, 'hal')]
  await gus.setProfile({ name: 'Gus', picture: await gus.files.upload(new Blob(['face'])) })
  const conversation = await gus.create({ members: ['hal'] })
  await gus.changeConversation(conversation, { picture: await gus.files.upload(new Blob(['logo'])) })
  await cluster.catchUp()
  const pictures = [
    pictureFile((await hal.profiles(['gus'])).gus.picture, { profile: 'gus' }),
    pictureFile((await hal.conversation(conversation)).picture, { conversation }),
  ]
  const read = pictures.map(async (file) => file && (await fetch(await hal.files.url(file))).text())
  assert.deepEqual(await Promise.all(read), ['face', 'logo'])
  assert.equal(pictureFile('https://example.org/a.png', { profile: 'gus' }), undefined)
})

test('URLs are signed in batches of 100, and cached; a bad name fails alone', async (test) => {
  const ann = client(test, 'ann')
  const file = await ann.files.upload(new Blob(['one']))
  await until('she is online', () => ann.status.value.state === 'online')
  const unknown = Array.from({ length: 149 }, () => ({ id: randomBytes(16).toString('hex') }))
  ann.requests.length = 0
  const found = await Promise.all(
    [...unknown, file, file].map((one) => ann.files.url(one).catch(({ code }) => code)),
  )
  const url = await ann.files.url(file)
  assert.deepEqual(found, [...unknown.map(() => 'not_found'), url, url])
  assert.deepEqual(
    ann.requests.map(({ body }) => JSON.parse(body).files.length),
    [100, 50],
  )
  const other = await ann.files.upload(new Blob(['two']))
  const outcomes = await Promise.allSettled([{ id: '../x' }, other].map((one) => ann.files.url(one)))
  assert.deepEqual(
    outcomes.map(({ status }) => status),
    ['rejected', 'fulfilled'],
  )
})

test('a watched URL is renewed before it expires, follows the client to another node, and ends with a recall', async (test) => {
  const valid_ms = 3_000
  const ida = client(test, 'ida', {
    via: async ({ url }, forward) => {
      const response = await forward()
      if (!url.endsWith('/file-urls') || !response.ok) return response
      // A node's URLs change only once in their real lifetime.
      const signed = (await response.text()).replaceAll('?grant', `?at=${Date.now()}&grant`)
      return Response.json({ ...JSON.parse(signed), valid_ms })
    },
  })
  const message = await ida.send({ to: 'jon', files: [await ida.files.upload(new Blob(['song']))] })
  /** @type {{ url: string | null, at_ms: number }[]} */
  const seen = []
  ida.files.watchUrl((message.files ?? [])[0], (url) => seen.push({ url, at_ms: Date.now() }))
  await until('a renewal', () => seen[1])
  const lasted = seen[1].at_ms - seen[0].at_ms
  assert.ok(lasted > valid_ms / 3 && lasted < valid_ms, `renewed after ${lasted} ms`)
  assert.equal(await (await fetch(seen[1].url ?? '')).text(), 'song')

  await killFirst(test)
  await until('a URL of another node', async () => {
    const response = await fetch(seen.at(-1)?.url ?? '').catch(() => undefined)
    return (await response?.text()) === 'song'
  })
  await ida.recall(message)
  await until('it is gone', () => seen.at(-1)?.url === null)
})

test('a user sees what takes the quota, and frees it', async (test) => {
  const roost = new Roost({ nodes: cluster.addresses, token: cluster.token('hoarder') })
  test.after(() => roost.close())
  for (const size of [4, 4]) await roost.files.upload(randomBytes(size))
  const first = await roost.files.list({ limit: 1 })
  const second = await roost.files.list({ after: first.next })
  assert.deepEqual([first.more, second.more, second.files.length], [true, false, 1])
  await roost.files.remove(first.files[0].file)
  await assert.rejects(roost.files.remove(first.files[0].file), { code: 'not_found' })
  assert.equal((await roost.files.usage()).used_bytes, 4_100)
})
