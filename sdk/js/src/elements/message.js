// One message as a row: what stands above it (a day, what was taken back, who writes), its bubble, its ticks.

import { avatar } from './avatars.js'
import { isolate } from './direction.js'
import { drawing, el, icon } from './dom.js'
import { summaryOf } from './file-words.js'
import { choice, keepFocus, reactionsOf, reactionsTold } from './reactions.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('./words.js').Say} Say
 * @typedef {'waiting' | 'stored' | 'read' | 'refused' | ''} Tick
 */

/** More of a quoted message is never seen. */
const QUOTED = 200
/** After this long, a message begins a new group of bubbles. */
const PAUSE = 5 * 60_000

/**
 * What a row shows besides the message: the same facts give the same row.
 * @typedef {object} Facts
 * @property {string} name of who wrote it
 * @property {string} picture the URL of that user's, if it is shown
 * @property {boolean} mine
 * @property {boolean} mayChange
 * @property {boolean} stored by the cluster, so that it can be answered
 * @property {{ name: string, text: string, there: boolean }} [quote] what it answers; if `there`, a click leads to it
 * @property {boolean} first of a group of bubbles
 * @property {boolean} last
 * @property {string} day begins with this message
 * @property {number} gone messages that were recalled or have expired before it
 * @property {number} goneAfter and after it
 * @property {string} label the application's, if the message before has another
 * @property {string} part the application's part names for the bubble
 * @property {boolean} highlighted
 * @property {Tick} tick
 * @property {boolean} edited
 * @property {boolean} named others write here too, so it says who wrote
 * @property {boolean} threads it leads to its thread, which is not the one shown
 */

/**
 * @param {Context} context
 * @param {Message[]} messages
 * @param {number} index
 * @param {object} view
 * @param {Conversation} [view.row]
 * @param {boolean} view.more there are older messages
 * @param {boolean} view.moreNewer and newer ones
 * @param {boolean} view.isThread only one thread's messages are shown
 * @param {(seq: number) => Message | null | undefined} view.find a message: `null` if it is gone, `undefined` until it is read
 * @param {number} view.highlighted a sequence, or 0
 * @param {(message: Message) => import('./chat.js').Annotation | undefined} view.annotate
 * @returns {Facts}
 */
export function factsOf(context, messages, index, view) {
  const { row, more, moreNewer, isThread, find, highlighted, annotate } = view
  const { user } = context.client
  const message = messages[index]
  const [before, after] = [messages[index - 1], messages[index + 1]]
  const mine = message.sender === user && !message.system
  // Sequences have no holes but where a message was recalled or has expired, and a hole does not say which.
  const gap = (/** @type {Message | undefined} */ one, /** @type {Message | undefined} */ next) =>
    !one?.seq || one.place || isThread || (!next && moreNewer)
      ? 0
      : Math.max(0, (next?.seq || (row?.tail ?? 0) + 1) - one.seq - 1)
  const day = before && sameDay(before, message) ? '' : dayOf(context, message)
  // Who joined a group later never had its first messages.
  const first = !before && !more && !isThread && row?.kind === 'direct'
  const gone = first ? Math.max(0, message.seq - 1) : gap(before, message)
  const labelOf = (/** @type {Message | undefined} */ one) => (one && annotate(one)?.label) ?? ''
  const apart = (/** @type {Message | undefined} */ one, /** @type {Message | undefined} */ other) =>
    !one ||
    !other ||
    one.sender !== other.sender ||
    Boolean(one.system || other.system) ||
    other.at_ms - one.at_ms > PAUSE ||
    gap(one, other) > 0 ||
    !sameDay(one, other) ||
    labelOf(one) !== labelOf(other)
  const named = (row !== undefined && row.kind !== 'direct') || Boolean(message.system)
  return {
    name: context.nameOf(message.sender),
    picture: named && !mine ? context.pictureOf(message.sender) : '',
    mine,
    mayChange: mayChange(message, user),
    stored: isStored(message),
    quote: message.reply_to ? quoteOf(context, find(message.reply_to)) : undefined,
    first: apart(before, message),
    last: apart(message, after),
    day,
    gone,
    goneAfter: after ? 0 : gap(message, undefined),
    label: labelOf(message) === labelOf(before) ? '' : labelOf(message),
    part: annotate(message)?.part ?? '',
    highlighted: highlighted > 0 && message.seq === highlighted,
    tick: mine ? tickOf(message, row) : '',
    edited: message.edited_at_ms !== undefined,
    named,
    threads: !isThread,
  }
}

/** What a message answers. @param {Context} context @param {Message | null | undefined} message */
function quoteOf(context, message) {
  const { say } = context
  if (message)
    return { name: context.nameOf(message.sender), text: textOf(say, message).slice(0, QUOTED), there: true }
  return { name: '', text: say(message === null ? 'absent' : 'earlier'), there: message !== null }
}

/** @param {Message} message */
const isStored = ({ seq, place }) => seq > 0 && !place

/** Whether somebody may edit a message, and take it back. @param {Message} message @param {string} user */
export const mayChange = (message, user) =>
  message.sender === user &&
  isStored(message) &&
  message.body !== undefined &&
  !message.system &&
  !message.streaming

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

/** @param {Context} context @param {Message} message */
function dayOf({ say, tag }, { at_ms }) {
  const [date, today] = [new Date(at_ms), new Date()]
  if (date.toDateString() === today.toDateString()) return say('today')
  today.setDate(today.getDate() - 1)
  if (date.toDateString() === today.toDateString()) return say('yesterday')
  return date.toLocaleDateString(tag, { dateStyle: 'long' })
}

/** One for each language: to make one takes longer than all else in a row. @type {Map<string, Intl.DateTimeFormat>} */
const clocks = new Map()

/** @param {Context} context @param {Message} message */
function timeOf({ tag }, { at_ms }) {
  const clock =
    clocks.get(tag) ?? new Intl.DateTimeFormat(tag, { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' })
  clocks.set(tag, clock)
  return clock.format(at_ms)
}

/** The time if a message is of today, or else its date. @param {Context} context @param {Message} message */
export function whenOf(context, message) {
  const [date, today] = [new Date(message.at_ms), new Date()]
  if (date.toDateString() === today.toDateString()) return timeOf(context, message)
  const year = date.getFullYear() === today.getFullYear() ? undefined : 'numeric'
  return date.toLocaleDateString(context.tag, { year, month: 'short', day: 'numeric' })
}

/** A message in one line: its body, or its files if it has only those. @param {Say} say @param {Message} message */
export const textOf = (say, message) => bodyOf(say, message) || summaryOf(say, message.files)

/** The body, or what can be said of one that is no text. @param {Say} say @param {Message} message */
const bodyOf = (say, { body, body_base64 = '' }) =>
  body ?? say('binary', { n: Math.floor((body_base64.length * 3) / 4) })

/** The error codes that have their own text. @type {import('./words.js').Key[]} */
const REFUSALS = ['blocked', 'forbidden', 'too_large', 'not_a_member', 'not_found', 'bad_request', 'restored']

/** Why the cluster did not take a message. @param {Say} say @param {string} code */
const whyNot = (say, code) => say(REFUSALS.find((known) => known === code) ?? 'refused', { code })

/** Icons that only messages have. */
const [THREAD, FLAG] = ['M4 5h12M7.5 10H16M7.5 15H16M4 8v7', 'M5 17V3.5h10l-2.5 3.5L15 10.5H5']

const TICKS = {
  waiting: 'M8 1.5a4 4 0 1 0 0 8 4 4 0 0 0 0-8zM8 3.5V5.7l1.5 1',
  stored: 'm4 5.7 2.5 2.8L12 2.5',
  read: 'M1 5.7l2.5 2.8L9 2.5M7.7 8.1l.4.4L13.6 2.5',
  refused: 'M8 1.5v5M8 9h.01',
}

/** @param {Say} say @param {NonNullable<Facts['quote']>} quote @param {() => void} lead to the original */
const drawQuote = (say, { name, text, there }, lead) =>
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

/** What leads from a message to its thread; empty if it has none. @param {Say} say @param {Message} message */
function threadOf(say, { thread, reply_count: n }) {
  if (thread) return say('inThread')
  return n ? say(n === 1 ? 'oneReply' : 'replies', { n }) : ''
}

/**
 * @param {Context} context
 * @param {HTMLElement} node the row
 * @param {Message} message
 * @param {Facts} facts
 * @param {object} acts what the buttons do
 * @param {() => void} acts.answer
 * @param {() => void} acts.edit
 * @param {() => void} acts.recall
 * @param {() => void} acts.discard
 * @param {() => void} acts.original
 * @param {() => void} acts.thread
 * @param {() => void} acts.report
 * @param {import('./reactions.js').React} acts.react
 * @param {HTMLElement} [files] what shows its files
 */
export function drawMessage(context, node, message, facts, acts, files) {
  const { say } = context
  const { name, mine, tick, quote } = facts
  node.className = `row ${mine ? 'mine' : 'theirs'}${facts.first ? ' first' : ''}${facts.last ? ' last' : ''}`
  node.classList.toggle('system', Boolean(message.system))
  node.ariaBusy = message.streaming ? 'true' : null
  const thread = facts.threads && threadOf(say, message)
  const kind = message.system ? 'system' : mine ? 'own' : 'other'
  node.part.value = `message ${kind}${facts.highlighted ? ' highlighted' : ''}`
  node.classList.toggle('highlighted', facts.highlighted)
  const refused = message.error && whyNot(say, message.error)
  const told = [
    bodyOf(say, message) && summaryOf(say, message.files),
    timeOf(context, message),
    message.system && say('system'),
    message.streaming && say('streaming'),
    message.interrupted && say('interrupted'),
    facts.edited && say('edited'),
    refused || (tick && say(tick)),
    quote?.name && say('answers', { name: quote.name }),
    thread,
    ...reactionsTold(message),
  ]
  // Who goes from row to row hears this; who reads on hears the row's own texts.
  node.ariaLabel = say('said', {
    name,
    body: `${isolate(textOf(say, message))} ${told.filter(Boolean).join(', ')}`,
  })
  const divider = (/** @type {string} */ text, kind = '') =>
    el('p', { class: `divider ${kind}`, part: 'divider' }, text)
  const gone = (/** @type {number} */ n) =>
    n > 0 && divider(n === 1 ? say('gone') : say('goneMany', { n }), 'gone')
  /** @param {'answer' | 'edit' | 'recall' | 'discard' | 'thread' | 'report'} act @param {SVGElement} drawn */
  const button = (act, drawn) => {
    const label = say(act === 'thread' ? 'openThread' : act)
    return el(
      'button',
      {
        class: 'act',
        part: act === 'answer' ? 'reply' : act,
        type: 'button',
        ariaLabel: label,
        title: label,
        onclick: acts[act],
      },
      drawn,
    )
  }
  const meta = el(
    'span',
    { class: 'meta', part: 'time' },
    message.interrupted && el('b', {}, `${say('interrupted')} `),
    facts.edited && `${say('edited')} `,
    timeOf(context, message),
    tick && drawing(TICKS[tick], 15, '0 0 15 11'),
    tick && !refused && el('span', { class: 'hidden-text' }, `, ${say(tick)}`),
  )
  const bar = el('div', { class: 'acts', part: 'message-actions', onmousedown: keepFocus })
  // Most rows scroll by: the buttons are made for the one that somebody points at or goes to.
  const equip = () => {
    if (bar.firstChild || !facts.stored) return
    bar.append(...choice(say, message, acts.react), button('answer', icon('answer', 18)))
    if (facts.threads) bar.append(button('thread', drawing(THREAD, 18)))
    if (!mine && !message.system) bar.append(button('report', drawing(FLAG, 18)))
    if (facts.mayChange) bar.append(button('edit', icon('edit', 18)), button('recall', icon('undo', 18)))
  }
  node.onpointerenter = node.onfocus = equip
  if (node.matches(':hover, :focus-within')) equip()
  const focused = /** @type {HTMLElement | null | undefined} */ (files?.querySelector(':focus'))
  // A row is drawn again with each piece, tick or reaction, also between two presses of Tab.
  const buttons = () => [...node.querySelectorAll('button')]
  const pressed = buttons().findIndex((one) => one.matches(':focus'))
  const pressedKind = buttons()[pressed]?.className
  node.replaceChildren(
    ...[
      facts.day && divider(facts.day, 'day'),
      gone(facts.gone),
      facts.label && divider(facts.label),
      el(
        'div',
        { class: 'line' },
        bar,
        message.error && button('discard', icon('close', 18)),
        el(
          'div',
          { class: 'bubble', part: `bubble ${kind} ${facts.part}` },
          el(
            'span',
            { class: facts.first && facts.named && !mine ? 'sender' : 'hidden-text' },
            facts.first && avatar(facts.picture),
            `${name} `,
          ),
          quote && drawQuote(say, quote, acts.original),
          files,
          el('span', { class: message.streaming ? 'text growing' : 'text' }, bodyOf(say, message)),
          meta,
        ),
      ),
      reactionsOf(say, message, acts.react),
      thread && el('button', { class: 'to-thread', type: 'button', onclick: acts.thread }, thread),
      refused && el('p', { class: 'error' }, refused),
      gone(facts.goneAfter),
    ].filter((child) => child instanceof Node),
  )
  if (pressed >= 0) node.focus({ preventScroll: true })
  const successor = buttons()[pressed]
  ;(focused ?? (successor?.className === pressedKind ? successor : undefined))?.focus({ preventScroll: true })
}
