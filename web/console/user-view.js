// The console's user page: who the user is, the devices, the conversations, and the delivery queue.

import { el } from '../shared/dom.js'
import { changeAccess, deleteUser, exportUser } from './access.js'
import { path } from './api.js'
import { messagePreview } from './body.js'
import { devicesCard } from './devices.js'
import { filesButton } from './files.js'
import { Pages } from './pages.js'
import { button, errorNotice, poll, setText } from './parts.js'
import { lookUp, nameOf, person } from './people.js'
import { queueSection } from './queue.js'
import { stateNote } from './unknown.js'
import { count, say, time } from './words.js'
import { say as access } from './words-access.js'
import { say as team } from './words-team.js'

/**
 * @typedef {{
 *   id: string, kind: string, name: string | null, with?: string, label?: string, unread: number, member_count?: number,
 *   last: import('./body.js').Message | null,
 * }} Conversation
 */

/** A cursor past any queue's end, so that the response has only the queue's head and tail. */
const PAST_END = Number.MAX_SAFE_INTEGER

/** @param {import('./main.js').Context} context @param {string} user */
export function userView({ api }, user) {
  const base = path`/v1/users/${user}`
  const heading = el('h1', { tabIndex: -1 }, nameOf(user))
  const [notes, failure] = [el('div', { class: 'notes', role: 'status' }), el('div')]
  const summary = el('p', { class: 'hint numbers' })
  const actions = actionButtons(api, user, refresh)
  const devices = devicesCard(api, user, refresh)
  const queue = queueSection(api, user)
  const conversations = conversationList(api, user)
  const data = el(
    'div',
    { class: 'record', hidden: true },
    summary,
    devices.node,
    el(
      'div',
      { class: 'columns' },
      el('section', { class: 'card' }, el('h2', {}, say('conversations')), conversations.node),
      el('section', { class: 'card' }, queue.head, queue.list.node),
    ),
  )

  let renderedJson = ''
  /** @param {import('./people.js').Person} found @param {number | null} suspendedAt */
  function showState(found, suspendedAt) {
    const json = JSON.stringify([
      found.state,
      found.name,
      found.similar,
      found.kind,
      found.guest_until_ms,
      suspendedAt,
    ])
    if (json === renderedJson) return
    renderedJson = json
    heading.replaceChildren(person(user))
    const isSuspended = suspendedAt !== null && found.state !== 'deleted'
    const suspension =
      isSuspended &&
      access(found.state === 'unknown' ? 'suspended_in_advance' : 'suspended', { time: time(suspendedAt) })
    const until = found.guest_until_ms
    const guest = until && team(until > Date.now() ? 'guest_until' : 'guest_ended', { time: time(until) })
    notes.replaceChildren(
      ...[
        stateNote(found),
        guest && el('p', { class: 'note' }, guest),
        suspension && el('p', { class: 'note warn' }, suspension),
      ].flatMap((note) => note || []),
    )
    data.hidden = found.state === 'unknown' || found.state === 'deleted'
    const hadFocus = actions.node.contains(document.activeElement)
    actions.show(found.state, isSuspended)
    if (hadFocus && document.activeElement?.matches('[hidden]')) heading.focus()
  }

  let lastTail = -1
  /** The near matches are looked up once. @type {import('./people.js').Named[] | undefined} */
  let similar
  async function refresh() {
    try {
      const [found, suspension, registered, { head, tail }] = await Promise.all([
        lookUp(user, Boolean(similar)),
        api.get(`${base}/suspension`),
        api.get(`${base}/devices`),
        api.get(`${base}/queue?after=${PAST_END}&limit=1`),
      ])
      failure.replaceChildren()
      similar ??= found.similar
      showState({ ...found, similar }, suspension.suspended ? suspension.since_ms : null)
      devices.show(registered.devices, tail)
      queue.list.show({ head, tail })
      // Reload the list only if the user has not scrolled down.
      if (tail !== lastTail && lastTail >= 0 && !conversations.element.scrollTop) conversations.reload()
      lastTail = tail
      setText(
        summary,
        `${say('queue_holds', { n: count(tail - head + 1) })} · ${say('as_of', { time: time(Date.now()) })}`,
      )
    } catch (error) {
      if (!failure.hasChildNodes()) failure.append(errorNotice(error, refresh))
    }
  }

  refresh()
  const title = el('div', {}, el('p', { class: 'hint' }, say('user')), heading)
  const node = el(
    'div',
    { class: 'record' },
    el('header', { class: 'title' }, title, actions.node),
    notes,
    failure,
    data,
  )
  return { node, title: nameOf(user), stop: poll(refresh) }
}

/** @param {import('./api.js').Api} api @param {string} user @param {() => void} changed */
function actionButtons(api, user, changed) {
  let isSuspended = false
  /** @param {Parameters<typeof changeAccess>[2]} action */
  const change = (action) => changeAccess(api, user, action).then(changed)
  const toggle = button('', () => change(isSuspended ? 'unsuspend' : 'suspend'), 'danger')
  const files = filesButton(api, { user })
  const exporting = button(`${access('export')}…`, () => exportUser(api, user))
  const deleting = button(`${access('delete')}…`, () => deleteUser(api, user).then(changed), 'danger')
  const buttons = [
    el('a', { class: 'button', href: path`#/tokens/${user}` }, say('user_token')),
    el('a', { class: 'button', href: path`#/invite/${user}` }, say('invite')),
    files,
    button(`${access('sign_out')}…`, () => change('sign_out')),
    button(`${access('revoke_name')}…`, () => change('revoke_name')),
    toggle,
    exporting,
    deleting,
  ]
  for (const one of buttons) one.hidden = true
  return {
    node: el('div', { class: 'actions' }, ...buttons),
    /** @param {import('./people.js').Person['state']} state @param {boolean} suspended */
    show(state, suspended) {
      isSuspended = suspended
      setText(toggle, `${access(suspended ? 'unsuspend' : 'suspend')}…`)
      for (const one of buttons) one.hidden = state === 'deleted'
      for (const one of [files, exporting, deleting]) one.hidden ||= state === 'unknown'
    },
  }
}

/** @param {import('./api.js').Api} api @param {string} user */
function conversationList(api, user) {
  return new Pages({
    label: say('conversations'),
    height: 60,
    empty: say('no_conversations'),
    key: (/** @type {Conversation} */ conversation) => conversation.id,
    load: async (after) => {
      const from = after && `&after=${encodeURIComponent(after)}`
      const page = await api.get(`${path`/v1/users/${user}/conversations`}?order=activity&limit=200${from}`)
      return { items: page.conversations, next: page.next }
    },
    draw: ({ id, name, kind, with: other, label, last, unread }) => [
      el(
        'span',
        { class: 'entry-head' },
        el(
          'strong',
          { dir: 'auto' },
          name ?? (other === user ? say('note_to_self') : other ? person(other) : id),
        ),
        el('span', { class: 'hint numbers' }, last ? time(last.at_ms) : ''),
      ),
      el(
        'span',
        { class: 'entry-text' },
        el('span', { class: 'hint' }, say(/** @type {'group'} */ (kind)), label && ` · ${label}`),
        last ? messagePreview(last) : null,
        unread ? el('span', { class: 'badge' }, say('unread', { n: count(unread) })) : null,
      ),
    ],
    press: ({ id }) => {
      location.hash = `#/conversations/${encodeURIComponent(id)}`
    },
  })
}
