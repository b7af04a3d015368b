// The dialogs that change a hub's sites, and the one that joins a hub. Each resolves to whether it was done.

import { el } from '../shared/dom.js'
import { path } from './api.js'
import { confirmChange } from './confirm.js'
import { choices, input, labelled } from './fields.js'
import { recall, remember, Shelf } from './kept.js'
import { definitionList } from './parts.js'
import { loadPeople, nameOf } from './people.js'
import { say as common, count, size } from './words.js'
import { say } from './words-sites.js'

/** @typedef {import('./api.js').Api} Api */
/** @typedef {{ conversations: number, messages: number, bytes: number, is_partial: boolean }} Copy */

/** Joining waits for the hub, over a link that may be very slow. */
const JOIN_TIMEOUT_MS = 180_000

/** @type {Shelf<{ name: string, secret: string, expires_at_ms: number }>} */
export const invitations = new Shelf('sites')

/** Stops showing an invitation that no longer works. @param {string} site */
const dropInvitation = (site) => invitations.remove(({ name }) => name === site)

/** @param {Api} api @param {string} [known] the name of an existing site */
export function inviteSite(api, known) {
  const name = input({ name: 'name', required: true, value: known ?? '', autocapitalize: 'none' })
  const urls = input({ name: 'urls', inputMode: 'url', placeholder: common('optional') })
  const minutes = input({ name: 'minutes', type: 'number', min: 1, placeholder: common('optional') })

  async function invite() {
    const site = name.value.trim()
    const { invitation, expires_at_ms } = await api.change('POST', path`/v1/sites/${site}/invitation`, {
      urls: urls.value.split(/[\s,]+/).filter(Boolean),
      warn_after_ms: minutes.value ? minutes.valueAsNumber * 60_000 : undefined,
    })
    dropInvitation(site)
    invitations.add([{ name: site, secret: invitation, expires_at_ms }])
    if (location.hash !== '#/sites') return () => common('secret_waits', { view: common('sites') })
  }

  return confirmChange({
    title: known ? say('invite_again_title', { name: known }) : say('invite_title'),
    says: say(known ? 'invite_again_says' : 'invite_says'),
    field: el(
      'div',
      { class: 'stack' },
      !known && labelled(say('name'), name),
      labelled(say('urls'), urls),
      labelled(say('warn_after'), minutes),
    ),
    action: say('invite_do'),
    danger: false,
    keepAs: `invite site ${known ?? ''}`,
    run: invite,
  })
}

/** Asks who, and then shows how much that copies. @param {Api} api @param {string} name */
export async function addPeople(api, name) {
  const [address, key] = [path`/v1/sites/${name}/people`, `people of site ${name}`]
  const title = say('add_title', { name })
  const field = el('textarea', { class: 'field', rows: 5, required: true, spellcheck: false })
  field.value = recall(key) ?? ''
  field.oninput = () => remember(key, field.value)
  /** @type {{ users: string[], copy: Copy } | undefined} */
  let plan

  const isCounted = await confirmChange({
    title,
    says: say('add_says'),
    field: labelled(say('ids'), field),
    action: say('next'),
    danger: false,
    cancellable: true,
    async run() {
      const users = [...new Set(field.value.split('\n').map((line) => line.trim()))].filter(Boolean)
      plan = { users, copy: await api.change('POST', address, { users, dry_run: true }) }
    },
  })
  if (!isCounted || !plan) return false
  const { users, copy } = plan
  return confirmChange({
    title,
    says: say(copy.is_partial ? 'copies_at_least' : 'copies_about'),
    field: definitionList([
      [say('new_people'), count(users.length)],
      [common('conversations'), count(copy.conversations)],
      [common('messages'), count(copy.messages)],
      [say('bytes'), size(copy.bytes)],
    ]),
    action: say('add'),
    danger: false,
    async run() {
      await api.change('POST', address, { users })
      remember(key)
    },
  })
}

/** @param {Api} api @param {string} name @param {string[]} people the site's */
export async function removePeople(api, name, people) {
  await loadPeople(people)
  const leavers = choices(
    say('leavers'),
    'checkbox',
    people.map((id) => [id, nameOf(id)]),
  )
  const first = leavers.node.querySelector('input')
  const validate = () => first?.setCustomValidity(leavers.chosen().length ? '' : say('choose'))
  leavers.node.onchange = validate
  validate()
  return confirmChange({
    title: say('remove_title', { name }),
    says: say('remove_says'),
    field: leavers.node,
    action: say('remove'),
    run: () => api.change('POST', path`/v1/sites/${name}/removals`, { users: leavers.chosen() }),
  })
}

/** Asks what becomes of the messages that only the site still has, if there are any. @param {Api} api @param {string} name @param {number | null} [lost] */
export function resumeSite(api, name, lost) {
  const choice = choices(say('lost_choice', { n: count(lost ?? 0) }), 'radio', [
    ['trust', say('lost_trust')],
    ['discard', say('lost_discard')],
  ])
  const address = path`/v1/sites/${name}/resume`
  return confirmChange({
    title: say('resume_title', { name }),
    says: say('resume_says'),
    field: lost ? choice.node : undefined,
    action: say('resume'),
    danger: false,
    run: () => api.change('POST', lost ? `${address}?lost=${choice.chosen()[0]}` : address),
  })
}

/** @param {Api} api @param {string} name @param {'revoke' | 'forget'} change */
export const changeSite = (api, name, change) =>
  confirmChange({
    title: say(`${change}_title`, { name }),
    says: say(`${change}_says`),
    action: say(change),
    async run() {
      if (change === 'forget') await api.change('DELETE', path`/v1/sites/${name}`)
      else await api.change('POST', path`/v1/sites/${name}/${change}`)
      dropInvitation(name)
    },
  })

/** @param {Api} api @param {string} [name] this cluster's, if it is a site already */
export function joinHub(api, name) {
  const invitation = input({ name: 'invitation', required: true, autocapitalize: 'none' })
  return confirmChange({
    title: say(name ? 'join_again' : 'join_title'),
    says: name ? say('join_again_says', { name }) : say('join_says'),
    field: labelled(say('hubs_invitation'), invitation),
    action: say('join_do'),
    danger: false,
    // An invitation works once, so the request is not repeated at another node.
    run: () =>
      api.at('', '/v1/hub', {
        method: 'PUT',
        body: { invitation: invitation.value.trim() },
        timeoutMs: JOIN_TIMEOUT_MS,
      }),
  })
}
