// Shows a write other than a message that the server refused and that is still in the outbox. An edit that lost to
// another can replace it.

import { button } from './controls.js'
import { errorOf } from './error-words.js'
import { findBySeq } from './quote.js'
import { h } from './render.js'
import { may } from './rights.js'

/**
 * @param {import('./context.js').Context} context @param {import('./talk.js').ChatPane} pane
 * @param {import('../types.js').Message[]} messages those that the pane shows
 * @param {(action: Promise<unknown>) => void} attempt
 */
export function drawRefused(context, pane, messages, attempt) {
  const { client, say } = context
  const entry = client.outbox?.value.find(
    ({ operation, error, conversation, fields }) =>
      operation &&
      error &&
      conversation === pane.conversation &&
      (!pane.thread || findBySeq(messages, fields?.seq ?? 0)),
  )
  if (!entry) return undefined
  const isConflict = entry.operation === 'edit' && entry.error === 'already_exists'
  const mayOverwrite = isConflict && may(pane.row, 'edit') && pane.find(entry.fields?.seq ?? 0) !== null
  const action = (/** @type {string} */ part) => ({ class: 'text-button', part })
  return h(
    'div',
    { class: 'failure refused', part: isConflict && 'conflict', role: 'alert' },
    h('p', {}, isConflict ? say('conflict') : context.errorText(errorOf(entry))),
    h('p', { class: 'kept', dir: 'auto' }, entry.fields?.body),
    mayOverwrite && button(say('overwrite'), () => attempt(client.overwrite(entry)), action('overwrite')),
    button(
      say(isConflict ? 'discardEdit' : 'close'),
      () => attempt(client.discard(entry)),
      action('discard'),
    ),
  )
}
