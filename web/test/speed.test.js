// Measures the pages' first paint and the scrolling of long lists, in real Chromium.
//
// Times are printed, never asserted. The test checks their causes: a page has two files, and long lists render only
// the rows near the viewport and leave no gap. With ROOST_TEST_ALL=1, ROOST_LONG=1 runs the benchmark that
// docs/internals/feature-costs.md quotes, which uses a very large account and takes some minutes.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { before, test } from 'node:test'
import { ALL, errorsOf, nightly, PLAIN, setUp, until, visit } from './support.js'

/** @typedef {import('playwright-core').Locator} Locator */

const [MESSAGES, CONVERSATIONS] = process.env.ROOST_LONG ? [100_000, 2_000] : ALL ? [2_000, 500] : [600, 250]
/** How often each page is loaded, for the median of its first paint. */
const VISITS = ALL ? 3 : 1
/** Most rows that a list may have in the document, however long it is. */
const MAX_ROWS = 200
/** Concurrent requests while creating the test data. */
const PARALLEL = 64

const { nodes, browser } = await setUp(1)
/** @type {import('../shared/session.js').ChatSession} */
let session
/** The conversation between the session's two users. */
let conversation = ''
before(async () => {
  const secret = new URL(await nodes.link()).hash.slice('#k='.length)
  session = await nodes.ask('POST', '/v1/session', { secret })
  conversation = await fill(session.people.map(({ user }) => user))
})

test('a page has one script and one style sheet, and asks for them only once', async () => {
  for (const path of ['/', '/chat', '/console', '/api']) {
    const paints = []
    for (let visits = 0; visits < VISITS; visits++) {
      // As on plain HTTP, only the browser's cache helps.
      const page = await visit(browser, `http://${nodes.addresses[0].replace('127.0.0.1', PLAIN)}${path}`)
      const paint = await page.evaluate(async () => {
        /** @type {PerformanceEntryList} */
        const [first] = await new Promise((resolve) => {
          const observer = new PerformanceObserver((list) => resolve(list.getEntries()))
          observer.observe({ type: 'paint', buffered: true })
        })
        return first.startTime
      })
      await page.reload()
      const transferred = await page.evaluate(() =>
        /** @type {PerformanceResourceTiming[]} */ (performance.getEntriesByType('resource'))
          .filter(({ name }) => /\.(js|css)$/.test(name))
          .map(({ transferSize }) => transferSize),
      )
      assert.deepEqual(transferred, [0, 0], path)
      paints.push(paint)
      await page.close()
    }
    console.log(`first paint of ${path}: ${Math.round(percentile(paints, 0.5))} ms`)
  }
})

test('a long conversation and a long list scroll with few rows and no gap in the chat page', async () => {
  // Inject the session, since signing in through the page would start the scripted conversation.
  const page = await visit(browser, `http://${nodes.addresses[0]}/api`)
  await page.evaluate((json) => sessionStorage.setItem('roost-chat', json), JSON.stringify(session))
  await page.goto(`http://${nodes.addresses[0]}/`)

  const side = page.locator('section[aria-label="Ada"]')
  const list = side.getByRole('listbox')
  const log = side.getByRole('feed')
  const size = (/** @type {Locator} */ of) =>
    of.first().evaluate((row) => Number(/** @type {HTMLElement} */ (row).ariaSetSize))
  await until('all is listed', async () => (await size(list.getByRole('option'))) > CONVERSATIONS)
  await log.getByRole('article').first().waitFor()

  checkScrolling(`${CONVERSATIONS} conversations`, await scroll(list, 300, 60))
  checkScrolling('while older messages come', await scroll(log, -300, 60))
  /** @type {number[]} */
  const times = []
  const allLoaded = async () => {
    // Scroll past the oldest loaded message, so that older ones load.
    times.push(...(await scroll(log, -1e9, 20)).times)
    return (await size(log.getByRole('article'))) === MESSAGES
  }
  await until('all messages are there', allLoaded, 60_000 + MESSAGES * 10)
  checkScrolling('up to the oldest', { times, blank: 0, rows: await log.getByRole('article').count() })
  checkScrolling(`${MESSAGES} messages`, await scroll(log, 300, 60))
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

nightly('they do in the console', async () => {
  const page = await visit(browser, await nodes.link('console'))
  const lists = {
    [`users/${session.people[0].user}`]: 'Conversations',
    [`conversations/${conversation}`]: 'Messages',
  }
  for (const [hash, name] of Object.entries(lists)) {
    await page.evaluate((hash) => location.assign(hash), `#/${hash}`)
    const list = page.getByRole('listbox', { name })
    await list.getByRole('option').first().waitFor()
    checkScrolling(`${name} in the console`, await scroll(list, 300, 60))
  }
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

/**
 * Fills many groups of the first user, and the two users' own conversation, whose ID it returns.
 * @param {string[]} people
 */
async function fill([ada, bo]) {
  const token = await nodes.run('token', 'shop', '--backend')
  /** @param {number} count @param {(number: number) => Promise<unknown>} make */
  const each = async (count, make) => {
    let next = 0
    const work = async () => {
      while (next < count) await make(next++)
    }
    await Promise.all(Array.from({ length: PARALLEL }, work))
  }
  const begin = (/** @type {object} */ params) =>
    nodes.ask('POST', '/v1/conversations', { owner: ada, client_id: randomUUID(), ...params }, token)
  const send = (
    /** @type {string} */ conversation,
    /** @type {string} */ sender,
    /** @type {number} */ n,
  ) => {
    const body = `${n} ${'and so on '.repeat((n * 7) % 23)}`
    return nodes.ask(
      'POST',
      `/v1/conversations/${conversation}/messages`,
      { sender, client_id: randomUUID(), body },
      token,
    )
  }
  await each(CONVERSATIONS, async (n) => {
    const { conversation } = await begin({ kind: 'group', name: `Group ${n}`, members: [] })
    await send(conversation, ada, n)
  })
  const { conversation } = await begin({ kind: 'direct', members: [bo] })
  await each(MESSAGES, (n) => send(conversation, n % 3 ? ada : bo, n))
  // Otherwise it would open at the first unread message.
  await nodes.ask('POST', `/v1/users/${ada}/requests`, { read: { conversation, seq: MESSAGES } }, token)
  return conversation
}

/**
 * Scrolls by so many pixels a frame.
 * @param {Locator} element @param {number} step @param {number} frames
 * @returns {Promise<{ times: number[], blank: number, rows: number }>} how long each took, how many had no row in the
 *   middle, and the most rows that one had
 */
const scroll = (element, step, frames) =>
  element.evaluate(
    (node, { step, frames }) =>
      new Promise((resolve) => {
        /** @type {number[]} */
        const times = []
        const { left, top, width, height } = node.getBoundingClientRect()
        let [last, blank, rows] = [0, 0, 0]
        const next = (/** @type {number} */ now) => {
          if (last) times.push(now - last)
          last = now
          const middle = /** @type {Document} */ (node.getRootNode()).elementFromPoint(
            left + width / 2,
            top + height / 2,
          )
          if (!middle?.closest('[role=option], article')) blank += 1
          rows = Math.max(rows, node.querySelectorAll('[role=option], article').length)
          if (times.length === frames) return resolve({ times, blank, rows })
          node.scrollTop += step
          requestAnimationFrame(next)
        }
        requestAnimationFrame(next)
      }),
    { step, frames },
  )

/** A quantile of the times. @param {number[]} times @param {number} most */
const percentile = (times, most) => times.toSorted((a, b) => a - b)[Math.ceil(most * times.length) - 1]

/** @param {string} what @param {Awaited<ReturnType<typeof scroll>>} seen */
function checkScrolling(what, { times, blank, rows }) {
  const [median, late, worst] = [0.5, 0.99, 1].map((most) => percentile(times, most))
  const said = `${what}: frames of ${median.toFixed(1)} ms, p99 ${late.toFixed(1)}, at most ${worst.toFixed(1)}; ${blank} blank, ${rows} rows`
  console.log(said)
  assert.ok(rows <= MAX_ROWS && !blank, said)
}
