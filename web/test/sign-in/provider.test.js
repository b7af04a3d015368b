// Sign-in through oidc-provider, at a cluster of three nodes.

import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { after, test } from 'node:test'
import { sample } from '../samples.js'
import { audit, nightly, until, visit } from '../support.js'
import { startNetwork } from './network.js'
import { CLIENT, logIn, OidcProvider } from './oidc-provider.js'
import {
  accept,
  connection,
  copiesIn,
  heading,
  openChat,
  press,
  sees,
  setUpTeam,
  signedInAs,
  signOut,
  startChat,
  storedIn,
  write,
} from './support.js'

const { browser, cluster, origin, roost, invite, logOf } = await setUpTeam(3)
const provider = new OidcProvider()
await provider.start(origin)
after(() => provider.stop())
provider.accounts = {
  ann: { name: 'Ann Lee', groups: ['staff', 'it'] },
  bob: { name: 'Bob Ray', groups: ['staff'] },
  dee: { name: 'Dee', groups: ['staff'] },
  eve: { name: 'Eve', groups: ['guests'] },
  ned: { name: 'Ned' },
}
await roost(
  ...['sign-in', 'set', '--url', origin, '--issuer', provider.issuer, '--join', 'everyone'],
  ...['--client-id', CLIENT.id, '--client-secret', CLIENT.secret, '--users', 'staff', '--admins', 'it'],
)
await roost('policy', 'directory=anyone')
const CONSOLE_SIGN_IN = 'Sign in with your organization’s account'

/** @param {string} account @param {string} [at] the origin at which the person begins @param {import('playwright-core').BrowserContextOptions} [options] */
async function signIn(account, at = origin, options = {}, fragment = '') {
  const page = await visit(browser, `${at}/chat${fragment}`, options)
  await press(page, 'Sign in')
  await logIn(page, account)
  await signedInAs(page, provider.accounts[account].name)
  return page
}

/** @param {number} id */
async function restart(id) {
  await cluster.kill(id)
  cluster.run(id)
  await cluster.ready()
}

test('three people find each other, and chat with files while the leader is killed', async () => {
  // Ann begins at another node than the configured one, with a link.
  const ann = await signIn('ann', `http://${cluster.addresses[1]}`, {}, '#/to/bob')
  assert.equal(ann.url(), `${origin}/chat#/to/bob`)
  await ann.locator('textarea').waitFor()
  const bob = await signIn('bob')
  const cat = await accept(await visit(browser, await invite('cat', 'Cat Wu')), 'Cat Wu')
  const people = [ann, bob, cat]
  await press(ann, 'New channel')
  await ann.getByLabel('Channel name').fill('Night watch')
  await press(ann, 'Create')
  await press(ann, 'Details')
  await press(ann, 'Add members')
  for (const name of ['Bob Ray', 'Cat Wu']) await ann.getByRole('checkbox', { name }).click()
  await audit(ann, 'team-group')
  await press(ann, 'Add')
  await ann.getByRole('heading', { name: '3 members' }).waitFor()
  await press(ann, 'Close')
  await startChat(ann, 'ray', 'Bob Ray')
  await write(ann, 'Do you have a minute?')
  await bob.getByRole('option', { name: 'Do you have a minute?' }).waitFor()
  await until('the title counts it', async () => (await bob.title()) === '(1) Roost')

  for (const page of people) await openChat(page, 'Night watch')
  await write(ann, 'Who has the log?')

  // The pages came from this node, and are connected to it.
  await roost('node', 'lead', '1')
  await until('the first node leads', async () => (await cluster.leader()) === 1)
  const files = people.map((_, at) => sample(`log-${at}.txt`, 'text/plain', `entry ${at}\n`.repeat(20_000)))
  /** @param {number} at */
  const send = async (at) => {
    const [chooser] = await Promise.all([
      people[at].waitForEvent('filechooser'),
      people[at].locator('[part~=attach]').click(),
    ])
    await chooser.setFiles(files[at])
    await write(people[at], `Here is part ${at}`)
  }
  await send(0)
  await cluster.kill(1)
  await Promise.all([send(1), send(2)])
  for (const [at, page] of people.entries()) {
    for (const { name } of files) await sees(page, name)
    assert.equal(await page.getByRole('feed').getByText('Here is part').count(), 3)
    const { name, buffer } = files[(at + 1) % 3]
    const saved = page.waitForEvent('download')
    await page.getByRole('feed').getByRole('link', { name }).click()
    assert.ok(buffer.equals(await readFile(await (await saved).path())))
  }
  await audit(bob, 'team-chat')

  // The page's own calls go to another node too.
  await startChat(cat, 'an', 'Ann Lee')
  await write(cat, 'Found you')
  await ann.getByRole('option', { name: 'Found you' }).waitFor()
  await ann.getByRole('option', { name: 'everyone' }).waitFor()
  await restart(1)
})

test('a sign-in ends at another node if its own is killed before the provider returns', async () => {
  const page = await visit(browser, `${origin}/chat`)
  await page.getByRole('button', { name: 'Sign in' }).waitFor()
  await audit(page, 'team-provider')
  await until('the page is stored', async () => (await copiesIn(page)).length)
  await press(page, 'Sign in')
  await heading(page, 'Provider')
  await cluster.kill(1)
  await logIn(page, 'bob')
  await signedInAs(page, 'Bob Ray')
  await restart(1)
})

test("the provider's keys are rotated, and who is signed in connects without it, also after a restart", async () => {
  await provider.stop()
  await provider.start(origin)
  const page = await signIn('ann')
  await provider.stop()
  for (const id of cluster.ids) await cluster.kill(id)
  await connection(page, 'connecting')
  for (const id of cluster.ids) cluster.run(id)
  await cluster.ready()
  await page.reload()
  await signedInAs(page, 'Ann Lee')
  await provider.start(origin)
})

test('a refused sign-in says what to do, and grants nothing', async () => {
  const page = await visit(browser, `${origin}/chat`)
  /** @param {string} text */
  const isRefused = async (text) => {
    await page.getByRole('alert').getByText(text).waitFor()
    assert.deepEqual([page.url(), (await storedIn(page)).session], [`${origin}/chat`, undefined])
  }
  await press(page, 'Sign in')
  await press(page, 'Deny')
  await isRefused('access_denied: <b>not</b> today')
  await audit(page, 'team-refused')

  await press(page, 'Sign in')
  await logIn(page, 'eve')
  await isRefused('Your account does not have access. Ask your administrator')
  assert.match(logOf(1), /a sign-in was refused.*eve/)
  await press(page, 'Use another account')
  await logIn(page, 'ned')
  await isRefused('did not send all details of your account')
  assert.match(logOf(1), /a sign-in was refused.*no claim `groups`/)

  // The provider returns a valid code, but the tab has started another sign-in.
  await press(page, 'Use another account')
  await heading(page, 'Provider')
  const form = page.url()
  await page.goto(`${origin}/chat`)
  await page.evaluate(`{
    const pending = JSON.parse(sessionStorage['roost-sign-in'])
    sessionStorage['roost-sign-in'] = JSON.stringify({ ...pending, state: 'another' })
  }`)
  await page.goto(form)
  await logIn(page, 'bob')
  await isRefused('This sign-in was not started in this tab')
})

test('the provider asks again after a sign-out here or elsewhere, and after a guest has displaced its user', async () => {
  const page = await signIn('bob')
  await cluster.call('POST', '/v1/users/bob/sign-out')
  await heading(page, 'You were signed out')
  await audit(page, 'team-ended-provider')
  await press(page, 'Sign in')
  await logIn(page, 'bob')
  await signedInAs(page, 'Bob Ray')

  await signOut(page)
  await press(page, 'Sign in')
  await logIn(page, 'ann')
  await signedInAs(page, 'Ann Lee')

  await page.goto(await invite('guest', 'Guest'))
  await accept(page, 'Guest')
  assert.equal(await page.evaluate('JSON.parse(localStorage["roost-browser-1"]).needsCredentials'), true)

  // A browser that has forgotten everything is sent back by the node.
  await page.goto(`${origin}/healthz`)
  await page.evaluate('localStorage.clear()')
  await page.goto(`${origin}/chat`)
  await press(page, 'Sign in')
  await logIn(page, 'bob')
  await signedInAs(page, 'Bob Ray')
})

test('a sign-in that has run out needs the network but no credentials, and each refusal has its way on', async (test) => {
  const network = await startNetwork(test)
  const page = await signIn('dee', origin, network.options)
  network.cut()
  await page.evaluate(() => {
    const stored = JSON.parse(localStorage['roost-team-1'])
    stored.session.expires_at_ms = 0
    localStorage['roost-team-1'] = JSON.stringify(stored)
  })
  await page.reload()
  await heading(page, 'Your sign-in has ended')
  await page.getByRole('alert').getByText('Signing in needs the server').waitFor()
  /** @param {string} reason */
  const refusal = (reason) => ({
    status: 401,
    json: { error: { code: 'unauthorized', message: '', reason } },
  })
  await page.route('**/v1/sign-in/devices', (route) => route.fulfill(refusal('token_expired')))
  await network.mend(page)
  await page.getByRole('alert').waitFor({ state: 'detached' })

  // The node's part is tested with stand-ins for real providers.
  const reasons = ['provider_session_kept', 'credentials_not_asked']
  /** @type {object[]} */
  const starts = []
  await page.route('**/v1/sign-in/start', (route) => {
    starts.push(route.request().postDataJSON())
    return route.fallback({ postData: { page: 'chat' } })
  })
  await page.route('**/v1/sign-in', async (route) => {
    if (route.request().method() !== 'POST') return route.fallback()
    const reason = reasons.shift()
    if (reason) return route.fulfill(refusal(reason))
    await route.fulfill({ json: { ...(await (await route.fetch()).json()), credentials_not_asked: true } })
  })
  await press(page, 'Sign in')
  await page.getByRole('alert').getByText('use a private window').waitFor()
  await press(page, 'Sign in')
  await page.getByRole('alert').getByText('the previous person’s session').waitFor()
  await press(page, 'Choose an account')
  await signedInAs(page, 'Dee')
  await page.getByText(/You are signed in as Dee \(dee\)/).waitFor()
  await audit(page, 'team-not-asked')
  assert.deepEqual(starts, [
    { page: 'chat' },
    { page: 'chat', reauthenticate: true },
    { page: 'chat', choose_account: true },
  ])

  await page.route('**/v1/sign-in', async (route) => {
    await route.fulfill({ json: { ...(await (await route.fetch()).json()), keeps_session: true } })
  })
  await press(page, 'Sign out')
  await page.getByText('also sign out there').waitFor()
})

test("the console admits the administrators' group for one tab, and a sign-out holds for both pages", async () => {
  const page = await visit(browser, `${origin}/console#/invite`)
  const signIn = () => press(page, CONSOLE_SIGN_IN)
  await signIn()
  await logIn(page, 'bob')
  await page.getByRole('alert').getByText('does not have access').waitFor()
  await audit(page, 'console-provider')
  await press(page, 'Use another account')
  await logIn(page, 'ann')
  await page.getByText(`${origin}/chat, ${origin}/console`).waitFor()
  await audit(page, 'console-settings')
  assert.equal(page.url(), `${origin}/console#/invite`)
  assert.doesNotMatch(await page.evaluate('JSON.stringify(localStorage)'), /eyJ/)

  // A sign-out in the chat ends the console, and the next person is asked for credentials there.
  const chat = await page.context().newPage()
  await chat.goto(`${origin}/chat`)
  await press(chat, 'Sign in')
  await signedInAs(chat, 'Ann Lee')
  await signOut(chat)
  await signIn()
  await logIn(page, 'ann')
  await page.getByText(`${origin}/chat, ${origin}/console`).waitFor()

  // The reverse also holds for a chat that is closed.
  await press(chat, 'Sign in')
  await signedInAs(chat, 'Ann Lee')
  const tokens = [
    (await storedIn(chat)).session.token,
    await page.evaluate('JSON.parse(sessionStorage["roost-console"]).token'),
  ]
  await chat.goto(`${origin}/healthz`)
  await press(page, 'Sign out')
  for (const token of tokens) {
    const headers = { authorization: `Bearer ${token}` }
    await until(
      'the token has ended',
      async () => (await fetch(`${origin}/v1/people`, { headers })).status === 401,
    )
  }
  await until('the messages are deleted', () =>
    chat.evaluate('indexedDB.databases().then((all) => !all.length)'),
  )
  await chat.goto(`${origin}/chat`)
  await press(chat, 'Sign in')
  await heading(chat, 'Provider')
})

test('after a sign-out elsewhere, the console offers a sign-in only once its token has ended and it has reloaded', async () => {
  const page = await visit(browser, `${origin}/console#/invite`)
  await press(page, CONSOLE_SIGN_IN)
  await logIn(page, 'ann')
  await page.getByText(`${origin}/chat, ${origin}/console`).waitFor()
  const [revocation, probe] = [Promise.withResolvers(), Promise.withResolvers()]
  /** @type {string[]} */
  const events = []
  await page.route('**/v1/session', (route) => {
    events.push('revocation')
    return revocation.promise.then(() => route.fallback())
  })
  await page.route('**/console', async (route) => {
    if (!route.request().isNavigationRequest()) await probe.promise
    await route.fallback().catch(() => {})
  })
  // Timers run only when the test says so, and a fetch is noted before the page can go on.
  await page.clock.install()
  await page.clock.pauseAt(Date.now() + 60_000)
  await page.evaluate(`{
    const original = fetch
    self.probes = 0
    fetch = (url, init) => ((probes += url === '/console'), original(url, init))
  }`)
  const other = await page.context().newPage()
  await other.goto(`${origin}/healthz`)
  await other.evaluate(() => {
    const stored = JSON.parse(localStorage['roost-browser-1'])
    localStorage['roost-browser-1'] = JSON.stringify({ ...stored, signOuts: 1, needsCredentials: true })
  })
  await until('the token is being ended', () => events.length)
  assert.equal(await page.evaluate('probes'), 0)

  revocation.resolve(undefined)
  await until('the page is asked for', () => page.evaluate('probes'))
  const options = page.waitForResponse('**/v1/sign-in')
  await page.clock.resume()
  await (await options).finished()
  await audit(page, 'console-before-reload')
  assert.equal(await page.getByRole('button', { name: CONSOLE_SIGN_IN }).count(), 0)

  probe.resolve(undefined)
  await press(page, CONSOLE_SIGN_IN)
  await logIn(page, 'ann')
  await page.getByText(`${origin}/chat, ${origin}/console`).waitFor()
})

nightly('without a quorum the chat says so, and continues by itself', async () => {
  const page = await signIn('bob')
  await openChat(page, 'everyone')
  for (const id of [2, 3]) await cluster.kill(id)
  await write(page, 'Is anybody there?')
  const notice = page.getByText('Too few of its machines are running')
  await notice.waitFor({ timeout: 90_000 })
  await audit(page, 'team-no-quorum')
  for (const id of [2, 3]) cluster.run(id)
  await cluster.ready()
  await notice.waitFor({ state: 'detached' })
})
