// The support desk of examples/, installed outside the repository from the SDKs' packages, and used in Chromium.
// Needs ROOST_BINARY, the tools that `npm ci` installs in sdk/js, and PyPI.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { launch } from '../../sdk/js/test/browser.js'
import { Cluster, DEADLINE_MS, freePort, kill, until } from '../../sdk/js/test/cluster.js'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const DESK_PORT = freePort()
const DESK = `http://127.0.0.1:${DESK_PORT}`
const PACKED = 'Assistant: Order 17 is being packed. You will get a message here when it ships.'

test('a customer, the bot and an agent talk about an order', { timeout: 10 * DEADLINE_MS }, async (test) => {
  const cluster = await Cluster.start(1, ['--allowed-origins', DESK])
  /** @type {import('node:child_process').ChildProcess[]} */
  const programs = []
  test.after(async () => {
    for (const program of programs) await kill(program)
    await cluster.stop()
  })
  const cwd = join(cluster.folder, 'desk')
  const filter = (/** @type {string} */ path) =>
    !['node_modules', 'venv', 'roost-data'].includes(basename(path))
  cpSync(join(ROOT, 'examples/support-desk'), cwd, { recursive: true, filter })
  const setup = spawn('./setup', [ROOT], { cwd, stdio: ['ignore', 'ignore', 'inherit'] })
  const [browser, [code]] = await Promise.all([launch(), once(setup, 'exit')])
  test.after(() => browser.close())
  assert.equal(code, 0)
  const installed = readdirSync(cwd)

  const env = {
    ...process.env,
    ROOST_NODES: cluster.addresses.join(),
    ROOST_BACKEND_TOKEN: cluster.token('desk', '1h', '--backend'),
    PORT: String(DESK_PORT),
  }
  /** @param {string} command @param {string} file */
  function start(command, file) {
    const program = spawn(command, [file], { cwd, env, stdio: ['ignore', 'ignore', 'inherit'] })
    programs.push(program)
    return program
  }
  const serves = () => until('the desk serves', () => fetch(DESK).catch(() => undefined))
  start('venv/bin/python', 'bot.py')
  const server = start(process.execPath, 'server.js')
  await serves()

  /** @type {Error[]} */
  const errors = []
  /** Signs in, in a browser that has nothing stored. @param {string} name @param {string} [order] none for an agent */
  async function visit(name, order) {
    const page = await browser.newPage()
    page.setDefaultTimeout(DEADLINE_MS)
    page.on('pageerror', (error) => errors.push(error))
    await page.goto(DESK)
    await page.getByLabel('Your name').fill(name)
    await page.getByLabel('Order number').fill(order ?? '')
    await page.getByRole('button', { name: order ? 'Ask about my order' : 'Work as an agent' }).click()
    return page
  }
  /** @typedef {Awaited<ReturnType<typeof visit>>} Page */
  /** @param {Page} page @param {string} text */
  async function say(page, text) {
    await page.getByRole('textbox', { name: /^Message to/ }).fill(text)
    await page.keyboard.press('Enter')
  }
  /** Waits until the chat has exactly these complete messages. @param {Page} page @param {string[]} lines */
  async function shows(page, lines) {
    const read = () =>
      page
        .locator('article:not([aria-busy]) .bubble:not(.custom)')
        .evaluateAll((all) =>
          all.map(
            (bubble) =>
              `${bubble.firstChild?.textContent?.trim()}: ${bubble.querySelector('.text')?.textContent}`,
          ),
        )
    await until('the messages', async () => (await read()).join() === lines.join()).catch(() => {})
    assert.deepEqual(await read(), lines)
  }

  const ann = await visit('Ann', '17')
  await ann.getByRole('heading', { name: 'Order 17' }).waitFor()
  const scripts = 'performance.getEntriesByType("resource").filter(({ name }) => name.endsWith(".js")).length'
  assert.ok(Number(await ann.evaluate(scripts)) <= 3)
  await ann.getByRole('button', { name: 'Details' }).click()
  await ann.getByRole('switch', { name: 'Mute notifications' }).waitFor()
  assert.equal(await ann.getByRole('button', { name: 'Leave group' }).count(), 0)
  await ann.keyboard.press('Escape')
  const partial = await ann.evaluateHandle(() => {
    /** @type {Set<string>} */
    const texts = new Set()
    const chat = /** @type {ShadowRoot} */ (document.querySelector('roost-chat')?.shadowRoot)
    const record = () => texts.add(chat.querySelector('[aria-busy=true] .text')?.textContent ?? '')
    new MutationObserver(record).observe(chat, { childList: true, characterData: true, subtree: true })
    return texts
  })
  await say(ann, 'Where is <b>it</b>?')
  const lines = ['Ann: Where is <b>it</b>?', PACKED]
  await shows(ann, lines)
  const steps = (await partial.evaluate((texts) => [...texts])).filter((text) => text.includes('Order'))
  assert.ok(steps.length > 1, `the answer grew: ${steps}`)

  await ann.locator('.order').getByText('Being packed').waitFor()
  await ann.getByRole('button', { name: 'Track this order' }).click()
  lines.push('Ann: Where is order 17?', PACKED)
  await shows(ann, lines)
  await say(ann, 'I paid with 4111 1111 1111 1111')
  await ann.getByRole('alert').getByText('do not send card numbers').waitFor()

  // A restart loses nothing, since the server keeps nothing.
  await kill(server)
  start(process.execPath, 'server.js')
  await serves()
  const post = async (/** @type {string} */ call) =>
    (await fetch(`${DESK}/api/${call}`, { method: 'POST' })).status
  for (const call of ['session', 'chat']) assert.equal(await post(`${call}?name=Bob&order=18`), 200)
  for (const call of ['chat', 'inbox', 'ship']) assert.equal(await post(`${call}?name=Bob&order=17`), 403)

  const agent = await visit('Kim')
  await agent.getByRole('link', { name: 'Order 18: Bob (open)' }).waitFor()
  await agent.getByRole('link', { name: 'Order 17: Ann (open)' }).click()
  await shows(agent, lines)
  await say(agent, 'It leaves today.')
  lines.push('Kim: It leaves today.')
  await shows(ann, lines)
  await agent.getByRole('button', { name: 'Mark as shipped' }).click()
  lines.push('The Shop: Order 17 has shipped.')
  await shows(ann, lines)
  await ann.locator('.order').getByText('Shipped').waitFor()
  await agent.getByRole('link', { name: 'Order 17: Ann (shipped)' }).waitFor()

  await cluster.act('agent-kim', 'set_profile', { name: 'Kim Lee' })
  await shows(
    ann,
    lines.map((line) => line.replace('Kim:', 'Kim Lee:')),
  )
  await ann.goto(ann.url().replace('127.0.0.1', 'localhost'))
  await ann.getByText(/localhost.*--allowed-origins/).waitFor()
  assert.deepEqual(errors, [])
  assert.deepEqual(readdirSync(cwd), installed)
})
