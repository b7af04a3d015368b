// The console's webhooks page: each one's URL, events and delivery status, with buttons to create, pause, replay and
// remove. The incoming webhooks follow.

import { el } from '../shared/dom.js'
import { path } from './api.js'
import { confirmChange, newAction } from './confirm.js'
import { incomingSection } from './incoming-webhooks.js'
import { button, copyable, definitionList, errorNotice, poll, setText, updateDefinitions } from './parts.js'
import { loadPeople, nameOf } from './people.js'
import { secretBoxes } from './secrets.js'
import { createWebhook, renewSecret, secrets } from './webhook-form.js'
import { count, time } from './words.js'
import { say } from './words-webhooks.js'

/**
 * @typedef {{
 *   id: string, url: string, user: string | null, kinds: string[], paused: string | null, lag: number,
 *   calls: { taken: number, failed: number }, last_error: string | null, next_try_ms: number | null,
 *   dropped?: { count: number, last: string, at_ms: number } | null,
 * }} Webhook
 */

/** @param {import('./main.js').Context} context */
export function webhooksView({ api, watch }) {
  /** The rendered cards, by webhook ID. @type {Map<string, ReturnType<typeof card>>} */
  const cards = new Map()
  const list = el('div', { class: 'hooks' })
  const emptyNotice = el(
    'section',
    { class: 'card stack', hidden: true },
    el('h2', {}, say('none')),
    el('p', {}, say('none_says')),
    copyable('roost webhook set shop https://shop.example/roost'),
  )
  const failure = el('div')
  const incoming = incomingSection(api)
  const create = button(say('create'), () => createWebhook(api).then(load), 'primary')
  const node = el(
    'div',
    { class: 'record' },
    el('header', { class: 'title' }, el('h1', { tabIndex: -1 }, say('title')), create),
    el('p', { class: 'summary' }, say('says')),
    secretBoxes(secrets, ({ id }) => ({ title: say('secret', { id }) })),
    failure,
    emptyNotice,
    list,
    ...incoming.nodes,
  )

  /** @param {Webhook[]} webhooks */
  function show(webhooks) {
    emptyNotice.hidden = webhooks.length > 0
    for (const [id, { node }] of cards)
      if (!webhooks.some((hook) => hook.id === id)) {
        node.remove()
        cards.delete(id)
      }
    for (const hook of webhooks) {
      const hookCard = cards.get(hook.id) ?? card(hook.id, api, load)
      if (!cards.has(hook.id)) list.append(hookCard.node)
      cards.set(hook.id, hookCard)
      hookCard.show(hook)
    }
  }

  async function load() {
    try {
      /** @type {{ webhooks: Webhook[] }} */
      const { webhooks } = await watch.fromLeader('/v1/webhooks')
      await loadPeople(webhooks.map(({ user }) => user))
      failure.replaceChildren()
      show(webhooks)
    } catch (error) {
      if (!failure.hasChildNodes()) failure.append(errorNotice(error, load))
    }
  }

  load()
  return { node, stop: poll(() => Promise.all([load(), incoming.load()])), title: say('title') }
}

/** One webhook. @param {string} id @param {import('./api.js').Api} api @param {() => void} changed */
function card(id, api, changed) {
  const base = path`/v1/webhooks/${id}`
  const badge = el('span', { class: 'badge' })
  const address = el('p', { class: 'address code' })
  const subscription = el('p')
  const details = definitionList([])
  const pausing = newAction(id)
  const toggle = el('button', { class: 'button small', type: 'button' })

  /** @param {'replay' | 'remove'} action @param {() => Promise<unknown>} run */
  const confirm = (action, run) =>
    confirmChange({
      title: say(`${action}_title`, { id }),
      says: say(`${action}_says`),
      action: say(`${action}_do`),
      run,
    }).then(changed)
  const replay = () => confirm('replay', () => api.change('POST', `${base}/replay`, {}))
  const remove = () =>
    confirm('remove', async () => {
      await api.change('DELETE', base)
      secrets.remove((secret) => secret.id === id)
    })
  const buttons = [
    toggle,
    button(say('replay'), replay, 'small', id),
    button(`${say('renew')}…`, () => renewSecret(api, id), 'small', id),
    button(say('remove'), remove, 'small danger', id),
  ]

  return {
    node: el(
      'section',
      { class: 'card hook', ariaLabel: id },
      el('header', {}, el('h2', {}, id), badge),
      address,
      subscription,
      details,
      pausing.node,
      el('div', { class: 'actions' }, ...buttons),
    ),
    /** @param {Webhook} hook */
    show(hook) {
      const { url, user, kinds, paused } = hook
      const { text, level } = stateBadge(hook)
      setText(badge, text)
      badge.className = `badge ${level}`
      setText(address, withoutCredentials(url))
      const what = kinds.length ? kinds.join(', ') : say('all')
      setText(subscription, user ? say('of_user', { user: nameOf(user), what }) : say('of_feed', { what }))
      updateDefinitions(details, describe(hook))
      setText(toggle, say(paused ? 'resume' : 'pause'))
      toggle.ariaLabel = `${toggle.textContent} ${id}`
      toggle.onclick = () =>
        pausing
          .run(() => api.change('PUT', base, { url, user, kinds, paused: !paused }), toggle)
          .then(changed)
    },
  }
}

/** @param {Webhook} hook @returns {{ text: string, level: string }} */
function stateBadge({ paused, next_try_ms: next, lag }) {
  if (paused) return { text: say('paused'), level: 'warn' }
  if (next) return { text: say('failing'), level: 'bad' }
  return lag ? { text: say('behind', { n: count(lag) }), level: '' } : { text: say('level'), level: 'good' }
}

/** @param {Webhook} hook @returns {[string, string][]} */
function describe({ paused, lag, calls, last_error: error, next_try_ms: next, dropped }) {
  /** @type {[string, string][]} */
  const details = [
    [say('waits'), count(lag)],
    [say('calls'), say('calls_value', { taken: count(calls.taken), failed: count(calls.failed) })],
  ]
  if (paused) details.push([say('why'), paused])
  if (error) details.push([say('error'), error])
  if (dropped)
    details.push([
      say('dropped'),
      say('dropped_value', { n: count(dropped.count), time: time(dropped.at_ms), why: dropped.last }),
    ])
  if (next && !paused) details.push([say('next'), time(next)])
  return details
}

/** A receiver's URL for display. @param {string} url */
const withoutCredentials = (url) => url.replace(/\/\/[^/?#]*@/, '//***@')
