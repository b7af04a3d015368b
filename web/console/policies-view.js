// The console's form for the cluster's policies, which set what users may do.

import { el } from '../shared/dom.js'
import { errorNotice } from './parts.js'
import { say } from './words-policies.js'

const AUDIENCES = /** @type {const} */ (['anyone', 'shared', 'contacts', 'back_end'])
const ANYONE_OR_BACKEND = /** @type {const} */ (['anyone', 'back_end'])
/** The options of the enumerated policies. The others are numbers, or empty for no limit. */
const CHOICES = {
  direct: AUDIENCES,
  groups: ANYONE_OR_BACKEND,
  add: AUDIENCES,
  presence: AUDIENCES,
  profiles: ANYONE_OR_BACKEND,
  profile_readers: AUDIENCES,
  directory: ANYONE_OR_BACKEND,
  group_visibility: /** @type {const} */ (['anyone', 'members']),
  contact_requests: /** @type {const} */ (['anyone', 'shared', 'back_end']),
  recipients: /** @type {const} */ (['anyone', 'known']),
  push_tokens: /** @type {const} */ (['exclusive', 'shared']),
}
const NAMES = /** @type {const} */ ([
  'direct',
  'groups',
  'add',
  'presence',
  'profiles',
  'profile_readers',
  'directory',
  'group_visibility',
  'contact_requests',
  'recipients',
  'push_tokens',
  'user_rate',
  'connection_rate',
  'user_request_rate',
  'user_upload_rate',
  'user_bytes_per_day',
  'user_file_bytes_per_day',
  'user_conversations_per_day',
  'user_recipients_per_day',
  'user_contact_requests_per_day',
  'user_devices_per_day',
])

/** @typedef {Record<string, string | number | null>} Policies */

/** @param {import('./main.js').Context} context */
export function policiesView({ api }) {
  const result = el('div', { role: 'status' })
  const save = el('button', { class: 'button primary' }, say('save'))
  const fields = NAMES.map((name) =>
    name in CHOICES
      ? el(
          'select',
          { class: 'field', name },
          ...CHOICES[/** @type {keyof typeof CHOICES} */ (name)].map((value) =>
            el(
              'option',
              { value },
              say(name === 'push_tokens' && value === 'shared' ? 'tokens_shared' : value),
            ),
          ),
        )
      : el('input', { class: 'field', name, type: 'number', min: 1, placeholder: say('unlimited') }),
  )
  const rows = NAMES.map((name, index) => {
    const hint = el('p', { class: 'hint', id: `${name}-says` }, say(`${name}_says`))
    fields[index].setAttribute('aria-describedby', hint.id)
    return el('div', {}, el('label', { class: 'labelled' }, say(name), fields[index]), hint)
  })
  const preset = el('button', { class: 'button', type: 'button' }, say('preset'))
  const presetResult = el('div', { role: 'status' })
  const offer = el('div', {}, preset, el('p', { class: 'hint' }, say('preset_says')), presetResult)
  const form = el('form', { class: 'card form', hidden: true }, offer, ...rows, save)
  /** The policies as last loaded into the form. @type {Policies} */
  let policies = {}

  /** @param {Policies} current */
  function show(current) {
    policies = current
    for (const field of fields) field.value = String(current[field.name] ?? '')
    presetResult.replaceChildren()
    form.hidden = false
  }

  async function load() {
    try {
      show(await api.get('/v1/policies'))
      result.replaceChildren()
    } catch (error) {
      result.replaceChildren(errorNotice(error, load))
    }
  }

  // It only fills the form in, so that the operator sees what would change.
  preset.onclick = async () => {
    try {
      /** @type {Policies} */
      const safe = await api.get('/v1/policies/presets/public')
      const changed = fields.filter(({ name }) => safe[name] !== policies[name])
      for (const field of changed) field.value = String(safe[field.name] ?? '')
      const names = changed.map(({ name }) => name).join(', ')
      presetResult.replaceChildren(el('p', { class: 'note' }, say(names ? 'filled' : 'as_strict', { names })))
    } catch (error) {
      presetResult.replaceChildren(errorNotice(error))
    }
  }
  form.oninput = () => result.replaceChildren()
  form.onsubmit = async (event) => {
    event.preventDefault()
    save.disabled = true
    const changed = fields.filter(({ name, value }) => value !== String(policies[name] ?? ''))
    const updates = changed.map(({ name, type, value }) => [
      name,
      type === 'number' ? Number(value) || null : value,
    ])
    try {
      show(await api.merge('/v1/policies', Object.fromEntries(updates)))
      result.replaceChildren(el('p', { class: 'note' }, say('saved')))
    } catch (error) {
      result.replaceChildren(errorNotice(error))
    }
    save.disabled = false
  }

  load()
  const node = el(
    'div',
    { class: 'record narrow' },
    el('header', { class: 'title' }, el('h1', { tabIndex: -1 }, say('title'))),
    el('p', { class: 'summary' }, say('says')),
    form,
    result,
  )
  return { node, title: say('policies'), stop: () => {} }
}
