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

test('edits, a recall and a pin without a connection look waiting, block nothing, survive a reload, and report a refusal', async () => {
  ann = await Visitor.create('desktop')
  for (const body of ['helo', 'mistake', 'doomed']) await ann.receives(body, {}, ann.user)
  await ann.open()
  await ann.message('helo').waitFor()
  await ann.disconnect()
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
  await ann.dialog.waitFor({ state: 'detached' })
  await ann.choose('Pin message', 'hello')
  await ann.choose('Mark as unread', 'too late')
  await ann.reloadOffline()
  await ann.message(/hello.*sending.*Waiting to save this edit.*Waiting to pin it/).waitFor()
  await ann.message(/mistake.*sending.*Others still see it/).waitFor()
  await ann.audit('amendments')
  await ann.press('Cancel', ann.log.locator('p', { hasText: 'Waiting to mark it as unread' }))
  await bob.recall({ conversation: ann.conversation, seq: 3 })
  await ann.reconnect()
  await ann.sees('Pinned (1)')
  await ann.waitUntil('chat.client.outbox.value.every(({ error }) => error)')
  assert.doesNotMatch(await ann.log.innerText(), /Waiting|mistake/)
  assert.equal((await ann.summary()).marked_unread, undefined)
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

test('the list leads to a first message that waits, and to what was written to a group that the user has lost', async () => {
  ann = await Visitor.create('desktop')
  const option = (/** @type {RegExp} */ name) => ann.page.getByRole('option', { name })
  await ann.receives('helo', {}, ann.user)
  await ann.open({ hasList: true })
  await ann.press(option(/Team/))
  await ann.message('helo').waitFor()
  await ann.disconnect()
  await ann.choose('Edit', 'helo')
  await ann.write('hello all')
  await until('the field is free', async () => !(await ann.field.inputValue()))
  await ann.write('my resignation')
  await ann.page.evaluate('chat.open({ to: "cy" })')
  await ann.write('first words')
  await ann.press(option(/Team/))
  await bob.removeMembers(ann.conversation, [ann.user])
  await ann.reloadOffline()
  await ann.press(option(/first words/))
  await ann.message(/first words.*sending/).waitFor()
  await ann.reconnect()
  await ann.message(/first words.*stored/).waitFor()
  await ann.press(option(/Team.*Not sent.*my resignation/))
  await ann.sees('You are no longer a member')
  await ann.page.getByRole('alert').getByText('hello all').waitFor()
  await ann.audit('lost')
  assert.deepEqual(await ann.message('resignation').getByRole('button').allTextContents(), [
    'Copy text',
    'Remove',
  ])
  await ann.press('Remove')
  await ann.press('Close')
  await until('one row', async () => (await option(/./).count()) === 1)
})

test('a forwarded copy names its author, reaches a person without a chat, looks waiting, and reads nothing', async () => {
  ann = await Visitor.create('desktop')
  await cluster.act('cy', 'send', { to: ann.user, body: 'unread' })
  await ann.receives('The plan')
  await ann.open({ hasList: true })
  await ann.page.evaluate(
    'void (chat.findPeople = (text) => (text === "Dan" ? [{ user: "dan", name: "Dan Wu" }] : []))',
  )
  await ann.press(ann.page.getByRole('option', { name: /Team/ }))
  await ann.message('The plan').waitFor()
  await ann.disconnect()
  await ann.choose('Forward', 'The plan')
  for (const name of ['Cy', 'Dan']) {
    await ann.dialog.getByRole('searchbox').fill(name)
    await ann.dialog.getByRole('button', { name }).waitFor()
    await ann.page.keyboard.press('Enter')
    await ann.sees(`Waiting to forward it to ${name}`)
  }
  await ann.page.reload()
  await ann.waitUntil('chat.client?.conversations.value.length === 3 && !chat.client.outbox.value.length')
  await ann.page.getByRole('option', { name: /Cy Young.*The plan.*1 unread/ }).waitFor()
  await ann.press(ann.page.getByRole('option', { name: /dan/ }))
  await ann.menu(/The plan Forwarded from Bob/)
  assert.equal(await ann.page.getByRole('menuitem', { name: 'Edit' }).count(), 0)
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
