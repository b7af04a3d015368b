// The API's reference in real Chromium, against a node of its own.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { errorsOf, horizontalOverflow, nightly, setUp, until, visit } from './support.js'

const { nodes, browser } = await setUp(1)

nightly('every operation of openapi.json is listed, and can be read on a phone', async () => {
  const address = `http://${nodes.addresses[0]}`
  /** @type {{ paths: Record<string, Record<string, { operationId: string, summary: string }>> }} */
  const { paths } = await (await fetch(`${address}/openapi.json`)).json()
  const operations = Object.values(paths).flatMap((path) => Object.values(path))

  const page = await visit(browser, `${address}/api`, { viewport: { width: 360, height: 740 } })
  const list = page.locator('.groups a')
  await list.first().waitFor()
  const listed = await list.evaluateAll((links) => links.map((link) => link.getAttribute('href')))
  assert.deepEqual(listed.sort(), operations.map(({ operationId }) => `#${operationId}`).sort())

  for (const { operationId, summary } of operations) {
    await page.evaluate((id) => {
      location.hash = id
    }, operationId)
    await page.getByRole('heading', { level: 1, name: summary.replaceAll('`', '') }).waitFor()
    assert.equal(await horizontalOverflow(page), 0, operationId)
  }
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

test("an operation is found by a field's name, and carried out with the console's session", async () => {
  const page = await visit(browser, await nodes.link('console'))
  await page.getByRole('link', { name: 'API' }).click()
  await page.getByRole('searchbox').fill('retention owner')
  await page.getByRole('link', { name: 'Create a conversation' }).click()
  await page.getByRole('button', { name: 'Send', exact: true }).click()
  await page.getByText('201 Created').waitFor()
  const [, id] = /"conversation": "(.+)"/.exec(await page.locator('.result').innerText()) ?? []
  assert.match(await nodes.run('group', 'list', '--as', 'alice'), new RegExp(`\\b${id}\\b`))

  // A typed parameter is remembered for the next operation that has it.
  await page.getByRole('link', { name: 'getConversation' }).click()
  await page.getByLabel('id', { exact: true }).fill(id)
  await page.getByRole('link', { name: 'listMembers' }).click()
  await page.getByRole('button', { name: 'Send', exact: true }).click()
  await until('both are members', async () => /"bob"/.test(await page.locator('.result').innerText()))
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})
