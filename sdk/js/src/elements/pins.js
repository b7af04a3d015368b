// A conversation's pinned messages: the newest in a bar below the header, and all of them in a dialog.

import { iconButton } from './controls.js'
import { directionOf } from './direction.js'
import { icon } from './dom.js'
import { textOf } from './facts.js'
import { h } from './render.js'
import { may } from './rights.js'

/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('./talk.js').ChatPane} ChatPane
 */

/** The pinned messages, newest first, without those that are deleted or not loaded yet. @param {ChatPane} pane */
const pinsOf = (pane) =>
  [...(pane.row?.pins ?? [])].sort((a, b) => b - a).flatMap((seq) => pane.find(seq) ?? [])

/** @param {Context} context @param {import('../types.js').Message} message @param {() => void} onclick */
const entry = (context, message, onclick) =>
  h(
    'button',
    { class: 'pinned', type: 'button', title: context.say('toOriginal'), onclick },
    icon('pin', 16),
    h(
      'span',
      { dir: directionOf(textOf(context, message)) },
      context.say('said', {
        name: context.nameOf(message.sender),
        body: textOf(context, message).slice(0, 200),
      }),
    ),
  )

/** @param {Context} context @param {ChatPane} pane */
export function drawPins(context, pane) {
  const pins = pinsOf(pane)
  return (
    pins.length > 0 &&
    h(
      'div',
      { class: 'pins', part: 'pins' },
      entry(context, pins[0], () => pane.jumpTo(pins[0].seq, true)),
      h(
        'button',
        { class: 'text-button', type: 'button', onclick: () => openPins(context, pane) },
        context.say('allPins', { n: pins.length }),
      ),
    )
  )
}

/** @param {Context} context @param {ChatPane} pane */
function openPins(context, pane) {
  const { client, say } = context
  const dialog = context.liveDialog(say('pinnedMessages'), (attempt) => {
    const rows = pinsOf(pane).map((message) =>
      h(
        'li',
        { key: String(message.seq) },
        entry(context, message, () => {
          dialog.close()
          pane.jumpTo(message.seq, true)
        }),
        may(pane.row, 'pin') &&
          iconButton('close', say('unpinMessage'), () => attempt(client.pin(message, false))),
      ),
    )
    return rows.length ? [h('ul', { class: 'people' }, ...rows)] : undefined
  })
}
