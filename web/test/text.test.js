// Every kind of item is shown, and a user's text does not change the direction of the words around it.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { balance, isolate } from '../../sdk/js/src/elements/direction.js'
import { errorsOf, setUp, visit } from './support.js'

const { nodes, browser } = await setUp(1)
const token = await nodes.run('token', 'shop', '--backend')

/** Names that try to reverse what follows them: plainly, after ending an isolate or a paragraph, and in an open isolate. */
const NAMES = ['eve\u202e', 'eve\u2069\u202e', 'eve\u2029\u202e', '\u2067eve\u202e', 'שרה']

/** @param {string} user @param {object} request */
const act = (user, request) =>
  nodes.ask('POST', `/v1/users/${encodeURIComponent(user)}/requests`, request, token)

/** The console's page of a user. @param {string} user @param {(item: any) => object} [rewrite] changes the queue's items */
async function userPage(user, rewrite = (item) => item) {
  const page = await visit(browser, await nodes.link('console'))
  await page.route(/\/queue\?/, async (route) => {
    const found = await (await route.fetch()).json()
    await route.fulfill({ json: { ...found, items: found.items.map(rewrite) } })
  })
  await page.evaluate((user) => location.assign(`#/users/${user}`), user)
  return page
}

/**
 * For each text with this word, whether it is drawn from left to right, after the text's first letter.
 * @param {import('playwright-core').Locator} root @param {string} word
 */
const directions = (root, word) =>
  root.evaluate((root, word) => {
    const texts = document.createTreeWalker(root, NodeFilter.SHOW_TEXT)
    const found = []
    for (let node = texts.nextNode(); node; node = texts.nextNode()) {
      const text = node.textContent ?? ''
      const at = text.indexOf(word)
      if (at < 0) continue
      const [name, first, last] = [text.search(/\p{L}/u), at, at + word.length - 1].map((index) => {
        const range = new Range()
        range.setStart(node, index)
        range.setEnd(node, index + 1)
        return range.getBoundingClientRect().left
      })
      found.push(name < first && first < last)
    }
    return found
  }, word)

test('a text ends the controls that it begins, and no others', () => {
  assert.equal(isolate('ann\nlee 👩‍👧'), 'ann\nlee 👩‍👧')
  assert.equal(isolate('שרה'), '\u2068שרה\u2069')
  assert.equal(isolate('a\u2069\u202c\n\u202eb'), '\u2068a \u202eb\u202c\u2069')
  assert.equal(balance('\u2067\u202ea\nb\u2069'), '\u2067\u202ea\u202c\u2069\nb')
  assert.equal(balance('\u2067\u202ea\u2069b'), '\u2067\u202ea\u2069b')
})

test('the console shows every kind of item, also one that it does not know', async () => {
  const group = { kind: 'group', members: ['bob'], client_id: 'g' }
  const { conversation } = await act('ann', { create_conversation: group })
  for (const body of ['first', 'second', 'third'])
    await act('ann', { send: { conversation, client_id: body, body } })
  await act('ann', { react: { conversation, seq: 1, reaction: '👍' } })
  await act('ann', { edit: { conversation, seq: 1, client_id: 'e', body: 'better' } })
  await act('ann', { recall: { conversation, seq: 2, client_id: 'r' } })
  await act('bob', { read: { conversation, seq: 3 } })
  await act('ann', { change_conversation: { conversation, name: 'Lunch' } })
  await act('ann', { set_relation: { user: 'bob', contact: true, text: 'hello' } })
  const page = await userPage('bob', (item) =>
    item.message?.body === 'third' ? { seq: item.seq, kind: 'poll', message: 7, question: 'Noon?' } : item,
  )
  for (const name of [
    /bob joined/,
    /ann reacted to message 1 with 👍/,
    /edited ?ann ?better/,
    /recalled ?ann/,
    /bob has read up to 3/,
    /was changed/,
    /ann sent a contact request: hello/,
  ])
    await page.getByRole('option', { name }).first().waitFor()
  await page.getByRole('option', { name: /poll.*Noon\?/ }).click()
  await page.getByRole('dialog').getByText('"question": "Noon?"').waitFor()
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

test("a name does not reverse the console's words", async () => {
  const { conversation } = await act('ann', {
    create_conversation: { kind: 'group', members: ['cy'], client_id: 'h' },
  })
  for (const name of NAMES) await act('ann', { add_members: { conversation, members: [name] } })
  const page = await userPage('cy')
  await page.getByRole('option', { name: /cy joined/ }).waitFor()
  assert.deepEqual(await directions(page.locator('main'), 'joined'), Array(NAMES.length + 1).fill(true))
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})

test("a name does not reverse the chat page's words", async () => {
  const page = await visit(browser, await nodes.link())
  const side = page.locator('section[aria-label="Ada"]')
  await side.waitFor()
  const ada = await page.evaluate(
    () =>
      /"(demo-[^-"]+-ada)"/.exec(
        JSON.stringify(Object.values(sessionStorage).map((text) => JSON.parse(text))),
      )?.[1],
  )
  for (const [index, name] of NAMES.entries()) {
    const group = { kind: 'group', members: [ada], client_id: 'g' }
    const { conversation } = await act(name, { create_conversation: group })
    await act(name, { send: { conversation, client_id: 'm', body: `forwards ${index}` } })
  }
  const back = side.getByRole('button', { name: /^Chats/ })
  if (await back.isVisible()) await back.click()
  for (const index of NAMES.keys()) await side.getByRole('option', { name: `forwards ${index}` }).waitFor()
  assert.deepEqual(await directions(side.getByRole('listbox'), 'forwards'), Array(NAMES.length).fill(true))
  assert.deepEqual(errorsOf(page), [])
  await page.close()
})
