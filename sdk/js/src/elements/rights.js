// Client-side permission checks, so that the UI offers only allowed actions. The server enforces them, in
// `storage/src/members/rights.rs`.

/**
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('../types.js').Message} Message
 * @typedef {'write' | 'attach' | 'edit' | 'recall' | 'recall_others' | 'react' | 'pin' | 'change' | 'add' | 'remove' | 'leave' | 'mute' | 'set_role' | 'set_terms' | 'mention_all'} Right
 * @typedef {{ row?: Conversation, find: (seq: number) => Message | null | undefined }} View
 */

/** @param {{ muted_until_ms?: number } | undefined} member */
export const isMuted = (member) => (member?.muted_until_ms ?? 0) > Date.now()

/** Whether the user is the owner or an admin of a group or channel. @param {Conversation | undefined} conversation */
export const moderates = (conversation) =>
  conversation !== undefined && conversation.kind !== 'direct' && conversation.role !== 'member'

/**
 * Whether the user may do something in a conversation. Before a direct conversation's first message, the defaults apply.
 * @param {Conversation | undefined} conversation @param {Right} right
 */
export function may(conversation, right) {
  if (!conversation) return right === 'write' || right === 'attach'
  // Nothing renews `may` when a mute ends by itself.
  const isOutdated = conversation.muted_until_ms && !isMuted(conversation)
  return conversation.may && !isOutdated ? conversation.may.includes(right) : derive(conversation, right)
}

/** What the permissions (`terms`) allow, for a summary without `may`. @param {Conversation} conversation @param {Right} right @returns {boolean} */
function derive(conversation, right) {
  const { kind, role, terms = {} } = conversation
  if (right === 'set_terms') return moderates(conversation)
  if (terms.archived && right !== 'leave') return false
  if (right === 'set_role') return kind !== 'direct' && role === 'owner'
  if (right === 'recall_others' || right === 'remove' || right === 'mute') return moderates(conversation)
  if (right === 'attach' && !derive(conversation, 'write')) return false
  if (moderates(conversation)) return true
  if (isMuted(conversation) && right !== 'recall' && right !== 'leave') return false
  if (right === 'pin' && !terms.pin) return derive(conversation, 'change')
  const isForAdmins = kind === 'channel' && ['write', 'add', 'change', 'mention_all'].includes(right)
  return (terms[right] ?? (isForAdmins ? 'admins' : 'members')) === 'members'
}

/** The least time between two of the user's messages, in milliseconds. @param {Conversation | undefined} conversation */
export const slowModeOf = (conversation) =>
  moderates(conversation) ? 0 : (conversation?.terms?.slow_ms ?? 0)

/** Whether a message is confirmed and has left the outbox. @param {Message} message */
export const isStored = ({ seq, place }) => seq > 0 && !place

/** Whether a message is a user's own and complete, as an edit or a recall requires. @param {Message} message @param {string} user */
export const mayChange = (message, user) =>
  message.sender === user &&
  isStored(message) &&
  message.body !== undefined &&
  !message.system &&
  !message.streaming

/**
 * Whether a user may stop a streaming reply.
 * @param {Message[]} messages @param {number} index the reply's @param {string} user @param {View} view
 */
export function mayStop(messages, index, user, view) {
  const { streaming, seq, sender } = messages[index]
  if (!streaming || !seq) return false
  return sender === user || moderates(view.row) || isAddressed(messages, index, user, view)
}

/**
 * Whether a reply answers this user.
 * @param {Message[]} messages @param {number} index the reply's @param {string} user @param {View} view
 */
export function isAddressed(messages, index, user, { row, find }) {
  const { sender, mentions, reply_to, thread } = messages[index]
  if (row?.kind === 'direct' || mentions?.includes(user)) return true
  if (reply_to) return find(reply_to)?.sender === user
  for (let at = index - 1; at >= 0; at--) {
    const earlier = messages[at]
    if (earlier.sender !== sender && !earlier.system && earlier.thread === thread)
      return earlier.sender === user
  }
  return Boolean(thread && find(thread)?.sender === user)
}

/** Why the user cannot write; empty if the user can. @param {import('./context.js').Context} context @param {Conversation | undefined} conversation */
export function whyReadOnly({ say, locale, isObserving }, conversation) {
  if (isObserving) return say('observing')
  if (!conversation || may(conversation, 'write')) return ''
  if (conversation.terms?.archived) return say('whyArchived')
  if (!isMuted(conversation))
    return say(conversation.terms?.managed || moderates(conversation) ? 'cannotWrite' : 'readOnly')
  const until = new Date(conversation.muted_until_ms ?? 0)
  // An indefinite mute has an end time beyond any real date.
  if (!(until.getFullYear() < 9_999)) return say('youAreMuted')
  return say('youAreMutedUntil', {
    time: until.toLocaleString(locale, { dateStyle: 'medium', timeStyle: 'short' }),
  })
}
