// The console's card for a conversation's details: name, picture, custom data, labels, pins, permissions and banned users.

import { isolate } from '../../sdk/elements/direction.js'
import { el } from '../shared/dom.js'
import { path } from './api.js'
import { confirmChange } from './confirm.js'
import { definitionList } from './parts.js'
import { nameOf } from './people.js'
import { count } from './words.js'
import { say } from './words-members.js'
import { say as team } from './words-team.js'

/**
 * @typedef {{
 *   kind: 'direct' | 'group' | 'channel', name: string | null, picture?: string | null, data?: Record<string, string>,
 *   pins?: number[], terms?: Terms, banned?: string[], label?: string, labels?: Record<string, string>,
 * }} Conversation
 * @typedef {Partial<Record<(typeof PERMISSIONS)[number] | 'history' | 'join', string>> & { slow_ms?: number, managed?: boolean, listed?: boolean }} Terms
 * @typedef {[string, import('../shared/dom.js').Child]} Property
 */

/** The first three are always shown for a group or channel, and the others if they are set. */
const PERMISSIONS = /** @type {const} */ ([
  'write',
  'add',
  'change',
  'pin',
  'attach',
  'edit',
  'recall',
  'react',
  'remove',
  'leave',
  'clear',
  'delete',
  'mention_all',
])

/** @param {Conversation} conversation @returns {Property[]} */
function termsOf({ kind, terms = {} }) {
  /** @type {Property[]} */
  const properties = terms.managed ? [[say('managed_by'), say('managed')]] : []
  const usual = kind === 'channel' ? 'admins' : 'members'
  for (const [at, act] of PERMISSIONS.entries()) {
    const who = terms[act] ?? (at < 3 && kind !== 'direct' && usual)
    const name = say(act === 'change' && terms.pin ? 'may_rename' : `may_${act}`)
    if (who) properties.push([name, say(who === 'admins' || who === 'backend' ? who : 'all')])
  }
  if (terms.join === 'anyone')
    properties.push([team('who_joins'), team(terms.listed ? 'joins_listed' : 'joins_anyone')])
  if (terms.slow_ms)
    properties.push([say('slow_mode'), say('slow_every', { n: String(terms.slow_ms / 1_000) })])
  if (kind !== 'direct')
    properties.push([say('newcomers'), say(terms.history === 'joined' ? 'since_joined' : 'whole_history')])
  return properties
}

/** @param {Record<string, string>} texts @param {(key: string) => string} [named] */
const listOf = (texts, named = String) =>
  el(
    'ul',
    {},
    ...Object.entries(texts).map(([name, text]) => el('li', {}, `${isolate(named(name))}: ${isolate(text)}`)),
  )

/**
 * @param {import('./api.js').Api} api @param {string} conversation
 * @param {{ open: (seq: number) => void, changed: () => void }} view `open` shows a message
 */
export function detailsCard(api, conversation, { open, changed }) {
  const base = path`/v1/conversations/${conversation}`
  const change = el('button', { class: 'button small', type: 'button' }, say('rename'))
  const list = el('div')
  const node = el(
    'section',
    { class: 'card about', hidden: true },
    el('div', { class: 'card-head' }, el('h2', {}, say('about')), change),
    list,
  )

  /** @param {string} name the current name */
  async function rename(name) {
    const field = el('input', { class: 'field', name: 'name', value: name, autocomplete: 'off', dir: 'auto' })
    const done = await confirmChange({
      title: say('rename_title'),
      says: say('rename_says'),
      field: el('label', { class: 'labelled' }, say('name'), field),
      keepAs: `rename ${conversation}`,
      action: say('rename_do'),
      danger: false,
      run: () => api.change('PATCH', base, { name: field.value.trim() }),
    })
    if (done) changed()
  }

  /** @param {string} user */
  async function unban(user) {
    const done = await confirmChange({
      title: say('unban_title', { user: nameOf(user) }),
      says: say('unban_says', { user: nameOf(user) }),
      action: say('unban_do'),
      danger: false,
      run: () => api.change('DELETE', base + path`/banned/${user}`),
    })
    if (done) changed()
  }

  /** @template Value @param {Value[]} values @param {(value: Value) => string} name @param {(value: Value) => void} press */
  const buttons = (values, name, press) =>
    el(
      'div',
      { class: 'chips' },
      ...values.map((value) =>
        el('button', { class: 'button small', type: 'button', onclick: () => press(value) }, name(value)),
      ),
    )

  return {
    node,
    /** @param {Conversation} details */
    show(details) {
      const { kind, picture, data = {}, pins = [], banned = [], label, labels = {} } = details
      /** @type {Property[]} */
      const properties = []
      if (picture) properties.push([say('picture'), picture])
      if (Object.keys(data).length) properties.push([say('data'), listOf(data)])
      if (label) properties.push([say('label'), label])
      if (Object.keys(labels).length) properties.push([say('labels'), listOf(labels, nameOf)])
      properties.push(...termsOf(details))
      const message = (/** @type {number} */ seq) => say('pinned_message', { seq: count(seq) })
      if (pins.length) properties.push([say('pins'), buttons(pins, message, open)])
      if (banned.length) properties.push([say('banned'), buttons(banned, nameOf, unban)])
      node.hidden = !properties.length
      change.hidden = kind === 'direct'
      change.onclick = () => rename(details.name ?? '')
      list.replaceChildren(definitionList(properties))
    },
  }
}
