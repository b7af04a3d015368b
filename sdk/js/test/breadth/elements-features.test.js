// Runs the chat's feature tests on the device types that CI omits, in every visual variant, and with a long history.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '../cluster.js'
import { bob, cluster, pageErrors } from '../embedding.js'
import { testFeatures } from '../features.js'
import { scenery } from '../scenery.js'
import { testTeams } from '../teams.js'
import { MARKDOWN, Visitor } from '../visitor.js'

testFeatures(1)
testTeams(1)

const LANGUAGES = {
  en: ['Weekend hike', 'The view from the ridge, @Ann', 'Count me in!', 'What to bring', 'Water'],
  zh: ['周末爬山', '山顶的风景，@Ann', '算我一个！', '需要带什么', '饮用水'],
  ar: ['رحلة الجبل', 'المنظر من القمة يا @Ann', 'أنا معكم!', 'ماذا نحضر', 'ماء'],
}

for (const device of /** @type {const} */ (['desktop', 'phone']))
  for (const [lang, [name, caption, answer, heading, item]] of Object.entries(LANGUAGES))
    test(`${device}: the looks in ${lang}`, async () => {
      const ann = await Visitor.create(device, { name })
      const { page, conversation, user } = ann
      await cluster.act('cy', 'send', { to: user, body: caption, mentions: [user] })
      const files = await Promise.all([0, 1, 2].map((n) => scenery(page, bob, n)))
      const root = await bob.send({ conversation, body: caption, mentions: [user], files })
      await Promise.all([bob.pin(root), bob.react(conversation, 1, '❤️')])
      await ann.receives(answer, { thread: 1 }, user)
      await ann.receives(
        `## ${heading}\n- **${item}** \`2 L\`\n- [Map](https://maps.test/a)\n\n| ${item} | km |\n|-|-|\n| A | 12 |`,
        MARKDOWN,
        'cy',
      )
      await ann.open({ html: `lang="${lang}" dir="${lang === 'ar' ? 'rtl' : 'ltr'}"`, hasList: true })
      await ann.press(page.getByRole('option', { name }))
      await page.getByRole('table').waitFor()
      const time = await page.evaluate(
        `new Date(${root.at_ms}).toLocaleTimeString('${lang}', { timeStyle: 'short' })`,
      )
      assert.equal(await page.locator('[part~=time]').first().textContent(), time)
      assert.equal(/[AP]M/.test(String(await page.locator('.time').first().textContent())), lang === 'en')
      const [digit, letter, picture] = await page.locator('.detail').evaluate((node) => {
        const range = new Range()
        const at = (/** @type {number} */ index) => {
          range.setStart(node.childNodes[0], index)
          return range.getBoundingClientRect().x
        }
        return [
          at(0),
          at(3),
          Number(node.closest('.subject')?.previousElementSibling?.getBoundingClientRect().x),
        ]
      })
      assert.ok(
        digit < letter && Math.abs(picture - letter) < 100,
        'the count reads in order, beside the picture',
      )
      if (device === 'desktop') await ann.press(page.locator('.to-thread').first())
      for (const colorScheme of /** @type {const} */ (['dark', 'light'])) {
        await page.emulateMedia({ colorScheme })
        await ann.audit(`${lang}-${colorScheme}`)
        await ann.press(page.locator('[part~=details]'))
        await ann.dialog.getByText('Cy Young').waitFor()
        await ann.audit(`${lang}-${colorScheme}-details`)
        await page.keyboard.press('Escape')
      }
    })

test('a GIF moves, a cleared chat has no gap, and a recording outlasts a reload', async () => {
  const ann = await Visitor.create('phone')
  await ann.open()
  const { conversation } = await bob.send({ to: ann.user, body: 'cleared' })
  await cluster.act(ann.user, 'arrange', { conversation, cleared_to: 1 })
  const pixel = Buffer.from('R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7', 'base64')
  const thumbnail = new Blob([new Uint8Array(await ann.field.screenshot({ caret: 'initial' }))], {
    type: 'image/png',
  })
  await bob.send({
    conversation,
    files: [await bob.files.upload(pixel, { content_type: 'image/gif', thumbnail })],
  })
  await ann.page.evaluate('chat.to = "bob"')
  await ann.waitUntil('chat.shadowRoot.querySelector("[data-badge=GIF] img")?.naturalWidth === 1')
  assert.equal(await ann.page.getByText('no longer available').count(), 0)
  await ann.press('Record a voice message')
  await ann.sees(/Recording (?!0:00)/)
  await ann.press('Stop recording')
  await ann.page.locator('.tray audio[src]').waitFor()
  await ann.page.reload()
  await ann.page.evaluate(`chat.conversation = '${conversation}'`)
  await ann.page.locator('.tray audio[src]').waitFor()
  await ann.audit('recorded')
  await ann.press('Send')
  await ann.message(/Voice message.*stored/).waitFor()
})

test('Markdown is text while its parser cannot be loaded', async () => {
  const ann = await Visitor.create('desktop')
  await ann.page.route('**/vendor/*', (route) => route.abort())
  await ann.receives('**bold**', MARKDOWN)
  await ann.open()
  await ann.page.locator('.text:not(.pending)').getByText('**bold**').waitFor()
  await ann.page.unrouteAll()
  pageErrors.splice(0, Infinity, ...pageErrors.filter((text) => !text.includes('ERR_FAILED')))
  await until('it is loaded after all', async () => {
    await ann.field.press('a', { delay: 200 })
    return ann.page.locator('strong').count()
  })
})

test('scrolling through 10,000 messages with pictures and Markdown keeps a bounded DOM', async (test) => {
  const ann = await Visitor.create('desktop')
  await ann.page.goto('about:blank')
  const { files = [] } = await bob.send({
    conversation: ann.conversation,
    files: [await scenery(ann.page, bob, 0)],
  })
  const forwarded = files.map(({ id, conversation, seq }) => ({ id, conversation, seq }))
  await ann.receivesMany(9_998, (n) =>
    n % 25 ? { ...MARKDOWN, body: n % 5 ? `**${n}**` : `- ${n}\n- \`code\`` } : { files: forwarded },
  )
  await ann.receives('The end')
  await ann.open()
  await ann.page.evaluate('void (chat.renderAvatar = ({ title }) => title[0])')
  await ann.hasInView(ann.page.getByText('New messages'))
  let most = 0
  const isThrough = async () => {
    await ann.scroll(4_000)
    most = Math.max(
      most,
      await ann.page.evaluate('chat.shadowRoot.querySelectorAll("*").length + chat.children.length'),
    )
    return ann.log.getByText('The end').count()
  }
  await until('the end', isThrough, 600_000)
  test.diagnostic(`at most ${most} elements`)
  assert.equal(await ann.message('The end').getAttribute('aria-setsize'), '10000')
  assert.ok(most < 2_000)
})
