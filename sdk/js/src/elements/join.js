// The bar that takes the composer's place while the user reads a listed conversation without being a member.

import { button } from './controls.js'
import { h } from './render.js'
import { isArriving, join } from './site.js'

/**
 * @param {import('./context.js').Context} context @param {import('../types.js').Conversation} row
 * @param {(action: Promise<unknown>) => void} attempt
 */
export function drawJoin(context, { id, title }, attempt) {
  const { client, say, overdue } = context
  const waiting = client.outbox.value.find(
    ({ operation, conversation, error }) => operation === 'join' && conversation === id && !error,
  )
  return h(
    'div',
    { class: 'read-only join', part: 'read-only' },
    h(
      'p',
      { role: 'status' },
      say(
        isArriving(context, id) ? 'arriving' : waiting && overdue.has(waiting) ? 'waitingJoin' : 'previewing',
        { title },
      ),
    ),
    button(say('joinNow'), () => void (waiting || attempt(join(context, id))), {
      class: 'button primary',
      part: 'join',
      'aria-disabled': waiting && 'true',
    }),
  )
}
