// Optimistic updates: applies the outbox's pending edits, recalls and reactions (amendments) to a message for display.

import { handedOut } from './attachments.js'
import { react } from './items.js'

/** @typedef {import('./types.js').Message} Message */

/**
 * @param {Message} message a stored one
 * @param {import('./types.js').Outgoing[]} amendments those of its conversation, in order
 * @returns {Message | undefined} `undefined` if it is being recalled
 */
export function amended(message, amendments) {
  for (const { operation, fields, sender: user, at_ms } of amendments) {
    if (fields?.seq !== message.seq) continue
    if (operation === 'recall') return
    const { body, data, reaction: text = '', on = true } = fields
    if (body !== undefined) message = { ...message, body, body_base64: undefined, edited_at_ms: at_ms }
    if (fields.mentions) message = { ...message, mentions: fields.mentions, mention_all: fields.mention_all }
    if (data) {
      handedOut.add(Object(data))
      message = { ...message, data }
    }
    const { count = 0, mine = false } = message.reactions?.find((reaction) => reaction.text === text) ?? {}
    if (operation === 'react' && mine !== on)
      message = react(message, { seq: message.seq, user, text, on, count: count + (on ? 1 : -1) }, user)
  }
  return message
}
