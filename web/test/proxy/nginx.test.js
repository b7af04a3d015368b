// Three nodes behind the manual's nginx, with HTTPS: at the root of a host, and under a path prefix.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { chromium } from 'playwright-core'
import { Cluster } from '../../../sdk/js/test/cluster.js'
import { runScript } from '../isolated/manual.js'
import { AUTHORITY, CHROMIUM_TRUST, send } from '../isolated/network.js'
import { photo } from '../samples.js'
import { CLIENT, logIn, OidcProvider } from '../sign-in/oidc-provider.js'
import {
  accept,
  copiesIn,
  openChat,
  press,
  sees,
  signedInAs,
  signOut,
  startChat,
  write,
} from '../sign-in/support.js'
import { errorsOf, launchOptions, until, visit } from '../support.js'
import { AT_ROOT, PUBLIC, SETTINGS, startNginx, UNDER_PREFIX, UPSTREAM } from './nginx.js'

/** @typedef {import('playwright-core').Page} Page */

const launch = launchOptions()
const browser = await chromium.launch({ ...launch, args: [...launch.args, CHROMIUM_TRUST] })
after(() => browser.close())
const settings = join(dirname(AUTHORITY), 'roost.toml')
writeFileSync(settings, SETTINGS)
const cluster = await Cluster.start(3, ['--config', settings])
after(() => cluster.stop())
await cluster.upgraded()
await cluster.call('PUT', '/v1/policies', { directory: 'anyone' })

/** Opens a link, and records all addresses that the page requests, and the node that has its WebSocket. @param {string} link */
async function observe(link) {
  const page = await visit(browser, 'data:text/html,<main><p>')
  const seen = { page, urls: new Set(/** @type {string[]} */ ([])), node: 0 }
  page.context().on('request', (request) => request.url().startsWith('blob:') || seen.urls.add(request.url()))
  page.on('websocket', (socket) => seen.urls.add(socket.url().replace('wss:', 'https:')))
  const tools = await page.context().newCDPSession(page)
  tools.on('Network.webSocketHandshakeResponseReceived', ({ response }) => {
    seen.node = 1 + cluster.addresses.findIndex((address) => response.headers[UPSTREAM].endsWith(address))
  })
  await tools.send('Network.enable')
  await page.goto(link)
  return seen
}

/** @param {Page} from @param {Page} to */
async function sendPhoto(from, to) {
  const chooser = from.waitForEvent('filechooser')
  await press(from, 'Attach files')
  await (await chooser).setFiles(await photo(from))
  await from.getByRole('button', { name: 'Remove photo.jpg' }).waitFor()
  await from.locator('textarea').press('Enter')
  const image = to.getByRole('button', { name: 'Open photo.jpg' }).locator('img')
  await until('the picture is shown', () => image.evaluate((node) => Object(node).naturalWidth))
}

const VARIANTS = [
  { where: 'at the root', names: ['Ann', 'Ben'], ...AT_ROOT },
  { where: 'under a prefix', names: ['Cat', 'Dan'], ...UNDER_PREFIX },
]

for (const { where, names, base, site, commands } of VARIANTS) {
  test(`${where}, two people and an administrator work on while a node is killed`, async (test) => {
    await startNginx(test, cluster, site)
    test.after(() => Promise.all(browser.contexts().map((context) => context.close())))
    const { stderr } = await runScript(commands, cluster)
    const [link] = /https:\S+#k=\S+/.exec(stderr) ?? assert.fail(stderr)
    const admin = await observe(link)
    const verdict = (/** @type {string} */ name) => admin.page.getByRole('heading', { name }).waitFor()
    await verdict('The cluster is healthy')
    await admin.page.getByText(/^3 of 3 nodes/).waitFor()

    const people = names.map((name) => ({ user: name.toLowerCase(), name }))
    const { invitations } = await cluster.call('POST', '/v1/sign-in/invitations', { people })
    const [first, second] = [await observe(invitations[0].url), await observe(invitations[1].url)]
    await accept(first.page, names[0])
    await accept(second.page, names[1])
    await startChat(first.page, names[1], names[1])
    await write(first.page, 'Through the proxy')
    await openChat(second.page, names[0])
    await sees(second.page, 'Through the proxy')
    await sendPhoto(first.page, second.page)
    await until('the worker has stored the page', async () => (await copiesIn(first.page)).length)
    for (const { page } of [admin, first, second]) assert.deepEqual(errorsOf(page), [])

    const killed = first.node
    await cluster.kill(killed)
    test.after(async () => {
      cluster.run(killed)
      await cluster.ready()
    })
    await write(first.page, 'Without my node')
    await sees(second.page, 'Without my node')
    await write(second.page, 'It arrived')
    await sees(first.page, 'It arrived')
    assert.notEqual(first.node, killed)
    await verdict(`Node ${killed} is not responding`)
    await admin.page.getByText(/^2 of 3 nodes/).waitFor()
    await first.page.reload()
    await signedInAs(first.page, names[0])

    const outside = [admin, first, second].flatMap(({ urls }) => [...urls])
    assert.deepEqual(
      outside.filter((url) => !url.startsWith(`${base}/`)),
      [],
    )
    const paths = [...first.urls, ...second.urls].map((url) => url.slice(base.length).split(/[?#]/)[0])
    assert.deepEqual(
      paths.filter((path) => !PUBLIC.test(path)),
      [],
    )

    await first.page.context().setOffline(true)
    await first.page.reload()
    await sees(first.page, 'It arrived')
  })

  test(`${where}, the API is whole, and /metrics needs a token`, async (test) => {
    await startNginx(test, cluster, site)
    /** @param {string[]} holder */
    const bearer = (...[user, ...flags]) => ({
      authorization: `Bearer ${cluster.token(user, '1h', ...flags)}`,
    })
    const [admin, user] = [bearer('ops', '--admin'), bearer('eve')]

    for (const headers of [{}, { 'x-forwarded-for': '127.0.0.1' }])
      assert.equal((await send(`${base}/metrics`, { headers })).status, 401)
    assert.equal((await send(`${base}/metrics`, { headers: admin })).status, 200)

    const { location = '' } = (await send(`${base}/chat/`)).headers
    assert.equal(new URL(location, `${base}/chat/`).href, `${base}/chat`)
    const id = 'a//b+c=%20'
    const request = { method: 'POST', headers: { ...admin, 'content-type': 'application/json' } }
    const profile = JSON.stringify({ set_profile: { name: where } })
    await send(`${base}/v1/users/${encodeURIComponent(id)}/requests`, request, profile)
    assert.equal((await cluster.act('eve', 'profiles', { users: [id] }))[id]?.name, where)

    // Larger than nginx's own limit.
    const bytes = randomBytes(3 << 20)
    const uploaded = await send(`${base}/v1/files?name=a`, { method: 'POST', headers: user }, bytes)
    const file = `${base}/v1/files/${JSON.parse(String(uploaded.body)).file.id}`
    const part = await send(file, { headers: { ...user, range: 'bytes=1048570-2097160' } })
    assert.ok(part.body.equals(bytes.subarray(1_048_570, 2_097_161)))

    const tus = { ...user, 'tus-resumable': '1.0.0' }
    const created = await send(`${base}/v1/uploads`, {
      method: 'POST',
      headers: { ...tus, 'upload-length': 3 },
    })
    const upload = new URL(String(created.headers.location), `${base}/v1/uploads`)
    const headers = { ...tus, 'upload-offset': 0, 'content-type': 'application/offset+octet-stream' }
    assert.equal((await send(upload, { method: 'PATCH', headers }, 'abc')).headers['upload-offset'], '3')
  })
}

test('under a prefix, a provider signs a person in to both pages, and asks again after a sign-out', async (test) => {
  const { base, site } = UNDER_PREFIX
  await startNginx(test, cluster, site)
  const provider = new OidcProvider()
  provider.accounts = { fay: { name: 'Fay Orr', groups: ['it'] }, gil: { name: 'Gil Ash', groups: ['it'] } }
  await provider.start(base)
  test.after(() => provider.stop())
  const options = `--url ${base} --issuer ${provider.issuer} --client-id ${CLIENT.id} --users it --admins it`
  await runScript(`roost sign-in set ${options}`, cluster, { ROOST_SIGN_IN_SECRET: CLIENT.secret })

  const chat = await visit(browser, `${base}/chat#/to/gil`)
  test.after(() => chat.close())
  await press(chat, 'Sign in')
  await logIn(chat, 'fay')
  await signedInAs(chat, 'Fay Orr')
  await chat.locator('textarea').waitFor()
  assert.equal(chat.url(), `${base}/chat#/to/gil`)
  const admin = await chat.context().newPage()
  await admin.goto(`${base}/console`)
  const signIn = admin.getByRole('button', { name: /^Sign in with your/ })
  await signIn.click()
  await admin.getByText(/^3 of 3 nodes/).waitFor()

  await signOut(chat)
  await signIn.click()
  await logIn(admin, 'gil')
  await admin.getByText(/^3 of 3 nodes/).waitFor()
  assert.ok(admin.url().startsWith(`${base}/console`))
})

test('a visitor uses up only their own sign-in attempts, whatever address they claim', async (test) => {
  // Each node counts by itself.
  const [node] = cluster.addresses
  await startNginx(test, cluster, AT_ROOT.site, [node, node, node])
  const agent = new Agent({ keepAlive: true })
  test.after(() => agent.destroy())
  const ca = [AUTHORITY, join(cluster.keys, 'ca.crt')].map((path) => readFileSync(path))
  const [guesser, other] = ['192.0.2.1', '192.0.2.2']
  const invitation = `${Buffer.from('nobody').toString('base64url')}.${'a'.repeat(43)}`
  const body = JSON.stringify({ invitation, device: 'phone' })
  /** Whether any of 40 wrong attempts is rate limited. @param {string} localAddress @param {() => string} claim @param {string} [origin] */
  async function isLimited(localAddress, claim, origin = AT_ROOT.base) {
    const attempt = async () => {
      const headers = { 'content-type': 'application/json', 'x-forwarded-for': claim() }
      const options = { method: 'POST', headers, agent, localAddress, ca }
      const { status } = await send(`${origin}/v1/sign-in`, options, body)
      assert.ok(status === 401 || status === 429, String(status))
      return status
    }
    return (await Promise.all(Array.from({ length: 40 }, attempt))).includes(429)
  }
  const anyAddress = () => `2001:db8:${randomBytes(2).toString('hex')}::1`

  await until('the guesser is limited', () => isLimited(guesser, () => other))
  await until('also under other addresses', () => isLimited(guesser, anyAddress))
  await until('also past the proxy', () => isLimited(guesser, anyAddress, `https://${node}`))
  assert.equal(await isLimited(other, () => guesser), false)
})

test('without the line for `Host`, a page cannot connect', async (test) => {
  const headers = {
    origin: 'https://other.example.org',
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': randomBytes(16).toString('base64'),
  }
  const withoutHost = AT_ROOT.site.replace('proxy_set_header Host $http_host;', '')
  for (const [status, site] of Object.entries({ 101: AT_ROOT.site, 403: withoutHost }))
    await test.test(status, async (test) => {
      await startNginx(test, cluster, site)
      // The nodes accept the address of `sign-in set` anyway, so this is another name of the proxy.
      assert.equal((await send(`${headers.origin}/v1/ws`, { headers })).status, Number(status))
    })
})
