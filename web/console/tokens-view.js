// The console's form that issues a token for a user.

import { el } from '../shared/dom.js'
import { copyable, errorNotice } from './parts.js'
import { say, time } from './words.js'

const HOUR = 3_600
/** @type {[Parameters<typeof say>[0], number][]} */
const LIFETIMES = [
  ['hour', HOUR],
  ['day', 24 * HOUR],
  ['week', 7 * 24 * HOUR],
  ['month', 30 * 24 * HOUR],
]

/** @param {import('./main.js').Context} context @param {string} [user] */
export function tokensView({ api }, user = '') {
  const name = el('input', {
    class: 'field',
    name: 'user',
    required: true,
    value: user,
    autocomplete: 'off',
    spellcheck: false,
  })
  const device = el('input', {
    class: 'field',
    name: 'device',
    placeholder: say('optional'),
    autocomplete: 'off',
    spellcheck: false,
  })
  const ttl = el(
    'select',
    { class: 'field', name: 'ttl' },
    ...LIFETIMES.map(([text, value]) => el('option', { value }, say(text))),
  )
  const result = el('div', { 'aria-live': 'polite' })
  const submit = el('button', { class: 'button primary' }, say('issue'))
  const form = el(
    'form',
    { class: 'card form' },
    el('label', { class: 'labelled' }, say('for_user'), name),
    el('label', { class: 'labelled' }, say('for_device'), device),
    el('label', { class: 'labelled' }, say('good_for'), ttl),
    submit,
  )
  form.onsubmit = async (event) => {
    event.preventDefault()
    submit.disabled = true
    const [userId, deviceId] = [name.value, device.value]
    try {
      const params = { user: userId, ttl_s: Number(ttl.value), ...(deviceId && { device: deviceId }) }
      const { token, expires_at_ms: expiresAt } = await api.change('POST', '/v1/tokens', params)
      result.replaceChildren(
        el(
          'section',
          { class: 'card stack' },
          el('h2', {}, say('issued', { user: userId })),
          copyable(token, say('issued', { user: userId })),
          el('p', { class: 'hint' }, say('issued_says', { user: userId, time: time(expiresAt) })),
        ),
      )
    } catch (error) {
      result.replaceChildren(errorNotice(error))
    }
    submit.disabled = false
  }
  const node = el(
    'div',
    { class: 'record narrow' },
    el('header', { class: 'title' }, el('h1', { tabIndex: -1 }, say('token_title'))),
    el('p', { class: 'summary' }, say('token_says')),
    form,
    result,
    el('p', { class: 'hint' }, say('token_others')),
    copyable('roost token shop --backend'),
  )
  return { node, title: say('tokens'), stop: () => {} }
}
