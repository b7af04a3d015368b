// The console's webhooks page: each one's URL, events and delivery status, with buttons to create, pause, replay and
// remove.

import { el } from '../shared/dom.js'
import { path } from './api.js'
import { confirmChange, copyable, definitionList, errorNotice, setText, updateDefinitions } from './parts.js'
import { createWebhook } from './webhook-form.js'
import { count, time } from './words.js'
import { say } from './words-webhooks.js'

/** @typedef {import('./watch.js').Webhook} Webhook */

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
  const secrets = el('div', { class: 'record' })
  const create = el('button', { class: 'button primary', type: 'button' }, say('create'))
  create.onclick = async () => {
    if (await createWebhook(api, secrets)) watch.refresh()
  }
  const node = el(
    'div',
    { class: 'record' },
    el('header', { class: 'title' }, el('h1', { tabIndex: -1 }, say('title')), create),
    el('p', { class: 'summary' }, say('says')),
    secrets,
    emptyNotice,
    list,
  )

  const stop = watch.subscribe(({ webhooks }) => {
    // No node has reported the webhooks yet.
    if (!webhooks) return
    emptyNotice.hidden = webhooks.length > 0
    for (const [id, { node }] of cards)
      if (!webhooks.some((hook) => hook.id === id)) {
        node.remove()
        cards.delete(id)
      }
    for (const hook of webhooks) {
      const hookCard = cards.get(hook.id) ?? card(hook.id, api, () => watch.refresh())
      if (!cards.has(hook.id)) list.append(hookCard.node)
      cards.set(hook.id, hookCard)
      hookCard.show(hook)
    }
  })
  return { node, stop, title: say('title') }
}

/** One webhook. @param {string} id @param {import('./api.js').Api} api @param {() => void} changed */
function card(id, api, changed) {
  const base = path`/v1/webhooks/${id}`
  const badge = el('span', { class: 'badge' })
  const address = el('p', { class: 'address code' })
  const subscription = el('p')
  const details = definitionList([])
  const failure = el('div')
  const button = (/** @type {'replay' | 'remove'} */ name, kind = '') =>
    el(
      'button',
      { class: `button small ${kind}`, type: 'button', ariaLabel: `${say(name)} ${id}` },
      say(name),
    )
  const toggle = el('button', { class: 'button small', type: 'button' })
  const [replay, remove] = [button('replay'), button('remove', 'danger')]

  replay.onclick = async () => {
    const done = await confirmChange({
      title: say('replay_title', { id }),
      says: say('replay_says'),
      action: say('replay_do'),
      run: () => api.change('POST', `${base}/replay`, {}),
    })
    if (done) changed()
  }
  remove.onclick = async () => {
    const done = await confirmChange({
      title: say('remove_title', { id }),
      says: say('remove_says'),
      action: say('remove_do'),
      run: () => api.change('DELETE', base),
    })
    if (done) changed()
  }

  return {
    node: el(
      'section',
      { class: 'card hook', ariaLabel: id },
      el('header', {}, el('h2', {}, id), badge),
      address,
      subscription,
      details,
      failure,
      el('div', { class: 'actions' }, toggle, replay, remove),
    ),
    /** @param {Webhook} hook */
    show(hook) {
      const { url, user, kinds, paused } = hook
      const { text, level } = stateBadge(hook)
      setText(badge, text)
      badge.className = `badge ${level}`
      setText(address, withoutCredentials(url))
      const what = kinds.length ? kinds.join(', ') : say('all')
      setText(subscription, user ? say('of_user', { user, what }) : say('of_feed', { what }))
      updateDefinitions(details, describe(hook))
      setText(toggle, say(paused ? 'resume' : 'pause'))
      toggle.ariaLabel = `${toggle.textContent} ${id}`
      toggle.onclick = async () => {
        toggle.disabled = true
        const params = { url, user, kinds, paused: !paused }
        const errorNotices = await api.change('PUT', base, params).then(
          () => [],
          (error) => [errorNotice(error)],
        )
        failure.replaceChildren(...errorNotices)
        toggle.disabled = false
        changed()
      }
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
