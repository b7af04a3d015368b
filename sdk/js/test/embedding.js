// A third-party host page for the element tests, with another origin, a strict Content-Security-Policy and a
// conflicting style sheet. ROOST_SCREENSHOTS names a folder for screenshots.

import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { after, afterEach } from 'node:test'
import { fileURLToPath } from 'node:url'
import axe from 'axe-core'
import { build } from 'esbuild'
import { Roost } from '../src/index.js'
import { isComplaint, launch } from './browser.js'
import { Cluster, DEADLINE_MS, freePort, until } from './cluster.js'

/** @typedef {import('playwright-core').Locator} Locator */

const PAGE_PORT = freePort()
export const ORIGIN = `http://127.0.0.1:${PAGE_PORT}`
export const cluster = await Cluster.start(1, ['--allowed-origins', ORIGIN])
await cluster.call('PUT', '/v1/policies', { presence: 'anyone' })
export const [NODE] = cluster.addresses
const POLICY = `default-src 'none'; script-src 'self' http://${NODE}; style-src 'self'; img-src 'self' http://${NODE};
  media-src blob: http://${NODE}; connect-src 'self' http://${NODE} ws://${NODE}; require-trusted-types-for 'script'; trusted-types 'none'`

const { outputFiles } = await build({
  stdin: {
    contents: "import 'roost-im/elements'; import { Roost } from 'roost-im'; window.Roost = Roost",
    resolveDir: fileURLToPath(new URL('..', import.meta.url)),
  },
  bundle: true,
  format: 'esm',
  write: false,
})
/** @type {Record<string, string>} */
export const files = {
  '/bundle.js': outputFiles[0].text,
  '/favicon.ico': '',
  '/page.css': `
    html { font-size: 62.5% }
    main * { color: red; font: italic 30px/3 serif; letter-spacing: 5px; text-align: right; border: 0; --ink: red }
    button, textarea, p, h2 { display: none }
    .pair { display: flex; gap: 12px }
    .themed { --roost-accent: rgb(0, 110, 80); --roost-background: rgb(255, 250, 240); --roost-font-size: 18px }
    .themed::part(bubble other) { border-radius: 3px }`,
}
const server = createServer(({ url = '' }, response) => {
  response.statusCode = url in files ? 200 : 404
  response.setHeader(
    'Content-Type',
    { js: 'text/javascript', css: 'text/css' }[url.split('.')[1]] ?? 'text/html',
  )
  response.setHeader('Content-Security-Policy', POLICY.replace('\n', ''))
  response.end(files[url])
}).listen(PAGE_PORT, '127.0.0.1')
const browser = await launch()
export const page = await browser.newPage({ viewport: { width: 900, height: 640 }, locale: 'en' })
export const bob = new Roost({ nodes: cluster.addresses, token: cluster.token('bob') })
await bob.setProfile({ name: 'Bob' })
after(async () => {
  await Promise.all([browser.close(), bob.close()])
  server.close()
  await cluster.stop()
})

/** Page errors and CSP violations. @type {string[]} */
export const pageErrors = []
/** The page's open connections. */
export const sockets = new Set()
page.on('websocket', (socket) => sockets.add(socket.on('close', () => sockets.delete(socket))))
await watch(page)
afterEach(() => assert.deepEqual(pageErrors.splice(0), []))

/** @param {import('playwright-core').Page} page */
export async function watch(page) {
  // Some errors, such as a ResizeObserver's, reach only the window.
  await page.addInitScript(
    'addEventListener("error", ({ error, message }) => error || console.error(message))',
  )
  page.setDefaultTimeout(DEADLINE_MS)
  page.on('pageerror', (error) => pageErrors.push(String(error.stack)))
  page.on('console', (message) => isComplaint(message) && pageErrors.push(message.text()))
  return page
}

/** A page in a browser of its own. @param {import('playwright-core').BrowserContextOptions} options */
export const newPage = async (options) => watch(await browser.newPage({ locale: 'en', ...options }))

/** Several tabs of a browser of its own. @param {number} length */
export async function newTabs(length) {
  const context = await browser.newContext({ locale: 'en' })
  return Promise.all(Array.from({ length }, async () => watch(await context.newPage())))
}

/** Opens a page with this body. @param {string} body @param {string} [script] */
export async function open(body, script = '/bundle.js') {
  files['/'] =
    `<!doctype html><html lang="en"><meta charset="utf-8"><title>Shop</title><link rel="stylesheet" href="/page.css">
    <script type="module" src="${script}"></script><header><h1>Shop</h1></header><main>${body}</main>`
  await page.goto('about:blank')
  sockets.clear()
  await page.goto(ORIGIN)
  await page.evaluate('window.chat = document.querySelector("roost-chat")')
}

/** The attributes that sign a user in. @param {string} user */
export const as = (user) => `nodes="${NODE}" token="${cluster.token(user)}"`
export const field = page.getByRole('textbox', { name: /^Message to|身份发给/ })
export const message = (/** @type {RegExp} */ name) => page.getByRole('article', { name })
export const option = (/** @type {RegExp} */ name) => page.getByRole('option', { name })
export const hasFocus = (/** @type {Locator} */ target) => target.and(page.locator(':focus')).waitFor()
/** The bodies that Bob has of a conversation. @param {string} to */
export const stored = (to) => bob.history({ to }).value.map(({ body }) => body)
/** A computed style. A row's parts are replaced when it is drawn again, and then have none. @param {Locator} target @param {string} name */
export const style = (target, name) =>
  until(name, () => target.evaluate((node, name) => getComputedStyle(node).getPropertyValue(name), name))

/** Whether a message is wholly inside its log. @param {Locator} target */
export async function isInView(target) {
  const [row, log] = await Promise.all([target.boundingBox(), page.getByRole('feed').boundingBox()])
  // Scroll positions are whole pixels.
  return Boolean(row && log && row.y >= log.y - 1 && row.y + row.height <= log.y + log.height + 1)
}

const cdp = await page.context().newCDPSession(page)
/** Simulates an IME. */
export const inputMethod = {
  /** @param {string} text */
  compose: (text) =>
    cdp.send('Input.imeSetComposition', { text, selectionStart: text.length, selectionEnd: text.length }),
  /** @param {string} key @param {number} windowsVirtualKeyCode */
  press: (key, windowsVirtualKeyCode) =>
    cdp.send('Input.dispatchKeyEvent', { type: 'rawKeyDown', key, windowsVirtualKeyCode }),
  /** @param {string} text */
  commit: (text) => cdp.send('Input.insertText', { text }),
}

/** Presses a key until something has the focus. @param {string} key @param {Locator} target */
export async function reach(key, target) {
  for (let presses = 0; !(await target.evaluate((node) => node.matches(':focus'))); presses++) {
    assert.ok(presses < 30, `${key} does not lead to ${target}`)
    await page.keyboard.press(key)
  }
}

/** Checks the page with axe-core. @param {string} name of its picture */
export async function audit(name, target = page) {
  if (process.env.ROOST_SCREENSHOTS)
    await target.screenshot({
      path: join(process.env.ROOST_SCREENSHOTS, `elements-${name}.png`),
      caret: 'initial',
    })
  if (!(await target.evaluate('"axe" in window'))) await target.evaluate(axe.source)
  /** @type {import('axe-core').Result[]} */
  const violations = await target.evaluate('axe.run({ preload: false }).then(({ violations }) => violations)')
  assert.deepEqual(
    violations.flatMap(({ id, nodes }) =>
      nodes.map(({ html, failureSummary }) => `${name}: ${id}: ${html} ${failureSummary}`),
    ),
    [],
  )
}
