// Takes the README's picture from a real cluster whose leader was killed: `npm run picture`.
// It uses Debian's fonts-inter and fonts-noto-color-emoji.

import { Roost } from '../src/index.js'
import { launch, serve } from './browser.js'
import { Cluster, freePort, until } from './cluster.js'
import { scenery } from './scenery.js'
import { Source } from './source.js'

const [, , path] = process.argv
const PAGE_PORT = freePort()
const ORIGIN = `http://127.0.0.1:${PAGE_PORT}`
const NAMES = {
  ada: 'Ada Okafor',
  bo: 'Bo Lindgren',
  mei: 'Mei Chen',
  sam: 'Sam Rivera',
  bot: 'Trail Assistant',
}
const STYLE = `
  body { display: grid; grid-template: 730px auto / 1fr 350px; gap: 22px 28px; margin: 28px; background: #e9eef6; color: #14202b; font: 15px Inter, sans-serif }
  roost-chat { --roost-font: Inter, "Noto Color Emoji", sans-serif; border-radius: 12px; box-shadow: 0 10px 30px #14202b22 }
  #phone { --roost-radius: 28px; border: 9px solid #05080c; border-radius: 37px; background: #05080c }
  footer { display: flex; grid-column: span 2; gap: 14px; align-items: center; justify-content: center }
  footer p { margin: 0; padding: 10px 18px; border-radius: 10px; background: white }
  footer p::before { margin-right: 8px; color: #1a9160; content: "●" }
  footer .down, footer .down::before { background: #fde7e5; color: #b3261e }`

const cluster = await Cluster.start(3, ['--allowed-origins', ORIGIN])
await cluster.upgraded()
const chat = (/** @type {string} */ user, /** @type {string} */ more) =>
  `<roost-chat nodes="${cluster.addresses}" token="${cluster.token(user)}" ${more}></roost-chat>`
const server = await serve(PAGE_PORT, {
  '/': `<!doctype html><html lang="en"><meta charset="utf-8"><style>${STYLE}</style>
    <script type="module" src="http://${cluster.addresses[0]}/sdk/elements.js"></script>
    ${chat('ada', 'id="wide"')}${chat('bo', 'id="phone" theme="dark"')}<footer></footer>`,
})
const browser = await launch()
const clients = Object.keys(NAMES).map(
  (user) => new Roost({ nodes: cluster.addresses, token: cluster.token(user) }),
)
const [ada, bo, mei, sam, bot] = clients
try {
  const page = await browser.newPage({
    viewport: { width: 1600, height: 846 },
    deviceScaleFactor: 1.25,
    locale: 'en-GB',
  })
  await Promise.all(Object.values(NAMES).map((name, at) => clients[at].setProfile({ name })))
  for (const [name, body] of [
    ['Book club', 'Chapter 7 for Thursday?'],
    ['Design review', '**Version 2** is ready'],
  ])
    await sam.send({
      conversation: await sam.createConversation({ name, members: ['ada'] }),
      body,
      content_type: 'text/markdown',
    })
  await ada.send({ to: 'sam', body: 'Thanks, that fixed it' })
  await mei.send({ to: 'ada', body: 'Can I borrow your poles?' })
  const conversation = await bo.createConversation({ name: 'Weekend hike', members: Object.keys(NAMES) })
  const { seq } = await bo.send({ conversation, body: 'Saturday it is. Who can drive?' })
  await mei.send({ conversation, thread: seq, body: 'I have three free seats' })
  await ada.send({ conversation, thread: seq, body: 'One for me, please!' })
  await page.goto(ORIGIN)
  await page.locator('#wide').getByText('Version 2 is ready').waitFor()
  const photo = await sam.send({
    conversation,
    body: 'The ridge at sunrise',
    files: [await scenery(page, sam, 0)],
  })
  for (const client of [ada, bo, mei]) await client.react(conversation, photo.seq, '❤️')
  await mei.react(conversation, photo.seq, '😮')
  for (const client of clients) await client.read(photo)
  await page.evaluate(`for (const chat of [wide, phone]) chat.open('${conversation}')`)
  await page.locator('#wide').getByRole('button', { name: '2 replies' }).click()

  const killed = await until('a leader', () => cluster.leader())
  await cluster.kill(killed)
  const leader = await until('another leader', () => cluster.leader())
  await ada.send({ conversation, body: '@Trail Assistant which route?', mentions: ['bot'] })
  const source = new Source()
  bot.stream(conversation, source, { content_type: 'text/markdown' }).catch(() => {})
  source.push(
    '| Route | Length | Climb |\n|-|-:|-:|\n| North ridge | 12 km | 840 m |\n| Lake loop | 8 km | 310 m |\n\nTake the **north ridge**, and start by',
  )
  for (const id of ['#wide', '#phone']) await page.locator(`${id} .growing`).getByText('start by').waitFor()
  const nodes = cluster.ids.map((id) => {
    const state = id === killed ? 'down' : id === leader ? 'leader' : 'follower'
    return `<p class="${state}"><b>Node ${id}</b> ${state}</p>`
  })
  await page
    .locator('footer')
    .evaluate(
      (footer, html) => (footer.innerHTML = html),
      `${nodes.join('')}The leader was killed, and the chat goes on.`,
    )
  await page.evaluate('for (const chat of [wide, phone]) chat.showNewest()')
  await page.locator('footer').click()
  for (const image of await page.locator('.picture img').all())
    await until('the picture', () =>
      image.evaluate((/** @type {HTMLImageElement} */ node) => node.naturalWidth),
    )
  await page.screenshot({ path })
} finally {
  await Promise.all([browser.close(), ...clients.map((client) => client.close())])
  server.close()
  await cluster.stop()
}
