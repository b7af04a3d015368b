// Computes the view model of a message's row, such as grouping, permissions and delivery status. Also
// summarizes a message as one line of text.

import { isChange } from '../items.js'
import { isRegenerable, statusOf } from './assistant.js'
import { changeText, importedChangeText } from './changes.js'
import { summaryOf } from './file-words.js'
import { formatOf, plainTextOf } from './markdown.js'
import { isAddressed, isStored, may, mayChange, mayStop } from './rights.js'
import { waitsAt } from './site.js'
import { dayOf, sameDay } from './time.js'
import { aliasesOf, EVERYBODY } from './typed.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('./words.js').Say} Say
 * @typedef {'waiting' | 'stored' | 'read' | 'refused' | ''} DeliveryStatus
 */

/** The key of a forwarded copy's `data` that names its author. Its sender may claim any. */
export const FORWARDED = 'roost.forwarded'

/** The maximum length of a quote. More would never be visible. */
const MAX_QUOTE_LENGTH = 200
/** After this long, a message begins a new group of bubbles. */
const GROUP_GAP_MS = 5 * 60_000

/**
 * Everything besides the message that determines how its row looks.
 * @typedef {object} RowModel
 * @property {string} name the sender's name
 * @property {string} picture the URL of the sender's avatar, if it is shown
 * @property {string} change the sentence, if the message records a change of the conversation
 * @property {string} author the name of a forwarded message's author
 * @property {boolean} mine
 * @property {boolean} isMember whether the user is one, and not only reading
 * @property {{ place: number, label: import('./words.js').Key }[]} waiting the writes about it that are overdue
 * @property {Record<'write' | 'answer' | 'react' | 'edit' | 'recall' | 'pin' | 'stop' | 'regenerate', boolean>} may what the user may do
 * @property {string} waitsAt the name of the site that it has not left
 * @property {boolean} isNewest
 * @property {ReturnType<typeof formatOf>} format
 * @property {import('./links.js').Mention[]} mentions
 * @property {boolean} pinned
 * @property {boolean} firstUnread
 * @property {boolean} stored whether the cluster has stored the message, so that it can be replied to
 * @property {{ sender?: string, name: string, text: string, canJump: boolean }} [quote] the message that it replies to; if `canJump`, a click jumps to it
 * @property {boolean} first of a group of bubbles
 * @property {boolean} last
 * @property {string} day the date divider, if this is the day's first message
 * @property {number} missingBefore the number of messages that were recalled or have expired before it
 * @property {number} missingAfter the number of such messages after it
 * @property {string} label the label from `annotate`, unless the previous message has the same one
 * @property {string} part the application's part names for the bubble
 * @property {boolean} highlighted
 * @property {DeliveryStatus} tick
 * @property {boolean} edited
 * @property {boolean} showsSender whether the sender's name is shown, as in a group
 * @property {boolean} hasDraft whether the user has begun a reply in its thread
 * @property {boolean} linksToThread whether the row links to its thread; false inside a thread
 */

/**
 * @param {Context} context
 * @param {Message[]} messages
 * @param {number} index
 * @param {object} view
 * @param {Conversation} [view.row]
 * @param {boolean} view.more there are older messages
 * @param {boolean} view.moreNewer and newer ones
 * @param {number} [view.thread] only this thread's messages are shown
 * @param {boolean} view.isNew it is a direct conversation before its first message
 * @param {(after: number, before: number) => number} view.omittedBetween counts the messages that have no row
 * @param {(seq: number) => Message | null | undefined} view.find a message: `null` if it is gone, `undefined` until it is read
 * @param {number} view.highlighted a sequence, or 0
 * @param {number} view.firstUnread a sequence, or 0
 * @param {(message: Message) => import('./chat.js').Annotation | undefined} view.annotate
 * @returns {RowModel}
 */
export function rowModelOf(context, messages, index, view) {
  const { row, more, moreNewer, thread, find, highlighted, annotate } = view
  const isThread = Boolean(thread)
  const { client, isObserving } = context
  const { user } = client
  const message = messages[index]
  const [before, after] = [messages[index - 1], messages[index + 1]]
  const mine = message.sender === user && !message.system
  // A gap in the sequence numbers means recalled or expired messages, but does not say which of the two.
  const missing = (/** @type {number} */ after, /** @type {number} */ before) =>
    Math.max(0, before - after - 1 - view.omittedBetween(after, before))
  // The row may be ahead of the messages, while those are read again. A message that expires may leave them first.
  const lastSeq = row?.last && !row.last.expires_at_ms ? row.last.seq : 0
  const awaitsLast = (/** @type {Message} */ { seq }) =>
    lastSeq > seq && !view.omittedBetween(lastSeq - 1, lastSeq + 1)
  const gap = (/** @type {Message | undefined} */ previous, /** @type {Message | undefined} */ next) =>
    !previous?.seq || previous.place || isThread || (!next && (moreNewer || awaitsLast(previous)))
      ? 0
      : missing(previous.seq, next?.seq || (row?.tail ?? 0) + 1)
  const day = before && sameDay(before, message) ? '' : dayOf(context, message)
  const missingAtStart = () => {
    if (thread) return Number(find(thread) === null && message.seq !== thread)
    return hasWholeHistory(row) ? missing(row?.cleared_to ?? 0, message.seq) : 0
  }
  const missingBefore = before || more ? gap(before, message) : missingAtStart()
  const labelOf = (/** @type {Message | undefined} */ labelled) =>
    (labelled && annotate(labelled)?.label) ?? ''
  const startsNewGroup = (
    /** @type {Message | undefined} */ previous,
    /** @type {Message | undefined} */ next,
  ) =>
    !previous ||
    !next ||
    previous.sender !== next.sender ||
    Boolean(previous.system || next.system) ||
    next.at_ms - previous.at_ms > GROUP_GAP_MS ||
    gap(previous, next) > 0 ||
    !sameDay(previous, next) ||
    labelOf(previous) !== labelOf(next)
  const isThirdParty =
    Boolean(message.system) ||
    (!mine &&
      row?.with !== undefined &&
      row.with !== message.sender &&
      context.kindOf(message.sender) === 'bot')
  const showsSender = (row !== undefined && row.kind !== 'direct') || isThirdParty || isObserving
  const writes = unconfirmedWrites(context, message)
  const isRecalling = writes.some(({ operation }) => operation === 'recall')
  const change = isChange(message) ? changeText(context, message) : importedChangeText(message)
  const stored = isStored(message) && !isRecalling && !change
  const [write, isOwn] = [row ? may(row, 'write') : view.isNew, stored && mayChange(message, user)]
  const author = message.data?.[FORWARDED]
  const react = stored && may(row, 'react')
  return {
    name: context.distinctNameOf(message.sender),
    picture: showsSender && !mine ? context.pictureOf(message.sender) : '',
    change,
    author: author ? context.distinctNameOf(author) : '',
    mine,
    isMember: !isObserving && !row?.preview,
    waiting: writes
      .filter(context.overdue.has)
      .map((entry) => ({ place: entry.place, label: waitingLabelOf(entry) })),
    may: {
      write,
      answer: stored && write,
      react,
      edit: isOwn && !author && may(row, 'edit'),
      recall: (isOwn && may(row, 'recall')) || (stored && !message.system && may(row, 'recall_others')),
      pin: stored && may(row, 'pin'),
      stop: !isObserving && mayStop(messages, index, user, view),
      regenerate:
        react &&
        !mine &&
        !message.streaming &&
        isRegenerable(message) &&
        isAddressed(messages, index, user, view),
    },
    waitsAt: waitsAt(context, message),
    isNewest: !after && !moreNewer,
    format: formatOf(context, message),
    mentions: change ? [] : mentionsOf(context, message),
    pinned: Boolean(row?.pins?.includes(message.seq)),
    firstUnread: isStored(message) && message.seq === view.firstUnread,
    stored,
    quote: message.reply_to ? quoteOf(context, find(message.reply_to)) : undefined,
    first: startsNewGroup(before, message),
    last: startsNewGroup(message, after),
    day,
    missingBefore,
    missingAfter: after ? 0 : gap(message, undefined),
    label: labelOf(message) === labelOf(before) ? '' : labelOf(message),
    part: annotate(message)?.part ?? '',
    highlighted: highlighted > 0 && message.seq === highlighted,
    tick: mine ? deliveryStatusOf(message, row, writes) : '',
    edited: message.edited_at_ms !== undefined && !message.streaming,
    showsSender,
    linksToThread: !isThread,
    hasDraft: stored && row?.thread_draft?.thread === message.seq,
  }
}

/** Whether the user could see a conversation's first message, unless that is gone. @param {Conversation | undefined} row */
export const hasWholeHistory = (row) =>
  row !== undefined && (row.kind === 'direct' || row.terms?.history !== 'joined')

/** @param {Context} context @param {Message} message @returns {import('./links.js').Mention[]} */
const mentionsOf = ({ client, bareNameOf }, { mentions = [], mention_all }) => [
  ...mentions.flatMap((user) =>
    aliasesOf([user, bareNameOf(user)]).map((name) => ({ name, isMe: user === client.user })),
  ),
  ...(mention_all ? EVERYBODY.map((name) => ({ name, isMe: true })) : []),
]

/** The user's writes about a message that the cluster does not have yet. @param {Context} context @param {Message} message */
const unconfirmedWrites = ({ client }, message) =>
  client.outbox?.value.filter(
    ({ conversation, fields, seq, error }) =>
      fields?.seq === message.seq && conversation === message.conversation && !seq && !error,
  ) ?? []

/** @param {import('../types.js').Outgoing} entry @returns {import('./words.js').Key} */
function waitingLabelOf({ operation, fields }) {
  if (operation === 'pin') return fields?.on ? 'waitingPin' : 'waitingUnpin'
  if (operation === 'mark_unread') return 'waitingUnread'
  if (operation === 'react') return 'waitingReaction'
  return operation === 'recall' ? 'waitingRecall' : 'waitingEdit'
}

/**
 * The quote of the message that is being replied to.
 * @param {Context} context @param {Message | null | undefined} message
 */
function quoteOf(context, message) {
  const { say } = context
  if (message)
    return {
      sender: message.sender,
      name: context.nameOf(message.sender),
      text: textOf(context, message).slice(0, MAX_QUOTE_LENGTH),
      canJump: true,
    }
  return { name: '', text: say(message === null ? 'absent' : 'earlier'), canJump: message !== null }
}

/** @param {Message} message @param {Conversation | undefined} row @param {import('../types.js').Outgoing[]} writes @returns {DeliveryStatus} */
function deliveryStatusOf(message, row, writes) {
  if (message.error) return 'refused'
  if (!message.seq || writes.some(({ operation }) => operation === 'edit' || operation === 'recall'))
    return 'waiting'
  // Nobody else reads a note to oneself.
  return row && message.seq <= row.seen ? 'read' : 'stored'
}

/** A message in one line: its body, or else its files or its status. @param {Context} context @param {Message} message */
export const textOf = (context, message) =>
  (isChange(message) && changeText(context, message)) ||
  (plainTextOf(context, message) ?? bodyOf(context.say, message)) ||
  summaryOf(context.say, message.files) ||
  statusOf(context.say, message)

/** The body, or a placeholder with the size of a binary body. @param {Say} say @param {Message} message */
export const bodyOf = (say, { body, body_base64 = '' }) =>
  body ?? say('binary', { n: Math.floor((body_base64.length * 3) / 4) })
