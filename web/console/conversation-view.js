// The console's conversation page: messages, members and details, with actions to recall a message and to archive or
// delete the conversation.

import { openDialog } from '../../sdk/elements/dialog.js'
import { isolate } from '../../sdk/elements/direction.js'
import { el } from '../shared/dom.js'
import { isNotFound, path } from './api.js'
import { confirmRecall, messageDetails, messagePreview } from './body.js'
import { confirmChange } from './confirm.js'
import { detailsCard } from './conversation-about.js'
import { filesButton } from './files.js'
import { membersCard } from './members.js'
import { errorNotice, jumpForm, poll, setText } from './parts.js'
import { loadPeople, nameOf, person } from './people.js'
import { SequenceList } from './sequence.js'
import { nearMatches, similarConversations } from './unknown.js'
import { count, duration, say, time } from './words.js'
import { say as team } from './words-team.js'

/** @typedef {import('./body.js').Message} Message */

/** @param {import('./main.js').Context} context @param {string} conversation @param {URLSearchParams} query */
export function conversationView({ api }, conversation, query) {
  const base = path`/v1/conversations/${conversation}`
  const heading = el('h1', { tabIndex: -1, dir: 'auto' }, conversation)
  const kind = el('p', { class: 'hint' }, say('conversation'))
  const summary = el('p', { class: 'summary numbers' })
  const failure = el('div')
  const deleteButton = el('button', { class: 'button danger', type: 'button', hidden: true }, say('finish'))
  const archiveButton = el('button', { class: 'button', type: 'button', hidden: true })
  const files = filesButton(api, { conversation })
  let renderedJson = ''

  const messages = new SequenceList({
    label: say('messages'),
    empty: say('no_messages'),
    height: 44,
    load: async (after, limit) => {
      const page = await api.get(`${base}/messages?after=${after}&limit=${limit}`)
      await loadPeople(page.messages.map((/** @type {Message} */ { sender }) => sender))
      return { items: page.messages, more: page.more }
    },
    draw: (seq, message) => [
      el('span', { class: 'seq numbers' }, count(seq)),
      ...(message === 'loading'
        ? [el('span', { class: 'blank' })]
        : message === 'gone'
          ? [el('span', { class: 'hint' }, `${say('taken_back')} / ${say('gone')}`)]
          : [
              el('span', { class: 'who' }, person(message.sender)),
              messagePreview(message),
              el('span', { class: 'hint numbers when wide' }, time(message.at_ms)),
            ]),
    ],
    press: (/** @type {Message} */ message) => openMessage(message),
  })

  const members = membersCard(api, conversation, () => loadDetails())
  const detailsView = detailsCard(api, conversation, {
    open: (seq) => openMessageAt(seq),
    changed: () => loadDetails(),
  })

  /** @param {Message} message */
  function openMessage(message) {
    const recallButton = el('button', { class: 'button danger', type: 'button' }, say('take_back'))
    const dialog = openDialog(
      say('message', { seq: count(message.seq) }),
      el(
        'div',
        { class: 'stack' },
        messageDetails(api, message),
        el('div', { class: 'actions' }, recallButton),
      ),
      { close: say('close'), wide: true },
    )
    recallButton.onclick = async () => {
      dialog.close()
      if (await confirmRecall(api, conversation, message)) refresh()
    }
  }

  /** Shows a message that may be far from those on the screen. @param {number} seq */
  async function openMessageAt(seq) {
    messages.scrollToSeq(seq)
    const page = await api.get(`${base}/messages?after=${seq - 1}&limit=1`).catch(() => undefined)
    if (page?.messages[0]?.seq === seq && heading.isConnected) openMessage(page.messages[0])
  }

  deleteButton.onclick = async () => {
    const done = await confirmChange({
      title: say('finish_title', { name: heading.textContent ?? conversation }),
      says: say('finish_says'),
      action: say('finish_do'),
      run: () => api.change('DELETE', base),
    })
    if (done) loadDetails()
  }

  /** @param {'archive' | 'unarchive'} action */
  async function setArchived(action) {
    const done = await confirmChange({
      title: team(`${action}_title`, { name: heading.textContent ?? conversation }),
      says: team(`${action}_says`),
      action: team(action),
      danger: false,
      run: () => api.change('PATCH', base, { terms: { archived: action === 'archive' } }),
    })
    if (done) loadDetails()
  }

  /** @param {any} details */
  function show(details) {
    /** @type {string[]} */
    const users = details.members.map((/** @type {import('./members.js').Member} */ { user }) => user)
    messages.show({ head: 1, tail: details.tail })
    members.show(details)
    detailsView.show(details)
    const memberNames = users.map(nameOf).map(isolate).join(' · ')
    setText(heading, details.name ?? (details.kind === 'direct' ? memberNames : conversation))
    const isArchived = Boolean(details.terms?.archived)
    setText(kind, say(/** @type {'group'} */ (details.kind)) + (isArchived ? ` · ${team('archived')}` : ''))
    setText(archiveButton, `${team(isArchived ? 'unarchive' : 'archive')}…`)
    archiveButton.onclick = () => setArchived(isArchived ? 'unarchive' : 'archive')
    const ttl = details.retention?.ttl_ms
    const parts = [
      ...(heading.textContent === conversation ? [] : [conversation]),
      say('made', { time: time(details.created_at_ms) }),
      ttl ? say('kept_for', { duration: duration(ttl / 1000) }) : say('kept'),
    ]
    setText(summary, parts.join(' · '))
  }

  async function notFoundNotice() {
    const near = nearMatches(await similarConversations(api, conversation))
    const title = el('h2', {}, say('not_there', { id: conversation }))
    return el(
      'section',
      { class: 'card nothing', role: 'status' },
      title,
      el('p', {}, say('no_conversation')),
      near,
    )
  }

  /** Redraws only what has changed, which keeps the focus and the selection. */
  async function loadDetails() {
    const { applied: _, ...details } = await api.get(base).catch((error) => ({ error }))
    const { error, kind, members = [], banned = [], labels = {} } = details
    const json = JSON.stringify(details)
    if (json === renderedJson) return
    renderedJson = json
    const pair = kind === 'direct' ? members.map((/** @type {{ user: string }} */ { user }) => user) : []
    await loadPeople([...pair, ...banned, ...Object.keys(labels)])
    if (json !== renderedJson) return
    for (const part of [summary, files, columns]) part.hidden = isNotFound(error)
    deleteButton.hidden = Boolean(error)
    archiveButton.hidden = Boolean(error) || kind === 'direct'
    if (!error) show(details)
    failure.replaceChildren(
      ...(error ? [isNotFound(error) ? await notFoundNotice() : errorNotice(error, refresh)] : []),
    )
  }

  async function refresh() {
    await loadDetails()
    // The details report a failure.
    if (!failure.hasChildNodes()) await messages.reload().catch(() => {})
  }

  const columns = el(
    'div',
    { class: 'columns talk' },
    el(
      'section',
      { class: 'card' },
      el(
        'div',
        { class: 'card-head' },
        el('h2', {}, say('messages')),
        jumpForm((seq) => messages.scrollToSeq(seq)),
      ),
      messages.node,
    ),
    el('div', { class: 'side' }, detailsView.node, members.node),
  )
  loadDetails().then(() => {
    if (query.has('seq') && heading.isConnected) openMessageAt(Number(query.get('seq')))
  })
  const node = el(
    'div',
    { class: 'record' },
    el(
      'header',
      { class: 'title' },
      el('div', {}, kind, heading),
      el('div', { class: 'actions' }, files, archiveButton, deleteButton),
    ),
    summary,
    failure,
    columns,
  )
  return { node, title: conversation, stop: poll(refresh) }
}
