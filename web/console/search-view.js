// Search: the cluster's setting, each node's index, and a search of all messages or of what one user sees.

import { marked, markedName } from '/sdk/elements/marks.js'
import { searchPage } from '/sdk/search.js'
import { el, icon } from '../shared/dom.js'
import { path } from './api.js'
import { input, labelled } from './fields.js'
import { listWithMore } from './more.js'
import { confirmChange, definitionList, setText, updateDefinitions } from './parts.js'
import { count, duration, size, time } from './words.js'
import { say } from './words-search.js'

/**
 * @typedef {{
 *   enabled: boolean, state: 'off' | 'building' | 'ready' | 'paused' | 'failed', percent: number, messages: number,
 *   bytes: number, lag_ms: number, purge_age_ms: number, problem?: string,
 * }} Index
 * @typedef {Index | 'no_answer' | 'too_old'} IndexStatus
 * @typedef {import('./main.js').Context} Context
 */

/** The amount of context before a message's first match, in widths of a Latin letter. */
const CONTEXT_WIDTH = 100
/** @type {Record<string, string>} */
const LEVELS = { ready: 'good', building: 'warn', paused: 'warn', failed: 'bad', no_answer: 'bad' }

/** @param {Context} context */
export function searchView(context) {
  const { api, watch } = context
  const toggle = el('button', { class: 'button', type: 'button', hidden: true })
  const indexes = el('div', { class: 'hooks' })
  const searchForm = searchSection(api)
  /** By node. @type {Map<number, ReturnType<typeof indexCard>>} */
  const cards = new Map()

  /** @param {boolean} enabled */
  function showSetting(enabled) {
    const change = enabled ? 'disable' : 'enable'
    searchForm.hidden = !enabled
    toggle.hidden = false
    toggle.className = enabled ? 'button danger' : 'button primary'
    setText(toggle, say(change))
    toggle.onclick = async () => {
      const done = await confirmChange({
        title: say(`${change}_title`),
        says: say(`${change}_says`),
        action: say(`${change}_do`),
        danger: enabled,
        run: () => api.change('PUT', '/v1/search/settings', { enabled: !enabled }),
      })
      if (done) watch.refresh()
    }
  }

  const stop = watch.subscribe(({ nodes, leader }) => {
    for (const [id, { node }] of cards)
      if (!nodes.some((member) => member.id === id)) {
        node.remove()
        cards.delete(id)
      }
    for (const member of nodes) {
      const nodeCard = cards.get(member.id) ?? indexCard(context, member)
      if (!cards.has(member.id)) indexes.append(nodeCard.node)
      cards.set(member.id, nodeCard)
      nodeCard.refresh().then((status) => {
        // The leader has the newest setting.
        const isAuthoritative = member === leader || !leader || toggle.hidden
        if (typeof status === 'object' && isAuthoritative) showSetting(status.enabled)
      })
    }
  })
  const node = el(
    'div',
    { class: 'record' },
    el('header', { class: 'title' }, el('h1', { tabIndex: -1 }, say('title')), toggle),
    el('p', { class: 'summary' }, say('says')),
    indexes,
    searchForm,
  )
  return { node, title: say('title'), stop }
}

/** One node's index. @param {Context} context @param {import('./watch.js').Node} member */
function indexCard({ watch }, member) {
  const { id } = member
  const title = say('node', { id })
  const badge = el('span', { class: 'badge', hidden: true })
  const progress = el('progress', { max: 100, hidden: true, ariaLabel: say('progress', { id }) })
  const details = definitionList([])
  const rebuild = el('button', { class: 'button small', type: 'button', hidden: true }, say('rebuild'))
  rebuild.ariaLabel = `${say('rebuild')} ${title}`
  rebuild.onclick = () =>
    confirmChange({
      title: say('rebuild_title', { id }),
      says: say('rebuild_says'),
      action: say('rebuild_do'),
      run: async () => show(await watch.at(member, '/v1/search/rebuild', 'POST')),
    })

  /** @param {IndexStatus} status */
  function show(status) {
    const index = typeof status === 'object' ? status : undefined
    const state = typeof status === 'object' ? status.state : status
    setText(badge, say(state, { percent: index?.percent ?? 0 }))
    badge.className = `badge ${LEVELS[state] ?? ''}`
    badge.hidden = false
    progress.hidden = state !== 'building' && state !== 'paused'
    progress.value = index?.percent ?? 0
    rebuild.hidden = !index?.enabled
    updateDefinitions(details, index?.enabled ? describe(index) : [])
    return status
  }

  return {
    node: el(
      'section',
      { class: 'card hook index', ariaLabel: title },
      el('header', {}, el('h2', {}, title), badge),
      progress,
      details,
      el('div', { class: 'actions' }, rebuild),
    ),
    refresh: () =>
      watch
        .at(member, '/v1/search/status')
        .then(show, (error) => show(error.status === 404 ? 'too_old' : 'no_answer')),
  }
}

/** @param {Index} index @returns {[string, string][]} */
function describe({ messages, bytes, lag_ms, purge_age_ms, problem }) {
  /** @type {[string, string][]} */
  const details = [
    [say('messages'), count(messages)],
    [say('size'), size(bytes)],
    [say('lag'), duration(lag_ms / 1_000)],
  ]
  if (purge_age_ms) details.push([say('purge'), duration(purge_age_ms / 1_000)])
  if (problem) details.push([say('problem'), problem])
  return details
}

/** The form and its results. @param {import('./api.js').Api} api */
function searchSection(api) {
  const names = /** @type {const} */ (['text', 'user', 'conversation', 'sender'])
  const fields = names.map((name) => input({ name, required: name === 'text', dir: 'auto' }))
  const form = el(
    'form',
    { class: 'card lookup query' },
    ...names.map((name, at) => labelled(say(name), fields[at])),
    el('button', { class: 'button primary' }, say('title')),
  )
  const incomplete = el('div', { role: 'status' })
  const list = listWithMore({ label: say('results'), empty: say('no_results') })
  /** The query whose results are listed. @type {object | undefined} */
  let latestQuery
  form.onsubmit = (event) => {
    event.preventDefault()
    const query = Object.fromEntries(fields.map(({ name, value }) => [name, value.trim() || undefined]))
    latestQuery = query
    incomplete.replaceChildren()
    list.show(async (after) => {
      const page = searchPage(
        await api.change('POST', '/v1/search', { text: '', ...query, after, local: !api.isAvailable }),
      )
      if (!page.complete && latestQuery === query)
        incomplete.replaceChildren(el('p', { class: 'note warn' }, say('incomplete')))
      return { entries: page.hits.map(hitCard), next: (page.more && page.next) || null }
    })
  }
  return el(
    'section',
    { class: 'record', hidden: true, ariaLabel: say('title') },
    form,
    incomplete,
    list.node,
  )
}

/** @param {import('/sdk/search.js').SearchHit} hit */
function hitCard({ conversation, message, ranges, files }) {
  const { seq, sender, at_ms, body, files: attached = [] } = message
  return el(
    'li',
    { class: 'card found' },
    el(
      'p',
      { class: 'origin' },
      el('a', { href: path`#/users/${sender}` }, sender),
      el(
        'a',
        { href: path`#/conversations/${conversation}?seq=${seq}` },
        say('open', { seq: count(seq), conversation }),
      ),
      el('span', { class: 'hint' }, time(at_ms)),
    ),
    body && el('p', { dir: 'auto' }, ...marked(body, ranges, CONTEXT_WIDTH)),
    ...files.map(({ index, ranges }) =>
      el('p', { dir: 'auto' }, icon('file', 16), ...markedName(attached[index], ranges, CONTEXT_WIDTH)),
    ),
  )
}
