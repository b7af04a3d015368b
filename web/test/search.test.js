// Search in the chat page and in the console, and the console's view of push senders and bridges.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { errorsOf, horizontalOverflow, nightly, setUp, until, visit } from './support.js'

const { nodes, browser } = await setUp(1)
const token = await nodes.run('token', 'ops', '--admin')

nightly('in the chat page a result jumps to its message', async () => {
  const page = await visit(browser, await nodes.link())
  const [ada, bo] = ['Ada', 'Bo'].map((name) => page.locator(`section[aria-label="${name}"]`))
  await ada.getByRole('textbox').fill('😀明天去故宫吧')
  await ada.getByRole('textbox').press('Enter')
  const message = bo.getByRole('article', { name: /故宫/ })
  await message.waitFor()
  await bo.getByRole('button', { name: 'Search this chat' }).click()
  await page.keyboard.type('故宫')
  const hit = bo.getByRole('listbox', { name: 'Search results' }).getByRole('option')
  assert.equal(await hit.locator('mark').textContent(), '故宫')
  await hit.click()
  await message.and(page.locator('[part~=highlighted]:focus')).waitFor()
  assert.deepEqual([await horizontalOverflow(page), errorsOf(page)], [0, []])
  await page.close()
})

test('an operator searches, rebuilds an index, and turns search off and on', async () => {
  await nodes.run('send', '--as', 'alice', '--to', 'bob', '😀<b>ＲＥＦＵＮＤ</b> please')
  await nodes.run('send', '--as', 'carol', '--to', 'dave', 'no refund')
  const page = await visit(browser, await nodes.link('console'), { viewport: { width: 360, height: 740 } })
  const [dialog, index] = [page.getByRole('dialog'), page.getByRole('region', { name: 'Node 1' })]
  /** @param {string} name */
  const change = async (name) => {
    await page.getByRole('button', { name: `${name}…` }).press('Enter')
    await dialog.getByRole('button', { name }).press('Enter')
    await dialog.waitFor({ state: 'detached' })
  }
  const marks = (/** @type {string} */ wanted) =>
    until(wanted, async () => (await page.locator('mark').allTextContents()).join() === wanted)
  await page.getByRole('link', { name: 'Search' }).click()
  await index.getByText('ready').waitFor()
  await page.getByRole('textbox', { name: /^Words/ }).fill('refund')
  await page.keyboard.press('Enter')
  await marks('refund,ＲＥＦＵＮＤ')
  await page.getByRole('textbox', { name: /^As user/ }).fill('bob')
  await page.keyboard.press('Enter')
  await marks('ＲＥＦＵＮＤ')
  assert.equal(await horizontalOverflow(page), 0)
  await page.getByRole('link', { name: /^Message 1 in/ }).click()
  await dialog.getByText('😀<b>ＲＥＦＵＮＤ</b> please').waitFor()
  await page.goBack()

  // Fake the "building" state, since this few messages are indexed before the page polls.
  const building = {
    ...(await nodes.ask('GET', '/v1/search/status', undefined, token)),
    state: 'building',
    percent: 40,
  }
  await page.route('**/v1/search/status', (route) => route.fulfill({ json: building }))
  const rebuilt = page.waitForResponse('**/v1/search/rebuild')
  await change('Rebuild')
  assert.equal((await rebuilt).status(), 200)
  await index.getByText('building: 40 %').waitFor()
  assert.equal(await index.getByRole('progressbar').getAttribute('value'), '40')
  await page.unroute('**/v1/search/status')

  await change('Turn off')
  await index.getByText('off', { exact: true }).waitFor()
  assert.equal(await page.getByRole('textbox', { name: /^Words/ }).count(), 0)
  await change('Turn on')
  await index.getByText('ready').waitFor()
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

test('an operator sees the push senders and the bridges', async () => {
  const page = await visit(browser, await nodes.link('console'), { viewport: { width: 360, height: 740 } })
  await page.getByRole('link', { name: 'Push' }).click()
  await page.getByText('There is no push sender').waitFor()
  await nodes.ask('PUT', '/v1/push/web', { kind: 'web_push', subject: 'mailto:ops@example.org' }, token)
  await nodes.ask('PUT', '/v1/push/web/pause', { paused: true }, token)
  await nodes.run('send', '--as', 'shop', '--to', 'shop', 'hello')
  const account = { user: 'shop', app_id: 'wx123', secret: 'secret', token: 'token', aes_key: 'A'.repeat(43) }
  await nodes.ask(
    'PUT',
    '/v1/wechat/store',
    { ...account, url: `http://${nodes.addresses[0]}`, skip_check: true },
    token,
  )
  await page.getByRole('region', { name: 'web', exact: true }).getByText('paused', { exact: true }).waitFor()
  await page.getByRole('region', { name: 'store' }).getByText('wx123').waitFor()

  const warnings = ['the key is wrong', 'the service is down'].map((message) => ({
    code: 'wechat_failing',
    name: 'store',
    message,
    action: 'Repair it',
    unhealthy: false,
  }))
  await page.route('**/v1/cluster', async (route) => {
    const response = await route.fetch()
    await route.fulfill({ response, json: { ...(await response.json()), warnings } })
  })
  await page.route('**/v1/cluster/verdict', async (route) => {
    const response = await route.fetch()
    const findings = warnings.map(({ code, name, message, action }) => {
      return { code, name, severity: 'warning', nodes: [], reason: message, advice: action }
    })
    await route.fulfill({ response, json: { ...(await response.json()), findings } })
  })
  await page.getByRole('region', { name: 'store' }).getByText('failing', { exact: true }).waitFor()
  await page.getByText('the key is wrong. Repair it.').waitFor()
  assert.equal(await horizontalOverflow(page), 0)
  await page.getByRole('link', { name: 'Cluster', exact: true }).click()
  await page
    .getByRole('heading', { name: /^Calls of .?store.? keep failing/ })
    .nth(1)
    .waitFor()
  await page.unrouteAll({ behavior: 'ignoreErrors' })
  assert.deepEqual([await horizontalOverflow(page), errorsOf(page)], [0, []])
  await page.close()
})
