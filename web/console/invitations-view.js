// Invites people to the chat page, and shows how people sign in.

import { el, qrCode } from '../shared/dom.js'
import { path } from './api.js'
import { input, labelled } from './fields.js'
import { confirmChange, copyable, definitionList, errorNotice } from './parts.js'
import { duration, time } from './words.js'
import { say } from './words-invitations.js'

/** @typedef {{ user: string, name: string, url: string, qr: string, expires_at_ms: number }} Invitation */
/** @typedef {{ user: string, name: string, new_name: string }} ExistingUser */

const INVITATIONS = '/v1/sign-in/invitations'

/** The node detects the encoding, so the bytes go unchanged. @param {File} file @returns {Promise<string>} */
const base64Of = (file) =>
  new Promise((resolve, reject) => {
    const reader = new FileReader()
    reader.onload = () => resolve(String(reader.result).split(',').pop() ?? '')
    reader.onerror = () => reject(reader.error)
    reader.readAsDataURL(file)
  })

/** @param {string[]} texts */
const warningNotes = (texts) => texts.map((text) => el('p', { class: 'note warn', lang: 'en' }, text))

/** @param {import('./main.js').Context} context @param {string} [user] */
export function invitationsView({ api }, user = '') {
  const id = input({ name: 'user', required: true, value: user, autocapitalize: 'none' })
  const name = input({ name: 'name', dir: 'auto' })
  const file = el('input', { class: 'field', type: 'file', accept: '.csv,.tsv,.txt', required: true })
  const [outcome, sheet] = [el('div', { role: 'status' }), el('ul', { class: 'invitations' })]
  const heading = el('h2', { tabIndex: -1 }, say('made'))
  const print = el('button', { class: 'button', type: 'button', onclick: () => window.print() }, say('print'))
  const warnings = el('div', { class: 'notes' })
  const made = el(
    'section',
    { class: 'made', hidden: true },
    el(
      'header',
      { class: 'title' },
      el('div', {}, heading, el('p', { class: 'hint' }, say('made_says'))),
      print,
    ),
    warnings,
    sheet,
  )

  /** @param {object} request @param {string[]} confirmed the IDs of existing users */
  async function send(request, confirmed) {
    const answer = await api.change('POST', INVITATIONS, { ...request, confirmed, qr: true })
    sheet.prepend(...answer.invitations.map(card))
    warnings.replaceChildren(...warningNotes(answer.advice))
    made.hidden = false
  }

  /** @param {HTMLFormElement} form @param {() => Promise<object>} read its request */
  function onSubmit(form, read) {
    const submit = /** @type {HTMLButtonElement} */ (form.querySelector('.primary'))
    /** @param {object} request */
    const invite = (request) =>
      send(request, []).then(
        () => true,
        async (error) => {
          if (error.code !== 'already_exists') throw error
          /** @type {{ existing?: ExistingUser[] }} */
          const { existing = [] } = await api.change('POST', INVITATIONS, { ...request, dry_run: true })
          const confirmed = existing.map(({ user }) => user)
          return confirmChange({
            title: say('existing_title'),
            says: say('existing_says'),
            field: existingUsers(existing),
            action: say('existing'),
            run: () => send(request, confirmed),
          })
        },
      )
    form.onsubmit = async (event) => {
      event.preventDefault()
      submit.disabled = true
      outcome.replaceChildren()
      const isDone = await read()
        .then(invite)
        .catch((error) => outcome.replaceChildren(errorNotice(error)))
      submit.disabled = false
      if (isDone) form.reset()
      ;(isDone ? heading : submit).focus()
    }
    return form
  }

  const cancel = el('button', { class: 'button', type: 'button' }, `${say('cancel')}…`)
  cancel.onclick = async () => {
    if (!id.reportValidity()) return
    const user = id.value.trim()
    const isDone = await confirmChange({
      title: say('cancel_title', { user }),
      says: say('cancel_says'),
      action: say('cancel'),
      run: () => api.change('DELETE', INVITATIONS + path`/${user}`),
    })
    if (!isDone) return
    for (const item of sheet.querySelectorAll('li')) if (item.dataset.user === user) item.remove()
    made.hidden = !sheet.children.length
    outcome.replaceChildren(el('p', { class: 'note' }, say('cancelled', { user })))
  }

  const one = el(
    'form',
    { class: 'card form' },
    labelled(say('user'), id),
    labelled(say('name'), name),
    el('div', { class: 'actions' }, el('button', { class: 'button primary' }, say('invite')), cancel),
  )
  const many = el(
    'form',
    { class: 'card form' },
    labelled(say('file'), file),
    el('p', { class: 'hint' }, say('file_says')),
    el('button', { class: 'button primary' }, say('invite_all')),
  )
  const node = el(
    'div',
    { class: 'record inviting' },
    el('header', { class: 'title' }, el('h1', { tabIndex: -1 }, say('title'))),
    el('p', { class: 'summary' }, say('says')),
    el(
      'div',
      { class: 'ways' },
      onSubmit(one, async () => ({ people: [{ user: id.value.trim(), name: name.value }] })),
      onSubmit(many, async () => ({ csv_base64: await base64Of(/** @type {FileList} */ (file.files)[0]) })),
    ),
    outcome,
    made,
    settingsCard(api),
  )
  return { node, title: say('title'), stop: () => {} }
}

/** Every user that a confirmation covers, with both names. @param {ExistingUser[]} users */
function existingUsers(users) {
  const headings = [say('user'), say('present_name'), say('new_name')]
  const row = (/** @type {ExistingUser} */ { user, name, new_name }) =>
    el('tr', {}, ...[user, name, new_name].map((text) => el('td', { dir: 'auto' }, text)))
  return el(
    'table',
    { class: 'existing-users' },
    el('thead', {}, el('tr', {}, ...headings.map((text) => el('th', { scope: 'col' }, text)))),
    el('tbody', {}, ...users.map(row)),
  )
}

/** One person's invitation, which is also a slip to print. @param {Invitation} invitation */
function card({ user, name, url, qr, expires_at_ms }) {
  return el(
    'li',
    { class: 'card', 'data-user': user },
    el('h3', { dir: 'auto' }, name),
    el('p', { class: 'hint' }, say('slip', { user, time: time(expires_at_ms) })),
    qrCode(qr, 200),
    copyable(url, name),
  )
}

/** @param {import('./api.js').Api} api */
function settingsCard(api) {
  const content = el('div', { class: 'notes' })
  const list = (/** @type {string[]} */ all) => all.join(', ') || say('none')

  async function load() {
    try {
      if (!(await api.get('/v1/sign-in')).url)
        return content.replaceChildren(el('p', {}, say('no_settings')), copyable('roost sign-in set --help'))
      const { settings, redirect_urls, advice } = await api.get('/v1/sign-in/settings')
      const { url, join, provider } = settings
      /** @type {[string, string][]} */
      const facts = [
        [say('chat'), `${url}/chat`],
        [say('join'), list(join)],
        [say('provider'), provider?.issuer ?? say('none')],
      ]
      if (provider)
        facts.push(
          [say('client'), provider.client_id],
          [say('users'), list(provider.users)],
          [say('admins'), list(provider.admins)],
          [say('scopes'), list(provider.scopes)],
          [say('groups_claim'), provider.groups_claim],
          [say('user_claim'), provider.user_claim ?? 'sub'],
          [say('session'), duration(provider.session_s)],
          [say('redirects'), list(redirect_urls)],
        )
      const hint = el('p', { class: 'hint' }, say('settings_says'))
      content.replaceChildren(...warningNotes(advice), definitionList(facts), hint)
    } catch (error) {
      content.replaceChildren(errorNotice(error, load))
    }
  }

  load()
  return el('section', { class: 'card stack' }, el('h2', {}, say('settings')), content)
}
