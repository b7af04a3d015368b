// Every view of the chat page and the console, in a narrow and a wide window: nothing overflows horizontally.
// ROOST_TEST_ALL adds a third width, the dark scheme and Chinese. ROOST_SCREENSHOTS names a folder that gets a
// picture of each.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { ALL, choose, horizontalOverflow, nightly, setUp, visit } from './support.js'

/** @typedef {import('playwright-core').Page} Page */

const SCREENSHOT_DIR = process.env.ROOST_SCREENSHOTS
const WIDTHS = ALL ? [360, 768, 1440] : [360, 1440]
const LANGUAGES = ALL ? ['en', 'zh'] : ['en']
/** @type {('light' | 'dark')[]} */
const SCHEMES = ALL ? ['light', 'dark'] : ['light']
const LONG_WORD = 'Donaudampfschifffahrtsgesellschaft'.repeat(3)

const { nodes, browser } = await setUp(ALL ? 3 : 1)

/** Checks the current page at all widths and in all colour schemes. @param {Page} page @param {string} name */
async function checkLayout(page, name) {
  for (const width of WIDTHS) {
    await page.setViewportSize({ width, height: width > 400 ? 900 : 740 })
    for (const colorScheme of SCHEMES) {
      await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' })
      const view = `${name}-${width}-${colorScheme}`
      assert.equal(await horizontalOverflow(page), 0, view)
      if (SCREENSHOT_DIR) await page.screenshot({ path: join(SCREENSHOT_DIR, `${view}.png`) })
    }
  }
}

for (const locale of LANGUAGES) {
  nightly(`all of the chat page fits in the window: ${locale}`, async () => {
    const page = await visit(browser, await nodes.link(), { locale })
    const ada = page.locator('.person').first()
    await ada.locator('textarea').fill(`https://example.org/${LONG_WORD}`)
    await ada.locator('textarea').press('Enter')
    const bo = page.locator('.person').last()
    const row = bo.locator('.row', { hasText: LONG_WORD })
    await choose(row, '👍')
    await choose(row, 'reply')
    await bo.locator('textarea').fill(LONG_WORD)
    await bo.locator('textarea').press('Enter')
    await ada.locator('.quote').waitFor()
    await ada.locator('[part=details]').click()
    await ada.locator('[part=pin]').click()
    await page.keyboard.press('Escape')
    await ada.locator('.chat svg').waitFor()
    await choose(ada.locator('.row').last(), 'reply')
    await checkLayout(page, `chat-${locale}`)
    await ada.locator('.talk [part=search-button]').click()
    await page.keyboard.type('example')
    await ada.locator('mark').waitFor()
    await ada.locator('summary').click()
    await checkLayout(page, `chat-search-${locale}`)
    await page.keyboard.press('Escape')

    await page.setViewportSize({ width: WIDTHS[0], height: 740 })
    await page.locator('.behind-button').click()
    await checkLayout(page, `chat-behind-${locale}`)
    await page.setViewportSize({ width: WIDTHS[0], height: 740 })
    await page.locator('.leave').click()
    await ada.locator('.back').click()
    await checkLayout(page, `chat-list-${locale}`)
    for (const [name, button] of Object.entries({
      group: '[part=new-group]',
      phone: '.perch .icon-button',
    })) {
      await ada.locator(button).click()
      await page.locator('dialog[open]').waitFor()
      await checkLayout(page, `chat-${name}-${locale}`)
      await page.keyboard.press('Escape')
    }
    await ada.getByRole('switch').uncheck()
    await checkLayout(page, `chat-offline-${locale}`)
    await page.close()
    await checkSignInPage('', locale)
  })

  test(`all of the console fits in the window: ${locale}`, async () => {
    const group = ['--as', 'alice', '--name', `Lunch ${LONG_WORD}`, 'bob', LONG_WORD.slice(0, 60)]
    const id = await nodes.run('group', 'create', ...group)
    await nodes.run('send', '--as', 'alice', '--conversation', id, `Who is in? ${LONG_WORD}`)
    await arrange(id)
    await nodes.run('webhook', 'set', 'shop', `http://127.0.0.1:9/${LONG_WORD}`)
    await nodes.run('webhook', 'set', 'helpdesk', 'http://127.0.0.1:9/bot', '--user', 'bob', '--paused')
    await nodes.run('send', '--as', 'alice', '--to', 'bob', 'How are you?')

    const page = await visit(browser, await nodes.link('console'), { locale })
    const views = {
      cluster: ['', '.finding'],
      user: ['users/bob', '.entry .badge'],
      conversation: [`conversations/${id}`, '.entry .who'],
      users: ['users', '.account'],
      reports: ['reports', '.report .letter'],
      filter: ['filter', 'form .choices'],
      webhooks: ['webhooks', '.hook .badge.bad'],
      push: ['push', '.copyable'],
      sites: ['sites', '.card.stack:has(+ .hooks)'],
      policies: ['policies', 'form.card'],
      tokens: ['tokens/bob', 'form.card'],
    }
    for (const [name, [hash, sign]] of Object.entries(views)) {
      await page.evaluate((hash) => location.assign(hash), `#/${hash}`)
      await page.locator(sign).first().waitFor()
      await checkLayout(page, `console-${name}-${locale}`)
    }
    await page.locator('form.card button').click()
    await page.locator('.copyable').nth(1).waitFor()
    await checkLayout(page, `console-token-${locale}`)
    await page.evaluate((hash) => location.assign(hash), '#/search')
    await page.locator('[name=text]').fill('who')
    await page.keyboard.press('Enter')
    await page.locator('mark').first().waitFor()
    await checkLayout(page, `console-search-${locale}`)
    await page.evaluate((hash) => location.assign(hash), `#/conversations/${id}`)
    await page.locator('.entry .who').first().click()
    await page.locator('dialog[open]').waitFor()
    await checkLayout(page, `console-message-${locale}`)
    await page.keyboard.press('Escape')
    await page.locator('.side .entry').first().click()
    for (const name of ['member', 'role']) {
      await page.locator('dialog[open]').waitFor()
      await checkLayout(page, `console-${name}-${locale}`)
      await page.locator('dialog[open] .actions button').first().click()
    }
    await page.close()
    await checkSignInPage('console', locale)
  })
}

/** Gives a group of alice and others all that a conversation can have. @param {string} id */
async function arrange(id) {
  const token = await nodes.run('token', 'ops', '--admin')
  const base = `/v1/conversations/${id}`
  const picture = `https://example.org/${LONG_WORD}.png`
  await nodes.ask(
    'PATCH',
    base,
    { picture, data: { table: '7', [LONG_WORD]: LONG_WORD }, terms: { add: 'admins' } },
    token,
  )
  await nodes.ask('PUT', `${base}/members/bob/mute`, {}, token)
  for (const user of ['mallory', LONG_WORD.slice(0, 64)])
    await nodes.ask('PUT', `${base}/banned/${user}`, undefined, token)
  await nodes.ask('POST', '/v1/users/alice/requests', { pin: { conversation: id, seq: 1 } }, token)
  await nodes.ask(
    'POST',
    '/v1/users/bob/requests',
    { report: { conversation: id, seq: 1, reason: LONG_WORD } },
    token,
  )
}

/** Checks the page that a visitor without a sign-in link sees. @param {string} path @param {string} locale */
async function checkSignInPage(path, locale) {
  const page = await visit(browser, `http://${nodes.addresses[0]}/${path}`, { locale })
  await page.locator('main .code').waitFor()
  await checkLayout(page, `${path || 'chat'}-door-${locale}`)
  await page.close()
}
