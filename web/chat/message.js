// One message as a row: what stands above it (a day, what was taken back, who writes), its bubble, its ticks.

import { isolate } from '../shared/direction.js'
import { drawing, el, icon } from '../shared/dom.js'
import { tag } from '../shared/language.js'
import { summaryOf } from './file-words.js'
import { hueOf, nameOf } from './people.js'
import { find, mayCome } from './quote.js'
import { choice, keepFocus, reactionsOf, reactionsTold } from './reactions.js'
import { say } from './words.js'

/**
 * @typedef {import('/sdk/index.js').Message} Message
 * @typedef {import('/sdk/index.js').Conversation} Conversation
 * @typedef {'waiting' | 'stored' | 'read' | 'refused' | ''} Tick
 */

/** The content type of what the page wrote by itself, so that everybody sees it. */
export const BY_PAGE = 'text/plain; by=page'
/** More of a quoted message is never seen. */
const QUOTED = 200
/** After this long, a message begins a new group of bubbles. */
const PAUSE = 5 * 60_000

/**
 * What a row shows besides the message: the same facts give the same row.
 * @typedef {object} Facts
 * @property {string} name of who wrote it
 * @property {boolean} mine
 * @property {boolean} mayChange
 * @property {boolean} stored by the cluster, so that it can be answered
 * @property {{ name: string, text: string, there: boolean }} [quote] what it answers; if `there`, a click leads to it
 * @property {boolean} first of a group of bubbles
 * @property {boolean} last
 * @property {string} day begins with this message
 * @property {number} gone messages that were taken back before it
 * @property {number} goneAfter and after it
 * @property {boolean} pageBegins the page writes from here on
 * @property {Tick} tick
 * @property {boolean} edited
 * @property {boolean} named others write here too, so it says who wrote
 */

/**
 * @param {Message[]} messages
 * @param {number} index
 * @param {object} view
 * @param {string} view.user who looks
 * @param {Conversation} [view.row]
 * @param {boolean} view.more there are older messages
 * @returns {Facts}
 */
export function factsOf(messages, index, { user, row, more }) {
  const message = messages[index]
  const [before, after] = [messages[index - 1], messages[index + 1]]
  const mine = message.sender === user
  // Sequences have no holes but where something was taken back.
  const gap = (/** @type {Message | undefined} */ one, /** @type {Message | undefined} */ next) =>
    !one?.seq || one.place ? 0 : Math.max(0, (next?.seq || (row?.tail ?? 0) + 1) - one.seq - 1)
  const day = before && sameDay(before, message) ? '' : dayOf(message)
  // Who joined a group later never had its first messages.
  const first = !before && !more && row?.kind === 'direct'
  const gone = first ? Math.max(0, message.seq - 1) : gap(before, message)
  const pageBegins = byPage(message) && !(before && byPage(before))
  const apart = (/** @type {Message | undefined} */ one, /** @type {Message | undefined} */ other) =>
    !one ||
    !other ||
    one.sender !== other.sender ||
    other.at_ms - one.at_ms > PAUSE ||
    gap(one, other) > 0 ||
    !sameDay(one, other) ||
    byPage(one) !== byPage(other)
  return {
    name: nameOf(message.sender),
    mine,
    mayChange: mayChange(message, user),
    stored: isStored(message),
    quote: quoteOf(messages, message.reply_to, more),
    first: apart(before, message),
    last: apart(message, after),
    day,
    gone,
    goneAfter: after ? 0 : gap(message, undefined),
    pageBegins,
    tick: mine ? tickOf(message, row) : '',
    edited: message.edited_at_ms !== undefined,
    named: row?.kind !== 'direct',
  }
}

/** What a message answers. @param {Message[]} messages @param {number | undefined} seq @param {boolean} more */
function quoteOf(messages, seq, more) {
  if (!seq) return
  const message = find(messages, seq)
  if (message) return { name: nameOf(message.sender), text: textOf(message).slice(0, QUOTED), there: true }
  const there = mayCome(messages, seq, more)
  return { name: '', text: say(there ? 'earlier' : 'absent'), there }
}

/** @param {Message} message */
const isStored = ({ seq, place }) => seq > 0 && !place

/** Whether somebody may edit a message, and take it back. @param {Message} message @param {string} user */
export const mayChange = (message, user) =>
  message.sender === user && isStored(message) && message.body !== undefined

/** @param {Message} message */
const byPage = (message) => message.content_type === BY_PAGE

/** @param {Message} message @param {Conversation | undefined} row @returns {Tick} */
function tickOf(message, row) {
  if (message.error) return 'refused'
  if (!message.seq) return 'waiting'
  // Nobody else reads a note to oneself.
  return row && message.seq <= row.seen ? 'read' : 'stored'
}

/** No day is longer. */
const DAY = 25 * 3_600_000

/** @param {Message} one @param {Message} other */
const sameDay = (one, other) =>
  Math.abs(one.at_ms - other.at_ms) < DAY && new Date(one.at_ms).getDate() === new Date(other.at_ms).getDate()

/** @param {Message} message */
function dayOf({ at_ms }) {
  const [date, today] = [new Date(at_ms), new Date()]
  if (date.toDateString() === today.toDateString()) return say('today')
  today.setDate(today.getDate() - 1)
  if (date.toDateString() === today.toDateString()) return say('yesterday')
  return date.toLocaleDateString(tag(), { dateStyle: 'long' })
}

/** One for each language: to make one takes longer than all else in a row. @type {Map<string, Intl.DateTimeFormat>} */
const clocks = new Map()

/** @param {Message} message */
export function timeOf({ at_ms }) {
  const clock =
    clocks.get(tag()) ??
    new Intl.DateTimeFormat(tag(), { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' })
  clocks.set(tag(), clock)
  return clock.format(at_ms)
}

/** A message in one line: its body, or its files if it has only those. @param {Message} message */
export const textOf = (message) => bodyOf(message) || summaryOf(message.files)

/** The body, or what can be said of one that is no text. @param {Message} message */
const bodyOf = ({ body, body_base64 = '' }) =>
  body ?? say('binary', { n: Math.floor((body_base64.length * 3) / 4) })

/** Why the cluster did not take a message. @param {string} code */
const whyNot = (code) => (code === 'blocked' || code === 'forbidden' ? say(code) : say('refused', { code }))

const TICKS = {
  waiting: 'M8 1.5a4 4 0 1 0 0 8 4 4 0 0 0 0-8zM8 3.5V5.7l1.5 1',
  stored: 'm4 5.7 2.5 2.8L12 2.5',
  read: 'M1 5.7l2.5 2.8L9 2.5M7.7 8.1l.4.4L13.6 2.5',
  refused: 'M8 1.5v5M8 9h.01',
}

/** @param {NonNullable<Facts['quote']>} quote @param {() => void} lead to the original */
const drawQuote = ({ name, text, there }, lead) =>
  el(
    'button',
    {
      class: 'quote',
      type: 'button',
      disabled: !there,
      title: there ? say('toOriginal') : '',
      onclick: lead,
    },
    el('b', {}, name),
    el('span', { dir: 'auto' }, text),
  )

/**
 * @param {HTMLElement} node the row
 * @param {Message} message
 * @param {Facts} facts
 * @param {object} acts what the buttons do
 * @param {() => void} acts.answer
 * @param {() => void} acts.edit
 * @param {() => void} acts.recall
 * @param {() => void} acts.discard
 * @param {() => void} acts.original
 * @param {import('./reactions.js').React} acts.react
 * @param {HTMLElement} [files] what shows its files
 */
export function drawMessage(node, message, facts, acts, files) {
  const { name, mine, tick, quote } = facts
  node.className = `row ${mine ? 'mine' : 'theirs'}${facts.first ? ' first' : ''}${facts.last ? ' last' : ''}`
  node.dataset.hue = hueOf(message.sender)
  const refused = message.error && whyNot(message.error)
  const told = [
    bodyOf(message) && summaryOf(message.files),
    timeOf(message),
    facts.edited && say('edited'),
    refused || (tick && say(tick)),
    quote?.name && say('answers', { name: quote.name }),
    ...reactionsTold(message),
  ]
  // Who goes from row to row hears this; who reads on hears the row's own texts.
  node.ariaLabel = say('said', {
    name,
    body: `${isolate(textOf(message))} ${told.filter(Boolean).join(', ')}`,
  })
  const divider = (/** @type {string} */ text, kind = '') => el('p', { class: `divider ${kind}` }, text)
  const gone = (/** @type {number} */ n) =>
    n > 0 && divider(n === 1 ? say('gone') : say('goneMany', { n }), 'gone')
  const button = (
    /** @type {'answer' | 'edit' | 'recall' | 'discard'} */ act,
    /** @type {'answer' | 'edit' | 'undo' | 'close'} */ drawn,
  ) =>
    el(
      'button',
      { class: 'act', type: 'button', ariaLabel: say(act), title: say(act), onclick: acts[act] },
      icon(drawn, 18),
    )
  const meta = el(
    'span',
    { class: 'meta' },
    facts.edited && `${say('edited')} `,
    timeOf(message),
    tick && drawing(TICKS[tick], 15, '0 0 15 11'),
    tick && !refused && el('span', { class: 'hidden-text' }, `, ${say(tick)}`),
  )
  const bar = el('div', { class: 'acts', onmousedown: keepFocus })
  // Most rows scroll by: the buttons are made for the one that somebody points at or goes to.
  const equip = () => {
    if (bar.firstChild || !facts.stored) return
    bar.append(...choice(message, acts.react), button('answer', 'answer'))
    if (facts.mayChange) bar.append(button('edit', 'edit'), button('recall', 'undo'))
  }
  node.onpointerenter = node.onfocus = equip
  if (node.matches(':hover, :focus-within')) equip()
  const focused = /** @type {HTMLElement | null | undefined} */ (files?.querySelector(':focus'))
  node.replaceChildren(
    ...[
      facts.day && divider(facts.day, 'day'),
      gone(facts.gone),
      facts.pageBegins && divider(say('byPage')),
      el(
        'div',
        { class: 'line' },
        bar,
        message.error && button('discard', 'close'),
        el(
          'div',
          { class: 'bubble' },
          el('span', { class: facts.first && facts.named && !mine ? 'sender' : 'hidden-text' }, `${name} `),
          quote && drawQuote(quote, acts.original),
          files,
          el('span', { class: 'text' }, bodyOf(message)),
          meta,
        ),
      ),
      reactionsOf(message, acts.react),
      refused && el('p', { class: 'error' }, refused),
      gone(facts.goneAfter),
    ].filter((child) => child instanceof Node),
  )
  focused?.focus({ preventScroll: true })
}
