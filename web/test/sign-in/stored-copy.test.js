// The chat starts from its service worker's copy, which follows upgrades, the cluster's nodes and a proxy's sign-in.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { connect } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { freePort } from '../../../sdk/js/test/cluster.js'
import { until, visit } from '../support.js'
import { accept, connection, copiesIn, heading, setUpTeam, signedInAs, storedIn } from './support.js'

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {{ status: number, headers: import('node:http').IncomingHttpHeaders, body: Buffer | string }} Reply */

const { browser, cluster, origin, invite } = await setUpTeam(1)
const [host, port] = cluster.addresses[0].split(':')

/** A proxy in front of the node, which a test can have change or delay the responses. @param {import('node:test').TestContext} test */
async function startProxy(test) {
  const proxy = {
    url: `http://127.0.0.1:${freePort()}`,
    /** The paths of the HTTP requests. @type {string[]} */
    asked: [],
    /** @type {(path: string, reply: Reply) => unknown} */
    change: () => {},
    passesWebSockets: true,
  }
  const server = createServer(async (incoming, response) => {
    const { method, url: path = '' } = incoming
    proxy.asked.push(path)
    const { 'accept-encoding': _, 'if-none-match': __, ...sent } = incoming.headers
    const headers = { ...sent, 'x-forwarded-for': '127.0.0.1' }
    const [answer] = await once(incoming.pipe(request({ host, port, method, path, headers })), 'response')
    const reply = { status: answer.statusCode, headers: answer.headers, body: await buffer(answer) }
    delete reply.headers['content-length']
    await proxy.change(path, reply)
    response.writeHead(reply.status, reply.headers).end(reply.body)
  })
  server.on('upgrade', ({ url, headers }, socket) => {
    if (!proxy.passesWebSockets) return socket.destroy()
    const node = connect(Number(port), host)
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
    node.write(`GET ${url} HTTP/1.1\r\n${lines.join('')}\r\n`)
    socket.pipe(node).pipe(socket)
    for (const end of [socket, node]) end.on('error', () => {})
    socket.on('close', () => node.destroy())
  })
  await once(server.listen(Number(new URL(proxy.url).port), '127.0.0.1'), 'listening')
  test.after(() => server.close().closeAllConnections())
  return proxy
}

/** A person who has visited the chat over a slow link. @param {import('node:test').TestContext} test @param {string} user */
async function afterFirstVisit(test, user) {
  const proxy = await startProxy(test)
  proxy.change = (path) => path === '/v1/sign-in' && delay(600)
  await cluster.act('bob', 'send', { to: user, body: 'See you at noon' })
  const page = await visit(browser, (await invite(user, user)).replace(origin, proxy.url))
  await accept(page, user)
  await listed(page)
  await until('the page is stored', async () => (await copiesIn(page)).length)
  await until('the link counts as slow', async () => (await storedIn(page)).isLinkSlow)
  return { proxy, page }
}

/** @param {Page} page */
const listed = (page) => page.getByRole('option', { name: 'See you at noon' }).waitFor()

/** The stored page, and the names of the stored scripts. @param {Page} page */
const copyIn = (page) =>
  page.evaluate(async () => {
    const copy = await caches.open('roost-chat/')
    const stored = await copy.match('/chat', { ignoreVary: true })
    return {
      html: (await stored?.text()) ?? '',
      policy: stored?.headers.get('content-security-policy') ?? '',
      scripts: (await copy.keys()).flatMap(({ url }) => /team\.[\w-]+\.js/.exec(url) ?? []),
    }
  })

const NEXT = 'team.next.js'

/** Has the page name another script, for which the node sends its own. @param {string} path @param {Reply} reply */
function nextPage(path, reply) {
  if (path === '/chat') reply.body = String(reply.body).replace(/team\.[\w-]+\.js/, NEXT)
}

/** Serves another version. @param {string} path @param {Reply} reply */
function nextVersion(path, reply) {
  nextPage(path, reply)
  if (!path.endsWith(NEXT)) return
  reply.body += '\nself.isNext = true'
  reply.headers['cache-control'] = 'max-age=31536000, immutable'
}

/** @param {Page} page */
const hasNextVersion = (page) =>
  until('only the next version is stored', async () => String((await copyIn(page)).scripts) === NEXT)

test('a second visit shows the list before any response, and asks for none of its files', async (test) => {
  const { proxy, page } = await afterFirstVisit(test, 'ann')
  await page.goto('about:blank')
  Object.assign(proxy, { asked: [], passesWebSockets: false, change: () => new Promise(() => {}) })
  // So no timeout can end a wait for the node.
  await page.addInitScript(
    '{ const set = setTimeout; setTimeout = (f, ms, ...more) => ms > 900 ? 0 : set(f, ms, ...more) }',
  )
  await page.goto(`${proxy.url}/chat`)
  await listed(page)
  // The browser checks the worker's own scripts when it likes.
  assert.deepEqual(
    proxy.asked.filter((path) => !path.includes('worker')),
    ['/v1/sign-in/devices'],
  )
})

test('a device that was signed out while it was closed removes the list', async (test) => {
  const { proxy, page } = await afterFirstVisit(test, 'cat')
  await page.goto('about:blank')
  await cluster.call('POST', '/v1/users/cat/sign-out')
  await page.goto(`${proxy.url}/chat`)
  await heading(page, 'You were signed out')
  assert.equal(await page.getByText('See you at noon').count(), 0)
})

test('the copy gets the policy of new nodes, and an upgrade only once its files come from one version', async (test) => {
  const { proxy, page } = await afterFirstVisit(test, 'dan')
  const { html, scripts } = await copyIn(page)
  proxy.change = nextPage
  // Updates run one at a time, so the first has ended when the second asks.
  for (const count of [1, 2]) {
    await page.reload()
    await until('the worker asks', () => proxy.asked.filter((path) => path.endsWith(NEXT)).length >= count)
  }
  const kept = await copyIn(page)
  assert.deepEqual([kept.html, kept.scripts], [html, scripts])

  proxy.change = (_, { headers }) => {
    const policy = headers['content-security-policy']
    if (policy) headers['content-security-policy'] = String(policy).replace('ws://', 'ws://127.0.0.9:1 ws://')
  }
  await page.reload()
  await until('the policy is stored', async () => (await copyIn(page)).policy.includes('127.0.0.9:1'))

  await page.evaluate('caches.open("roost-chat-1700000000000")')
  proxy.change = nextVersion
  await page.reload()
  await hasNextVersion(page)
  assert.equal(await page.evaluate('self.isNext'), undefined)
  await page.reload()
  await signedInAs(page, 'dan')
  assert.equal(await page.evaluate('self.isNext'), true)
  await until('the copy of 0.1.5 is deleted', () =>
    page.evaluate('caches.keys().then((all) => all.length < 2)'),
  )
})

test('a copy that cannot connect is replaced too', async (test) => {
  const { proxy, page } = await afterFirstVisit(test, 'eli')
  Object.assign(proxy, { passesWebSockets: false, change: nextVersion })
  await page.reload()
  await hasNextVersion(page)
  await connection(page, 'connecting')
})

test("the copy outlasts a proxy's outage, and gives way to its sign-in", async (test) => {
  const { proxy, page } = await afterFirstVisit(test, 'fay')
  const html = { 'content-type': 'text/html' }
  proxy.change = (path, reply) => path === '/chat' && Object.assign(reply, { status: 502, headers: html })
  for (const _ of [1, 2]) {
    proxy.asked = []
    await page.reload()
    await until('the worker asks', () => proxy.asked.includes('/chat'))
    await listed(page)
  }

  proxy.passesWebSockets = false
  proxy.change = (path, reply) => {
    if (path === '/login') Object.assign(reply, { status: 200, headers: html, body: '<h1>Gateway</h1>' })
    else Object.assign(reply, { status: 302, headers: { location: '/login' }, body: '' })
  }
  await page.reload()
  await heading(page, 'Gateway')
  Object.assign(proxy, { passesWebSockets: true, change: () => {} })
  await page.goto(`${proxy.url}/chat`)
  await until('the page is stored again', async () => (await copiesIn(page)).length)
})
