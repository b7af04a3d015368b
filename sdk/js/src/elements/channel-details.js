// The parts of the details dialog that a chat with `channels` adds: topic, link, notification level, settings and archive.

import { openChannelSettings } from './channel-form.js'
import { traitsOf } from './channels.js'
import { actionButton, copy, openFormDialog } from './controls.js'
import { el } from './dom.js'
import { h } from './render.js'
import { may } from './rights.js'
import { topicOfChannel } from './topic.js'

/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {keyof typeof LEVELS} Level
 * @typedef {(action: Promise<unknown>) => void} Attempt
 */

/** The arguments of `setNotifications`, by their label. */
const LEVELS = {
  notifyAll: { on: true, mentions: undefined },
  notifyMentions: { on: false, mentions: true },
  notifyNothing: { on: false, mentions: undefined },
}

/** @param {Conversation} row @returns {Level} */
const levelOf = (row) =>
  row.notifications !== false ? 'notifyAll' : row.mentions_only ? 'notifyMentions' : 'notifyNothing'

/** @param {Context} context @param {Conversation} channel */
export function drawAbout(context, channel) {
  const topic = topicOfChannel(channel)
  return h(
    'div',
    { class: 'described' },
    topic && h('p', { dir: 'auto' }, topic),
    h('p', { class: 'aside' }, traitsOf(context, channel)),
  )
}

/** Draws the choice of what notifies. @param {Context} context @param {string} conversation */
export function levelChoice(context, conversation) {
  const { client, say, changed } = context
  const levels = /** @type {(Level)[]} */ (Object.keys(LEVELS))
  const radios = levels.map(() => el('input', { type: 'radio', name: 'level' }))
  /** The user's choice, until the list has it or it has failed. @type {Level | undefined} */
  let chosen

  /** @param {Level} level */
  function choose(level) {
    const { on, mentions } = LEVELS[level]
    chosen = level
    const write = client.setNotifications(conversation, on, { mentions })
    write.catch(() => {
      chosen = undefined
      changed()
    })
    return context.awaitQueued(write)
  }

  return (/** @type {Conversation} */ row, /** @type {Attempt} */ attempt) => {
    if (chosen === levelOf(row)) chosen = undefined
    const labels = levels.map((level, at) => {
      radios[at].checked = level === (chosen ?? levelOf(row))
      radios[at].onchange = () => attempt(choose(level))
      return h('label', {}, radios[at], say(level))
    })
    return h(
      'fieldset',
      { class: 'choices levels', part: 'notify' },
      h('legend', {}, say('notifyOf')),
      ...labels,
    )
  }
}

/** Draws the button that copies a conversation's address, if the page has one. @param {Context} context @param {string} conversation */
export function linkButton({ host, say }, conversation) {
  let isCopied = false
  return (/** @type {Attempt} */ attempt) => {
    const linkOf = host.extension('linkOf')
    if (!linkOf) return undefined
    const copyLink = async () => {
      await copy(linkOf({ conversation }))
      isCopied = true
    }
    return actionButton('link', say(isCopied ? 'copied' : 'copyLink'), () => attempt(copyLink()), {
      part: 'copy-link',
      'aria-live': 'polite',
    })
  }
}

/** The buttons of those who may change a channel. @param {Context} context @param {Conversation} channel @param {Attempt} attempt */
export function drawChannelActions(context, channel, attempt) {
  const { client, say } = context
  const isArchived = Boolean(channel.terms?.archived)
  const toggle = () => client.changeConversation(channel.id, { terms: { archived: !isArchived } })
  const archive = () => {
    const title = say('archiveTitle', { title: context.subjectOf(channel).title })
    const fields = [el('p', {}, say('archiveText'))]
    openFormDialog(context, { title, action: say('archive'), fields }, toggle)
  }
  return [
    !isArchived &&
      (may(channel, 'change') || may(channel, 'set_terms')) &&
      actionButton('settings', say('channelSettings'), () => openChannelSettings(context, channel), {
        part: 'settings',
      }),
    may(channel, 'set_terms') &&
      actionButton(
        'archive',
        say(isArchived ? 'unarchive' : 'archiveChannel'),
        isArchived ? () => attempt(context.online(toggle)) : archive,
        { part: 'archive' },
      ),
  ]
}
