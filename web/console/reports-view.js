// The open reports, oldest first, each with buttons to recall the message, suspend the user and close the report.

import { el } from '../shared/dom.js'
import { changeAccess } from './access.js'
import { path } from './api.js'
import { messageDetails } from './body.js'
import { listWithMore } from './more.js'
import { confirmChange, definitionList } from './parts.js'
import { say as common, count, time } from './words.js'
import { say } from './words-moderation.js'

/**
 * @typedef {{
 *   id: number, at_ms: number, reporter: string, user: string, reason: string, conversation?: string,
 *   message?: import('./body.js').Message & { expires_at_ms?: number, data?: Record<string, string> },
 * }} Report
 */

const PAGE = 20

/** @param {import('./main.js').Context} context */
export function reportsView({ api }) {
  const list = listWithMore({ label: say('reports'), empty: say('no_reports') })
  const load = () =>
    list.show(async (after = '0') => {
      /** @type {{ reports: Report[], next: number | null }} */
      const { reports, next } = await api.get(`/v1/reports?after=${after}&limit=${PAGE}`)
      const entries = reports.map((report) => card(api, report, list.remove))
      return { entries, next: next === null ? null : String(next) }
    })
  load()
  const node = el(
    'div',
    { class: 'record' },
    el(
      'header',
      { class: 'title' },
      el('h1', { tabIndex: -1 }, say('reports')),
      el('button', { class: 'button', type: 'button', onclick: load }, say('refresh')),
    ),
    el('p', { class: 'summary' }, say('reports_says')),
    list.node,
  )
  return { node, title: say('reports'), stop: () => {} }
}

/** @param {'users' | 'conversations'} view @param {string} id */
const link = (view, id) => el('a', { href: `#/${view}/${encodeURIComponent(id)}` }, id)

/** @param {import('./api.js').Api} api @param {Report} report @param {(entry: HTMLElement) => void} remove */
function card(api, { id, at_ms, reporter, user, reason, conversation, message }, remove) {
  const title = say('report', { id })
  const outcome = el('p', { role: 'status' })
  /** @param {string} text @param {() => Promise<void>} onclick */
  const button = (text, onclick) =>
    el('button', { class: 'button small', type: 'button', ariaLabel: `${text} ${title}`, onclick }, text)
  /** @param {string} text */
  const note = (text) => outcome.append(el('span', { class: 'badge warn' }, text), ' ')

  /** @param {string} conversation @param {import('./body.js').Message} message */
  async function recall(conversation, { seq, sender }) {
    const done = await confirmChange({
      title: common('take_back_title', { seq: count(seq), sender }),
      says: `${common('take_back_says')} ${say('copy_stays')}`,
      action: common('take_back_do'),
      run: () => api.change('DELETE', path`/v1/conversations/${conversation}/messages/${seq}`),
    })
    if (done) note(say('recalled'))
  }

  async function suspend() {
    if (await changeAccess(api, user, 'suspend')) note(say('user_suspended'))
  }

  async function close() {
    const done = await confirmChange({
      title: say('close_title', { id }),
      says: say('close_says'),
      action: say('close_report'),
      run: () => api.change('DELETE', path`/v1/reports/${id}`),
    })
    if (done) remove(entry)
  }

  /** @type {[string, import('../shared/dom.js').Child][]} */
  const properties = [
    [say('reported_user'), link('users', user)],
    [say('reporter'), link('users', reporter)],
    [say('reported_at'), time(at_ms)],
    [say('reason'), reason ? el('span', { dir: 'auto' }, reason) : say('no_reason')],
  ]
  const seen = message?.data?.['roost.reporter_text']
  if (seen) properties.push([say('reporter_text'), el('span', { dir: 'auto' }, seen)])
  if (conversation) properties.push([common('conversation'), link('conversations', conversation)])
  const entry = el(
    'li',
    { class: 'card stack report', ariaLabel: title },
    el('h2', {}, title),
    definitionList(properties),
    message && el('h3', {}, say('copy', { seq: count(message.seq) })),
    message && (message.expires_at_ms === 0 ? el('p', {}, say('no_copy')) : messageDetails(message)),
    outcome,
    el(
      'div',
      { class: 'actions' },
      conversation && message && button(common('take_back'), () => recall(conversation, message)),
      button(say('suspend_user'), suspend),
      button(`${say('close_report')}…`, close),
    ),
  )
  return entry
}
