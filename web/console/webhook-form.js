// The dialog that creates a webhook.

import { el } from '../shared/dom.js'
import { ApiError, path } from './api.js'
import { choices, input, labelled, showSecret } from './fields.js'
import { confirmChange, copyable } from './parts.js'
import { say as common } from './words.js'
import { say } from './words-webhooks.js'

const EVENTS = [
  ...['message', 'edit', 'recall', 'read', 'member', 'reaction'],
  ...['conversation', 'relation', 'user', 'expired', 'report'],
]
const PUSH = ['push', 'preview', 'context']

/** @param {string} legend @param {string[]} kinds */
const checkboxes = (legend, kinds) =>
  choices(
    legend,
    'checkbox',
    kinds.map((kind) => [kind, kind]),
  )

/**
 * @param {import('./api.js').Api} api
 * @param {HTMLElement} container where the secret is shown
 * @returns {Promise<boolean>} whether one was created
 */
export async function createWebhook(api, container) {
  const id = input({ name: 'id', required: true })
  const url = input({ name: 'url', required: true, inputMode: 'url' })
  const user = input({ name: 'user', placeholder: common('optional') })
  const [events, push] = [checkboxes(say('events'), EVENTS), checkboxes(say('push'), PUSH)]
  /** @type {{ id: string, secret: string | null } | undefined} */
  let created

  async function create() {
    const name = id.value.trim()
    // Check the ID first, since the same PUT would overwrite an existing webhook.
    /** @type {{ webhooks: { id: string }[] }} */
    const { webhooks } = await api.get('/v1/webhooks')
    if (webhooks.some((known) => known.id === name)) throw new ApiError('webhook_exists', name)
    created = await api.change('PUT', path`/v1/webhooks/${name}`, {
      url: url.value.trim(),
      user: user.value || undefined,
      kinds: [...events.chosen(), ...push.chosen()],
    })
  }

  /** @type {Promise<void> | undefined} */
  let request
  await confirmChange({
    title: say('create_title'),
    says: say('create_says'),
    field: el(
      'div',
      { class: 'stack' },
      labelled(say('id'), id),
      labelled(say('url'), url),
      labelled(say('bot'), user),
      events.node,
      push.node,
    ),
    action: say('create_do'),
    danger: false,
    run: () => {
      request = create()
      return request
    },
  })
  // The dialog may be closed before the response, which has the only copy of the secret.
  await request?.catch(() => {})
  if (!created) return false
  if (created.secret) showSecret(container, say('secret', { id: created.id }), created.secret)
  else container.append(el('p', {}, common('secret_lost')), copyable('roost webhook secret ID'))
  return true
}
