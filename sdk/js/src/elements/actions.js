// The actions available on a message (reply, edit, recall and so on), for its action bar and its menu.

import { reactionsOf } from './assistant.js'
import { confirm, copy } from './controls.js'
import { textOf } from './facts.js'
import { openForward } from './forward.js'
import { callHostPage } from './outlets.js'
import { openReactions, openReaders } from './receipts.js'
import { openReport } from './report.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('./menu.js').Action} Action
 * @typedef {object} PaneCallbacks callbacks into the conversation or thread pane that shows the message
 * @property {(message: Message) => void} answer
 * @property {(message: Message) => void} edit
 * @property {(message: Message) => void} rewrite puts a refused message back into the field
 * @property {(message: Message) => void} resend
 * @property {(seq: number) => void} jump
 * @property {(root: number) => void} thread
 * @property {(seq: number) => void} markUnread
 * @property {(action: Promise<unknown>) => void} attempt shows the error if the action fails
 * @typedef {{ message: Message, model: import('./facts.js').RowModel }} RowContent a row's content, which is kept up to date
 */

const REACTIONS = '👍 ❤️ 😂 🎉 😮 😢 🙏 👏 🔥 👀 ✅ 🤔 💯 👎'.split(' ')
/** How many characters of a message the recall confirmation quotes. */
const MAX_QUOTE_LENGTH = 120

/** @param {Context} context @param {PaneCallbacks} pane @param {RowContent} shown @returns {import('./menu.js').Toggle[]} */
export function reactionsFor({ client, host, say }, pane, { message, model }) {
  const { conversation, seq, reactions = [] } = message
  return (model.may.react ? (host.extension('reactions') ?? REACTIONS) : []).map((text) => {
    const isOn = reactions.some((reaction) => reaction.text === text && reaction.mine)
    return {
      text,
      isOn,
      label: say('reactWith', { text }),
      run: () => pane.attempt(client.react(conversation, seq, text, !isOn)),
    }
  })
}

/** @param {Context} context @param {PaneCallbacks} pane @param {RowContent} row @returns {Action[]} */
export function actionsFor(context, pane, row) {
  const { client, say } = context
  const { message, model } = row
  const { conversation, seq, sender } = message
  const { may, pinned } = model
  const stored = model.stored && model.isMember
  const isCopyable = !message.system && !message.streaming
  const linkOf = context.host.extension('linkOf')
  const copyLink = async () => linkOf && copy(linkOf({ conversation, thread: message.thread, seq }))
  const report = () => {
    // The text may change while the user writes a reason.
    const text = row.message.body
    openReport(context, (reason) => client.report({ conversation, seq, sender, text, reason }))
  }
  const recall = () => {
    const letters = [...textOf(context, row.message)]
    const body = letters.slice(0, MAX_QUOTE_LENGTH).join('') + (letters.length > MAX_QUOTE_LENGTH ? '…' : '')
    confirm(
      context,
      {
        title: say('recallTitle'),
        text: say('recallText', { body }),
        action: say('recall'),
        worksOffline: true,
      },
      async () => pane.attempt(client.recall(message)),
    )
  }
  /**
   * For each action: whether it is offered, its label, icon, CSS part and handler.
   * @type {[unknown, import('./words.js').Key, Action['icon'], string, () => void][]}
   */
  const candidates = [
    [may.answer, 'answer', 'answer', 'reply', () => pane.answer(message)],
    [
      may.answer && model.linksToThread,
      'openThread',
      'thread',
      'thread',
      () => pane.thread(message.thread ?? seq),
    ],
    [may.edit, 'edit', 'edit', 'edit', () => pane.edit(row.message)],
    [may.regenerate, 'regenerate', 'again', 'regenerate', () => pane.attempt(client.regenerate(row.message))],
    [
      // A chat without a list stays in its conversation.
      stored && isCopyable && context.host.partner,
      'forward',
      'forward',
      'forward',
      () => openForward(context, row.message),
    ],
    [
      message.body && !model.change,
      'copyText',
      'copy',
      'copy',
      () => pane.attempt(copy(row.message.body ?? '')),
    ],
    [model.stored && linkOf, 'copyLink', 'link', 'copy-link', () => pane.attempt(copyLink())],
    [
      may.pin,
      pinned ? 'unpinMessage' : 'pinMessage',
      'pin',
      'pin-message',
      () => pane.attempt(client.pin(message, !pinned)),
    ],
    [stored && model.linksToThread, 'markUnread', 'unread', 'mark-unread', () => pane.markUnread(seq)],
    [
      stored && reactionsOf(message).length,
      'whoReacted',
      'smile',
      'who-reacted',
      () => openReactions(context, message),
    ],
    [stored && !message.system, 'whoRead', 'check', 'who-read', () => openReaders(context, message)],
    [stored && !model.mine && !message.system, 'report', 'flag', 'report', report],
    [may.recall, 'recall', 'undo', 'recall', recall],
  ]
  return candidates
    .filter(([isOffered]) => isOffered)
    .map(([, key, icon, part, run]) => ({ label: say(key), icon, part, run, isDestructive: run === recall }))
}

/**
 * The custom actions from the host page's `messageActions`.
 * @param {Context} context @param {PaneCallbacks} pane @param {RowContent} row @returns {Action[]}
 */
export const pageActionsFor = ({ host }, pane, row) =>
  (row.model.stored &&
    callHostPage(() =>
      host
        .extension('messageActions')?.(row.message)
        ?.map((action) => ({
          label: action.label,
          run: () => pane.attempt((async () => action.run(row.message))()),
        })),
    )) ||
  []
