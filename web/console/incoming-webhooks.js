// The incoming webhooks: secret URLs at which a program posts to one conversation.

import { el } from '../shared/dom.js'
import { path } from './api.js'
import { confirmChange } from './confirm.js'
import { conversationField } from './conversation-field.js'
import { input, labelled } from './fields.js'
import { Shelf } from './kept.js'
import { button, errorNotice, table } from './parts.js'
import { secretBoxes } from './secrets.js'
import { say as common, day } from './words.js'
import { say } from './words-team.js'

/** @typedef {{ id: string, name: string, conversation: string, conversation_name?: string, created_at_ms: number }} Incoming */

const INCOMING = '/v1/incoming-webhooks'

/** @type {Shelf<{ id: string, name: string, secret: string }>} */
const urls = new Shelf('incoming webhooks')

/** @param {import('./api.js').Api} api @returns {Promise<boolean>} whether one was created */
async function create(api) {
  const isSite = Boolean((await api.get('/v1/sites').catch(() => undefined))?.hub)
  const person = input({ name: 'user', required: true })
  const name = input({ name: 'name', required: true, pattern: '.*\\S.*', dir: 'auto' })
  const conversations = conversationField(api, say('posts_to'), 'radio')
  return confirmChange({
    title: say('create_title'),
    says: say('create_says'),
    field: el(
      'div',
      { class: 'stack' },
      labelled(say('posts_as'), name),
      isSite && labelled(say('posts_for'), person),
      conversations.node,
    ),
    action: say('create_do'),
    danger: false,
    async run() {
      const request = {
        name: name.value.trim(),
        conversation: conversations.chosen()[0],
        ...(isSite && { user: person.value.trim() }),
      }
      const { id, url } = await api.change('POST', INCOMING, request)
      urls.add([{ id, name: request.name, secret: url }])
      if (location.hash !== '#/webhooks') return () => common('secret_waits', { view: common('webhooks') })
    },
  })
}

/** @param {import('./api.js').Api} api @param {Incoming} hook */
const revoke = (api, { id, name }) =>
  confirmChange({
    title: say('revoke_title', { name }),
    says: say('revoke_says'),
    action: say('revoke_do'),
    async run() {
      await api.change('DELETE', INCOMING + path`/${id}`)
      urls.remove((url) => url.id === id)
    },
  })

/** `load` redraws only after a change, so it can be polled. @param {import('./api.js').Api} api */
export function incomingSection(api) {
  const list = el('div', { class: 'notes' })
  let renderedJson = ''

  /** @param {Incoming} hook */
  const row = (hook) => [
    el('span', { dir: 'auto' }, hook.name),
    el(
      'a',
      { href: path`#/conversations/${hook.conversation}`, dir: 'auto' },
      hook.conversation_name || hook.conversation,
    ),
    day(hook.created_at_ms),
    button(`${say('revoke_do')}…`, () => revoke(api, hook).then(load), 'small danger', hook.name),
  ]

  async function load() {
    const { error, webhooks = [] } = await api.get(INCOMING).catch((error) => ({ error }))
    const json = JSON.stringify([error?.code, webhooks])
    if (json === renderedJson) return
    renderedJson = json
    const headings = [
      say('posts_as'),
      say('posts_to'),
      say('created'),
      el('span', { class: 'hidden-text' }, say('revoke_do')),
    ]
    if (error) list.replaceChildren(errorNotice(error, load))
    else
      list.replaceChildren(
        webhooks.length ? table(headings, webhooks.map(row), [2]) : el('p', {}, say('no_incoming')),
      )
  }

  load()
  return {
    nodes: [
      el(
        'header',
        { class: 'title' },
        el('h2', {}, say('incoming')),
        button(say('create'), () => create(api).then(load)),
      ),
      el('p', { class: 'summary' }, say('incoming_says')),
      secretBoxes(urls, ({ name }) => ({ title: say('url_of', { name }), says: say('url_says') })),
      el('section', { class: 'card stack', ariaLabel: say('incoming') }, list),
    ],
    load,
  }
}
