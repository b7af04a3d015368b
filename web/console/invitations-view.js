// Invites people to the chat page, and shows how people sign in.

import { el } from '../shared/dom.js'
import { confirmChange, newAction, watchView } from './confirm.js'
import { conversationField } from './conversation-field.js'
import { input, labelled } from './fields.js'
import { draft } from './kept.js'
import { copyable, definitionList, errorNotice, nodeSentence, table } from './parts.js'
import { peopleList } from './people-list.js'
import { INVITATIONS, invitationSections, slips } from './slips.js'
import { say as common, count, duration } from './words.js'
import { say } from './words-invitations.js'
import { say as team } from './words-team.js'

/** @typedef {import('./api.js').Api} Api */
/** @typedef {import('./people-list.js').Invitee} Invitee */
/** @typedef {{ user: string, name: string, new_name: string }} ExistingUser */

/** @param {import('./main.js').Context} context @param {string} [user] */
export function invitationsView({ api }, user = '') {
  const id = input({ name: 'user', required: true, pattern: '.*\\S.*', value: user, autocapitalize: 'none' })
  const name = input({ name: 'name', dir: 'auto' })
  const one = inviteForm(api, say('invite'), {
    parts: [labelled(say('user'), id), labelled(say('name'), name)],
    people: async () => [{ user: id.value.trim(), name: name.value }],
    clear: () => {
      typed.clear()
      one.reset()
    },
  })
  const typed = draft(`invite ${user}`, one)
  const node = el(
    'div',
    { class: 'record inviting' },
    el('header', { class: 'title' }, el('h1', { tabIndex: -1 }, say('title'))),
    el('p', { class: 'summary' }, say('says')),
    el('div', { class: 'ways' }, one, inviteForm(api, say('invite_all'), peopleList(api)), guestForm(api)),
    ...invitationSections(api),
    settingsCard(api),
  )
  return { node, title: say('title'), stop: () => {} }
}

/** @param {Api} api */
function guestForm(api) {
  const id = input({ name: 'guest', required: true, pattern: '.*\\S.*', autocapitalize: 'none' })
  const name = input({ name: 'guest_name', dir: 'auto' })
  const conversations = conversationField(api, team('guest_in'), 'checkbox')
  // Swedish writes dates as the field does.
  const lastDay = input({
    type: 'date',
    required: true,
    min: new Date().toLocaleDateString('sv'),
    max: '9999-12-31',
  })
  const form = inviteForm(api, team('invite_guest'), {
    parts: [
      labelled(team('guest_id'), id),
      labelled(team('guest_name'), name),
      conversations.node,
      labelled(team('last_day'), lastDay),
    ],
    people: async () => [{ user: id.value.trim(), name: name.value }],
    guest: () => ({
      conversations: conversations.chosen(),
      until_ms: new Date(`${lastDay.value}T00:00`).setHours(24),
    }),
    clear: () => {
      typed.clear()
      form.reset()
      conversations.clear()
    },
  })
  const typed = draft('invite a guest', form)
  return form
}

/**
 * @param {Api} api @param {string} label
 * @param {{ parts: HTMLElement[], people: () => Promise<Invitee[]>, guest?: () => object, clear: () => void }} source
 */
function inviteForm(api, label, source) {
  const inviting = newAction(() => say('title'))
  const submit = el('button', { class: 'button primary' }, label)
  const form = el('form', { class: 'card form' }, ...source.parts, submit, inviting.node)

  /** @param {Invitee[]} people @param {string[]} confirmed the IDs of existing users */
  async function send(people, confirmed) {
    const refreshIfLate = watchView()
    const { invitations, advice } = await api.change('POST', INVITATIONS, {
      people,
      confirmed,
      guest: source.guest?.(),
      qr: true,
    })
    /** @param {import('./slips.js').Slip} slip @param {number} index */
    const marked = (slip, index) => ({
      ...slip,
      advice: index ? [] : advice,
      isExisting: confirmed.includes(slip.user),
    })
    source.clear()
    slips.add(invitations.map(marked))
    refreshIfLate()
    if (!form.isConnected) return () => common('secret_waits', { view: common('invite') })
  }

  inviting.submits(form, async () => {
    const people = await source.people()
    if (!people.length) return () => say('nobody')
    /** @type {{ existing?: ExistingUser[] }} */
    const { existing = [] } = await api.change('POST', INVITATIONS, {
      people,
      guest: source.guest?.(),
      dry_run: true,
    })
    if (!existing.length) return send(people, [])
    confirmExisting(people, existing, send).then(() => inviting.node.replaceChildren())
    return () => say('unconfirmed')
  })
  return form
}

/**
 * Lists every user that a confirmation covers, with both names.
 * @param {Invitee[]} people @param {ExistingUser[]} existing @param {(people: Invitee[], confirmed: string[]) => unknown} send
 */
function confirmExisting(people, existing, send) {
  const ids = new Set(existing.map(({ user }) => user))
  const newcomers = people.filter(({ user }) => !ids.has(user))
  const rows = existing.map(({ user, name, new_name }) =>
    [user, name, new_name].map((text) => el('span', { dir: 'auto' }, text)),
  )
  const onlyNew = el('input', { type: 'checkbox' })
  onlyNew.onchange = () =>
    onlyNew.form?.querySelector('.destroys')?.replaceChildren(say(onlyNew.checked ? 'invite' : 'existing'))
  return confirmChange({
    title: say('existing_title'),
    says: say('existing_says'),
    field: el(
      'div',
      { class: 'stack' },
      newcomers.length > 0 && el('label', {}, onlyNew, ' ', say('only_new', { n: count(newcomers.length) })),
      table([say('user'), say('present_name'), say('new_name')], rows),
    ),
    action: say('existing'),
    run: () => (onlyNew.checked ? send(newcomers, []) : send(people, [...ids])),
  })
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
      const warnings = advice.map((/** @type {string} */ text) => nodeSentence(text, 'note warn'))
      content.replaceChildren(...warnings, definitionList(facts), hint)
    } catch (error) {
      content.replaceChildren(errorNotice(error, load))
    }
  }

  load()
  return el('section', { class: 'card stack' }, el('h2', {}, say('settings')), content)
}
