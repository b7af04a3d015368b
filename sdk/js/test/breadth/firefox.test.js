// The main flows of the elements in Debian's Firefox ESR, which Playwright drives through WebDriver BiDi.
// `playwright-bidi` is an older Playwright: 1.66 needs `emulation.setMediaFeaturesOverride`, which Firefox 153 lacks.

import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { firefox } from 'playwright-bidi'
import { drawScenery } from '../../../../web/demo/scenery.js'
import { until } from '../cluster.js'
import { bob, watch } from '../embedding.js'
import { Source } from '../source.js'
import { MARKDOWN, Visitor } from '../visitor.js'

const browser = await firefox.launch({
  channel: 'moz-firefox',
  executablePath: process.env.FIREFOX ?? '/usr/bin/firefox-esr',
  firefoxUserPrefs: { 'media.navigator.streams.fake': true, 'media.navigator.permission.disabled': true },
})
after(() => browser.close())
const page = await watch(
  /** @type {any} */ (await browser.newPage({ viewport: { width: 1200, height: 760 } })),
)

async function visitor() {
  const { user, conversation } = await Visitor.create('desktop')
  return Object.assign(new Visitor('desktop', page), { user, conversation })
}

test('it opens at the unread messages, and sends, edits, recalls and keeps a draft', async () => {
  const ann = await visitor()
  await ann.receivesMany(100)
  await ann.open()
  await ann.hasInView(page.locator('[part~=unread-divider]'))
  await ann.scroll(900)
  await ann.write('helo')
  await ann.hasInView(ann.message(/helo.*stored/))
  await ann.choose('Edit', 'helo')
  await ann.write('hello')
  await ann.delivered(({ body }) => body === 'hello')
  await ann.choose('Recall', 'hello')
  await ann.press('Recall', ann.dialog)
  await ann.dialog.waitFor({ state: 'detached' })
  await until('the recall', async () => (await ann.summary()).last.seq === 100)
  await ann.field.fill('a draft')
  await ann.waitUntil(`chat.client.draft('${JSON.stringify({ conversation: ann.conversation })}')`)
  await ann.open()
  await until('the draft', async () => (await ann.field.inputValue()) === 'a draft')
})

test('a streamed reply grows as Markdown, and takes a reply in its thread', async () => {
  const ann = await visitor()
  await ann.open()
  const source = new Source()
  bob.stream(ann.conversation, source, MARKDOWN).catch(() => {})
  source.push('Take the **north rid')
  await ann.log.locator('strong').getByText('north rid').waitFor()
  await bob.stop({ conversation: ann.conversation, seq: 1 })
  await ann.choose('Open thread', 'interrupted')
  await ann.write('agreed')
  await ann.delivered(({ thread }) => thread === 1)
})

test('a photo in the outbox survives a reload, and a voice message has its duration', async () => {
  const ann = await visitor()
  await ann.open()
  await page.evaluate(`{
    window.fetch = () => new Promise(() => {})
    const bytes = Uint8Array.from(atob((${drawScenery})(0)), (char) => char.charCodeAt(0))
    void chat.client.send({ conversation: chat.conversation, files: [new File([bytes], 'ridge.jpg', { type: 'image/jpeg' })] })
  }`)
  await page.locator('.picture canvas:not([width="0"])').waitFor()
  await ann.open()
  await ann.press('Open ridge.jpg')
  await ann.dialog.getByRole('img', { name: 'ridge.jpg' }).waitFor()
  await page.keyboard.press('Escape')
  await ann.press('Record a voice message')
  await ann.sees(/Recording (?!0:00)/)
  await ann.press('Send')
  const { files = [] } = await ann.delivered(({ seq }) => seq === 2)
  const audio = ann.message(/Voice message.*stored/).locator('audio')
  const seconds = await until('its duration', () =>
    audio.evaluate((/** @type {HTMLAudioElement} */ node) => node.duration),
  )
  assert.ok(Math.abs(seconds - Number(files[0].duration_ms) / 1_000) < 1, `${seconds}`)
})
