// Renders one message's row: dividers (date, removed messages), the sender, the bubble, delivery ticks and actions.

import { localFiles } from '../local-files.js'
import { REFUSED_BY_HUB } from '../site.js'
import { actionsFor, pageActionsFor, reactionsFor } from './actions.js'
import { drawSources, reactionsOf, statusOf } from './assistant.js'
import { AttachmentsView } from './attached.js'
import { button, copy, iconButton } from './controls.js'
import { isolate } from './direction.js'
import { dots, drawing, hasFocus, icon } from './dom.js'
import { errorOf, reasonText } from './error-words.js'
import { bodyOf, textOf } from './facts.js'
import { summaryOf } from './file-words.js'
import { linkify } from './links.js'
import { drawMarkdown } from './markdown.js'
import { openMenu } from './menu.js'
import { drawAvatar, drawName } from './portrait.js'
import { h, render } from './render.js'
import { hookOf, writtenText } from './site.js'
import { timeOf } from './time.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('./facts.js').RowModel} RowModel
 * @typedef {import('./words.js').Say} Say
 */

const TICKS = {
  waiting: 'M8 1.5a4 4 0 1 0 0 8 4 4 0 0 0 0-8zM8 3.5V5.7l1.5 1',
  stored: 'm4 5.7 2.5 2.8L12 2.5',
  read: 'M1 5.7l2.5 2.8L9 2.5M7.7 8.1l.4.4L13.6 2.5',
  refused: 'M8 1.5v5M8 9h.01',
}
/** The action bar's buttons for own and for others' messages, by CSS part name. The menu has all actions. */
const [OWN_ACTIONS, OTHER_ACTIONS] = [
  ['reply', 'thread', 'edit', 'recall'],
  ['reply', 'thread', 'report'],
]
const QUICK_REACTIONS = 5
/** The error codes that have their own text. @type {import('./words.js').Key[]} */
const KNOWN_ERRORS = [
  'blocked',
  'forbidden',
  'too_large',
  'not_a_member',
  'not_found',
  'bad_request',
  'restored',
]

/** The texts for the limits that have their own. @type {Record<string, import('./words.js').Key>} */
const LIMITS = {
  slow_ms: 'tooSoon',
  user_bytes_per_day: 'tooMuchToday',
  user_file_bytes_per_day: 'tooManyFilesToday',
  user_conversations_per_day: 'tooManyChatsToday',
  user_recipients_per_day: 'tooManyChatsToday',
}

/** Keeps a click from focusing a button, which would leave the action bar visible. @param {Event} event */
const keepFocus = (event) => event.preventDefault()

/** The text that explains a refused send. @param {Say} say @param {Message} message */
function sendErrorText(say, message) {
  const { error: code = '' } = message
  const why = reasonText(say, errorOf(message))
  return why
    ? say('notSent', { why })
    : say(KNOWN_ERRORS.find((known) => known === code) ?? 'refused', { code })
}

/** The label of the link to a message's thread; empty if it has none. @param {Say} say @param {Message} message @param {RowModel} model */
function threadOf(say, { thread, reply_count: n }, { hasDraft }) {
  if (thread) return say('inThread')
  return [n && say(n === 1 ? 'oneReply' : 'replies', { n }), hasDraft && say('threadDraft')]
    .filter(Boolean)
    .join(' · ')
}

/** @param {string} text @param {string} [kind] @param {string} [part] */
const divider = (text, kind = '', part = '') =>
  h('p', { class: `divider ${kind}`, part: `divider ${part}`.trim() }, h('span', {}, text))

/** @param {'stop' | 'regenerate'} part @param {Parameters<typeof icon>[0]} name @param {string} text @param {() => void} onclick */
const pill = (part, name, text, onclick) =>
  h('button', { key: part, class: 'pill', part, type: 'button', onclick }, icon(name, 16), text)

let rowCount = 0

export class MessageRow {
  /** Names this row's outlets, since two panes may show one message. */
  #id = `row ${++rowCount}`
  /** @type {HTMLElement | undefined} */
  #dots
  /** The action buttons are created lazily, on hover or focus, since most rows only scroll by. */
  #hasActionBar = false
  /** @type {HTMLDialogElement | undefined} */
  #menu
  #context
  #pane
  #node
  #files

  /**
   * @param {import('./context.js').Context} context @param {import('./actions.js').PaneCallbacks} pane
   * @param {HTMLElement} node @param {Message} message @param {RowModel} model
   */
  constructor(context, pane, node, message, model) {
    this.#context = context
    this.#pane = pane
    this.#node = node
    this.#files = new AttachmentsView(context)
    this.message = message
    this.model = model
    const addActionBar = () => {
      if (this.#hasActionBar) return
      this.#hasActionBar = true
      this.draw(this.message, this.model)
    }
    for (const type of ['pointerenter', 'focusin']) node.addEventListener(type, addActionBar)
  }

  /** Whether its menu or one of its pictures is open. */
  get isInUse() {
    return Boolean(this.#menu?.open) || this.#files.isOpen
  }

  close() {
    this.#menu?.close()
    this.#files.close()
    this.#context.outlets.sweep()
  }

  /** @param {Element} [anchor] */
  openMenu(anchor = this.#node) {
    const [context, pane] = [this.#context, this.#pane]
    const actions = [...pageActionsFor(context, pane, this), ...actionsFor(context, pane, this)]
    if (!actions.length) return
    // Focus the row, so that the focus returns there: the buttons are hidden while the menu is open.
    this.#node.focus({ preventScroll: true })
    this.#menu = openMenu(context, anchor, {
      title: context.say('messageActions'),
      caption: textOf(context, this.message),
      actions,
      toggles: reactionsFor(context, pane, this),
    })
    this.#node.toggleAttribute('data-chosen', true)
    this.#menu.addEventListener('close', () => this.#node.removeAttribute('data-chosen'))
  }

  /** @param {Message} message @param {RowModel} model */
  draw(message, model) {
    this.message = message
    this.model = model
    const [context, pane, node] = [this.#context, this.#pane, this.#node]
    const { client, say } = context
    const { mine, first, last, highlighted } = model
    const { system } = message
    const hasAvatar = model.showsSender && !mine && !system
    const kind = system ? 'system' : mine ? 'own' : 'other'
    const thread = model.linksToThread && threadOf(say, message, model)
    for (const [name, isOn] of Object.entries({
      mine,
      theirs: !mine,
      first,
      last,
      system,
      highlighted,
      portrayed: hasAvatar,
      unsent: message.error || message.limited,
      withdrawn: model.waiting.some(({ label }) => label === 'waitingRecall'),
    }))
      node.classList.toggle(name, Boolean(isOn))
    node.part.value = `message ${kind}${highlighted ? ' highlighted' : ''}`
    node.ariaBusy = message.streaming ? 'true' : null
    node.ariaLabel = this.#accessibleName(thread)
    const gapDivider = (/** @type {number} */ n) =>
      n > 0 && divider(n === 1 ? say('gone') : say('goneMany', { n }), 'gone')
    const stop = () => pane.attempt(client.stop(message))
    const regenerate = () => pane.attempt(client.regenerate(message))
    const hadFocus = hasFocus(node)
    render(node, [
      model.day && divider(model.day, 'day'),
      gapDivider(model.missingBefore),
      model.firstUnread && divider(say('newMessages'), 'fresh', 'unread-divider'),
      model.label && divider(model.label),
      h(
        'div',
        { class: 'line' },
        hasAvatar && first && drawAvatar(context, node, context.personOf(message.sender), 'person-avatar'),
        model.change ? this.#changeLine() : this.#bubble(kind),
        model.stored && h('div', { class: 'spot' }, this.#actionBar()),
      ),
      h(
        'div',
        { class: 'below' },
        this.#reactions(),
        !message.error &&
          !Object(message).uploaded &&
          localFiles(message).length &&
          button(say('cancel'), () => pane.attempt(client.discard(message)), {
            class: 'text-button',
            part: 'discard',
          }),
        thread &&
          button(thread, () => pane.thread(message.thread ?? message.seq), {
            class: 'text-button to-thread',
          }),
        model.may.stop && pill('stop', 'stop', say('stop'), stop),
        model.may.regenerate && model.isNewest && pill('regenerate', 'again', say('regenerate'), regenerate),
      ),
      message.error ? this.#sendError() : message.limited && this.#limitNotice(message.limited),
      model.waiting.length && h('div', { class: 'waiting', part: 'waiting' }, ...this.#waitingNotices()),
      model.waitsAt &&
        h('p', { class: 'waiting unrelayed', part: 'unrelayed' }, say('unrelayed', { site: model.waitsAt })),
      gapDivider(model.missingAfter),
    ])
    if (hadFocus && !hasFocus(node)) node.focus({ preventScroll: true })
  }

  /**
   * The row's accessible name, which screen readers speak when moving between rows. Continuous reading uses the row's
   * content.
   * @param {string | false} thread
   */
  #accessibleName(thread) {
    const [context, { message, model }] = [this.#context, this]
    const { say } = context
    if (model.change) return `${model.change} ${timeOf(context, message)}`
    const details = [
      model.author && say('forwardedFrom', { name: model.author }),
      bodyOf(say, message) && summaryOf(say, message.files),
      hookOf(message) && say('botNamed', { name: hookOf(message) }),
      writtenText(context, message),
      timeOf(context, message),
      message.system && say('system'),
      message.streaming && say('streaming'),
      message.interrupted && say('interrupted'),
      model.pinned && say('pinned'),
      model.edited && say('edited'),
      message.error ? sendErrorText(say, message) : model.tick && say(model.tick),
      ...model.waiting.map(({ label }) => say(label)),
      model.waitsAt && say('unrelayed', { site: model.waitsAt }),
      model.quote?.name && say('answers', { name: model.quote.name }),
      thread,
      ...reactionsOf(message).map(({ text, count }) => `${text} ${count}`),
    ]
    return say('said', {
      name: model.name,
      body: `${isolate(textOf(context, message))} ${details.filter(Boolean).join(', ')}`,
    })
  }

  #changeLine() {
    const time = h('span', { class: 'when', part: 'time', dir: 'auto' }, timeOf(this.#context, this.message))
    return h('p', { class: 'change', part: 'change' }, this.model.change, ' ', time)
  }

  #waitingNotices() {
    const [{ client, say }, { message, model }] = [this.#context, this]
    return model.waiting.map(({ place, label }) => {
      const cancel = () => this.#pane.attempt(client.discard({ ...message, place }))
      return h(
        'p',
        { key: String(place) },
        say(label),
        button(say('cancel'), cancel, { class: 'text-button', part: 'discard' }),
      )
    })
  }

  /** @param {string} kind */
  #bubble(kind) {
    const [context, { message, model }] = [this.#context, this]
    const { say, host, outlets } = context
    const { quote, mentions, tick } = model
    // Leave out reactions and replies, so that they do not render the custom content again.
    const custom = outlets.draw(this, host.extension('renderMessage'), message, {
      ...message,
      reactions: 0,
      reply_count: 0,
      last_reply: 0,
    })
    const blocks = custom ? undefined : drawMarkdown(context, message, mentions, this.#id)
    const status = statusOf(say, message)
    if (status) this.#dots ??= dots()
    const modifiers = `${custom ? ' custom' : ''}${mentions.some(({ isMe }) => isMe) ? ' mentioned' : ''}`
    const textClasses = `text${blocks ? ' markdown' : ''}${blocks?.length === 1 && context.writesMarkdown ? ' single' : ''}${message.streaming && message.body ? ' growing' : ''}${model.format === 'pending' ? ' pending' : ''}`
    const namesake = context.namesakeId(message.sender)
    const written = writtenText(context, message)
    const jump = () => this.#pane.jump(message.reply_to ?? 0)
    return h(
      'div',
      { class: `bubble${modifiers}`, part: `bubble ${kind}${modifiers} ${model.part}` },
      h(
        'span',
        { class: model.first && model.showsSender && !model.mine ? 'sender' : 'hidden-text' },
        drawName(context, message.sender, namesake && `(${isolate(namesake)}) `),
        ' ',
      ),
      model.author &&
        h(
          'p',
          { class: 'origin', part: 'forwarded' },
          icon('forward', 14),
          say('forwardedFrom', { name: model.author }),
        ),
      hookOf(message) &&
        h('p', { class: 'origin', part: 'hook' }, say('botNamed', { name: hookOf(message) })),
      written && h('p', { class: 'origin', part: 'written' }, written),
      quote &&
        h(
          'button',
          {
            class: 'quote',
            type: 'button',
            disabled: !quote.canJump,
            title: quote.canJump && say('toOriginal'),
            onclick: jump,
          },
          h('b', {}, quote.sender && drawName(context, quote.sender)),
          h('span', { dir: 'auto' }, quote.text),
        ),
      status && h('p', { class: 'status', part: 'status', dir: 'auto' }, this.#dots, h('span', {}, status)),
      custom ?? this.#files.draw(message),
      h(
        'div',
        { class: 'content', dir: 'auto' },
        !custom &&
          h(
            blocks ? 'div' : 'span',
            { class: textClasses },
            ...(blocks ?? linkify(bodyOf(say, message), mentions)),
          ),
        !custom && drawSources(say, message),
        h(
          'span',
          { class: 'meta', part: 'time' },
          model.pinned && icon('pin', 13),
          message.interrupted && h('b', {}, `${say('interrupted')} `),
          model.edited && h('span', {}, `${say('edited')} `),
          h('span', { dir: 'auto' }, timeOf(context, message)),
          tick && drawing(TICKS[tick], 15, '0 0 15 11'),
          tick && !message.error && h('span', { class: 'hidden-text' }, `, ${say(tick)}`),
        ),
      ),
    )
  }

  #actionBar() {
    const [context, pane] = [this.#context, this.#pane]
    const quick = this.model.mine ? OWN_ACTIONS : OTHER_ACTIONS
    const [reactions, actions] = this.#hasActionBar
      ? [reactionsFor(context, pane, this), actionsFor(context, pane, this)]
      : [[], []]
    const more = (/** @type {Event} */ event) => this.openMenu(/** @type {Element} */ (event.currentTarget))
    return h(
      'div',
      { class: 'acts', part: 'message-actions', onmousedown: keepFocus },
      ...reactions
        .slice(0, QUICK_REACTIONS)
        .map(({ text, label, isOn, run }) =>
          button(text, run, { class: 'act emoji', 'aria-label': label, 'aria-pressed': String(isOn) }),
        ),
      ...actions
        .filter(({ part = '' }) => quick.includes(part))
        .map(({ icon = 'next', label, part, run }) =>
          iconButton(icon, label, run, { key: part, class: 'act', part }),
        ),
      iconButton('more', context.say('more'), more, {
        key: 'more',
        class: 'act more',
        part: 'more',
        'aria-haspopup': 'menu',
      }),
    )
  }

  #reactions() {
    const { client, say } = this.#context
    const { conversation, seq } = this.message
    const buttons = reactionsOf(this.message).map(({ text, count, mine = false }) => {
      const onclick = () => this.#pane.attempt(client.react(conversation, seq, text, !mine))
      return h(
        'button',
        {
          key: text,
          class: 'reaction',
          part: 'reaction',
          type: 'button',
          'aria-pressed': String(mine),
          disabled: !this.model.may.react,
          onclick,
        },
        h('span', { dir: 'auto' }, text),
        ` ${count}`,
      )
    })
    return (
      buttons.length > 0 &&
      h(
        'div',
        { class: 'reactions', role: 'group', 'aria-label': say('reactions'), onmousedown: keepFocus },
        ...buttons,
      )
    )
  }

  /** @param {NonNullable<Message['limited']>} limited */
  #limitNotice({ limit, until_ms }) {
    const [context, pane, { message }] = [this.#context, this.#pane, this]
    const { client, say } = context
    const discard = () => pane.attempt(client.discard(message))
    return h(
      'div',
      { class: 'error' },
      h('p', {}, say(LIMITS[limit] ?? 'tooFast', { time: timeOf(context, { at_ms: until_ms }) })),
      button(say('discard'), discard, { class: 'text-button', part: 'discard' }),
    )
  }

  #sendError() {
    const [{ client, say }, pane, { message, model }] = [this.#context, this.#pane, this]
    const action = (/** @type {string} */ part) => ({ class: 'text-button', part })
    // This device may never have had the text of a message that a hub has refused.
    const mayResend = model.may.write && !(message.error_reason === REFUSED_BY_HUB && message.body === '')
    return h(
      'div',
      { class: 'error' },
      h('p', {}, sendErrorText(say, message)),
      mayResend &&
        message.body !== undefined &&
        button(say('edit'), () => pane.rewrite(message), action('rewrite')),
      mayResend && button(say('resend'), () => pane.resend(message), action('resend')),
      !model.may.write &&
        message.body &&
        button(say('copyText'), () => pane.attempt(copy(message.body ?? '')), action('copy')),
      button(say('discard'), () => pane.attempt(client.discard(message)), action('discard')),
    )
  }
}
