// The actions available on a message (reply, edit, recall and so on), for its action bar and its menu.

import { confirm, copy } from './controls.js'
import { textOf } from './facts.js'
import { guarded } from './outlets.js'
import { openReactions, openReaders } from './receipts.js'
import { openReport } from './report.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('./menu.js').Action} Action
 * @typedef {object} Pane callbacks into the conversation or thread pane that shows the message
 * @property {(message: Message) => void} answer
 * @property {(message: Message) => void} edit
 * @property {(message: Message) => void} rewrite puts a refused message back into the field
 * @property {(message: Message) => void} resend
 * @property {(seq: number) => void} jump
 * @property {(root: number) => void} thread
 * @property {(seq: number) => void} markUnread
 * @property {(action: Promise<unknown>) => void} attempt shows the error if the action fails
 * @typedef {{ message: Message, facts: import('./facts.js').Facts }} Shown a row's content, which is kept up to date
 */

const REACTIONS = '👍 ❤️ 😂 🎉 😮 😢 🙏 👏 🔥 👀 ✅ 🤔 💯 👎'.split(' ')
/** How many characters of a message the recall confirmation quotes. */
const MAX_QUOTE_LENGTH = 120

/** @param {Context} context @param {Pane} pane @param {Shown} shown @returns {import('./menu.js').Toggle[]} */
export function reactionsFor({ client, host, say }, pane, { message, facts }) {
  const { conversation, seq, reactions = [] } = message
  return (facts.may.react ? (host.extension('reactions') ?? REACTIONS) : []).map((text) => {
    const isOn = reactions.some((one) => one.text === text && one.mine)
    return {
      text,
      isOn,
      label: say('reactWith', { text }),
      run: () => pane.attempt(client.react(conversation, seq, text, !isOn)),
    }
  })
}

/** @param {Context} context @param {Pane} pane @param {Shown} shown @returns {Action[]} */
export function actionsFor(context, pane, shown) {
  const { client, say } = context
  const { message, facts } = shown
  const { conversation, seq, sender } = message
  const { may, stored, pinned } = facts
  const report = () => {
    // The text may change while the user writes a reason.
    const text = shown.message.body
    openReport(context, (reason) => client.report({ conversation, seq, sender, text, reason }))
  }
  const recall = () => {
    const letters = [...textOf(context, shown.message)]
    const body = letters.slice(0, MAX_QUOTE_LENGTH).join('') + (letters.length > MAX_QUOTE_LENGTH ? '…' : '')
    confirm(
      context,
      { title: say('recallTitle'), text: say('recallText', { body }), action: say('recall') },
      async () => pane.attempt(client.recall(message)),
    )
  }
  /**
   * For each action: whether it is offered, its label, icon, CSS part and handler.
   * @type {[unknown, import('./words.js').Key, Action['icon'], string, () => void][]}
   */
  const all = [
    [may.answer, 'answer', 'answer', 'reply', () => pane.answer(message)],
    [may.answer && facts.threads, 'openThread', 'thread', 'thread', () => pane.thread(message.thread ?? seq)],
    [may.edit, 'edit', 'edit', 'edit', () => pane.edit(shown.message)],
    [message.body, 'copyText', 'copy', 'copy', () => pane.attempt(copy(shown.message.body ?? ''))],
    [
      may.pin,
      pinned ? 'unpinMessage' : 'pinMessage',
      'pin',
      'pin-message',
      () => pane.attempt(client.pin(message, !pinned)),
    ],
    [stored && facts.threads, 'markUnread', 'unread', 'mark-unread', () => pane.markUnread(seq)],
    [message.reactions?.length, 'whoReacted', 'smile', 'who-reacted', () => openReactions(context, message)],
    [stored && !message.system, 'whoRead', 'check', 'who-read', () => openReaders(context, message)],
    [stored && !facts.mine && !message.system, 'report', 'flag', 'report', report],
    [may.recall, 'recall', 'undo', 'recall', recall],
  ]
  return all
    .filter(([isOffered]) => isOffered)
    .map(([, key, icon, part, run]) => ({ label: say(key), icon, part, run, isDestructive: run === recall }))
}

/**
 * The custom actions from the host page's `messageActions`.
 * @param {Context} context @param {Pane} pane @param {Shown} shown @returns {Action[]}
 */
export const pageActionsFor = ({ host }, pane, shown) =>
  (shown.facts.stored &&
    guarded(() =>
      host
        .extension('messageActions')?.(shown.message)
        ?.map((action) => ({
          label: action.label,
          run: () => pane.attempt((async () => action.run(shown.message))()),
        })),
    )) ||
  []
