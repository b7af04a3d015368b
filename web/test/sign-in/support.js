// What the tests of sign-in share: a cluster, and what a person does on the chat page.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, afterEach } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { chromium } from 'playwright-core'
import { Cluster } from '../../../sdk/js/test/cluster.js'
import { errorsOf, launchOptions, until } from '../support.js'

/** @typedef {import('playwright-core').Page} Page */

const BINARY =
  process.env.ROOST_BINARY ?? fileURLToPath(new URL('../../../target/release/roost', import.meta.url))

/** Starts nodes and a browser. Each test's pages are closed after it, and must have had no errors. @param {number} size @param {string[]} [flags] */
export async function setUpTeam(size, flags) {
  const browser = await chromium.launch(launchOptions())
  after(() => browser.close())
  const cluster = await Cluster.start(size, flags)
  after(() => cluster.stop())
  await cluster.upgraded()
  afterEach(async () => {
    const errors = browser.contexts().flatMap((context) => context.pages().flatMap(errorsOf))
    for (const context of browser.contexts()) await context.close()
    // The browser logs each refused request and worker. Its words for a worker depend on how the connection ended.
    assert.deepEqual(
      errors.filter(
        (text) =>
          !/^Failed to load resource|^Service Worker registration blocked|^An .+ error occurred when fetching the script/.test(
            text,
          ),
      ),
      [],
    )
  })
  return {
    browser,
    cluster,
    origin: `http://${cluster.addresses[0]}`,
    /** Runs a command against the first node. @param {string[]} command */
    roost: (...command) =>
      promisify(execFile)(BINARY, [...command, '--keys', cluster.keys, '--addr', cluster.addresses[0]]),
    /** @param {string} user @param {string} [name] @returns {Promise<string>} the link */
    async invite(user, name) {
      const request = { people: [{ user, name }], existing: true }
      return (await cluster.call('POST', '/v1/sign-in/invitations', request)).invitations[0].url
    },
    /** @param {number} id of a node */
    logOf: (id) => readFileSync(join(cluster.folder, `${id}.log`), 'utf8'),
  }
}

/** @param {Page | import('playwright-core').Locator} within @param {string} name */
export const press = (within, name) => within.getByRole('button', { name, exact: true }).click()

/** @param {Page} page @param {string} name */
export const heading = (page, name) => page.getByRole('heading', { name, exact: true }).waitFor()

/** Waits until the page shows this person's chat, and is connected. @param {Page} page @param {string} name */
export async function signedInAs(page, name) {
  await page.locator('.me', { hasText: name }).waitFor()
  await connection(page, 'online')
}

/** @param {Page} page @param {'online' | 'connecting'} state */
export const connection = (page, state) =>
  until(`the chat is ${state}`, async () => {
    return (await page.evaluate('document.querySelector("roost-chat")?.client.status.value.state')) === state
  })

/** @param {Page} page @param {string} name */
export async function accept(page, name) {
  await press(page, 'Accept the invitation')
  await signedInAs(page, name)
  return page
}

/** @param {Page} page @param {string} text to find the person by @param {string} name */
export async function startChat(page, text, name) {
  await press(page, 'New chat')
  await page.getByLabel('Find people by name').fill(text)
  await page.locator('dialog[open]').getByRole('button', { name }).click()
}

/** @param {Page} page @param {string} title */
export const openChat = (page, title) => page.getByRole('option', { name: title }).click()

/** @param {Page} page @param {string} text */
export async function write(page, text) {
  await page.locator('textarea').fill(text)
  await page.locator('textarea').press('Enter')
  await sees(page, text)
}

/** @param {Page} page @param {string} text */
export const sees = (page, text) => page.getByRole('feed').getByText(text).waitFor()

/** @param {Page} page */
export async function signOut(page) {
  await page.locator('.me').click()
  await press(page, 'Sign out')
  await press(page.getByRole('dialog', { name: 'Sign out?' }), 'Sign out')
  await heading(page, 'Welcome to Roost')
}

/** What the page has in `localStorage`. @param {Page} page @returns {Promise<any>} */
export const storedIn = (page) => page.evaluate('JSON.parse(localStorage["roost-team-1"])')

/** The browser's device ID. @param {Page} page @returns {Promise<string>} */
export const deviceIn = (page) => page.evaluate('JSON.parse(localStorage["roost-browser-1"]).device')

/** The names of the service worker's complete copies of the page. @param {Page} page @returns {Promise<string[]>} */
export const copiesIn = (page) =>
  page.evaluate(async () => {
    const names = await caches.keys()
    const pages = await Promise.all(
      names.map((cacheName) => caches.match(location.pathname, { cacheName, ignoreVary: true })),
    )
    return names.filter((_, at) => pages[at])
  })
