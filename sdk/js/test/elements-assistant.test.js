// Tests how the chat shows an assistant's replies: status, sources, Regenerate, task lists, code and formulas.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from './cluster.js'
import { as, audit, bob, cluster, message, open, page } from './embedding.js'
import { Source } from './source.js'

await cluster.upgraded()
const MARKDOWN = { content_type: 'text/markdown' }
const button = (/** @type {string} */ name) => page.getByRole('button', { name, exact: true })

test('a reply thinks, stops, is regenerated in place and shows its sources', async () => {
  await open(`<roost-chat ${as('ann')} to="bob"></roost-chat>`)
  const writing = bob
    .stream({ to: 'ann' }, new Source(), { data: { 'roost.regenerate': '1' } })
    .catch(() => {})
  await page.locator('[part=status]').getByText('Thinking…').waitFor()
  assert.equal(await button('Regenerate').count(), 0)
  await audit('thinking')
  await button('Stop generating').press('Enter')
  await writing
  await button('Regenerate').press('Enter')
  const reply = await until('the request', () =>
    bob.history({ to: 'ann' }).value.find(({ reactions }) => reactions?.length),
  )

  const sources = [
    { title: 'The <b>manual</b>', url: 'https://a.test/manual', text: 'An excerpt' },
    null,
    { title: 'Script', url: 'javascript:alert(1)' },
    { title: 'Mail', url: 'mailto:a@b.test' },
  ]
  await bob.restream(
    reply,
    (async function* () {
      yield { status: 'Searching the manual' }
      await page.locator('[part=status]').getByText('Searching the manual').waitFor()
      yield 'See [1].'
      yield { data: { 'roost.sources': JSON.stringify(sources) } }
    })(),
  )
  await button('Regenerate').waitFor()
  const items = page.locator('[part=sources] li')
  assert.deepEqual(
    await items.evaluateAll((all) => all.map((item) => `${item.getAttribute('value')} ${item.textContent}`)),
    ['1 The <b>manual</b> (a.test)An excerpt', '3 Script', '4 Mail'],
  )
  assert.equal(await items.getByRole('link').count(), 1)
  assert.equal(await page.locator('[part=reaction], [part=status]').count(), 0)
  assert.equal(await page.getByRole('article').count(), 1)
  await audit('sources')
  await bob.send({ to: 'ann', body: 'Malformed', data: { 'roost.sources': '[{' } })
  await message(/Malformed/).waitFor()
  assert.equal(await page.locator('[part=sources]').count(), 1)
})

test('a stopped reply shows no status, and Regenerate needs `react`', async () => {
  const { conversation } = await cluster.call('POST', '/v1/conversations', {
    kind: 'direct',
    key: 'stopped',
    members: ['dee', 'bob'],
  })
  await cluster.act('dee', 'send', { conversation, body: 'Why?' })
  await open(`<roost-chat ${as('dee')} conversation="${conversation}"></roost-chat>`)
  const pieces = new Source()
  pieces.push({ status: 'Searching' })
  const writing = bob.stream(conversation, pieces, { regenerate: true }).catch(() => {})
  await page.locator('[part=status]').getByText('Searching').waitFor()
  await button('Stop generating').press('Enter')
  await writing
  await button('Regenerate').waitFor()
  assert.equal(await page.getByText('Searching').filter({ visible: true }).count(), 0)
  await cluster.call('PATCH', `/v1/conversations/${conversation}`, { terms: { react: 'backend' } })
  await button('Regenerate').waitFor({ state: 'hidden' })
})

test('task lists have boxes, and only a page with `renderCode` gets code and formulas', async () => {
  await open(`<roost-chat ${as('cy')} to="bob"></roost-chat>`)
  const body =
    '- [x] Pack\n- [ ] Ship\n- [y] Other\n\n$5 or $6, `$c$`, $a_1$ and \\(b\\)\n$$\nx\n- y\n$$\n\n```js\nlet z\n```'
  await bob.send({ to: 'cy', body, ...MARKDOWN })
  await page.getByRole('listitem').filter({ hasText: 'Pack' }).getByRole('img', { name: 'Done' }).waitFor()
  assert.equal(await page.locator('li.task').count(), 2)
  await page.getByText('$a_1$').waitFor()
  await audit('tasks')
  await page.evaluate('chat.renderCode = ({ code, language, inline }) => [language, inline, code].join(":")')
  await page.getByText('js:false:let z').waitFor()
  assert.deepEqual(await page.evaluate('[...chat.children].map((node) => node.textContent)'), [
    'math:true:a_1',
    'math:true:b',
    'math:false:x\n- y',
    'js:false:let z',
  ])
  await audit('markdown-hook')
  await page.evaluate('chat.renderCode = () => {}')
  await page.getByText('$a_1$').waitFor()
  await until('its nodes are removed', () => page.evaluate('!chat.children.length'))
})
