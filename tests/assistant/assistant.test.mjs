// The assistant of examples/, started with the commands of docs/assistant.md, and used in Chromium.
// Needs ROOST_BINARY, the tools that `npm ci` installs in sdk/js, and PyPI.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, readFileSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { launch } from '../../sdk/js/test/browser.js'
import { Cluster, DEADLINE_MS, freePort, kill, until } from '../../sdk/js/test/cluster.js'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PORT = freePort()
const SITE = `http://127.0.0.1:${PORT}`

test('a user asks, regenerates, stops and signs out', { timeout: 10 * DEADLINE_MS }, async (test) => {
  const cluster = await Cluster.start(1, ['--allowed-origins', SITE])
  /** @type {import('node:child_process').ChildProcess[]} */
  const programs = []
  test.after(async () => {
    for (const program of programs) await kill(program)
    await cluster.stop()
  })
  const cwd = join(cluster.folder, 'examples/assistant')
  const filter = (/** @type {string} */ path) => !['venv', 'roost-data'].includes(basename(path))
  cpSync(join(ROOT, 'examples/assistant'), cwd, { recursive: true, filter })
  symlinkSync(join(ROOT, 'sdk'), join(cluster.folder, 'sdk'))
  const guide = readFileSync(join(ROOT, 'docs/assistant.md'), 'utf8')
  const [venv, install, , ...commands] = guide.split('```sh\n')[2].split('\n```')[0].split('\n')
  const setup = spawn('sh', ['-c', `${venv} && ${install}`], { cwd, stdio: ['ignore', 'ignore', 'inherit'] })
  const [browser, [code]] = await Promise.all([launch(), once(setup, 'exit')])
  test.after(() => browser.close())
  assert.equal(code, 0)

  await cluster.upgraded()
  const env = {
    ...process.env,
    ROOST_NODES: cluster.addresses.join(),
    ROOST_BACKEND_TOKEN: cluster.token('helpdesk', '1h', '--backend'),
    PORT: String(PORT),
  }
  let log = ''
  for (const [python, file] of commands.map((command) => command.split(' '))) {
    const program = spawn(python, [file], { cwd, env, stdio: ['ignore', 'ignore', 'pipe'] })
    if (file === 'assistant.py') program.stderr.on('data', (text) => (log += text))
    else program.stderr.resume()
    programs.push(program)
  }
  await until('the site serves', () => fetch(SITE).catch(() => undefined))

  const page = await browser.newPage()
  page.setDefaultTimeout(DEADLINE_MS)
  /** @type {Error[]} */
  const errors = []
  page.on('pageerror', (error) => errors.push(error))
  await page.goto(SITE)
  await page.getByLabel('Your name').fill('Ann')
  await page.getByRole('button', { name: 'Sign in' }).click()
  const say = async (/** @type {string} */ text) => {
    await page.getByRole('textbox', { name: /^Message to/ }).fill(text)
    await page.keyboard.press('Enter')
  }
  const complete = page.locator('article:not([aria-busy])')

  await say('How much air do my tyres need?')
  await complete.getByText('It depends on the tyre:').waitFor()
  await complete.getByRole('cell', { name: '6 bar' }).waitFor()
  await complete.locator('a[href="https://example.org/tyres"]').waitFor({ state: 'attached' })

  await page.getByRole('button', { name: 'Regenerate' }).click()
  await complete.getByText('Here are the usual values:').waitFor()
  assert.equal(await page.locator('article').count(), 2)

  await say('Think hard about it')
  await page.locator('article[aria-busy]').getByText('Thinking').waitFor()
  await page.getByRole('button', { name: /^Stop/ }).click()
  // The bot answers in order, so this answer shows that the slow one was cancelled.
  await say('Just tell me')
  await complete.getByText('It depends on the tyre:').waitFor()

  await page.getByRole('button', { name: 'Sign out' }).click()
  await page.getByLabel('Your name').waitFor()
  assert.deepEqual((await cluster.call('GET', '/v1/users/user-ann/devices')).devices, [])
  assert.deepEqual([errors, log], [[], ''])
})
