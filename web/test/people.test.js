// The console and its people: invitations, IDs that nobody uses, exports, dialogs whose request still runs, and sign-out.

import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { Backend } from '../../sdk/js/src/backend.js'
import { sample } from './samples.js'
import { audit, errorsOf, nightly, setUp, until, visit } from './support.js'

const { nodes, browser } = await setUp(1)
const backend = new Backend({ nodes: nodes.addresses, token: await nodes.run('token', 'ops', '--admin') })
const page = await visit(browser, await nodes.link('console'))
const [dialog, notices] = [page.getByRole('dialog'), page.locator('.notices')]
await backend.act('ann', 'set_profile', { name: 'Ann Lee' })
await backend.send('a private word', { sender: 'ann', to: 'bob' })

/** @param {string} name */
const press = (name) => page.getByRole('button', { name, exact: true }).click()
/** @param {string} view */
const go = (view) => page.evaluate((view) => location.assign(`#/${view}`), view)
/** Waits for a notice, and dismisses it. @param {string | RegExp} says */
async function noticed(says) {
  await notices.getByText(says).waitFor()
  await press('Dismiss')
}
/** Holds the page's requests back until the returned function is called. @param {RegExp} url */
async function hold(url) {
  let release = () => {}
  const released = new Promise((resolve) => {
    release = () => resolve(undefined)
  })
  await page.route(url, (route) => released.then(() => route.continue()).catch(() => {}), { times: 1 })
  return release
}
const unexpectedErrors = () =>
  errorsOf(page).filter((text) => !/status of 40[14]|ERR_INTERNET_DISCONNECTED/.test(text))
/** @param {string} content */
const upload = (content) =>
  page.getByLabel('A list of people').setInputFiles(sample('crew.csv', 'text/csv', content))
const slips = page.locator('.invitations > li')

test('a list shows its columns, which can be chosen, and marks the accounts that exist', async () => {
  await go('invite')
  await upload('number,Vorname,Rufname\r\nkim,Kim,Kimmy\r\n')
  await page.getByRole('alert').getByText('No column was recognized as the ID').waitFor()
  await press('Invite all')
  await page.getByText('Nobody was invited').waitFor()
  await page.getByLabel('Column with the ID').selectOption('number')
  await page.getByText('People in the list: 1.').waitFor()
  await page.getByRole('checkbox', { name: 'Rufname' }).check()
  await page.getByRole('row', { name: /^kim .*Kimmy$/ }).waitFor()

  await upload('\ufeffid;name\r\nkim;"Kim; <b>Müller</b>"\r\nli;李雷\r\nann;Anne Newhire\r\n')
  await page.getByRole('row', { name: 'li 李雷' }).waitFor()
  assert.equal(await page.getByLabel('Column with the ID').inputValue(), 'id')
  await press('Invite all')
  await dialog.getByRole('row', { name: 'ann Ann Lee Anne Newhire' }).waitFor()
  await dialog.getByRole('checkbox', { name: /only the new people \(2\)/ }).check()
  await dialog.getByRole('button', { name: 'Invite', exact: true }).click()
  await slips.getByText('a phone cannot').nth(1).waitFor()
  assert.deepEqual(await slips.locator('h3').allTextContents(), ['Kim; <b>Müller</b>', '李雷'])

  await page.getByLabel('User ID', { exact: true }).fill(' ann ')
  await press('Invite')
  await press('Invite anyway')
  await slips.filter({ hasText: 'Ann Lee' }).getByText('opens an existing account').waitFor()
  await audit(page, 'console-invitations')
  await page.emulateMedia({ media: 'print' })
  assert.deepEqual(
    [await page.locator('.qr:visible').count(), await page.locator('button:visible').count()],
    [3, 0],
  )
  await page.emulateMedia({ media: 'screen' })
})

test('slips and typed text outlast a change of language or view, and an open invitation can be cancelled', async () => {
  const links = await slips.locator('code').allTextContents()
  await page.getByLabel('Name that others see').fill('Half typed')
  await press('中文')
  await page.getByRole('heading', { name: '邀请成员' }).waitFor()
  await press('English')
  await page.getByRole('link', { name: 'API' }).click()
  await page.getByRole('link', { name: 'Console', exact: true }).click()
  await page.getByRole('link', { name: 'Invite' }).click()
  assert.equal(await page.getByLabel('Name that others see').inputValue(), 'Half typed')
  assert.deepEqual([links.length, await slips.locator('code').allTextContents()], [3, links])

  const open = page.getByRole('list', { name: 'Open invitations' })
  await open.getByRole('button', { name: 'Cancel invitations… li' }).click()
  await press('Cancel invitations')
  await noticed('李雷 (li) are cancelled')
  const { invitations } = await backend.request('GET', '/v1/sign-in/invitations')
  assert.deepEqual(
    [invitations.map((/** @type {any} */ { user }) => user), await slips.count()],
    [['ann', 'kim'], 2],
  )
  await open.getByRole('link', { name: /^Kim/ }).click()
  await page.getByText('is invited, and has not signed in yet').waitFor()
})

test('an ID that nobody uses is named as such, with near matches, and no action on it reads as a success', async () => {
  await page.getByRole('searchbox').fill('Ann Lee')
  await page.keyboard.press('Enter')
  await page.getByRole('listitem', { name: 'ann', exact: true }).waitFor()
  await go('users/100%')
  await page.getByText('No user has the ID “100%”').waitFor()
  await go('users/Ann')
  await page.getByRole('link', { name: 'Ann Lee (ann)' }).waitFor()
  assert.equal(await page.getByRole('button', { name: 'Delete user…' }).count(), 0)
  await press('Suspend…')
  await dialog.getByRole('link', { name: 'Ann Lee (ann)' }).waitFor()
  await press('Suspend')
  await noticed(/No user has the ID “Ann”\. No signed-in user was affected/)
  await page.getByText('suspended in advance').waitFor()
  assert.deepEqual(
    [Boolean(await backend.suspendedSinceMs('Ann')), await backend.suspendedSinceMs('ann')],
    [true, null],
  )

  const id = await backend.createConversation(['bob', 'cy'], { name: 'Lunch' })
  await go('conversations/lunch')
  await page.getByRole('link', { name: `Lunch (${id})` }).click()
  await page.getByRole('textbox', { name: 'Name or ID' }).fill('Lee')
  await page.keyboard.press('Enter')
  await dialog.getByRole('radio', { name: 'Ann Lee (ann)' }).check()
  await dialog.getByRole('button', { name: 'Add' }).click()
  await page.getByRole('option', { name: /^Ann Lee \(ann\)/ }).waitFor()
  assert.deepEqual(unexpectedErrors(), [])
})

test('a user is exported as a file, unless that is cancelled or breaks off', async () => {
  /** @type {import('playwright-core').Download[]} */
  const downloads = []
  page.on('download', (download) => downloads.push(download))
  await go('users/ann')
  const release = await hold(/\/export$/)
  await press('Export…')
  await press('Download')
  await dialog.getByText('Working…').waitFor()
  const aborted = page.waitForEvent('requestfailed', (request) => request.url().endsWith('/export'))
  await press('Cancel')
  await aborted
  release()

  await page.route(/\/export$/, (route) => route.fulfill({ body: '{"kind":"user"}\n' }), { times: 1 })
  await press('Export…')
  await press('Download')
  await dialog.getByText('The export broke off').waitFor()
  await press('Download')
  const file = await until('the download', () => downloads[0])
  assert.match(await text(await file.createReadStream()), /a private word/)
  assert.deepEqual([downloads.length, file.suggestedFilename()], [1, 'roost-user-ann.jsonl'])
})

test('a deletion that was sent cannot be cancelled, and reports its outcome after Escape and a change of view', async () => {
  await go('users?search=bob')
  const release = await hold(/\/v1\/users\/bob\?messages/)
  await press('Delete user… bob')
  await dialog.getByText('Reports about the user stay').waitFor()
  await dialog.getByRole('radio', { name: /^Keep/ }).check()
  await press('Delete user')
  await dialog.getByText('cannot be cancelled').waitFor()
  assert.equal(await dialog.getByRole('button', { name: 'Cancel' }).count(), 0)
  await page.keyboard.press('Escape')
  await notices.getByText('Working…').waitFor()
  await go('tokens')
  await page.goBack()
  await page.getByRole('listitem', { name: 'bob' }).waitFor()
  release()
  await noticed('bob is deleted')
  await page.getByText('No users found.').waitFor()
})

test('a token is for the trimmed ID, says if that is new, and is refused for a deleted user', async () => {
  await go('tokens')
  for (const [id, says] of [
    ['bob', 'This user is deleted'],
    ['ann ', 'Token for Ann Lee (ann)'],
    ['anne', 'No user has the ID “anne”'],
  ]) {
    await page.getByLabel('User ID').fill(id)
    await press('Issue token')
    await page.getByText(says).waitFor()
  }
  assert.equal(await page.locator('.secret').count(), 2)
})

test('an operator invites a guest into a conversation, gives it an incoming webhook, and archives it', async () => {
  const { conversation } = await backend.act('ann', 'create_conversation', {
    kind: 'group',
    name: 'Dock',
    members: [],
  })
  await go('invite')
  await page.getByLabel('ID of a guest').fill('gus')
  await page.getByLabel('The guest’s name').fill('Gus Orr')
  await page.getByLabel('Conversations that the guest sees').fill('Do')
  await page.getByRole('checkbox', { name: 'Dock' }).check()
  await page.getByLabel('Last day of access').fill(`${new Date().getFullYear() + 1}-03-01`)
  await press('Invite guest')
  await slips.getByRole('heading', { name: 'Gus Orr' }).waitFor()
  await go('users/gus')
  await page.getByText('This guest has access until').waitFor()

  await go('webhooks')
  await press('New incoming webhook…')
  await page.getByLabel('Posts as').fill('Alerts')
  await page.getByLabel('Posts to').fill('Dock')
  await page.getByRole('radio', { name: 'Dock' }).check()
  await press('Create')
  const { pathname } = new URL(await page.locator('.secret code').innerText())
  const post = () =>
    fetch(`http://${nodes.addresses[0]}${pathname}`, { method: 'POST', body: '{"text":"Disk full"}' })
  assert.equal((await post()).status, 200)
  await page.getByRole('row', { name: 'Alerts' }).waitFor()
  await audit(page, 'console-incoming')
  await page.getByRole('button', { name: 'Revoke… Alerts' }).click()
  await press('Revoke')
  await page.getByText('There are none').waitFor()
  assert.equal((await post()).ok, false)
  assert.equal(await page.locator('.secret').count(), 0)

  await go(`conversations/${conversation}`)
  for (const [name, mark] of Object.entries({ Alerts: 'bot', 'Gus Orr': 'guest' }))
    await page.locator('.person', { hasText: name }).locator('.badge', { hasText: mark }).first().waitFor()
  await press('Archive…')
  await press('Archive')
  await page.getByRole('button', { name: 'Unarchive…' }).waitFor()
  await assert.rejects(backend.act('ann', 'send', { conversation, body: 'late' }), { reason: 'archived' })
  assert.deepEqual(unexpectedErrors(), [])
})

nightly('the header leaves room on a phone, and its search shows all of its hint', async () => {
  for (const width of [360, 768, 1280]) {
    await page.setViewportSize({ width, height: 740 })
    assert.ok(Number((await page.getByRole('banner').boundingBox())?.height) < 110, `the height at ${width}`)
    const isCut = await page.getByRole('searchbox').evaluate((/** @type {HTMLInputElement} */ field) => {
      field.value = field.placeholder
      return field.scrollWidth > field.clientWidth
    })
    assert.ok(!isCut, `the hint at ${width}`)
  }
})

test('a sign-out ends the token, also if the network returns only later, and leaves no secret', async () => {
  const { token } = JSON.parse(await page.evaluate("sessionStorage.getItem('roost-console')"))
  const status = async () =>
    (await fetch(`http://${nodes.addresses[0]}/v1/users`, { headers: { Authorization: `Bearer ${token}` } }))
      .status
  await page.context().setOffline(true)
  await page.getByText('The server cannot be reached').waitFor()
  await press('Sign out')
  await dialog.getByRole('button', { name: 'Sign out' }).click()
  await page.getByText('has not confirmed it yet').waitFor()
  assert.deepEqual([await status(), await page.evaluate('JSON.stringify(sessionStorage)')], [200, '{}'])
  await go('users')
  assert.equal(await page.getByRole('navigation').count(), 0)
  await Promise.all([page.waitForEvent('load'), page.context().setOffline(false)])
  await page.getByText('You are signed out.').waitFor()
  assert.deepEqual([await status(), unexpectedErrors()], [401, []])
})
