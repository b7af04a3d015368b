// The console's user page: the devices with their delivery lag, the conversations, and the delivery queue.

import { openDialog } from '/sdk/elements/dialog.js'
import { isolate } from '/sdk/elements/direction.js'
import { el } from '../shared/dom.js'
import { accessOf, revocation } from './access.js'
import { path } from './api.js'
import { messageDetails, messagePreview } from './body.js'
import { filesButton } from './files.js'
import { Pages } from './pages.js'
import { confirmChange, errorNotice, jumpForm, notFoundNotice, setText } from './parts.js'
import { SequenceList } from './sequence.js'
import { count, say, time } from './words.js'

/** @typedef {{ id: string, kind: string, cursor: number, registered_at_ms: number }} Device */
/**
 * @typedef {{
 *   seq: number, kind: string, conversation?: string, message?: import('./body.js').Message,
 *   read?: { user: string, seq: number }, user?: string, change?: string,
 *   reaction?: { user: string, seq: number, text: string, on: boolean },
 *   relation?: { user: string, contact?: 'asked' | 'asks' | 'yes', blocked?: boolean, text?: string },
 * }} Item
 * @typedef {{
 *   id: string, kind: string, name: string | null, with?: string, label?: string, unread: number, member_count?: number,
 *   last: import('./body.js').Message | null,
 * }} Conversation
 */

/** The poll interval for the devices and the queue's tail. */
const POLL_MS = 4_000
/** The number of unacknowledged items at which a device's lag is highlighted. */
const LAG_WARNING_ITEMS = 1_000
/** A cursor past any queue's end, so that the response has only the queue's head and tail. */
const PAST_END = Number.MAX_SAFE_INTEGER

/** @param {import('./main.js').Context} context @param {string} user */
export function userView({ api }, user) {
  const summary = el('p', { class: 'summary numbers' })
  const devices = el('section', { class: 'card devices' })
  const queue = queueSection(api, user)
  const conversations = conversationList(api, user)
  const access = accessOf(api, user)
  const notFound = notFoundNotice(user, say('not_there_hint'))
  notFound.hidden = true
  const columns = el(
    'div',
    { class: 'columns' },
    el('section', { class: 'card' }, el('h2', {}, say('conversations')), conversations.node),
    el('section', { class: 'card' }, queue.head, queue.list.node),
  )
  const node = el(
    'div',
    { class: 'record' },
    el(
      'header',
      { class: 'title' },
      el('div', {}, el('p', { class: 'hint' }, say('user')), el('h1', { tabIndex: -1 }, user)),
      el(
        'div',
        { class: 'actions' },
        el('a', { class: 'button', href: `#/tokens/${encodeURIComponent(user)}` }, say('user_token')),
        el('a', { class: 'button', href: `#/invite/${encodeURIComponent(user)}` }, say('invite')),
        filesButton(api, { user }),
        ...access.buttons,
      ),
    ),
    access.note,
    notFound,
    summary,
    devices,
    columns,
  )

  let renderedJson = ''
  let lastTail = -1
  async function refresh() {
    access.refresh()
    try {
      const [{ devices: registered }, { head, tail }] = await Promise.all([
        api.get(path`/v1/users/${user}/devices`),
        api.get(`${path`/v1/users/${user}/queue`}?after=${PAST_END}&limit=1`),
      ])
      queue.list.show({ head, tail })
      // Reload the list only if the user has not scrolled down.
      if (tail !== lastTail && lastTail >= 0 && !conversations.element.scrollTop) conversations.reload()
      lastTail = tail
      setText(
        summary,
        `${say('queue_holds', { n: count(tail - head + 1) })} · ${say('looked', { time: time(Date.now()) })}`,
      )
      notFound.hidden = registered.length > 0 || tail > 0
      for (const part of [summary, devices, columns]) part.hidden = !notFound.hidden
      const json = JSON.stringify([registered, tail])
      if (json === renderedJson) return
      renderedJson = json
      const hadFocus = devices.contains(document.activeElement)
      devices.replaceChildren(
        el('h2', { tabIndex: -1 }, say('devices')),
        registered.length
          ? deviceTable(registered, tail, removeDevice)
          : el('p', { class: 'nothing' }, say('no_devices')),
      )
      if (hadFocus) devices.querySelector('h2')?.focus()
    } catch (error) {
      renderedJson = ''
      devices.replaceChildren(errorNotice(error, refresh))
    }
  }

  /** @param {Device} device */
  async function removeDevice({ id: device }) {
    const { field, query } = revocation()
    const done = await confirmChange({
      title: say('forget_title', { device }),
      says: say('forget_says'),
      field,
      action: say('forget'),
      run: () => api.change('DELETE', path`/v1/users/${user}/devices/${device}` + query()),
    })
    if (done) refresh()
  }

  refresh()
  const timer = setInterval(() => !document.hidden && refresh(), POLL_MS)
  return { node, title: user, stop: () => clearInterval(timer) }
}

/** @param {Device[]} devices @param {number} tail @param {(device: Device) => void} removeDevice */
function deviceTable(devices, tail, removeDevice) {
  const names = [
    say('device'),
    say('cursor'),
    say('behind'),
    say('since'),
    el('span', { class: 'hidden-text' }, say('forget')),
  ]
  const rows = devices.map((device) => {
    const behind = Math.max(0, tail - device.cursor)
    const bar = el('span', { class: 'bar' }, el('span'))
    const [barFill] = /** @type {HTMLCollectionOf<HTMLElement>} */ (bar.children)
    barFill.style.width = `${tail ? (100 * Math.min(device.cursor, tail)) / tail : 100}%`
    return el(
      'tr',
      {},
      el(
        'th',
        { scope: 'row' },
        el('span', { class: 'code' }, device.id),
        el('span', { class: 'hint' }, device.kind),
      ),
      el('td', { class: 'wide' }, bar, `${count(device.cursor)} / ${count(tail)}`),
      el(
        'td',
        {},
        el(
          'span',
          { class: `badge ${behind > LAG_WARNING_ITEMS ? 'warn' : behind ? '' : 'good'}` },
          behind ? say('items_behind', { n: count(behind) }) : say('up_to_date'),
        ),
      ),
      el('td', { class: 'wide' }, time(device.registered_at_ms)),
      el(
        'td',
        { class: 'end' },
        el(
          'button',
          {
            class: 'button small',
            type: 'button',
            onclick: () => removeDevice(device),
            ariaLabel: `${say('forget')}: ${device.id}`,
          },
          say('forget'),
        ),
      ),
    )
  })
  const lagging = devices.filter((device) => tail - device.cursor > LAG_WARNING_ITEMS)
  return el(
    'div',
    {},
    el(
      'table',
      { class: 'table' },
      el(
        'thead',
        {},
        el(
          'tr',
          {},
          ...names.map((name, index) =>
            el('th', { scope: 'col', class: index === 1 || index === 3 ? 'wide' : undefined }, name),
          ),
        ),
      ),
      el('tbody', {}, ...rows),
    ),
    ...lagging.map((device) =>
      el(
        'p',
        { class: 'note warn' },
        say('far_behind', { device: device.id, n: count(tail - device.cursor) }),
      ),
    ),
  )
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
        el('strong', { dir: 'auto' }, name ?? (other === user ? say('note_to_self') : (other ?? id))),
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

/** @param {import('./api.js').Api} api @param {string} user */
function queueSection(api, user) {
  const list = new SequenceList({
    label: say('recent'),
    empty: say('no_queue'),
    height: 40,
    load: async (after, limit) => api.get(`${path`/v1/users/${user}/queue`}?after=${after}&limit=${limit}`),
    draw: (seq, item) => [el('span', { class: 'seq numbers' }, count(seq)), ...itemSummary(item)],
    press: (/** @type {Item} */ item) => openItemDialog(user, item),
  })
  return {
    list,
    head: el(
      'div',
      { class: 'card-head' },
      el('h2', {}, say('recent')),
      jumpForm((seq) => list.scrollToSeq(seq)),
    ),
  }
}

/** The kinds of items that this page knows. Any other is shown as the node sent it. */
const KINDS = /** @type {const} */ ([
  'message',
  'edit',
  'recall',
  'read',
  'member',
  'reaction',
  'conversation',
  'relation',
  'expired',
])
/** How much of an unknown item's fields a row shows, in characters. */
const FIELDS_SHOWN = 300

/** @param {Item} item */
const knownKind = (item) => KINDS.find((kind) => kind === item.kind)

/** One item of a queue in one line. @param {Item | 'loading' | 'gone'} item @returns {Node[]} */
function itemSummary(item) {
  if (item === 'loading') return [el('span', { class: 'blank' })]
  if (item === 'gone') return [el('span', { class: 'hint' }, say('gone'))]
  const known = knownKind(item)
  const kind = el('span', { class: 'hint kind' }, known ? say(`item_${known}`) : item.kind)
  const { message } = item
  if (known && message) {
    const who = el('span', { class: 'who' }, message.sender)
    if (known === 'message') return [who, messagePreview(message)]
    return [kind, who, known === 'recall' ? el('span') : messagePreview(message)]
  }
  return [
    kind,
    el('span', { class: 'text' }, known ? describe(item) : fieldsAsJson(item).slice(0, FIELDS_SHOWN)),
  ]
}

/** Describes an item that has no message. @param {Item} item */
function describe({ kind, conversation = '', read, user = '', change, reaction, relation }) {
  if (read) return say('read_up_to', { user: read.user, seq: count(read.seq) })
  if (change === 'joined' || change === 'left') return say(change, { user })
  if (change) return change === 'removed' ? say('was_removed', { user }) : `${isolate(user)}: ${change}`
  if (reaction) {
    const { user, text, seq, on } = reaction
    return say(on ? 'reacted' : 'unreacted', { user, text, seq: count(seq) })
  }
  if (relation) {
    const { user, contact = 'none', blocked, text } = relation
    const state = say(blocked ? 'contact_blocked' : `contact_${contact}`, { user })
    return text ? `${state}: ${isolate(text)}` : state
  }
  return kind === 'conversation' ? say('was_changed', { conversation }) : ''
}

/** An unknown item's own fields, as JSON with its direction controls escaped. @param {Item} item @param {number} [indent] */
const fieldsAsJson = (item, indent) =>
  JSON.stringify({ ...item, seq: undefined, kind: undefined }, null, indent).replace(
    /[\u2028-\u202e\u2066-\u2069]/g,
    (control) => `\\u${control.charCodeAt(0).toString(16)}`,
  )

/** @param {string} user @param {Item} item */
function openItemDialog(user, item) {
  const { conversation } = item
  const message = knownKind(item) && item.message
  const dialog = openDialog(
    say('item', { user, seq: count(item.seq) }),
    el(
      'div',
      { class: 'stack' },
      message ? messageDetails(message) : el('p', {}, ...itemSummary(item).flatMap((part) => [part, ' '])),
      !knownKind(item) && el('div', { class: 'letter code', tabIndex: 0 }, fieldsAsJson(item, 2)),
      conversation
        ? el(
            'div',
            { class: 'actions' },
            el(
              'a',
              { class: 'button', href: `#/conversations/${encodeURIComponent(conversation)}` },
              say('open_conversation'),
            ),
          )
        : null,
    ),
    { close: say('close'), wide: Boolean(message) },
  )
  dialog.addEventListener('click', ({ target }) => target instanceof HTMLAnchorElement && dialog.close())
}
