// Web Push from a real node to a notification in Chromium. A server on loopback stands for the push service: the page's
// `PushManager` names it, and the DevTools protocol hands what it decrypts to the service worker.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createDecipheriv, createECDH, hkdfSync, randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { Roost } from '../src/index.js'
import { launch, PLAIN, serve } from './browser.js'
import { Cluster, freePort, until } from './cluster.js'

const [PAGE_PORT, SERVICE] = [freePort(), freePort()]
const ORIGIN = `http://127.0.0.1:${PAGE_PORT}`
const SENDER = { kind: 'web_push', subject: 'mailto:ops@shop.example', hosts: [`127.0.0.1:${SERVICE}`] }

const folder = mkdtempSync(join(tmpdir(), 'roost-push-'))
const [key, cert] = ['key.pem', 'cert.pem'].map((name) => join(folder, name))
const SELF_SIGNED = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=push
  -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE`
execFileSync('openssl', [...SELF_SIGNED.split(/\s+/), '-keyout', key, '-out', cert], { stdio: 'pipe' })

const [receiver, auth] = [createECDH('prime256v1'), randomBytes(16)]
const KEYS = { p256dh: receiver.generateKeys('base64url'), auth: auth.toString('base64url') }

/** RFC 8291. @param {Buffer} body */
function decrypt(body) {
  const [salt, sender] = [body.subarray(0, 16), body.subarray(21, 86)]
  const info = Buffer.concat([Buffer.from('WebPush: info\0'), receiver.getPublicKey(), sender])
  const secret = Buffer.from(hkdfSync('sha256', receiver.computeSecret(sender), auth, info, 32))
  const derive = (/** @type {string} */ name, /** @type {number} */ length) =>
    Buffer.from(hkdfSync('sha256', secret, salt, `Content-Encoding: ${name}\0`, length))
  const cipher = createDecipheriv('aes-128-gcm', derive('aes128gcm', 16), derive('nonce', 12))
  const plain = Buffer.concat([
    cipher.setAuthTag(body.subarray(-16)).update(body.subarray(86, -16)),
    cipher.final(),
  ])
  return String(plain.subarray(0, plain.lastIndexOf(2)))
}

/** What the push service got. @type {string[]} */
const pushed = []
const service = createServer(
  { key: readFileSync(key), cert: readFileSync(cert) },
  async (request, response) => {
    pushed.push(decrypt(await buffer(request)))
    response.writeHead(201).end()
  },
).listen(SERVICE, '127.0.0.1')

const cluster = await Cluster.start(1, ['--allowed-origins', ORIGIN, '--webhook-authorities', cert])
const NODE = `http://${cluster.addresses[0]}`
const server = await serve(PAGE_PORT, {
  '/push-worker.js': `importScripts('${NODE}/sdk/push-worker.js')`,
  '/own.js': '//',
})
const browser = await launch()
after(async () => {
  await browser.close()
  server.close()
  service.close()
  await cluster.stop()
  rmSync(folder, { recursive: true })
})
await cluster.upgraded()
await cluster.call('PUT', '/v1/push/web', { ...SENDER, allow_private: true, preview: true })
await cluster.call('PUT', '/v1/push/other', { ...SENDER, allow_private: true })

/** Replaces the two methods that would contact the browser's own push service. */
const PUSH_MANAGER = `if (self.PushManager) {
  PushManager.prototype.getSubscription = async () => self.subscription ?? null
  PushManager.prototype.subscribe = async ({ userVisibleOnly, applicationServerKey: key }) => {
    const text = btoa(String.fromCharCode(...key)).replace(/=/g, '').replace(/\\+/g, '-').replace(/\\//g, '_')
    const endpoint = 'https://127.0.0.1:${SERVICE}/' + text
    if (!userVisibleOnly || (self.subscription && subscription.toJSON().endpoint !== endpoint)) throw new Error('refused')
    return (self.subscription ??= {
      options: { applicationServerKey: key.buffer },
      toJSON: () => ({ endpoint, expirationTime: null, keys: ${JSON.stringify(KEYS)} }),
      unsubscribe: async () => delete self.subscription,
    })
  }
}`

/** @param {import('node:test').TestContext} test @param {string} user @param {string} url @param {string[]} [permissions] */
async function open(test, user, url, permissions = ['notifications']) {
  const context = await browser.newContext({ permissions })
  test.after(() => context.close())
  await context.addInitScript({ content: PUSH_MANAGER })
  const page = await context.newPage()
  await page.goto(url)
  const options = JSON.stringify({ nodes: cluster.addresses, token: cluster.token(user) })
  const sdk = url.startsWith(NODE) ? '/sdk' : '/src'
  await page.evaluate(
    `import('${sdk}/index.js').then(({ Roost }) => void (self.roost = new Roost(${options})))`,
  )
  return page
}

/** @param {string} user @returns {Promise<{ token: string, service: string } | undefined>} */
const registered = async (user) =>
  (await cluster.call('GET', `/v1/users/${encodeURIComponent(user)}/devices`)).devices[0]?.push
/** @param {import('playwright-core').Page} page @returns {Promise<string[]>} */
const scopes = (page) =>
  page.evaluate(
    'navigator.serviceWorker.getRegistrations().then((all) => all.map(({ scope }) => scope).sort())',
  )

test("a node's push is shown, replaces one of its conversation, and leads to the page", async (test) => {
  const page = await open(test, 'ann', `${ORIGIN}/chat?secret#secret`)
  const tools = await page.context().newCDPSession(page)
  /** @type {Promise<string>} */
  const registration = new Promise((resolve) =>
    tools.on(
      'ServiceWorker.workerRegistrationUpdated',
      ({ registrations: [one] }) => one && resolve(one.registrationId),
    ),
  )
  await tools.send('ServiceWorker.enable')
  await page.evaluate("roost.subscribePush('web', { worker: '/push-worker.js' }).then(() => roost.close())")
  const worker = await until('the worker', () => page.context().serviceWorkers()[0])
  // Only a real click allows focusing or opening a window.
  await worker.evaluate(`{
    self.done = []
    WindowClient.prototype.focus = async function () { done.push('focus ' + new URL(this.url).pathname) }
    clients.openWindow = async (url) => void done.push('open ' + url)
    self.shown = 0
    const { showNotification } = registration
    registration.showNotification = (...given) => showNotification.apply(registration, given).then(() => shown++)
  }`)
  let delivered = 0
  /** @param {string} data @returns {Promise<string[]>} all notifications after it */
  const deliver = async (data) => {
    await tools.send('ServiceWorker.deliverPushMessage', {
      origin: ORIGIN,
      registrationId: await registration,
      data,
    })
    delivered += 1
    await until('it is shown', async () => (await worker.evaluate('shown')) === delivered)
    return worker.evaluate(`registration.getNotifications().then((all) =>
      all.map(({ title, body, renotify }) => [title, body, renotify].join()).sort())`)
  }

  await cluster.act('bob', 'set_profile', { name: '鲍勃' })
  const { conversation } = await cluster.act('bob', 'send', { to: 'ann', body: '你好 <b>' })
  const first = await until('the push', () => pushed[0])
  assert.deepEqual(await deliver(first), ['鲍勃,你好 <b>,true'])
  assert.deepEqual(await deliver(first), ['鲍勃,你好 <b>,false'])
  const like = (/** @type {object} */ fields) => JSON.stringify({ ...JSON.parse(first), ...fields })
  assert.deepEqual(await deliver(like({ seq: 2, body: 'again' })), ['鲍勃,again,true'])
  assert.equal((await deliver(like({ conversation: 'g-0-1' }))).length, 2)
  assert.equal((await deliver('no JSON'))[0], 'New message,,true')

  const click = (/** @type {string} */ tag) =>
    worker.evaluate(`registration.getNotifications({ tag: '${tag}' }).then(([notification]) => {
      const event = new NotificationEvent('notificationclick', { notification })
      return new Promise((resolve) => dispatchEvent(Object.assign(event, { waitUntil: resolve })))
    })`)
  await page.evaluate(
    "navigator.serviceWorker.addEventListener('message', ({ data }) => (self.clicked = data))",
  )
  await click(conversation)
  assert.deepEqual(await until('the message', () => page.evaluate('self.clicked')), {
    type: 'roost-notification',
    user: 'ann',
    conversation,
    seq: 2,
  })
  await page.goto(`${ORIGIN}/elsewhere`)
  await click('g-0-1')
  assert.deepEqual(await worker.evaluate('done'), ['focus /chat', `open ${ORIGIN}/chat`])
  await until(
    'one notification',
    async () => (await worker.evaluate('registration.getNotifications().then((all) => all.length)')) === 1,
  )
})

test("a subscription follows the sender's key, and ends without touching the application's worker", async (test) => {
  const page = await open(test, '猫/cat', ORIGIN)
  await page.evaluate("navigator.serviceWorker.register('/own.js').then(() => {})")
  for (const sender of ['web', 'web', 'other']) {
    await page.evaluate(`roost.subscribePush('${sender}', { worker: '/src/push-worker.js' })`)
    const { public_key } = await cluster.call('GET', `/v1/push/${sender}/key`)
    const { token = '', service } = (await registered('猫/cat')) ?? {}
    assert.deepEqual(
      [JSON.parse(token).endpoint, service],
      [`https://127.0.0.1:${SERVICE}/${public_key}`, sender],
    )
  }
  assert.equal((await scopes(page)).length, 2)
  await page.evaluate('roost.unsubscribePush()')
  assert.deepEqual([await registered('猫/cat'), await scopes(page)], [undefined, [`${ORIGIN}/`]])
})

test("on a node's origin it needs no option, and a logout ends it", async (test) => {
  const page = await open(test, 'dan', `${NODE}/healthz`)
  await page.evaluate("roost.subscribePush('web')")
  assert.equal((await registered('dan'))?.service, 'web')
  await page.evaluate('roost.logout()')
  assert.deepEqual([await registered('dan'), await scopes(page)], [undefined, []])
})

test('it says why it cannot subscribe', async (test) => {
  /** @param {import('playwright-core').Page} page @param {string} sender */
  const failure = (page, sender) =>
    page.evaluate(`roost.subscribePush('${sender}').catch(({ code }) => code)`)
  assert.equal(await failure(await open(test, 'eve', ORIGIN), 'missing'), 'not_found')
  assert.equal(await failure(await open(test, 'eve', ORIGIN, []), 'web'), 'denied')
  assert.equal(await failure(await open(test, 'eve', `http://${PLAIN}:${PAGE_PORT}`), 'web'), 'unsupported')
  const roost = new Roost({ nodes: cluster.addresses, token: cluster.token('eve') })
  test.after(() => roost.close())
  await assert.rejects(roost.subscribePush('web'), { code: 'unsupported' })
})
