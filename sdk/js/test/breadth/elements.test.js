// Tests the elements under disruption: DOM moves, invalid attributes, jumps and node outages.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '../cluster.js'
import {
  as,
  audit,
  bob,
  cluster,
  field,
  files,
  hasFocus,
  isInView,
  message,
  NODE,
  open,
  page,
  pageErrors,
  sockets,
} from '../embedding.js'

test('moving, removing and changing attributes keep drafts and leave no connection', async () => {
  await bob.send({ to: 'hal', body: 'for hal' })
  await open(`<roost-chat ${as('hal')} to="bob"></roost-chat><aside></aside>`)
  await message(/for hal/).waitFor()
  await field.fill('draft')
  await page.evaluate('window.first = chat.client; document.querySelector("aside").append(chat)')
  await page.evaluate('chat.to = "ivy"')
  await page.getByRole('heading', { name: 'ivy' }).waitFor()
  assert.deepEqual([await field.inputValue(), await message(/./).count()], ['', 0])
  await page.evaluate('chat.to = "bob"')
  assert.deepEqual([await field.inputValue(), await page.evaluate('chat.client === first')], ['draft', true])

  await page.evaluate('chat.remove()')
  await until('it disconnects', () => sockets.size === 0)
  await page.evaluate('document.body.append(chat)')
  await message(/for hal/).waitFor()
  await until('the draft is loaded', async () => (await field.inputValue()) === 'draft')
  await page.evaluate(`chat.setAttribute('token', '${cluster.token('ivy')}')`)
  await page.getByText('Nothing here yet').waitFor()
  assert.deepEqual([await field.inputValue(), sockets.size], ['', 1])

  await page.evaluate(
    `chat.client = window.own = new Roost({ nodes: ['${NODE}'], token: '${cluster.token('hal')}' })`,
  )
  await message(/for hal/).waitFor()
  await page.evaluate('chat.remove()')
  const left = 'own.conversations, own.online, own.history({ to: "bob" }), own.profile("bob")'
  assert.deepEqual(await page.evaluate(`[${left}].map((live) => live.isObserved)`), [
    false,
    false,
    false,
    false,
  ])
  assert.equal(await page.evaluate('own.send({ to: "bob", body: "still here" }).then(({ seq }) => seq)'), 2)
})

test('it says what is wrong, and recovers', async () => {
  const says = (/** @type {RegExp} */ text) => page.getByRole('alert').getByText(text).waitFor()
  await open(`<roost-chat nodes="${NODE}" to="bob"></roost-chat>`)
  await page.evaluate(
    'window.codes = []; addEventListener("roost-error", ({ detail }) => codes.push(detail.code))',
  )
  await says(/needs a “token” or “token-url” attribute/)
  await page.evaluate('chat.token = "secret"')
  await says(/the token is not a JWT/)
  const token = cluster.token('jo')
  await page.evaluate(`chat.token = '${token.replace(/[^.]+$/, 'A'.repeat(43))}'`)
  await says(/the token is invalid or has expired/)
  await audit('refused')
  await until('it stops trying', () => sockets.size === 0)
  await page.evaluate(`chat.token = '${token}'; chat.nodes = 'http://['`)
  await says(/“nodes” attribute/)
  await page.evaluate(`chat.nodes = ['${NODE}']; chat.conversation = 'g-0-999'`)
  await says(/does not exist, or you are not a member/)
  assert.equal(await field.count(), 0)

  await page.evaluate('chat.token = chat.conversation = null; chat.tokenUrl = "/later"')
  await says(/\/later answered with status 404/)
  files['/later'] = token
  await page.getByText('Nothing here yet').waitFor()
  pageErrors.splice(0, Infinity, ...pageErrors.filter((text) => !/status of 404/.test(text)))
  assert.deepEqual(await page.evaluate('codes.slice(-4)'), [
    'bad_token',
    'unauthorized',
    'bad_nodes',
    'no_token',
  ])
})

test('it jumps to a message far back, and returns to the newest', async () => {
  const conversation = await bob.createConversation({ name: 'Archive', members: ['kim'] })
  const body = (/** @type {number} */ seq) => `number ${seq}.${'\nmore'.repeat(seq % 5)}`
  await Promise.all(Array.from({ length: 700 }, (_, at) => bob.send({ conversation, body: body(at + 1) })))
  await bob.recall({ conversation, seq: 20 })
  await open('')
  // Jump before the element is in the document, is connected or knows the conversation.
  const jumped = await page.evaluate(`
    window.chat = Object.assign(document.createElement('roost-chat'), { nodes: '${NODE}', token: '${cluster.token('kim')}' })
    const jump = chat.jumpTo({ conversation: '${conversation}', seq: 100 })
    document.querySelector('main').append(chat)
    jump`)
  assert.equal(jumped, true)
  const shows = (/** @type {number} */ seq) => isInView(message(RegExp(`number ${seq}\\.`)))
  await hasFocus(message(/number 100\./).and(page.locator('[part~=highlighted]')))
  await audit('jump')
  assert.ok(await shows(100))
  await page.evaluate('document.querySelector("main").prepend(chat)')
  assert.ok(await shows(100))

  await field.focus()
  assert.deepEqual(
    await page.evaluate('Promise.all([chat.jumpTo(690), chat.jumpTo(400, { focus: false })])'),
    [false, true],
  )
  assert.ok(await shows(400))
  await hasFocus(field)
  assert.deepEqual(await page.evaluate('(async () => [await chat.jumpTo(20), await chat.jumpTo(9000)])()'), [
    false,
    false,
  ])
  await page.getByRole('alert').getByText('Message no longer available').waitFor()
  await assert.rejects(page.evaluate('chat.jumpTo(0)'), /positive integer/)
  assert.equal(await page.evaluate('chat.client.unread()'), 699)

  await page.getByRole('button', { name: /^Go to newest/ }).click()
  await until('the newest', () => shows(700))
  assert.equal(await page.evaluate('chat.jumpTo(1)'), true)
  assert.ok(await shows(1))
  await page.evaluate('chat.showNewest()')
  await until('the newest', () => shows(700))
  assert.equal(await page.locator('[part~=highlighted]').count(), 0)
})

test('without a node it says so, and sends what was written once there is one', async () => {
  await open(`<roost-chat ${as('lee')} to="bob"></roost-chat>`)
  await page.getByText('Nothing here yet').waitFor()
  await cluster.kill(1)
  await field.fill('later')
  await field.press('Enter')
  const banner = page.getByRole('status').getByText(/^No connection/)
  await banner.waitFor()
  await message(/later.*sending$/).waitFor()
  await audit('offline')
  cluster.run(1)
  await message(/later.*stored$/).waitFor()
  assert.equal(await banner.count(), 0)
  // The browser logs failed connections, including those that log out the user of the previous test.
  const expected = /^WebSocket connection|net::ERR_(CONNECTION_|EMPTY_RESPONSE)/
  pageErrors.splice(0, Infinity, ...pageErrors.filter((text) => !expected.test(text)))
})
