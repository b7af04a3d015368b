// The console's conversation page: messages, members and details, with actions to recall a message and delete the
// conversation.

import { openDialog } from '/sdk/elements/dialog.js'
import { isolate } from '/sdk/elements/direction.js'
import { el } from '../shared/dom.js'
import { ApiError, path } from './api.js'
import { line, whole } from './body.js'
import { aboutOf } from './conversation-about.js'
import { filesButton } from './files.js'
import { membersOf } from './members.js'
import { ask, jump, trouble, unknown, write } from './parts.js'
import { Sequence } from './sequence.js'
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
  const finish = el('button', { class: 'button danger', type: 'button', hidden: true }, say('finish'))
  const files = filesButton(api, { conversation })
  let tail = 0

  const messages = new Sequence({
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
              line(message),
              el('span', { class: 'hint numbers when wide' }, time(message.at_ms)),
            ]),
    ],
    press: (/** @type {Message} */ message) => read(message),
  })

  const members = membersOf(api, conversation, () => describe())
  const about = aboutOf(api, conversation, { open: (seq) => openPinned(seq), changed: () => describe() })

  /** @param {Message} message */
  function read(message) {
    const { seq, sender } = message
    const back = el('button', { class: 'button danger', type: 'button' }, say('take_back'))
    const sheet = openDialog(
      say('message', { seq: count(seq) }),
      el('div', { class: 'stack' }, whole(message), el('div', { class: 'actions' }, back)),
      { close: say('close'), wide: true },
    )
    sheet.addEventListener('click', ({ target }) => target instanceof HTMLAnchorElement && sheet.close())
    back.onclick = async () => {
      sheet.close()
      const done = await ask({
        title: say('take_back_title', { seq: count(seq), sender }),
        says: say('take_back_says'),
        action: say('take_back_do'),
        run: () => api.change('DELETE', `${base}/messages/${seq}`),
      })
      if (done) messages.reload(seq)
    }
  }

  /** Shows a message that may be far from those on the screen. @param {number} seq */
  async function openPinned(seq) {
    messages.go(seq)
    const page = await api.get(`${base}/messages?after=${seq - 1}&limit=1`).catch(() => undefined)
    if (page?.messages[0]?.seq === seq) read(page.messages[0])
  }

  finish.onclick = async () => {
    const done = await ask({
      title: say('finish_title', { name: heading.textContent ?? conversation }),
      says: say('finish_says'),
      action: say('finish_do'),
      run: () => api.change('DELETE', base),
    })
    if (done) describe()
  }

  async function describe() {
    try {
      const it = await api.get(base)
      tail = it.tail
      finish.hidden = false
      messages.show({ head: 1, tail })
      members.show(it)
      about.show(it)
      const others = it.members
        .map((/** @type {import('./members.js').Member} */ { user }) => isolate(user))
        .join(' · ')
      write(heading, it.name ?? (it.kind === 'direct' ? others : conversation))
      write(kind, say(/** @type {'group'} */ (it.kind)))
      const ttl = it.retention?.ttl_ms
      const parts = [
        ...(heading.textContent === conversation ? [] : [conversation]),
        say('made', { time: time(it.created_at_ms) }),
        ttl ? say('kept_for', { duration: duration(ttl / 1000) }) : say('kept'),
      ]
      write(summary, parts.join(' · '))
      failure.replaceChildren()
    } catch (error) {
      const gone = error instanceof ApiError && error.status === 404
      failure.replaceChildren(gone ? unknown(conversation, say('no_conversation')) : trouble(error, describe))
      for (const part of [summary, finish, files, columns]) part.hidden = gone
    }
  }

  /** Polls for new messages. Fetching only the newest one avoids loading the member list. */
  async function follow() {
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
        jump((seq) => messages.go(seq)),
      ),
      messages.node,
    ),
    el('div', { class: 'side' }, about.node, members.node),
  )
  describe().then(() => {
    if (query.has('seq') && heading.isConnected) openPinned(Number(query.get('seq')))
  })
  const timer = setInterval(() => !document.hidden && follow(), POLL_MS)
  const node = el(
    'div',
    { class: 'record' },
    el(
      'header',
      { class: 'title' },
      el('div', {}, kind, heading),
      el('div', { class: 'actions' }, files, finish),
    ),
    summary,
    failure,
    columns,
  )
  return { node, title: conversation, stop: () => clearInterval(timer) }
}
