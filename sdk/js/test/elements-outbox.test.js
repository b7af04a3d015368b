// Tests that messages sent from the elements survive slow uploads, reloads, a full storage and an older database.

import assert from 'node:assert/strict'
import { afterEach, test } from 'node:test'
import { drawScenery } from '../../../web/demo/scenery.js'
import { Backend } from '../src/backend.js'
import { until } from './cluster.js'
import { bob, cluster, ORIGIN } from './embedding.js'
import { Visitor } from './visitor.js'

/** @type {Visitor} */
let ann
afterEach(() => ann.page.unrouteAll({ behavior: 'ignoreErrors' }))

/** Opens a chat whose uploads block until the returned function is called. */
async function openWithSlowUploads() {
  ann = await Visitor.create('phone')
  await ann.open()
  let release = () => {}
  const held = new Promise((resolve) => (release = () => resolve(undefined)))
  await ann.page.route('**/v1/uploads/*', (route) => held.then(() => route.fallback()))
  return release
}

async function attachPhoto() {
  const buffer = Buffer.from(await ann.page.evaluate(drawScenery, 0), 'base64')
  const [chooser] = await Promise.all([ann.page.waitForEvent('filechooser'), ann.press('Attach files')])
  await chooser.setFiles({ name: 'ridge.jpg', mimeType: 'image/jpeg', buffer })
  await isDrawn('.tray')
  return buffer
}

/** @param {string} selector */
const isDrawn = (selector) => ann.page.locator(`${selector} canvas:not([width="0"])`).waitFor()

test('a photo and a voice message show at once, survive a reload, and arrive once and in order', async () => {
  const release = await openWithSlowUploads()
  const photo = await attachPhoto()
  await ann.audit('tray')
  await ann.write('look')
  await isDrawn('.picture')
  await ann.press('Record a voice message')
  await ann.sees(/Recording (?!0:00)/)
  await ann.press('Send')
  await ann.message(/Voice message.*sending/).waitFor()
  await ann.write('like it?')
  await ann.message(/like it.*sending/).waitFor()
  await ann.page.reload()
  await isDrawn('.picture')
  await ann.audit('waiting')
  release()
  await ann.delivered(({ body }) => body === 'like it?')
  const files = bob.history(ann.conversation).value.flatMap(({ files = [] }) => files)
  assert.deepEqual(
    files.map(({ content_type }) => content_type.slice(0, 5)),
    ['image', 'audio'],
  )
  assert.ok(photo.equals(await bob.files.bytes(files[0])) && files[0].thumbnail)
  await ann.message(/like it.*stored/).waitFor()
  assert.doesNotMatch(await ann.log.innerText(), /Voice message|KB/)
  await ann.press('Open ridge.jpg')
  const image = await until('the picture', () => ann.dialog.getByRole('img').boundingBox())
  assert.deepEqual([image.width, (await ann.dialog.innerText()).split('ridge.jpg').length], [390, 2])
  await ann.audit('full')
})

test('a file is sent although the storage is full at first, and stays with the user when the cluster refuses its message', async () => {
  const release = await openWithSlowUploads()
  await attachPhoto()
  await ann.page.evaluate(`{
    const { put } = IDBObjectStore.prototype
    IDBObjectStore.prototype.put = function (...input) {
      if (this.name !== 'files') return put.apply(this, input)
      IDBObjectStore.prototype.put = put
      throw new DOMException('', 'QuotaExceededError')
    }
  }; 0`)
  await ann.write('look')
  await isDrawn('.picture')
  await bob.mute(ann.conversation, ann.user)
  release()
  await ann.sees('Not sent')
  await bob.mute(ann.conversation, ann.user, { on: false })
  await ann.page.reload()
  await ann.press('Send again')
  const { files = [] } = await ann.delivered(({ body }) => body === 'look')
  await ann.waitUntil('!chat.client.outbox.value.length')
  assert.ok((await bob.files.bytes(files[0], { thumbnail: true })).length)
  assert.equal((await ann.summary()).tail, 1)
})

test('a message at a daily limit says why it waits, survives a reload, and is sent once the limit is raised', async (t) => {
  ann = await Visitor.create('desktop')
  await ann.open()
  const admin = new Backend({ nodes: cluster.addresses, token: cluster.token('ops', '1h', '--admin') })
  await admin.setPolicies({ user_bytes_per_day: 1e9 })
  t.after(() => admin.setPolicies({}).finally(() => admin.close()))
  await admin.setUserLimits(ann.user, { user_bytes_per_day: 1_500 })
  await ann.write(`first ${'x'.repeat(700)}`)
  await ann.delivered(({ body }) => body?.startsWith('first') === true)
  await ann.write(`second ${'x'.repeat(700)}`)
  await ann.sees('daily limit for messages')
  await ann.audit('limited')
  assert.equal(await ann.page.evaluate('chat.client.outbox.value.at(-1).limited.limit'), 'user_bytes_per_day')
  await admin.setUserLimits(ann.user, {})
  await ann.page.reload()
  await ann.message(/second.*stored/).waitFor()
  assert.doesNotMatch(await ann.log.innerText(), /daily limit/)
})

test('edits and a recall without a connection block nothing, survive a reload, and report a refusal', async () => {
  ann = await Visitor.create('desktop')
  for (const body of ['helo', 'mistake', 'doomed']) await ann.receives(body, {}, ann.user)
  await ann.open()
  await ann.message('helo').waitFor()
  await ann.page.evaluate('WebSocket.prototype.send = () => {}; chat.client.reconnect()')
  await ann.waitUntil('chat.client.status.value.error')
  for (const [old, body] of [
    ['helo', 'hello'],
    ['doomed', 'too late'],
  ]) {
    await ann.choose('Edit', old)
    await ann.write(body)
    await until('the field is free', async () => !(await ann.field.inputValue()))
  }
  await ann.choose('Recall', 'mistake')
  await ann.press('Recall', ann.dialog)
  for (const gone of [ann.dialog, ann.message('mistake')]) await gone.waitFor({ state: 'detached' })
  await bob.recall({ conversation: ann.conversation, seq: 3 })
  await ann.page.reload()
  await ann.page.getByRole('alert').getByText('too late').waitFor()
  await until(
    'the result',
    () =>
      bob
        .history(ann.conversation)
        .value.map(({ body }) => body)
        .join() === 'hello',
  )
})

test('a database of version 1 opens whole, and its unsent message is sent', async () => {
  ann = await Visitor.create('desktop')
  const { conversation, user } = ann
  const last = { conversation, seq: 1, sender: 'bob', at_ms: Date.now(), body: 'only stored here' }
  await ann.receives('on the server')
  const row = {
    ...(await ann.summary()),
    last,
    from: 0,
    reads: {},
    recalled: [],
    active_ms: 1,
    ends_known: true,
  }
  await ann.page.goto(`${ORIGIN}/full.css`)
  await ann.page.evaluate(`new Promise((resolve) => {
    const request = indexedDB.open('roost//${user}', 1)
    request.onupgradeneeded = ({ target: { result: db } }) => {
      const state = db.createObjectStore('state')
      state.put('old-device', 'device')
      state.put({ after: 2 }, 'position')
      db.createObjectStore('conversations', { keyPath: 'id' }).put(${JSON.stringify(row)})
      db.createObjectStore('messages', { keyPath: ['conversation', 'seq'] }).put(${JSON.stringify(last)})
      db.createObjectStore('outbox', { keyPath: 'place', autoIncrement: true })
        .add(${JSON.stringify({ ...last, seq: 0, sender: user, client_id: 'old', body: 'unsent' })})
    }
    request.onsuccess = () => resolve(request.result.close())
  })`)
  await ann.open()
  await ann.delivered(({ body }) => body === 'unsent')
  await ann.message('only stored here').waitFor()
  await ann.page.evaluate('chat.client.logout()')
  await until(
    'the device is gone',
    async () => !(await cluster.call('GET', `/v1/users/${user}/devices`)).devices.length,
  )
})
