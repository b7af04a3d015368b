// A conversation's pinned messages: the newest in a bar below the header, and all of them in a dialog.

import { iconButton } from './controls.js'
import { directionOf } from './direction.js'
import { icon } from './dom.js'
import { textOf } from './facts.js'
import { h } from './render.js'
import { may } from './rights.js'

/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('./talk.js').Talk} Talk
 */

/** The pinned messages, newest first, without those that are deleted or not loaded yet. @param {Talk} talk */
const pinsOf = (talk) =>
  [...(talk.row?.pins ?? [])].sort((one, other) => other - one).flatMap((seq) => talk.find(seq) ?? [])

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

/** @param {Context} context @param {Talk} talk */
export function drawPins(context, talk) {
  const pins = pinsOf(talk)
  return (
    pins.length > 0 &&
    h(
      'div',
      { class: 'pins', part: 'pins' },
      entry(context, pins[0], () => talk.jumpTo(pins[0].seq, true)),
      h(
        'button',
        { class: 'text-button', type: 'button', onclick: () => openPins(context, talk) },
        context.say('allPins', { n: pins.length }),
      ),
    )
  )
}

/** @param {Context} context @param {Talk} talk */
function openPins(context, talk) {
  const { client, say } = context
  const dialog = context.liveDialog(say('pinnedMessages'), (attempt) => {
    const rows = pinsOf(talk).map((message) =>
      h(
        'li',
        { key: String(message.seq) },
        entry(context, message, () => {
          dialog.close()
          talk.jumpTo(message.seq, true)
        }),
        talk.row &&
          may(talk.row, 'change') &&
          iconButton('close', say('unpinMessage'), () => attempt(client.pin(message, false))),
      ),
    )
    return rows.length ? [h('ul', { class: 'people' }, ...rows)] : undefined
  })
}
