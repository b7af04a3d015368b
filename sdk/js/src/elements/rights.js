// Client-side permission checks, so that the UI offers only allowed actions. The server enforces them, in
// `storage/src/members/rights.rs`.

/**
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('../types.js').Message} Message
 */

/** @param {{ muted_until_ms?: number } | undefined} member */
export const isMuted = (member) => (member?.muted_until_ms ?? 0) > Date.now()

/** Whether the user is the owner or an admin of a group or channel. @param {Conversation | undefined} conversation */
export const moderates = (conversation) =>
  conversation !== undefined && conversation.kind !== 'direct' && conversation.role !== 'member'

/**
 * Whether the conversation's permissions (`terms`) allow the user this action.
 * @param {Conversation} conversation @param {'write' | 'add' | 'change'} term
 */
export const may = (conversation, term) =>
  moderates(conversation) ||
  (!isMuted(conversation) &&
    (conversation.terms?.[term] ?? (conversation.kind === 'channel' ? 'admins' : 'members')) === 'members')

/** Whether a message is confirmed and has left the outbox. @param {Message} message */
export const isStored = ({ seq, place }) => seq > 0 && !place

/** Whether a user may edit and recall a message. @param {Message} message @param {string} user */
export const mayChange = (message, user) =>
  message.sender === user &&
  isStored(message) &&
  message.body !== undefined &&
  !message.system &&
  !message.streaming

/**
 * Whether a user may stop a streaming reply.
 * @param {Message[]} messages @param {number} index the reply's @param {string} user
 * @param {{ row?: Conversation, find: (seq: number) => Message | null | undefined }} view
 */
export function mayStop(messages, index, user, { row, find }) {
  const { streaming, seq, sender, mentions, reply_to, thread } = messages[index]
  if (!streaming || !seq) return false
  if (sender === user || moderates(row) || row?.kind === 'direct' || mentions?.includes(user)) return true
  if (reply_to) return find(reply_to)?.sender === user
  for (let at = index - 1; at >= 0; at--) {
    const earlier = messages[at]
    if (earlier.sender !== sender && !earlier.system && earlier.thread === thread)
      return earlier.sender === user
  }
  return Boolean(thread && find(thread)?.sender === user)
}

/** Why the user cannot write; empty if the user can. @param {import('./context.js').Context} context @param {Conversation | undefined} conversation */
export function whyReadOnly({ say, locale }, conversation) {
  if (!conversation || may(conversation, 'write')) return ''
  if (!isMuted(conversation)) return say('readOnly')
  const until = new Date(conversation.muted_until_ms ?? 0)
  // An indefinite mute has an end time beyond any real date.
  if (!(until.getFullYear() < 9_999)) return say('youAreMuted')
  return say('youAreMutedUntil', {
    time: until.toLocaleString(locale, { dateStyle: 'medium', timeStyle: 'short' }),
  })
}
