// Searching in `<roost-chat>` while messages expire, users are deleted, the node is away or searches are limited.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '../cluster.js'
import { as, bob, cluster, hasFocus, message, open, page, pageErrors } from '../embedding.js'

const panel = page.getByRole('search')
/** @param {string} text */
const status = (text) => panel.getByRole('status').getByText(text, { exact: true }).waitFor()

await cluster.upgraded()
await cluster.call('PUT', '/v1/search/settings', { enabled: true })
await until('the index', async () => (await cluster.call('GET', '/v1/search/status')).state === 'ready')

test('a hit in a hidden conversation opens it, and hits go with their lifetime and their sender', async () => {
  const conversation = await bob.createConversation({ name: 'Hidden', members: ['ann', 'cy'] })
  await bob.send({ conversation, body: 'plan that stays' })
  await cluster.act('cy', 'send', { conversation, body: 'plan of somebody else' })
  await cluster.act('ann', 'arrange', { conversation, hidden: true, client_id: undefined })
  await open(`<roost-conversations></roost-conversations><roost-chat ${as('ann')}></roost-chat>`)
  await page.getByText('No chats yet').waitFor()
  await page.getByRole('button', { name: 'Search all chats' }).click()
  await page.keyboard.type('plan')
  await panel.getByRole('option', { name: /^Bob · Hidden.*that stays/ }).click()
  await hasFocus(message(/plan that stays/))

  await bob.send({ conversation, body: 'plan that expires', ttl_ms: 8_000 })
  await message(/plan that expires/).waitFor()
  await panel.getByRole('searchbox').press('Enter')
  await status('3 results')
  await status('2 results')
  await cluster.call('DELETE', '/v1/users/cy?messages=remove')
  await status('1 result')
})

test('it says when searches are too many, and searches once there is a connection', async () => {
  await bob.send({ to: 'dee', body: 'patience' })
  await open(`<roost-chat ${as('dee')}></roost-chat>`)
  await page.getByRole('option').waitFor()
  // The rate limit refills at two searches a second, so keep exhausting it.
  await page.evaluate('window.flood = setInterval(() => chat.client.search("a").catch(() => {}), 20)')
  await page.evaluate('chat.search("patience")')
  await until('the refusal', async () => {
    await panel.getByRole('searchbox').press('Enter')
    return panel
      .getByRole('alert')
      .getByText(/^Too many searches/)
      .isVisible()
  })
  await page.evaluate('clearInterval(flood)')
  assert.ok(await panel.getByRole('button', { name: 'Search again' }).isVisible())

  await cluster.kill(1)
  await page.getByText(/^No connection/).waitFor()
  await page.evaluate('chat.search("patien*")')
  await status('Waiting for a connection to search…')
  cluster.run(1)
  await cluster.ready()
  await until('the hit', async () => {
    // The first answer may come before the index is loaded.
    const again = panel.getByRole('button', { name: 'Search again' })
    if (await again.isVisible()) await panel.getByRole('searchbox').press('Enter')
    return panel.getByRole('option', { name: /patience/ }).isVisible()
  })
  pageErrors.splice(0, Infinity, ...pageErrors.filter((text) => !/^WebSocket connection/.test(text)))
})
