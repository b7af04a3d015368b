// The console's conversation page: messages, members and details, with actions to recall a message and delete the
// conversation.

import { openDialog } from '/sdk/elements/dialog.js'
import { isolate } from '/sdk/elements/direction.js'
import { el } from '../shared/dom.js'
import { ApiError, path } from './api.js'
import { messageDetails, messagePreview } from './body.js'
import { detailsCard } from './conversation-about.js'
import { filesButton } from './files.js'
import { membersCard } from './members.js'
import { confirmChange, errorNotice, jumpForm, notFoundNotice, setText } from './parts.js'
import { SequenceList } from './sequence.js'
import { count, duration, say, time } from './words.js'

/** @typedef {import('./body.js').Message} Message */

const POLL_MS = 4_000

/** @param {import('./main.js').Context} context @param {string} conversation @param {URLSearchParams} query */
export function conversationView({ api }, conversation, query) {
  const base = path`/v1/conversations/${conversation}`
  const heading = el('h1', { tabIndex: -1, dir: 'auto' }, conversation)
  const kind = el('p', { class: 'hint' }, say('conversation'))
  const summary = el('p', { class: 'summary numbers' })
  const failure = el('div')
  const deleteButton = el('button', { class: 'button danger', type: 'button', hidden: true }, say('finish'))
  const files = filesButton(api, { conversation })
  let tail = 0

  const messages = new SequenceList({
    label: say('messages'),
    empty: say('no_messages'),
    height: 44,
    load: async (after, limit) => {
      const page = await api.get(`${base}/messages?after=${after}&limit=${limit}`)
      return { items: page.messages, more: page.more }
    },
    draw: (seq, message) => [
      el('span', { class: 'seq numbers' }, count(seq)),
      ...(message === 'loading'
        ? [el('span', { class: 'blank' })]
        : message === 'gone'
          ? [el('span', { class: 'hint' }, `${say('taken_back')} / ${say('gone')}`)]
          : [
              el('span', { class: 'who' }, message.sender),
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
    const { seq, sender } = message
    const recallButton = el('button', { class: 'button danger', type: 'button' }, say('take_back'))
    const dialog = openDialog(
      say('message', { seq: count(seq) }),
      el('div', { class: 'stack' }, messageDetails(message), el('div', { class: 'actions' }, recallButton)),
      { close: say('close'), wide: true },
    )
    dialog.addEventListener('click', ({ target }) => target instanceof HTMLAnchorElement && dialog.close())
    recallButton.onclick = async () => {
      dialog.close()
      const done = await confirmChange({
        title: say('take_back_title', { seq: count(seq), sender }),
        says: say('take_back_says'),
        action: say('take_back_do'),
        run: () => api.change('DELETE', `${base}/messages/${seq}`),
      })
      if (done) messages.reload(seq)
    }
  }

  /** Shows a message that may be far from those on the screen. @param {number} seq */
  async function openMessageAt(seq) {
    messages.scrollToSeq(seq)
    const page = await api.get(`${base}/messages?after=${seq - 1}&limit=1`).catch(() => undefined)
    if (page?.messages[0]?.seq === seq) openMessage(page.messages[0])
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

  async function loadDetails() {
    try {
      const details = await api.get(base)
      tail = details.tail
      deleteButton.hidden = false
      messages.show({ head: 1, tail })
      members.show(details)
      detailsView.show(details)
      const memberNames = details.members
        .map((/** @type {import('./members.js').Member} */ { user }) => isolate(user))
        .join(' · ')
      setText(heading, details.name ?? (details.kind === 'direct' ? memberNames : conversation))
      setText(kind, say(/** @type {'group'} */ (details.kind)))
      const ttl = details.retention?.ttl_ms
      const parts = [
        ...(heading.textContent === conversation ? [] : [conversation]),
        say('made', { time: time(details.created_at_ms) }),
        ttl ? say('kept_for', { duration: duration(ttl / 1000) }) : say('kept'),
      ]
      setText(summary, parts.join(' · '))
      failure.replaceChildren()
    } catch (error) {
      const notFound = error instanceof ApiError && error.status === 404
      failure.replaceChildren(
        notFound ? notFoundNotice(conversation, say('no_conversation')) : errorNotice(error, loadDetails),
      )
      for (const part of [summary, deleteButton, files, columns]) part.hidden = notFound
    }
  }

  /** Polls for new messages. Fetching only the newest one avoids loading the member list. */
  async function pollTail() {
    const page = await api.get(`${base}/messages?limit=1`).catch(() => undefined)
    const newest = page?.messages.at(-1)?.seq ?? 0
    if (newest <= tail) return
    tail = newest
    messages.show({ head: 1, tail })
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
  const timer = setInterval(() => !document.hidden && pollTail(), POLL_MS)
  const node = el(
    'div',
    { class: 'record' },
    el(
      'header',
      { class: 'title' },
      el('div', {}, kind, heading),
      el('div', { class: 'actions' }, files, deleteButton),
    ),
    summary,
    failure,
    columns,
  )
  return { node, title: conversation, stop: () => clearInterval(timer) }
}
