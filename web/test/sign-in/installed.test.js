// The chat page as an installed app: its manifest, a start without a network, and notifications.

import assert from 'node:assert/strict'
import { createECDH, randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { test } from 'node:test'
import { chromium } from 'playwright-core'
import { DEADLINE_MS, freePort } from '../../../sdk/js/test/cluster.js'
import { audit, launchOptions, until, visit } from '../support.js'
import {
  accept,
  connection,
  copiesIn,
  deviceIn,
  heading,
  openChat,
  press,
  sees,
  setUpTeam,
  write,
} from './support.js'

const { browser, cluster, origin, invite } = await setUpTeam(1)

test('it can be installed, and opens after a restart of the browser without a network', async (test) => {
  const start = async () => {
    const context = await chromium.launchPersistentContext(join(cluster.folder, 'profile'), launchOptions())
    test.after(() => context.close())
    context.setDefaultTimeout(DEADLINE_MS)
    return context.pages()[0]
  }
  let page = await start()
  await page.goto(await invite('ann', 'Ann Lee'))
  await accept(page, 'Ann Lee')
  const { conversation } = await cluster.act('bob', 'send', { to: 'ann', body: 'See you at noon' })
  await openChat(page, 'See you at noon')
  await sees(page, 'See you at noon')
  const tools = await page.context().newCDPSession(page)
  assert.deepEqual((await tools.send('Page.getInstallabilityErrors')).installabilityErrors, [])

  await until('the page is stored', async () => (await copiesIn(page)).length)
  await page.context().close()

  await cluster.kill(1)
  page = await start()
  await page.goto(`${origin}/chat`)
  await openChat(page, 'See you at noon')
  await page.locator('.me', { hasText: 'Ann Lee' }).waitFor()
  await write(page, 'Written at sea')
  await page.getByText('No connection').waitFor()
  await audit(page, 'team-offline')
  cluster.run(1)
  await cluster.ready()
  await page.evaluate('dispatchEvent(new Event("online"))')
  await until('it is sent', async () => {
    const { messages } = await cluster.call('GET', `/v1/conversations/${conversation}/messages`)
    return JSON.stringify(messages).includes('Written at sea')
  })
})

/** No node sends to it: the DevTools protocol takes the push service's place. */
const SERVICE = `127.0.0.1:${freePort()}`
const KEYS = {
  p256dh: createECDH('prime256v1').generateKeys('base64url'),
  auth: randomBytes(16).toString('base64url'),
}

/** Replaces the two methods that would contact the browser's own push service. */
const PUSH_MANAGER = `if (self.PushManager) {
  const subscription = () => ({
    options: { applicationServerKey: Uint8Array.from(JSON.parse(localStorage.subscribed)).buffer },
    toJSON: () => ({ endpoint: 'https://${SERVICE}/', expirationTime: null, keys: ${JSON.stringify(KEYS)} }),
    unsubscribe: async () => delete localStorage.subscribed,
  })
  PushManager.prototype.getSubscription = async () => (localStorage.subscribed ? subscription() : null)
  PushManager.prototype.subscribe = async ({ applicationServerKey: key }) => {
    localStorage.subscribed = JSON.stringify([...key])
    return subscription()
  }
}`

test('a notification arrives while the page is closed, its click opens the conversation, and it ends with its user', async () => {
  const { conversation, seq } = await cluster.act('bob', 'send', { to: 'cat', body: 'The tide turns' })
  const sender = {
    kind: 'web_push',
    subject: 'mailto:ops@example.org',
    hosts: [SERVICE],
    allow_private: true,
  }
  await cluster.call('PUT', '/v1/push/web', sender)
  const page = await visit(browser, await invite('cat', 'Cat Wu'), { permissions: ['notifications'] })
  const context = page.context()
  await context.addInitScript({ content: PUSH_MANAGER })
  await page.reload()
  await accept(page, 'Cat Wu')
  await page.getByText('Get notified of messages').waitFor()
  await audit(page, 'team-offer')
  await press(page, 'Turn on')
  const service = async () => (await cluster.call('GET', '/v1/users/cat/devices')).devices[0]?.push?.service
  await until('it is subscribed', async () => (await service()) === 'web')
  await page.getByText('Get notified of messages').waitFor({ state: 'hidden' })

  const tools = await context.newCDPSession(page)
  /** @type {Promise<string>} */
  const registration = new Promise((resolve) =>
    tools.on(
      'ServiceWorker.workerRegistrationUpdated',
      ({ registrations: [one] }) => one && resolve(one.registrationId),
    ),
  )
  await tools.send('ServiceWorker.enable')
  const worker = await until('the worker', () => context.serviceWorkers()[0])
  await page.goto(`${origin}/healthz`)
  // Only a real click allows opening a window, so the test opens it. The worker tells it as soon as it exists.
  await worker.evaluate(`{
    clients.openWindow = async (url) => {
      self.opened = url
      for (;;) {
        const found = (await clients.matchAll({ includeUncontrolled: true })).find((client) => client.url === url)
        if (found) return found
      }
    }
    const { showNotification } = registration
    registration.showNotification = (...given) => showNotification.apply(registration, given).then(() => (self.shown = true))
  }`)
  const data = JSON.stringify({ title: 'Bob', body: 'The tide turns', user: 'cat', conversation, seq })
  await tools.send('ServiceWorker.deliverPushMessage', { origin, registrationId: await registration, data })
  await until('it is shown', () => worker.evaluate('self.shown'))
  await worker.evaluate(`registration.getNotifications().then(([notification]) => {
    dispatchEvent(Object.assign(new NotificationEvent('notificationclick', { notification }), { waitUntil() {} }))
  })`)

  // The browser replaces the subscription while the page is closed.
  const endpoint = `https://${SERVICE}/renewed`
  await cluster.call('DELETE', `/v1/users/cat/devices/${await deviceIn(page)}/push`)
  await worker.evaluate(`{
    PushManager.prototype.subscribe = async () => ({ endpoint: '${endpoint}', keys: ${JSON.stringify(KEYS)} })
    dispatchEvent(Object.assign(new Event('pushsubscriptionchange'), { waitUntil() {} }))
  }`)
  await until('the cluster has the new one', service)

  await page.goto(await until('a window is opened', () => worker.evaluate('self.opened')))
  await sees(page, 'The tide turns')

  await connection(page, 'online')
  await page.locator('.me').click()
  await page.getByRole('switch', { name: 'Notifications' }).uncheck()
  await until('it is off', async () => !(await service()))
  await page.getByRole('switch', { name: 'Notifications' }).check()
  await until('it is on', service)

  await page.goto(await invite('dan', 'Dan'))
  await heading(page, 'You are invited to chat')
  await accept(page, 'Dan')
  assert.equal(await page.evaluate('localStorage.subscribed'), undefined)
  await until('the cluster has removed it', async () => !(await service()))
  assert.deepEqual(await page.evaluate('caches.keys()'), await copiesIn(page))

  await worker.evaluate('registration.showNotification("A preview")')
  await cluster.call('POST', '/v1/users/dan/sign-out')
  await heading(page, 'You were signed out')
  assert.equal(await worker.evaluate('registration.getNotifications().then((all) => all.length)'), 0)
})
