// The console's form that issues a token for a user.

import { el } from '../shared/dom.js'
import { copyable, trouble } from './parts.js'
import { say, time } from './words.js'

const HOUR = 3_600
/** @type {[Parameters<typeof say>[0], number][]} */
const TIMES = [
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
    ...TIMES.map(([text, value]) => el('option', { value }, say(text))),
  )
  const result = el('div', { 'aria-live': 'polite' })
  const go = el('button', { class: 'button primary' }, say('issue'))
  const form = el(
    'form',
    { class: 'card form' },
    el('label', { class: 'labelled' }, say('for_user'), name),
    el('label', { class: 'labelled' }, say('for_device'), device),
    el('label', { class: 'labelled' }, say('good_for'), ttl),
    go,
  )
  form.onsubmit = async (event) => {
    event.preventDefault()
    go.disabled = true
    const [who, where] = [name.value, device.value]
    try {
      const params = { user: who, ttl_s: Number(ttl.value), ...(where && { device: where }) }
      const { token, expires_at_ms: end } = await api.change('POST', '/v1/tokens', params)
      result.replaceChildren(
        el(
          'section',
          { class: 'card stack' },
          el('h2', {}, say('issued', { user: who })),
          copyable(token, say('issued', { user: who })),
          el('p', { class: 'hint' }, say('issued_says', { user: who, time: time(end) })),
        ),
      )
    } catch (error) {
      result.replaceChildren(trouble(error))
    }
    go.disabled = false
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
