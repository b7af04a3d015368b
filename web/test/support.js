// Shared setup for the web tests: a private cluster, a real browser, and the recording of page errors.
//
//   const { nodes, browser } = await setUp()                `roost dev` with three nodes; both end with the tests
//   const page = await visit(browser, await nodes.link('console'), { viewport: { width: 360, height: 740 } })
//   await until('the list is there', async () => (await page.getByRole('option').count()) > 3)
//   assert.deepEqual(errorsOf(page), [])
//
// ROOST_BINARY names the server's program, by default this repository's release build.
// `chromium` is found on PATH.

import assert from 'node:assert/strict'
import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
import { after } from 'node:test'
import axe from 'axe-core'
import { chromium } from 'playwright-core'
import { ALL, DEADLINE_MS, DevCluster, nightly, until } from '../../sdk/js/test/cluster.js'

export { ALL, nightly, until }

/** @typedef {import('playwright-core').Page} Page */

/** Starts nodes and a browser for the tests of a file, and ends them after the last one. @param {number} [count] of nodes */
export async function setUp(count = 3) {
  const browser = await chromium.launch(launchOptions())
  after(() => browser.close())
  const nodes = await new Nodes().start(count)
  after(() => nodes.stop())
  return { nodes, browser }
}

/** The launcher's cluster, with the calls that these tests need. */
class Nodes extends DevCluster {
  /**
   * Asks the first node over its HTTP API. All nodes show the effect when it returns.
   * @param {string} method @param {string} path @param {object} [body] @param {string} [token]
   * @returns {Promise<any>}
   */
  ask(method, path, body, token) {
    return until(`${method} ${path} is answered`, async () => {
      const response = await fetch(`http://${this.addresses[0]}${path}`, {
        method,
        headers: { 'Content-Type': 'application/json', ...(token && { Authorization: `Bearer ${token}` }) },
        body: body && JSON.stringify(body),
      })
      const output = await response.json()
      if (response.ok && method !== 'GET' && this.addresses.length > 1) await this.catchUp()
      if (response.ok) return output
      // A node that has just started may return retryable errors.
      if (!output.error?.retry) throw new Error(`${method} ${path}: ${JSON.stringify(output)}`)
    })
  }

  /** A link that signs a browser in once. @param {'chat' | 'console'} [page] */
  async link(page = 'chat') {
    const output = await this.run('open', ...(page === 'console' ? ['--console'] : []))
    const [url] = /https?:\S+/.exec(output) ?? []
    if (!url) throw new Error(`no link: ${output}`)
    return url
  }
}

/** A name of this machine that browsers do not take for a secure context. */
export const PLAIN = 'chat.test'

/** Debian's Chromium, or whichever comes first on PATH. */
export function launchOptions() {
  const candidates = (process.env.PATH ?? '').split(delimiter).map((folder) => join(folder, 'chromium'))
  const executablePath = candidates.find((path) => {
    try {
      accessSync(path, constants.X_OK)
      return true
    } catch {
      return false
    }
  })
  if (!executablePath) throw new Error("there is no `chromium` on PATH: install Debian's package chromium")
  return {
    executablePath,
    args: ['--disable-background-networking', `--host-resolver-rules=MAP ${PLAIN} 127.0.0.1`],
  }
}

/** Browser errors about a node that is down or not ready, which are not the page's fault. */
const NODE_DOWN_ERROR =
  /net::ERR_(CONNECTION_|EMPTY_RESPONSE|SOCKET_NOT_CONNECTED)|^WebSocket connection to .* failed|status of 503 .*\/readyz$/

/** @type {WeakMap<Page, string[]>} */
const errorsByPage = new WeakMap()

/**
 * Opens an address in a browser of its own, in English, which is closed with the page.
 * @param {import('playwright-core').Browser} browser
 * @param {string} url
 * @param {import('playwright-core').BrowserContextOptions} [options] such as `viewport` or `locale`
 * @returns {Promise<Page>}
 */
export async function visit(browser, url, options) {
  const context = await browser.newContext({
    locale: 'en',
    viewport: { width: 1440, height: 900 },
    ...options,
  })
  context.setDefaultTimeout(DEADLINE_MS)
  const page = await context.newPage()
  page.once('close', () => context.close().catch(() => {}))
  /** @type {string[]} */
  const pageErrors = []
  errorsByPage.set(page, pageErrors)
  page.on('pageerror', (error) => pageErrors.push(String(error.stack)))
  page.on('console', (message) => {
    const bad = message.type() === 'error' || message.type() === 'warning'
    const text = `${message.text()} ${message.location().url}`
    if (bad && !NODE_DOWN_ERROR.test(text)) pageErrors.push(text)
  })
  // Some errors, such as a ResizeObserver's, reach only the window.
  await page.addInitScript(
    'addEventListener("error", ({ error, message }) => error || console.error(message))',
  )
  await page.goto(url)
  await page.locator('main > *').first().waitFor({ state: 'attached' })
  return page
}

/**
 * The errors, warnings and CSP violations since the page was opened, except those about a node being down.
 * @param {Page} page
 */
export const errorsOf = (page) => errorsByPage.get(page) ?? []

/** The page's horizontal overflow, in pixels. @param {Page} page */
export const horizontalOverflow = (page) =>
  page.evaluate(() => {
    const { scrollWidth, clientWidth } = document.documentElement
    /** @type {(root: ParentNode) => Element[]} */
    const within = (root) =>
      [...root.querySelectorAll('*')].flatMap((node) => [
        node,
        ...(node.shadowRoot ? within(node.shadowRoot) : []),
      ])
    // The console's links scroll within their row.
    const placed = within(document.body).filter((node) => !node.matches('.frame nav a'))
    const edges = placed.map((node) => node.getBoundingClientRect().right)
    return Math.max(0, scrollWidth - clientWidth, ...edges.map((edge) => Math.ceil(edge) - innerWidth))
  })

/**
 * Checks the page with axe-core and for overflow, at a phone's and a desktop's size, one light and one dark.
 * ROOST_TEST_ALL checks all four, and ROOST_SCREENSHOTS names a folder that gets a picture of each.
 * @param {Page} page @param {string} name
 */
export async function audit(page, name) {
  if (!(await page.evaluate('"axe" in window'))) await page.evaluate(axe.source)
  for (const width of [360, 1440])
    for (const colorScheme of /** @type {const} */ (['dark', 'light'])) {
      if (!ALL && (width === 360) !== (colorScheme === 'dark')) continue
      const view = `${name}-${width}-${colorScheme}`
      await page.setViewportSize({ width, height: width === 360 ? 740 : 900 })
      await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' })
      /** @type {import('axe-core').Result[]} */
      const found = await page.evaluate('axe.run({ preload: false }).then(({ violations }) => violations)')
      const folder = process.env.ROOST_SCREENSHOTS
      if (folder) await page.screenshot({ path: join(folder, `${view}.png`) })
      const texts = found.flatMap(({ id, nodes }) =>
        nodes.map((it) => `${id}: ${it.html} ${it.failureSummary}`),
      )
      assert.deepEqual(texts, [], view)
      assert.equal(await horizontalOverflow(page), 0, view)
    }
}

/** Chooses from a message's menu: a narrow pane has no room for the action bar. @param {import('playwright-core').Locator} message @param {string} action a part's name, or a reaction */
export async function choose(message, action) {
  await message.focus()
  await message.locator('[part~=more]').press('Enter')
  await message.page().locator(`dialog :is([part~="${action}"], [aria-label*="${action}"])`).click()
}
