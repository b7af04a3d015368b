// Sign-in at a site through its hub's provider, which it reaches only now and then.

import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Cluster } from '../../../sdk/js/test/cluster.js'
import { until, visit } from '../support.js'
import { CLIENT, logIn, OidcProvider } from './oidc-provider.js'
import { press, setUpTeam, signedInAs, storedIn } from './support.js'

const DAY_MS = 24 * 60 * 60 * 1_000

const { browser, cluster: ship, origin } = await setUpTeam(1)
const hub = await Cluster.start(1)
after(() => hub.stop())
await hub.upgraded()
const ashore = `http://${hub.addresses[0]}`
const provider = new OidcProvider()
await provider.start(origin, ashore)
after(() => provider.stop())
provider.accounts = {
  ann: { name: 'Ann Lee', groups: ['staff'] },
  bob: { name: 'Bob Ray', groups: ['staff'] },
}

/** @param {Cluster} place @param {string} url */
const setProvider = (place, url) =>
  place.call('PUT', '/v1/sign-in/settings', {
    url,
    provider: {
      issuer: provider.issuer,
      client_id: CLIENT.id,
      client_secret: CLIENT.secret,
      users: ['staff'],
    },
  })

/** @param {string} account @param {string} at */
async function start(account, at) {
  const page = await visit(browser, `${at}/chat`)
  await press(page, 'Sign in')
  await logIn(page, account)
  return page
}

test('a site admits its people by their accounts at the hub, and renews a session only without the provider', async () => {
  await setProvider(hub, ashore)
  for (const [account, { name }] of Object.entries(provider.accounts))
    await signedInAs(await start(account, ashore), name)
  const urls = [`https://${hub.addresses[0]}`]
  const { invitation } = await hub.call('POST', '/v1/sites/ship/invitation', { urls })
  await hub.call('POST', '/v1/sites/ship/people', { users: ['ann'] })
  await ship.call('PUT', '/v1/hub', { invitation })
  const own = async () => (await ship.call('GET', '/v1/sites')).sites[0]
  await until('the site has Ann', async () => (await own()).people.length && !(await own()).incoming)
  await setProvider(ship, origin)

  await (await start('bob', origin)).getByText(/not available here/).waitFor()
  const page = await start('ann', origin)
  await signedInAs(page, 'Ann Lee')
  const { token, expires_at_ms } = (await storedIn(page)).session
  assert.equal(Math.round((expires_at_ms - Date.now()) / DAY_MS), 30)
  const renew = (/** @type {string} */ token) =>
    fetch(`${origin}/v1/sign-in/renewal`, { method: 'POST', headers: { authorization: `Bearer ${token}` } })
  assert.equal((await renew(token)).status, 403)

  await provider.stop()
  await until('it is renewed', async () => (await renew(token)).ok)
  await page.clock.setSystemTime(Date.now() + 2 * DAY_MS)
  await page.reload()
  await until('the page renews it', async () => (await storedIn(page)).session.token !== token)
  await hub.call('PUT', '/v1/users/ann/suspension')
  const renewed = (await storedIn(page)).session?.token ?? token
  await until('a suspension ends it', async () => (await renew(renewed)).status === 401)
})
