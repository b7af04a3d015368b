// Tests which of a user's data the browser keeps when another user signs in to the site.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from './cluster.js'
import { bob, cluster, files, NODE, newPage, newTabs, ORIGIN, pageErrors } from './embedding.js'
import { Visitor } from './visitor.js'

/** @typedef {import('playwright-core').Page} Page */

files['/empty'] = '<script type="module" src="/bundle.js"></script>'

/** Has an element show a user by `token`, until a node has accepted it. @param {Page} page @param {string} id @param {string} user */
async function show(page, id, user) {
  await page.evaluate(`{
    const chat = window.${id} ?? Object.assign(document.createElement('roost-chat'), { id: '${id}' })
    Object.assign(chat, { nodes: '${NODE}', token: '${cluster.token(user)}' })
    document.body.append(chat)
  }`)
  await until(user, () => page.evaluate(isOnline(id, user)))
}

/** @param {string} id @param {string} user */
const isOnline = (id, user) =>
  `${id}.client?.user === '${user}' && ${id}.client.status.value.state === 'online'`

/** The users who have a store. @param {Page} page */
const storedUsers = (page) =>
  page.evaluate('indexedDB.databases().then((all) => all.map(({ name }) => name.slice(7)).sort().join())')

/** All records of a user's store, as text. @param {Page} page @param {string} user */
const recordsOf = (page, user) =>
  page.evaluate(async (name) => {
    /** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
    const done = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)))
    const db = await done(indexedDB.open(name))
    const all = [...db.objectStoreNames].map((one) => done(db.transaction(one).objectStore(one).getAll()))
    db.close()
    return JSON.stringify(await Promise.all(all))
  }, `roost//${user}`)

test("the next user finds nothing of the last, on the screen or in the browser's storage", async () => {
  const ann = await Visitor.create('desktop')
  await ann.receives('secret results')
  await ann.open()
  await ann.field.fill('secret draft')
  await ann.choose('Who has read it', 'secret')
  files['/token'] = cluster.token('next')
  await ann.page.evaluate('document.dispatchEvent(new Event("visibilitychange"))')
  await ann.sees('you are not a member')
  assert.deepEqual(
    await ann.page.evaluate('[chat.client.user, /secret|Cy Young/.test(chat.shadowRoot.innerHTML)]'),
    ['next', false],
  )
  assert.equal(await ann.field.inputValue(), '')
  await ann.waitUntil(
    `indexedDB.databases().then((all) => !all.some(({ name }) => name.endsWith('/${ann.user}')))`,
  )
})

test('a change of user between two page views deletes history and drafts', async () => {
  const ann = await Visitor.create('desktop')
  await ann.open()
  await ann.field.fill('secret draft')
  const name = `roost//${ann.user}`
  await ann.waitUntil(`'${name}' in localStorage`)
  await ann.page.goto(`${ORIGIN}/full.css`)
  await ann.waitUntil('navigator.locks.query().then(({ held }) => !held.length)')
  const next = await Visitor.create('desktop')
  await next.open()
  await next.waitUntil(`!('${name}' in localStorage)`)
  await next.waitUntil(`indexedDB.databases().then((all) => !all.some(({ name }) => name === '${name}'))`)
  await next.page.evaluate('chat.client.logout()')
  await next.waitUntil(`!('roost//${next.user}' in localStorage)`)
})

for (const hasLocks of [true, false])
  test(`another user's \`token\` deletes the last one's data once no element shows it; Web Locks: ${hasLocks}`, async () => {
    const users = ['first', 'second', 'third'].map((name) => `${name}-${hasLocks}`)
    const page = await newPage({})
    if (!hasLocks) await page.addInitScript('delete Navigator.prototype.locks')
    await page.goto(`${ORIGIN}/empty`)
    await show(page, 'left', users[0])
    await show(page, 'right', users[1])
    await until('they are noted together', () => page.evaluate(`localStorage['roost//${users[1]}']`))
    await page.evaluate('left.client.setDraft("key", "kept")')
    await show(page, 'right', users[2])
    await until(
      'only the replaced one goes',
      async () => (await storedUsers(page)) === `${users[0]},${users[2]}`,
    )
    // After a reload, the page's second user connects late. A stray store's removal shows that the cleanup has run.
    await until('they are noted together', () => page.evaluate(`localStorage['roost//${users[2]}']`))
    await page.reload()
    await page.evaluate('localStorage["roost//stray"] = ""')
    await show(page, 'right', users[2])
    await until('the stray one goes', () => page.evaluate('!("roost//stray" in localStorage)'))
    await show(page, 'left', users[0])
    assert.equal(await page.evaluate('left.client.draft("key")'), 'kept')
    await page.close()
  })

test('a change of user keeps only the messages that have no other copy, for their own user', async () => {
  const ann = await Visitor.create('desktop')
  const { page, user } = ann
  const { conversation } = await cluster.act('bob', 'create_conversation', {
    kind: 'group',
    members: [user],
    retention: 'until_delivered',
  })
  await ann.receives('secret results')
  await ann.open()
  await bob.send({ conversation, body: 'only here' })
  const hasCopy = `chat.client.history('${conversation}').value[0]?.body === 'only here'`
  await ann.waitUntil(hasCopy)
  await page.evaluate(`{
    const { send } = WebSocket.prototype
    WebSocket.prototype.send = function (frame) { frame.includes('unsent words') || send.call(this, frame) }
  }; window.first = chat.client; 0`)
  await ann.write('unsent words')
  await ann.message(/unsent words.*sending/).waitFor()
  await ann.field.fill('secret draft')
  files['/token'] = cluster.token('next')
  await page.evaluate('document.dispatchEvent(new Event("visibilitychange"))')
  await ann.sees('you are not a member')
  assert.doesNotMatch(await page.evaluate('chat.shadowRoot.innerHTML'), /secret|unsent/)
  await ann.waitUntil('first.status.value.error?.code === "logged_out"')
  const stored = () => recordsOf(page, user)
  await until('history and draft are deleted', async () => !(await stored()).includes('secret'))
  assert.match(await stored(), /only here.*unsent words/)
  await ann.open()
  assert.equal((await ann.delivered(({ body }) => body === 'unsent words')).sender, user)
  await ann.sees('secret results')
  await ann.waitUntil(hasCopy)
  assert.equal((await ann.summary()).tail, 2)
})

test('two tabs that change their `token` in turn have not shown two users side by side', async () => {
  const tabs = await newTabs(2)
  for (const tab of tabs) {
    await tab.goto(`${ORIGIN}/empty`)
    await show(tab, 'chat', 'earlier')
  }
  // The stray store's removal shows that the cleanup has run.
  await tabs[0].evaluate('localStorage["roost//stray"] = ""')
  await show(tabs[0], 'chat', 'later')
  await until('the stray one goes', () => tabs[0].evaluate('!("roost//stray" in localStorage)'))
  assert.match(await storedUsers(tabs[0]), /^earlier,later/)
  await show(tabs[1], 'chat', 'later')
  await until('the earlier one goes', async () => (await storedUsers(tabs[0])) === 'later')
  await tabs[0].context().close()
})

test('a user who is back before the sign-out has ended stays signed in', async () => {
  const page = await newPage({})
  await page.goto(`${ORIGIN}/empty`)
  const [back, other] = ['back', 'other'].map((user) => cluster.token(user))
  await page.evaluate(`{
    window.chat = Object.assign(document.createElement('roost-chat'), { nodes: '${NODE}' })
    window.signIn = (token) => ((window.token = token), document.dispatchEvent(new Event('visibilitychange')))
    signIn('${back}')
    chat.token = () => token
    document.body.append(chat)
  }`)
  await until('the first user', () => page.evaluate(isOnline('chat', 'back')))
  await page.evaluate(`{
    window.first = chat.client
    const logout = first.logout.bind(first)
    first.logout = (options) => new Promise((resolve) => (window.proceed = resolve)).then(() => logout(options))
    signIn('${other}')
  }`)
  await until('the other user', () => page.evaluate(isOnline('chat', 'other')))
  await page.evaluate(`window.second = chat.client, signIn('${back}')`)
  await until('the other one is signed out', () => page.evaluate('second.status.value.state === "closed"'))
  await page.evaluate('proceed()')
  await until('the sign-out ends', () => page.evaluate('first.status.value.state === "closed"'))
  await until('the first user again', () => page.evaluate(isOnline('chat', 'back')))
  assert.equal(await page.evaluate('chat.client.send({ to: "bob", body: "back" }).then(({ seq }) => seq)'), 1)
  await page.close()
})

/** @type {Record<string, (ann: Visitor) => Promise<unknown>>} */
const ENDINGS = {
  'a suspension': ({ user }) => cluster.call('PUT', `/v1/users/${user}/suspension`),
  'a refusal by the token URL at the next page view': async ({ page }) => {
    await page.route('**/token', (route) => route.fulfill({ status: 401 }))
    await page.reload()
  },
}
for (const [name, end] of Object.entries(ENDINGS))
  test(`${name} deletes the history, and keeps the draft`, async () => {
    const ann = await Visitor.create('desktop')
    const has = async (/** @type {string} */ text) => (await recordsOf(ann.page, ann.user)).includes(text)
    await ann.receives('secret results')
    await ann.open()
    await ann.field.fill('half a thought')
    await until('both are stored', async () => (await has('secret results')) && has('half a thought'))
    await end(ann)
    await until('the history is deleted', async () => !(await has('secret results')))
    assert.ok(await has('half a thought'))
    assert.equal(await ann.page.getByText('secret results').count(), 0)
    await ann.page.unroute('**/token')
    await ann.page.goto('about:blank')
    assert.deepEqual(
      pageErrors.splice(0).filter((text) => !/401/.test(text)),
      [],
    )
  })
