// The administrators' console in real Chromium, against three nodes of its own.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request as forward } from 'node:http'
import { test } from 'node:test'
import { Roost } from '../../sdk/js/src/index.js'
import { Cluster } from '../../sdk/js/test/cluster.js'
import { errorsOf, horizontalOverflow, nightly, setUp, until, visit } from './support.js'

const { nodes, browser } = await setUp()

test('an operator finds a user and a conversation, takes a message back and removes a member', async () => {
  const id = await nodes.run('group', 'create', '--as', 'alice', '--name', 'Lunch', 'bob', 'carol')
  await nodes.run('send', '--as', 'alice', '--conversation', id, '<b>the wrong room</b>')
  const page = await visit(browser, await nodes.link('console'))
  const row = (/** @type {string | RegExp} */ name) => page.getByRole('option', { name })

  await page.getByRole('searchbox').fill('bob')
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { level: 1, name: 'bob' }).waitFor()
  await row(/^Lunch/).click()
  await page.getByRole('heading', { level: 1, name: 'Lunch' }).waitFor()

  // What users write stays text.
  await row('<b>the wrong room</b>').click()
  await page.getByRole('button', { name: 'Recall…' }).click()
  await page.getByRole('button', { name: 'Recall', exact: true }).click()
  await row(/recalled/).waitFor()
  assert.doesNotMatch(await nodes.run('history', id, '--as', 'bob'), /wrong room/)

  await row(/^carol/).click()
  await page.getByRole('button', { name: 'Remove…' }).click()
  await page.getByRole('button', { name: 'Remove', exact: true }).click()
  await row(/^carol/).waitFor({ state: 'detached' })
  assert.doesNotMatch(await nodes.run('group', 'members', id), /carol/)

  // The page follows what is done elsewhere.
  await nodes.run('send', '--as', 'bob', '--conversation', id, 'regretted')
  await row(/regretted/).waitFor()
  const admin = await nodes.run('token', 'ops', '--admin')
  await nodes.ask('DELETE', `/v1/conversations/${id}/messages/2`, undefined, admin)
  await nodes.ask('PATCH', `/v1/conversations/${id}`, { name: 'Supper' }, admin)
  await row(/regretted/).waitFor({ state: 'detached' })
  await page.getByRole('heading', { level: 1, name: 'Supper' }).waitFor()
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

nightly('the details of a node have its round trips and its sync time', async () => {
  const page = await visit(browser, await nodes.link('console'))
  await page.locator('[aria-controls="node-1"]').click()
  const value = (/** @type {string} */ name) => page.locator(`#node-1 dt:text-is("${name}") + dd`)
  for (const name of ['Round trip to node 2', 'Round trip to node 3', 'Sync time'])
    await value(name)
      .getByText(/\d ms$/)
      .waitFor()
  assert.equal(await value('Expected latency').textContent(), '200 ms')
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

nightly('an operator renames a group, gives roles, mutes and bans, and lifts both', async () => {
  const id = await nodes.run('group', 'create', '--as', 'alice', '--name', 'Lunch', 'bob', 'carol')
  await nodes.run('send', '--as', 'alice', '--conversation', id, 'Noon, at the usual place')
  const token = await nodes.run('token', 'shop', '--backend')
  await nodes.ask('POST', '/v1/users/alice/requests', { pin: { conversation: id, seq: 1 } }, token)
  const page = await visit(browser, await nodes.link('console'))
  const press = (/** @type {string} */ name) => page.getByRole('button', { name, exact: true }).click()
  const row = (/** @type {RegExp} */ name) => page.getByRole('option', { name })
  await page.evaluate((id) => location.assign(`#/conversations/${id}`), id)

  await press('Rename…')
  await page.getByRole('textbox', { name: 'Name', exact: true }).fill('<i>Dinner</i>')
  await press('Rename')
  await page.getByRole('heading', { level: 1, name: '<i>Dinner</i>' }).waitFor()
  await press('Message 1')
  await page.getByRole('dialog').getByText('Noon, at the usual place').waitFor()
  await page.keyboard.press('Escape')

  await row(/^bob/).click()
  await press('Role…')
  await page.getByRole('combobox', { name: 'Role' }).selectOption('admin')
  await press('Set role')
  await row(/^bob ?admin/).waitFor()

  await row(/^carol/).click()
  await press('Mute…')
  await page.getByRole('combobox', { name: 'Duration' }).selectOption('1 day')
  await press('Mute')
  await row(/^carol ?muted/).click()
  await press('Unmute…')
  await press('Unmute')
  await row(/^carol ?read/).click()
  await press('Ban…')
  await press('Ban')
  await row(/^carol/).waitFor({ state: 'detached' })
  await press('carol')
  await press('Unban')
  await page.getByRole('button', { name: 'carol' }).waitFor({ state: 'detached' })
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

test('an operator says what users may do', async () => {
  const page = await visit(browser, await nodes.link('console'))
  await page.getByRole('link', { name: 'Policies' }).click()
  const save = async (/** @type {string} */ whom, /** @type {string} */ often) => {
    await page.getByRole('combobox', { name: /^With whom/ }).selectOption(whom)
    await page.getByRole('spinbutton', { name: /^Rate limit per user/ }).fill(often)
    await page.getByRole('button', { name: 'Save' }).click()
    await page.getByText(/^Saved\./).waitFor()
    const token = await nodes.run('token', 'ops', '--admin')
    const { direct, user_rate } = await nodes.ask('GET', '/v1/policies', undefined, token)
    return { direct, user_rate }
  }
  assert.deepEqual(await save('Contacts', '600'), { direct: 'contacts', user_rate: 600 })
  // A concurrent change by someone else is preserved.
  await nodes.run('policy', 'connection_rate=900')
  assert.deepEqual(await save('Anyone', ''), { direct: 'anyone', user_rate: null })
  assert.match(await nodes.run('policy'), /connection_rate=900/)
  await page.getByRole('combobox', { name: /push token/ }).selectOption('shared')
  const stored = page.getByRole('spinbutton', { name: /^Stored data/ })
  assert.equal(await stored.inputValue(), '64')
  await stored.fill('100')
  // Edits outlast a change of view.
  await page.getByRole('link', { name: 'Tokens' }).click()
  await page.goBack()
  await page.getByText('changes that are not saved').waitFor()
  await save('Anyone', '')
  assert.match(await nodes.run('policy'), /user_bytes_per_day=(104857600|100 ?Mi?B)/)
  assert.match(await nodes.run('policy'), /push_tokens=shared/)
  await nodes.run('policy', 'connection_rate=none')
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

test('an operator finds a costly user, revokes its tokens, and applies the preset for open sign-up', async (t) => {
  const token = await nodes.run('token', 'mallory')
  const mallory = new Roost({ nodes: nodes.addresses, token })
  t.after(() => mallory.close())
  await mallory.send({ to: 'mallory', body: 'x'.repeat(60_000) })
  assert.match(await nodes.run('user', 'top'), /mallory +\d+ +60,\d+/)
  const page = await visit(browser, await nodes.link('console'))
  await page.evaluate(() => location.assign('#/users'))
  await page.getByText('Users who cost most').click()
  await page.getByRole('table').getByRole('link', { name: 'mallory' }).click()
  await page.getByRole('button', { name: 'Revoke leaked tokens…' }).click()
  await page.getByRole('dialog').locator('.destroys, .primary').click()
  await until('the connection has ended', () => mallory.status.value.state === 'closed')

  const admin = await nodes.run('token', 'ops', '--admin')
  const before = await nodes.ask('GET', '/v1/policies', undefined, admin)
  t.after(() => nodes.ask('PUT', '/v1/policies', before, admin))
  await page.getByRole('link', { name: 'Policies' }).click()
  await page.getByRole('button', { name: /preset/ }).click()
  const listed = (/** @type {string} */ label) => page.getByRole('listitem').getByText(label).waitFor()
  await listed('Whose name and picture may users see?')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText(/^Saved\./).waitFor()
  // The preset also undoes edits that are not saved.
  const presence = page.getByRole('combobox', { name: /^Whose presence/ })
  await presence.selectOption('anyone')
  await page.getByRole('button', { name: /preset/ }).click()
  await listed('Whose presence')
  assert.notEqual(await presence.inputValue(), 'anyone')
  assert.match(await nodes.run('policy', 'preset', 'public'), /nothing changed/)
  await nodes.run('policy', 'recipients=anyone', 'user_rate=5')
  assert.equal(await nodes.run('policy', 'preset', 'public'), 'recipients: anyone -> known')
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

nightly('an operator revokes a lost phone, signs a user out, and suspends them for a while', async () => {
  const connects = async (/** @type {string} */ token, /** @type {string} */ device) => {
    const roost = new Roost({ nodes: nodes.addresses, token, device })
    await until('an answer', () => roost.status.value.state !== 'connecting')
    const { state } = roost.status.value
    await roost.close()
    return state === 'online'
  }
  const phone = await nodes.run('token', 'dora', '--device', 'phone')
  const laptop = await nodes.run('token', 'dora', '--device', 'laptop')
  assert.ok((await connects(phone, 'phone')) && (await connects(laptop, 'laptop')))
  const page = await visit(browser, await nodes.link('console'), { viewport: { width: 360, height: 740 } })
  const press = (/** @type {string} */ name) => page.getByRole('button', { name, exact: true }).click()
  const confirm = async () => {
    await page.getByRole('dialog').locator('.destroys, .primary').click()
    await page.getByRole('dialog').waitFor({ state: 'detached' })
  }
  await page.evaluate(() => location.assign('#/users/dora'))

  await press('Sign out… phone')
  await confirm()
  assert.deepEqual([await connects(phone, 'phone'), await connects(laptop, 'laptop')], [false, true])

  await press('Sign out everywhere…')
  await confirm()
  assert.equal(await connects(laptop, 'laptop'), false)
  await page.getByRole('row', { name: /^laptop.*last used.*signed out/ }).waitFor()
  await press('Dismiss')

  await press('Suspend…')
  await confirm()
  await page.getByText(/^Suspended since/).waitFor()
  assert.equal(await horizontalOverflow(page), 0)
  await press('End suspension…')
  await confirm()
  await page.getByText(/^Suspended since/).waitFor({ state: 'hidden' })
  assert.ok(await connects(await nodes.run('token', 'dora'), 'laptop'))
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

nightly("an operator sees that a bot's reply was left out", async (test) => {
  const receiver = createServer((request, response) => {
    request.resume()
    response.setHeader('Content-Type', 'application/json')
    response.end(JSON.stringify({ replies: [{ to: 'erin', body: null }] }))
  })
  await new Promise((resolve) => receiver.listen(0, '127.0.0.1', () => resolve(undefined)))
  test.after(() => receiver.close())
  const { port } = /** @type {import('node:net').AddressInfo} */ (receiver.address())
  await nodes.run('webhook', 'set', 'helper', `http://127.0.0.1:${port}/`, '--user', 'helper')
  await nodes.run('send', '--as', 'erin', '--to', 'helper', 'help')
  const page = await visit(browser, await nodes.link('console'))
  await page.getByRole('link', { name: 'Webhooks' }).click()
  await page
    .getByRole('region', { name: 'helper' })
    .getByText(/^1; the last at/)
    .waitFor()
  await page.close()
  await nodes.run('webhook', 'remove', 'helper')
})

nightly('an operator sees why a webhook gets nothing, and has it called again', async (test) => {
  let [status, calls] = [500, 0]
  const receiver = createServer((request, response) => {
    request.resume()
    calls += 1
    response.writeHead(status).end()
  })
  await new Promise((resolve) => receiver.listen(0, '127.0.0.1', () => resolve(undefined)))
  test.after(() => receiver.close())
  const { port } = /** @type {import('node:net').AddressInfo} */ (receiver.address())
  await nodes.run('webhook', 'set', 'shop', `http://127.0.0.1:${port}/`)
  await nodes.run('send', '--as', 'alice', '--to', 'bob', 'for the shop')

  const page = await visit(browser, await nodes.link('console'))
  const press = (/** @type {string} */ name) => page.getByRole('button', { name, exact: true }).click()
  await page.getByRole('heading', { name: /^The webhook .?shop.? is failing/ }).waitFor()
  await page.getByRole('link', { name: 'Webhooks' }).click()
  const shop = page.getByRole('region', { name: 'shop' })
  await shop.getByText('the endpoint returned 500').waitFor()
  await press('Pause shop')
  await shop.getByText('an administrator paused it').waitFor()
  status = 204
  await press('Resume shop')
  await shop.getByText('Up to date').waitFor()

  const before = calls
  await press('Replay… shop')
  await press('Replay')
  await until('it is called again', () => calls > before)
  await press('Remove… shop')
  await press('Remove')
  await page.getByRole('heading', { name: 'No webhooks yet' }).waitFor()
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

nightly('the console shows each finding of the nodes once', async () => {
  const page = await visit(browser, await nodes.link('console'))
  const finding = { code: 'of_a_newer_version', severity: 'failure', reason: 'it fails', advice: 'Repair it' }
  await page.route('**/v1/cluster/verdict', async (route) => {
    const response = await route.fetch()
    const verdict = await response.json()
    const findings = [{ ...finding, nodes: [verdict.evidence.node] }]
    await route.fulfill({ response, json: { ...verdict, findings } })
  })
  await page.getByRole('heading', { level: 2, name: /^Node \d, \d, \d needs attention/ }).waitFor()
  await page.getByText('Repair it.').waitFor()
  await page.unrouteAll({ behavior: 'ignoreErrors' })
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

test('a console that reaches one node, as behind a proxy, reports the others as up', async () => {
  const page = await visit(browser, await nodes.link('console'))
  await page.getByRole('heading', { name: 'The cluster is healthy' }).waitFor()
  const own = new URL(page.url()).host
  await page.route(
    ({ host }) => host !== own,
    (route) => route.abort(),
  )
  await page.reload()
  await page.getByText('Up (via peers)').nth(1).waitFor()
  await page.getByRole('heading', { name: 'The cluster is healthy' }).waitFor()
  await page.getByText(/^3 of 3 nodes · leader: node \d · can lose 1/).waitFor()
  assert.equal(await page.locator('.finding').count(), 0)
  await page.close()
})

test('the console and the API page work under a prefix, through a proxy that takes turns', async (t) => {
  /** @type {string[]} */
  const strays = []
  let turn = 0
  const proxy = createServer((request, response) => {
    const { method, url = '' } = request
    if (!url.startsWith('/team/')) return response.writeHead(404).end(String(strays.push(url)))
    const headers = { ...request.headers, 'x-forwarded-for': '127.0.0.1', 'x-forwarded-prefix': '/team' }
    const target = `http://${nodes.addresses[turn++ % 3]}${url.slice('/team'.length)}`
    const upstream = forward(target, { method, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
    )
    request.pipe(upstream.on('error', () => response.destroy()))
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.after(() => proxy.close().closeAllConnections())
  const base = `http://127.0.0.1:${Object(proxy.address()).port}/team`
  const page = await visit(browser, `${base}/console${new URL(await nodes.link('console')).hash}`)
  page.on('request', (request) => request.url().startsWith(base) || strays.push(request.url()))

  await page.getByText(/^3 of 3 nodes · leader: node \d · can lose 1/).waitFor()
  await page.getByRole('heading', { name: 'The cluster is healthy' }).waitFor()
  // Each node's figures come from its own metrics.
  await page
    .locator('.node-row', { hasText: /(Leader|Follower).*CPU\d+ %/ })
    .nth(2)
    .waitFor()
  await page.getByRole('link', { name: 'Search' }).click()
  await page.locator('.index .badge', { hasText: 'ready' }).nth(2).waitFor()
  const rebuilt = page.waitForResponse((response) => response.url().includes('/rebuild') && response.ok())
  await page.getByRole('button', { name: 'Rebuild… Node 2' }).click()
  await page.getByRole('button', { name: 'Rebuild', exact: true }).click()
  assert.equal((await (await rebuilt).json()).node, 2)

  await page.getByRole('link', { name: 'API' }).click()
  await page.getByRole('link', { name: 'Read a page of all users' }).click()
  await page.getByText(`curl '${base}/v1/users'`).waitFor()
  await page.getByRole('button', { name: 'Send', exact: true }).click()
  await page.getByText('200 OK').waitFor()
  await page.getByRole('link', { name: 'Console', exact: true }).click()
  await page.getByRole('heading', { name: 'Nodes', exact: true }).waitFor()
  assert.deepEqual([strays, errorsOf(page).filter((text) => !/status of 409/.test(text))], [[], []])
  await page.close()
})

nightly('without a quorum, each view shows what a node has, or says why it cannot', async (t) => {
  const cluster = await Cluster.start(3)
  t.after(() => cluster.stop())
  await cluster.upgraded()
  await cluster.call('PUT', '/v1/webhooks/shop', { url: `http://${cluster.addresses[0]}/`, paused: true })
  await cluster.act('ann', 'set_profile', { name: 'Ann Lee' })
  const page = await visit(browser, (await cluster.call('POST', '/v1/links', { page: 'console' })).url)
  await page.getByRole('heading', { name: 'Nodes', exact: true }).waitFor()
  for (const id of [2, 3]) await cluster.kill(id)
  await page.getByRole('heading', { name: 'Messages cannot be sent' }).waitFor()
  await page.addInitScript(`new MutationObserver(() => (window.praised ||= document.body?.textContent.includes('is healthy')))
    .observe(document, { subtree: true, childList: true })`)
  const unavailable = page.getByRole('alert').getByText('too few nodes')
  for (const [view, shown] of Object.entries({
    webhooks: page.getByRole('region', { name: 'shop' }),
    policies: page.getByRole('button', { name: 'Save' }),
    users: page.getByText('Ann Lee'),
  })) {
    await page.evaluate((view) => location.assign(`#/${view}`), view)
    await page.reload()
    await shown.or(unavailable).first().waitFor()
    await page.getByText('this view may be unavailable').waitFor()
    assert.equal(await page.evaluate('window.praised'), false)
  }
  // The view recovers by itself.
  cluster.run(2)
  await page.getByText('Ann Lee').waitFor()
  await page.close()
})

test('the console shows the nodes, and says what to do when one is killed', async () => {
  const page = await visit(browser, await nodes.link('console'), { viewport: { width: 360, height: 740 } })
  await page.getByRole('heading', { name: 'The cluster is healthy' }).waitFor()
  assert.equal(await page.getByRole('rowheader', { name: /^Node \d/ }).count(), 3)
  assert.equal(await horizontalOverflow(page), 0)

  const token = await nodes.run('token', 'alice')
  const advice = page
    .getByRole('group')
    .filter({ has: page.getByRole('heading', { name: 'Node 3 is not responding' }) })
    .getByText(/^Start it, or repair the network/)
  await until('the console says so', async () => {
    // `roost dev` restarts the node, so keep killing it until the page shows it as down.
    await fetch(`http://${nodes.addresses[0]}/v1/dev/kill`, {
      method: 'POST',
      headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' },
      body: '{"node": 3}',
    })
    const issues = page.getByRole('heading', { name: 'Available. One issue needs attention' })
    return (await advice.isVisible()) && (await issues.isVisible())
  })
  await page.getByRole('heading', { name: 'The cluster is healthy' }).waitFor()
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})
