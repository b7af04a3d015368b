// The hooks and the React example: rendered on a server, then in a real browser under StrictMode.

import assert from 'node:assert/strict'
import { after, afterEach, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { Roost } from '../src/index.js'
import * as hooks from '../src/react.js'
import { isComplaint, launch, serve } from './browser.js'
import { Cluster, freePort, nightly, until } from './cluster.js'

const PAGE_PORT = freePort()
const path = (/** @type {string} */ name) => fileURLToPath(new URL(name, import.meta.url))

/** Lets a test render any provider, with components that publish what their hooks return. */
const PAGE = `
  import { StrictMode, useEffect } from 'react'
  import { createRoot, hydrateRoot } from 'react-dom/client'
  import { renderToString } from 'react-dom/server'
  import * as hooks from 'roost-im/react'
  import { MemoryStore, Roost } from 'roost-im'
  import { Chat } from 'roost-im/react-elements'
  import { App } from './react.jsx'
  import { Support } from './support.tsx'

  const main = document.querySelector('main')
  const seen = { events: [], renders: [], lists: new Set() }
  function Probe({ name, target, part, file, greeting }) {
    const history = hooks.useHistory(target, part)
    const { send } = history
    hooks.useRoostEvent('message', ({ body }) => seen.events.push(name + ' ' + body))
    useEffect(() => void (greeting && !seen.greeted && (seen.greeted = send(greeting))), [greeting, send])
    seen[name] = {
      ...history,
      bodies: history.messages.map(({ body }) => body),
      client: hooks.useRoost(),
      status: hooks.useStatus(),
      titles: hooks.useConversations().map(({ title }) => title),
      unread: [hooks.useUnread(), hooks.useUnread({ label: 'buying' })],
      buying: hooks.useConversationList({ label: 'buying' }).conversations.length,
      list: hooks.useConversationList(),
      online: hooks.usePresence(['bob', 'nobody']),
      profile: hooks.useProfile('bob'),
      url: hooks.useFileUrl(file),
    }
    seen.lists.add(seen[name].list.loading + ' ' + seen[name].list.conversations.length)
    if (history.conversation && !history.loading && !history.error && !history.messages.length) seen.wasEmpty = true
    seen.renders.push([name, seen[name].client?.user, seen[name].bodies.length])
    return null
  }
  const Card = ({ data }) => <b>Order {JSON.parse(data.order).id}</b>
  let root
  Object.assign(window, {
    seen,
    MemoryStore,
    Roost,
    shop: (token) => createRoot(main).render(<StrictMode><Support token={token} agent="bob" /></StrictMode>),
    cards: (token) => createRoot(main, { onCaughtError() {} }).render(<hooks.RoostProvider token={token}><Chat to="bob" renderMessage={({ data }) => data && <Card data={data} />} /></hooks.RoostProvider>),
    rows: (token) => createRoot(main).render(<Chat token={token} label="buying" hideEmpty filter={({ name }) => name !== 'Lamp'} renderRow={({ title }) => <b>Row {title}</b>} />),
    example() {
      const app = <StrictMode><App /></StrictMode>
      main.innerHTML = renderToString(app)
      hydrateRoot(main, app)
    },
    render(options, ...probes) {
      root ??= createRoot(main)
      const children = probes.map((probe) => <Probe key={probe.name} {...probe} />)
      root.render(options && <StrictMode><hooks.RoostProvider {...options}>{children}</hooks.RoostProvider></StrictMode>)
    },
  })`

const cluster = await Cluster.start(1)
await cluster.call('PUT', '/v1/policies', { presence: 'anyone' })
const { outputFiles } = await build({
  stdin: { contents: PAGE, resolveDir: path('../examples'), loader: 'jsx' },
  alias: {
    'roost-im': path('../src/index.js'),
    'roost-im/react': path('../src/react.js'),
    'roost-im/react-elements': path('../src/react-elements.js'),
  },
  define: { 'process.env.NODE_ENV': '"development"' },
  jsx: 'automatic',
  format: 'esm',
  bundle: true,
  write: false,
})
const pages = {
  '/': '<!doctype html><meta charset="utf-8"><title>React</title><main></main><script type="module" src="/app.js"></script>',
  '/app.js': outputFiles[0].text,
  '/chat-token': cluster.token('alice'),
}
const server = await serve(PAGE_PORT, pages, cluster.addresses[0])
const browser = await launch()
const bob = new Roost({ nodes: cluster.addresses, token: cluster.token('bob') })
after(async () => {
  await Promise.all([browser.close(), bob.close()])
  server.close()
  await cluster.stop()
})

/** React's warnings, such as of a hydration mismatch, and errors. @type {string[]} */
const complaints = []
afterEach(() => assert.deepEqual(complaints.splice(0), []))

/** A page, and its open connections. @param {import('node:test').TestContext} test */
async function open(test) {
  const page = await browser.newPage()
  test.after(() => page.close())
  const sockets = new Set()
  page.on('websocket', (socket) => sockets.add(socket.on('close', () => sockets.delete(socket))))
  page.on('pageerror', (error) => complaints.push(String(error)))
  page.on('console', (message) => isComplaint(message) && complaints.push(message.text()))
  await page.goto(`http://127.0.0.1:${PAGE_PORT}`)
  /** Calls `render` in the page. @param {unknown[]} input */
  const render = (...input) => page.evaluate(`render(...${JSON.stringify(input)})`)
  /** @param {string} condition an expression */
  const holds = (condition) => until(condition, () => page.evaluate(condition))
  return { page, sockets, render, holds }
}

function Probe() {
  const { messages, loading } = hooks.useHistory({ to: 'bob' })
  const values = [hooks.useStatus().state, hooks.useConversations(), messages, loading]
  return [...values, hooks.usePresence('bob'), hooks.useRoost()].map(String).join('|')
}

test('a server renders empty values, and neither connects nor asks for a token', () => {
  const token = () => assert.fail('a token was asked for')
  const html = renderToString(
    createElement(hooks.RoostProvider, { nodes: cluster.addresses, token }, createElement(Probe)),
  )
  assert.equal(html, 'connecting|||true|undefined|undefined')
  assert.throws(() => renderToString(createElement(Probe)), /need a <RoostProvider>/)
})

test('the hooks import nothing of a DOM renderer, or of the elements', async () => {
  const { metafile } = await build({
    entryPoints: [path('../src/react.js')],
    bundle: true,
    write: false,
    metafile: true,
  })
  assert.deepEqual(
    Object.keys(metafile.inputs).filter((name) => /react-dom|elements/.test(name)),
    [],
  )
})

test('the example hydrates, and shows what is written and what comes', async (test) => {
  test.after(bob.on('message', ({ sender, body }) => void bob.send({ to: sender, body: `${body} yourself` })))
  const { page, sockets } = await open(test)
  await page.evaluate('example()')
  await page.getByRole('heading', { name: 'bob is online' }).waitFor()
  await page.fill('input', 'hello')
  await page.press('input', 'Enter')
  await until('the answer', async () => (await page.locator('p').count()) === 2)
  assert.deepEqual(await page.locator('p').allTextContents(), ['alice: hello', 'bob: hello yourself'])
  await until('it is read', () => bob.conversations.value[0].seen === 2)
  assert.equal(sockets.size, 1)
})

test("a provider opens one client, replaces it for another user, and closes it; never the application's", async (test) => {
  const { page, sockets, render, holds } = await open(test)
  const probe = { name: 'one', target: { to: 'bob' } }
  await render({}, probe)
  await holds('seen.one?.status.state === "connecting" && !seen.one.client')
  // An effect sends before the provider's own effect has run.
  await render({ token: cluster.token('carol') }, { ...probe, greeting: 'first' })
  await bob.setProfile({ name: 'Bob B.' })
  await holds('seen.one.titles[0] === "Bob B." && seen.one.profile.name === "Bob B." && seen.one.online.bob')
  assert.deepEqual(await page.evaluate('[seen.one.bodies, seen.one.online]'), [
    ['first'],
    { bob: true, nobody: false },
  ])
  await bob.send({ to: 'carol', body: 'second' })
  await holds('seen.one.bodies.length === 2')
  assert.deepEqual(await page.evaluate('seen.events'), ['one second'])
  assert.deepEqual(await page.evaluate('[seen.one.unread, seen.one.buying]'), [[1, 0], 0])
  const bike = { kind: 'direct', key: 'bike', members: ['bob', 'carol'], label: 'buying' }
  const { conversation } = await cluster.call('POST', '/v1/conversations', bike)
  await bob.send({ conversation, body: 'a bike' })
  await holds('seen.one.unread.join() === "2,1" && seen.one.buying === 1')

  await page.evaluate('window.carol = seen.one.client; seen.renders = []')
  await render({ token: cluster.token('dave') }, probe)
  await holds('seen.one.status.state === "online" && carol.status.value.state === "closed"')
  assert.deepEqual(
    await page.evaluate('seen.renders.filter(([, user, count]) => user === "carol" || count)'),
    [],
  )
  await holds('indexedDB.databases().then((all) => all.map(({ name }) => name).join() === "roost//dave")')
  await render(null)
  await until('no connection is left', () => sockets.size === 0)

  await page.evaluate(
    `window.own = new Roost({ token: '${cluster.token('carol')}' }); render({ client: own }, ${JSON.stringify(probe)})`,
  )
  await holds('seen.one.client === own && seen.one.bodies.length === 2')
  await render(null)
  assert.equal(await page.evaluate('own.send({ to: "bob", body: "third" }).then(({ seq }) => seq)'), 3)
})

test('histories page, jump and share threads, and files get URLs', async (test) => {
  const conversation = await bob.createConversation({ members: ['erin'] })
  await Promise.all(Array.from({ length: 120 }, (_, at) => bob.send({ conversation, body: `${at + 1}` })))
  const upload = await bob.files.upload(new Blob(['content']), { name: 'a.txt' })
  const { seq } = await bob.send({ conversation, body: 'reply', thread: 3, files: [upload] })
  const empty = await bob.createConversation({ members: ['erin'] })
  const { page, render, holds } = await open(test)
  const options = { token: cluster.token('erin') }
  const thread = { target: conversation, part: { thread: 3 } }
  await render(
    options,
    { name: 'all', target: conversation },
    { name: 'far', target: conversation, part: { around: 10 } },
    { name: 'a', ...thread },
    { name: 'b', ...thread },
    { name: 'empty', target: empty },
    { name: 'none' },
  )
  await holds('seen.all?.bodies.length === 50 && seen.far.bodies.includes("10") && seen.b.bodies.length')
  await holds('seen.empty.conversation && !seen.empty.loading && !seen.none.loading')
  assert.deepEqual(await page.evaluate('[seen.all.more, seen.far.more, seen.far.moreNewer]'), [
    true,
    false,
    true,
  ])
  await page.evaluate('Promise.all([seen.all.older(200), seen.far.newer(200)])')
  await holds('seen.all.bodies.length === 121 && !seen.all.more && !seen.far.moreNewer')

  await render(options, { name: 'b', ...thread })
  await page.evaluate('seen.b.send("mine")')
  await holds('seen.b.bodies.join() === "reply,mine" && seen.b.messages[1].thread === 3')
  // Files are not behind this page's proxy.
  await page.route('**/v1/file-urls', async (route) =>
    route.fulfill({ response: await route.fetch({ url: `http://${cluster.addresses[0]}/v1/file-urls` }) }),
  )
  await render(options, { name: 'b', file: { id: upload.id, conversation, seq } })
  const { pathname, search } = new URL(String(await holds('seen.b.url')))
  assert.equal(await (await fetch(`http://${cluster.addresses[0]}${pathname}${search}`)).text(), 'content')
})

test('the hooks tell loading and refusal from emptiness, and keep nothing after a logout', async (test) => {
  const { page, render, holds } = await open(test)
  const { conversation } = await bob.send({ to: 'somebody', body: 'private' })
  await bob.send({ to: 'rae', body: 'for rae' })
  await render(
    { token: cluster.token('rae') },
    { name: 'own', target: { to: 'bob' } },
    { name: 'foreign', target: conversation },
  )
  await holds('seen.foreign?.error?.code === "not_found" && !seen.foreign.loading && seen.own.bodies.length')
  assert.deepEqual(await page.evaluate('[...seen.lists]'), ['true 0', 'false 1'])
  assert.equal(await page.evaluate('seen.wasEmpty'), undefined)
  await page.evaluate('seen.own.client.logout()')
  await holds('seen.own.error?.code === "logged_out" && seen.own.list.error.code === "logged_out"')
  assert.deepEqual(
    await page.evaluate('[seen.own.bodies, seen.own.titles, seen.own.online, seen.own.profile]'),
    [[], [], {}, {}],
  )
})

test("a token function that begins to answer for another user gets that user's client", async (test) => {
  const { page, holds } = await open(test)
  for (const to of ['sam', 'tom']) await bob.send({ to, body: `for ${to}` })
  let user = 'sam'
  await page.exposeFunction('fresh', () => cluster.token(user, '3s'))
  await page.evaluate('render({ token: fresh }, { name: "own", target: { to: "bob" } })')
  await holds('seen.own?.bodies.join() === "for sam"')
  user = 'tom'
  await holds('seen.own.bodies.join() === "for tom"')
})

nightly("a page's own store is never handed to another user", async (test) => {
  const { page, holds } = await open(test)
  await bob.send({ to: 'val', body: 'for val' })
  let user = 'val'
  await page.exposeFunction('fresh', () => cluster.token(user, '3s'))
  await page.evaluate(
    'render({ token: fresh, store: new MemoryStore() }, { name: "own", target: { to: "bob" } })',
  )
  await holds('seen.own?.bodies.join() === "for val"')
  user = 'wes'
  await holds('seen.own.client.user === "wes" || seen.own.error?.message.includes("wes")')
  assert.equal(await page.evaluate('seen.own.client.user'), 'val')
})

test('<Chat> draws React components, which keep their state', async (test) => {
  const { page, sockets } = await open(test)
  const card = await bob.send({
    to: 'uma',
    body: 'Order 17',
    content_type: 'application/x-order',
    data: { order: '17', status: 'packed' },
  })
  await page.evaluate(`shop('${cluster.token('uma')}')`)
  await page.getByText('Support: ').waitFor()
  await page.getByRole('button', { name: 'Order 17' }).click()
  await page.getByText('Status: packed').waitFor()
  await bob.edit({ ...card, data: { order: '17', status: 'shipped' } })
  await page.getByText('Status: shipped').waitFor()
  await page.getByRole('textbox').fill('Thanks')
  await page.keyboard.press('Enter')
  await until('it arrives', () => bob.history({ to: 'uma' }).value[1]?.data?.page === '/')
  await page.getByText('1 sent').waitFor()
  assert.deepEqual([await page.getByText('Status: shipped').count(), sockets.size], [1, 1])
  await bob.recall(card)
  await page.getByText('Status: shipped').waitFor({ state: 'detached' })
})

test("<Chat> uses its provider's client, and a component that throws gives way to the default", async (test) => {
  const { page } = await open(test)
  await bob.send({ to: 'xia', body: 'first', data: { order: '{"id": 1}' } })
  const card = await bob.send({ to: 'xia', body: 'second', data: { order: '{' } })
  await page.evaluate(`cards('${cluster.token('xia')}')`)
  await page.locator('.text', { hasText: 'second' }).waitFor()
  await page.getByText('Order 1').waitFor()
  await bob.edit({ ...card, data: { order: '{"id": 2}' } })
  await page.getByText('Order 2').waitFor()
})

test('<Chat> filters its list, and draws the rows', async (test) => {
  const { page } = await open(test)
  await cluster.upgraded()
  for (const [name, label] of [
    ['Bike', 'buying'],
    ['Lamp', 'buying'],
    ['Sofa', 'selling'],
    ['Empty', 'buying'],
  ]) {
    const { conversation } = await cluster.call('POST', '/v1/conversations', {
      kind: 'group',
      name,
      label,
      members: ['bob', 'yul'],
    })
    if (name !== 'Empty') await bob.send({ conversation, body: 'Hello' })
  }
  await page.evaluate(`rows('${cluster.token('yul')}')`)
  await page.getByRole('option', { name: 'Row Bike' }).waitFor()
  assert.equal(await page.getByRole('option').count(), 1)
})
