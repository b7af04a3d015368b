// Unit tests of the mobile key-value store: crashes between any two writes, size limits, a full storage, and
// corruption.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { conversation } from '../src/items.js'
import { chunkFolder } from '../src/key-value-files.js'
import { KeyValueStore } from '../src/key-value-store.js'
import { MemoryStore } from '../src/store.js'
import { Disk } from './platforms/native.js'

/**
 * @typedef {import('../src/types.js').Changes} Changes
 * @typedef {import('../src/types.js').Store} Store
 */

/** Version 1 of the stored format. */
const GOLDEN = {
  'roost//ann/root':
    'f7f6062e{"version":1,"head":{"device":"phone","places":1,"epoch":0,"position":{"after":1}},"pages":["history-1","outbox-2","conversations-3"]}',
  'roost//ann/history-1':
    '24830c64[["m a 1",{"conversation":"a","seq":1,"sender":"bob","at_ms":1,"body":"a:1:文"}]]',
  'roost//ann/outbox-2': 'eac6f73c[["o 1",{"conversation":"a","body":"hi","place":1}]]',
  'roost//ann/conversations-3': '27223461[["c a",{"row":{"id":"a","tail":1,"from":0},"epoch":0}]]',
}

let devices = 0

/** @param {Disk} disk @param {{ limit?: number, name?: string }} [options] */
async function open(disk, { limit, name = 'roost//ann' } = {}) {
  /** @type {unknown[]} */
  const reported = []
  const events = {
    gone: (/** @type {{ code: string }} */ { code }) => reported.push(code),
    damaged: (/** @type {object} */ damage) => reported.push(damage),
  }
  const store = new KeyValueStore(disk, name, {
    newDevice: async () => `device-${++devices}`,
    events,
    limit,
    folder: chunkFolder(disk, name),
  })
  return { store, reported, loaded: await store.load() }
}

/** Opens a copy of the disk, as after a restart. @param {Disk} disk */
const restart = (disk) => open(disk.copy())

/** @param {string} id @param {number} seq @param {number} [length] of its body */
const message = (id, seq, length = 300) => ({
  conversation: id,
  seq,
  sender: 'bob',
  at_ms: seq,
  body: `${id}:${seq}:`.padEnd(length, '文'),
})
const outgoing = (length = 300) => ({ ...message('a', 0, length), sender: 'ann' })

/**
 * The transaction that stores the messages from `first` to `last`.
 * @param {string} id @param {number} first @param {number} last @param {{ length?: number, retention?: string }} [more] @returns {Changes}
 */
function messageBatch(id, first, last, { length, retention } = {}) {
  const messages = Array.from({ length: last - first + 1 }, (_, at) => message(id, first + at, length))
  const row = conversation(
    { id, kind: 'group', name: id, tail: last, read: 0, unread: 0, last: messages.at(-1), retention },
    'ann',
  )
  return { position: { after: last }, conversations: [{ ...row, from: 0, review: undefined }], messages }
}

/** @param {Store} store @param {Awaited<ReturnType<Store['load']>>} loaded */
async function contents(store, { position, conversations, outbox }) {
  const messages = await Promise.all(['a', 'b'].map((id) => store.page(id, Infinity, Infinity)))
  const rows = [...conversations].sort((a, b) => a.id.localeCompare(b.id))
  return JSON.parse(
    JSON.stringify({ position, rows, messages, outbox: [...outbox].sort((a, b) => a.place - b.place) }),
  )
}

/** Each conversation has all messages from its `from` on. @param {Awaited<ReturnType<typeof open>>} opened */
async function assertNoGaps({ store, loaded, reported }) {
  assert.deepEqual(reported, [])
  for (const { id, from, tail } of loaded.conversations) {
    const seqs = (await store.page(id, Infinity, Infinity)).map(({ seq }) => seq).filter((seq) => seq >= from)
    assert.equal(seqs.length, tail + 1 - Math.max(from, 1), `${id} from ${from}`)
  }
}

/** A copy of the disk after each write, from now on. @param {Disk} disk */
function snapshotEachWrite(disk) {
  /** @type {Disk[]} */
  const copies = []
  disk.onwrite = () => void copies.push(disk.copy())
  return copies
}

test('killed after any write, it has the state before or after the operation, and leaves no page behind', async () => {
  const [disk, model] = [new Disk(), new MemoryStore()]
  const { store, loaded } = await open(disk)
  const copies = snapshotEachWrite(disk)
  /** @type {((store: Store) => Promise<unknown>)[]} */
  const operations = [
    (store) => store.enqueue({ ...outgoing(), body: 'half a pair: \ud83d' }),
    (store) => store.commit(messageBatch('a', 1, 120)),
    (store) => store.enqueue(outgoing(20_000)),
    (store) => store.commit({ ...messageBatch('b', 1, 60), settled: [1] }),
    (store) =>
      store.commit({ messages: [message('a', 7, 10)], recalled: [message('a', 100), message('b', 3)] }),
    (store) => store.commit({ outbox: [{ ...outgoing(), place: 2, seq: 121 }] }),
    (store) => store.commit(messageBatch('a', 121, 122, { retention: 'until_delivered' })),
    (store) => store.commit({ gone: ['b'], position: { after: 200 } }),
    (store) => store.commit({ ...messageBatch('b', 5, 9), reset: true }),
    (store) => store.commit({ settled: [2] }),
    (store) => store.enqueue(outgoing()),
  ]
  for (const operation of operations) {
    const before = await contents(model, await model.load())
    await Promise.all([operation(store), operation(model)])
    const after = await contents(model, await model.load())
    let isCommitted = false
    for (const copy of copies.splice(0)) {
      const next = await open(copy)
      const found = await contents(next.store, next.loaded)
      isCommitted ||= JSON.stringify(found) !== JSON.stringify(before)
      assert.deepEqual(
        [found, next.reported, next.loaded.device],
        [isCommitted ? after : before, [], loaded.device],
      )
      if (isCommitted) assert.deepEqual(copy.getAllKeys().sort(), disk.getAllKeys().sort())
    }
    assert.ok(isCommitted)
  }
  await store.clear()
  for (const copy of copies) {
    const { loaded, reported } = await open(copy)
    assert.deepEqual(
      [loaded.position, loaded.conversations, loaded.outbox, reported],
      [undefined, [], [], []],
    )
  }
  assert.deepEqual(disk.getAllKeys(), [])
})

test('past its limit it evicts the oldest history, but not the outbox, kept messages or what is on the screen', async () => {
  const disk = new Disk()
  const { store } = await open(disk, { limit: 200_000 })
  await store.enqueue(outgoing())
  await store.commit(messageBatch('b', 1, 20, { retention: 'until_delivered' }))
  const copies = snapshotEachWrite(disk)
  for (let seq = 1; seq < 600; seq += 50) await store.commit(messageBatch('a', seq, seq + 49))
  for (const copy of copies) await assertNoGaps(await open(copy))
  assert.ok(disk.bytes > 150_000 && disk.bytes < 220_000, `${disk.bytes}`)
  assert.equal((await store.page('a', Infinity, Infinity)).length, 600)
  const next = await restart(disk)
  assert.equal((await next.store.page('b', Infinity, Infinity)).length, 20)
  assert.equal((await next.store.page('a', Infinity, 1))[0].seq, 600)
  assert.equal(next.loaded.outbox.length, 1)

  // `until_delivered` messages may exceed the limit, until the storage itself is full.
  await store.commit(messageBatch('b', 21, 400, { retention: 'until_delivered' }))
  assert.equal((await (await restart(disk)).store.page('b', Infinity, Infinity)).length, 400)
  disk.capacity = disk.bytes
  await assert.rejects(store.commit(messageBatch('b', 401, 420, { retention: 'until_delivered' })), {
    code: 'storage',
  })
  await store.commit({ ...messageBatch('b', 1, 400, { retention: 'until_delivered' }), reset: true })
  assert.equal((await (await restart(disk)).store.page('b', Infinity, Infinity)).length, 400)
})

test('memory is limited too', async () => {
  const disk = new Disk()
  const { store } = await open(disk, { limit: 20_000 })
  let changes = messageBatch('a', 1, 1)
  for (let seq = 1; seq < 2_500; seq += 500) {
    changes = messageBatch('a', seq, seq + 499, { length: 1 })
    await store.commit(changes)
  }
  const all = await store.page('a', Infinity, Infinity)
  assert.deepEqual([all.length, all[0].seq], [1_500, changes.conversations?.[0].from])
})

test("the longest messages in many conversations stay within WeChat's limits", async () => {
  const disk = new Disk()
  const { store } = await open(disk)
  for (let id = 0; id < 40; id++) {
    const changes = messageBatch(`g${id}`, id + 1, id + 1)
    const [row] = changes.conversations ?? []
    const last = { ...message(row.id, id + 1), body: '\0'.repeat(65_536) }
    await store.commit({ ...changes, conversations: [{ ...row, last, from: last.seq }], messages: [last] })
  }
  const next = await restart(disk)
  await assertNoGaps(next)
  const [first, last] = ['g0', 'g39'].map((id) => next.loaded.conversations.find((row) => row.id === id))
  assert.deepEqual([first?.last, first?.review, last?.last?.body?.length], [null, true, 65_536])
  assert.ok(disk.bytes < 4_100_000)
})

test('a full storage loses its history, then refuses to send, and still lets the outbox empty', async () => {
  const disk = new Disk()
  const { store } = await open(disk)
  await store.commit(messageBatch('a', 1, 400))
  await store.commit(messageBatch('b', 1, 5, { retention: 'until_delivered' }))
  disk.capacity = disk.bytes
  const copies = snapshotEachWrite(disk)
  const waiting = []
  await assert.rejects(
    async () => {
      for (;;) waiting.push(await store.enqueue(outgoing(2_000)))
    },
    { code: 'storage' },
  )
  assert.ok(waiting.length > 20)
  const next = await restart(disk)
  assert.equal(next.loaded.outbox.length, waiting.length)
  assert.equal((await next.store.page('b', Infinity, Infinity)).length, 5)

  disk.capacity = disk.bytes
  for (let place = 1; place <= waiting.length; place++) {
    await store.commit({ outbox: [{ ...outgoing(2_000), place, seq: 400 + place }] })
    await store.commit({
      ...messageBatch('a', 400 + place, 400 + place, { length: 2_000 }),
      settled: [place],
    })
  }
  assert.deepEqual((await restart(disk)).loaded.outbox, [])
  for (const copy of copies) await assertNoGaps(await open(copy))
  await store.enqueue(outgoing())
})

test('a write that fails changes nothing, and one that succeeds but reports a failure is committed', async () => {
  const disk = new Disk()
  const { store } = await open(disk)
  await store.commit(messageBatch('b', 1, 5, { retention: 'until_delivered' }))
  const { capacity } = disk
  disk.capacity = 0
  await assert.rejects(store.commit(messageBatch('b', 6, 9, { retention: 'until_delivered' })), {
    code: 'storage',
  })
  assert.equal((await store.page('b', Infinity, Infinity)).length, 5)
  assert.equal((await restart(disk)).loaded.position?.after, 5)
  disk.capacity = capacity
  disk.setItem = (key, value) => {
    Disk.prototype.setItem.call(disk, key, value)
    if (key.endsWith('root')) throw new Error('timed out')
  }
  await store.enqueue(outgoing())
  const { loaded, reported } = await restart(disk)
  assert.deepEqual([loaded.outbox.length, reported], [1, []])
})

test('the outbox takes 1,000 messages or half of the limit, and no message that is too large for a key', async () => {
  const { store } = await open(new Disk())
  await assert.rejects(store.enqueue(outgoing(400_000)), { code: 'too_large' })
  await store.commit({ outbox: Array.from({ length: 999 }, (_, at) => ({ ...outgoing(1), place: at + 1 })) })
  assert.equal((await store.enqueue(outgoing())).place, 1_000)
  await assert.rejects(store.enqueue(outgoing()), { code: 'outbox_full' })
  await store.commit({ settled: [1_000] })
  assert.equal((await store.enqueue(outgoing())).place, 1_001)
  await assert.rejects((await open(new Disk(), { limit: 1_000 })).store.enqueue(outgoing()), {
    code: 'outbox_full',
  })
})

test('damage to any key is reported once, and resets the sync position but keeps intact data', async () => {
  const disk = new Disk()
  const { store } = await open(disk)
  await store.commit(messageBatch('a', 1, 50))
  await store.commit(messageBatch('b', 1, 5, { retention: 'until_delivered' }))
  await store.enqueue(outgoing())
  /** @type {((text: string) => any)[]} */
  const corruptions = [
    () => undefined,
    () => '',
    () => ({}),
    (text) => text.slice(0, -9),
    (text) => text.replace(/1(?=[^1]*$)/, '2'),
  ]
  for (const [key, text] of [...disk.items].filter(([key]) => !key.endsWith('reserve')))
    for (const corrupt of corruptions) {
      const copy = disk.copy()
      if (corrupt(text) === undefined) copy.items.delete(key)
      else copy.items.set(key, corrupt(text))
      // This disk measures only strings.
      Object.defineProperty(copy, 'bytes', { value: 0 })
      const { store, loaded, reported } = await open(copy)
      const outbox = /root|outbox/.test(key)
      assert.deepEqual(
        [reported, loaded.position, copy.items.has('roost//ann/damaged')],
        [[{ outbox }], undefined, outbox],
        key,
      )
      assert.equal(loaded.outbox.length, key.includes('outbox') ? 0 : 1)
      assert.equal((await store.page('b', Infinity, Infinity)).length, key.includes('kept') ? 0 : 5)
      assert.equal((await store.enqueue(outgoing())).place, 2)
      const next = await restart(copy)
      assert.deepEqual([next.reported, next.loaded.position], [[], undefined])
    }
})

test('a storage that cannot be read is left as it is', async () => {
  const disk = new Disk()
  await (await open(disk)).store.enqueue(outgoing())
  const locked = Object.assign(disk.copy(), { getItem: () => Promise.reject(new Error('locked')) })
  await assert.rejects(open(locked), { code: 'storage', message: /locked/ })
  assert.deepEqual(locked.items, disk.items)
})

test('recalled and expired messages leave the storage', async () => {
  const disk = new Disk()
  const { store } = await open(disk)
  const has = (/** @type {string} */ text) => [...disk.items.values()].some((value) => value.includes(text))
  await store.commit(messageBatch('a', 1, 9))
  await store.commit({
    messages: [
      { ...message('a', 2), expires_at_ms: 8 },
      { ...message('a', 3), expires_at_ms: 10 },
    ],
    recalled: [message('a', 1)],
  })
  await open(disk)
  assert.deepEqual(['a:1:', 'a:2:', 'a:3:'].map(has), [false, false, true])
})

test('a start keeps `until_delivered` messages past the 30 days of the server', async () => {
  const disk = new Disk()
  const { store } = await open(disk)
  const end = 1 + 30 * 86_400_000
  const messages = [
    { ...message('a', 1), expires_at_ms: end },
    { ...message('a', 2), at_ms: end },
  ]
  await store.commit({ ...messageBatch('a', 1, 2, { retention: 'until_delivered' }), messages })
  await open(disk)
  assert.deepEqual(await (await restart(disk)).store.page('a', Infinity, 9), messages)
})

test("a second store takes over after the first one's writes, and a logout removes only its user's keys", async () => {
  const disk = new Disk()
  disk.setItem('settings', 'dark')
  await (await open(disk, { name: 'roost//ann/root' })).store.enqueue(outgoing())
  const others = disk.getAllKeys()
  const first = await open(disk)
  first.store.enqueue(outgoing())
  const second = await open(disk)
  assert.deepEqual([first.reported, second.loaded.outbox.length], [['replaced'], 1])
  await assert.rejects(first.store.enqueue(outgoing()), { code: 'closed' })
  await assert.rejects(first.store.clear(), { code: 'closed' })
  await second.store.clear()
  assert.deepEqual(disk.getAllKeys(), others)
})

test('the first stored format stays readable', async () => {
  const disk = Object.assign(new Disk(), { items: new Map(Object.entries(GOLDEN)) })
  const { store, loaded, reported } = await open(disk)
  assert.deepEqual([reported, loaded.device, loaded.position], [[], 'phone', { after: 1 }])
  assert.deepEqual([loaded.conversations[0].id, loaded.outbox[0].place], ['a', 1])
  assert.deepEqual(await store.page('a', Infinity, 9), [message('a', 1, 5)])
})

test('the second stored format stays readable', async () => {
  const golden = JSON.parse(readFileSync(new URL('golden/key-value-2.json', import.meta.url), 'utf8'))
  const { store, loaded, reported } = await open(
    Object.assign(new Disk(), { items: new Map(Object.entries(golden)) }),
  )
  const copy = /** @type {Blob} */ (await store.file(1, 'local-1'))
  assert.equal(String(Buffer.from(await copy.slice(0, copy.size).arrayBuffer())), 'photo')
  assert.deepEqual(await store.page('a', Infinity, 9), [message('a', 1, 5)])
  assert.deepEqual([reported, loaded.outbox[1].operation, loaded.position?.replay], [[], 'recall', 0])
})

test('a start reads only recent messages; older ones are read, changed, evicted and found damaged later', async (test) => {
  const [disk, model] = [new Disk(), new MemoryStore()]
  const { store } = await open(disk)
  for (let seq = 1; seq < 1_000; seq += 50)
    for (const target of [store, model]) await target.commit(messageBatch('a', seq, seq + 49, { length: 20 }))
  const copy = disk.copy()
  const { mock } = test.mock.method(copy, 'getItem')
  const next = await open(copy)
  await next.store.page('a', Infinity, 50)
  assert.ok(mock.calls.map(({ result }) => result).join().length < disk.bytes / 10)
  for (const target of [next.store, model])
    await target.commit({ messages: [message('a', 7)], recalled: [message('a', 300)] })
  for (const { store } of [next, await restart(copy)])
    for (const [before, limit] of [
      [320, 90],
      [Infinity, 60],
      [Infinity, Infinity],
    ])
      assert.deepEqual(await store.page('a', before, limit), await model.page('a', before, limit))

  const small = disk.copy()
  const limited = await open(small, { limit: 40_000 })
  await limited.store.commit(messageBatch('b', 1, 1))
  for (const opened of [limited, await restart(small)]) await assertNoGaps(opened)
  assert.ok(small.bytes < 45_000)

  for (const [key, value] of disk.items) if (value.includes('a:7:')) disk.items.set(key, value.slice(1))
  const damaged = await restart(disk)
  await damaged.store.page('a', 9, 9)
  assert.deepEqual(damaged.reported, [{ outbox: false }])
})

test('a file is stored with its entry or not at all, also after a kill and with a full storage', async () => {
  const disk = new Disk()
  const { store } = await open(disk)
  const files = [{ id: 'local-1', name: '', content_type: '', size: 500_000 }]
  const enqueue = () =>
    store.enqueue({ ...outgoing(), files }, new Map([['local-1', new Blob([new Uint8Array(500_000)])]]))
  const chunks = (/** @type {Disk} */ storage) =>
    storage.getAllKeys().filter((key) => key.includes('local-1')).length
  const copies = snapshotEachWrite(disk)
  await store.commit({ settled: [(await enqueue()).place] })
  disk.capacity = 500_000
  await assert.rejects(enqueue(), { code: 'storage' })
  assert.equal(chunks(disk), 0)
  for (const copy of copies) assert.equal(4 * (await open(copy)).loaded.outbox.length, chunks(copy))
})
