// Normalizes and compares a device's view and the server's, allowing for their legitimate differences.

import assert from 'node:assert/strict'

/**
 * @typedef {import('../src/types.js').Conversation} Conversation
 * @typedef {import('../src/types.js').Message} Message
 * @typedef {{ row: Conversation, messages: Message[] }[]} View
 */

/** @type {(keyof Conversation)[]} */
const FIELDS = [
  'id',
  'name',
  'role',
  'tail',
  'read',
  'unread',
  'mentions',
  'member_count',
  'cleared_to',
  'pinned',
  'marked_unread',
  'notifications',
  'mentions_only',
  'retention',
]

/** @param {Message | null} message */
function formatMessage(message) {
  if (!message) return null
  const { seq, client_id, body, expires_at_ms, reactions = [], files = [] } = message
  const reacted = reactions.map(({ text, count, mine }) => `${text} ${count}${mine ? ' mine' : ''}`).sort()
  return [
    seq,
    client_id,
    body,
    expires_at_ms,
    ...reacted,
    ...files.map(({ id, size }) => `${id} ${size}`),
  ].join()
}

/** @param {Conversation} row */
const summary = (row) => ({
  ...Object.fromEntries(FIELDS.map((name) => [name, row[name] || 0])),
  last: formatMessage(row.last),
})

/** Also for objects of a phone's runtime, which have other prototypes. @param {unknown} shown @param {unknown} expected */
const assertEqual = (shown, expected) => assert.deepEqual(structuredClone(shown), structuredClone(expected))

/** @param {Conversation[]} shown @param {Conversation[]} expected */
export const assertSameList = (shown, expected) => assertEqual(shown.map(summary), expected.map(summary))

/** @param {View} shown @param {View} expected */
export function assertSame(shown, expected) {
  const plain = (/** @type {View} */ view) =>
    view.map(({ row, messages }) => ({ ...summary(row), messages: messages.map(formatMessage) }))
  assertEqual(plain(shown), plain(expected))
}

/** Loads all messages. Refused ones stay on the screen on purpose, and are left out here. @param {import('../src/index.js').Roost} roost @returns {Promise<View>} */
export async function onDevice(roost) {
  const histories = roost.conversations.value.map(({ id }) => roost.history({ conversation: id }))
  await Promise.allSettled(histories.map((history) => history.older(200)))
  return roost.conversations.value.map((row) => ({
    row,
    messages: [...roost.history({ conversation: row.id }).value].filter(({ error }) => !error),
  }))
}

/** The list in the order that the SDK documents. @param {(operation: string, fields: object) => Promise<any>} request @returns {Promise<Conversation[]>} */
export async function listOnServer(request) {
  /** @type {{ conversations: Conversation[] }} */
  const { conversations } = await request('conversations', { order: 'activity' })
  const listed = conversations.filter(({ hidden }) => !hidden)
  return [...listed.filter(({ pinned }) => pinned), ...listed.filter(({ pinned }) => !pinned)]
}

/** @param {(operation: string, fields: object) => Promise<any>} request @returns {Promise<View>} */
export async function onServer(request) {
  const view = (await listOnServer(request)).map(async (row) => ({
    row,
    messages: (await request('history', { conversation: row.id, limit: 500 })).messages,
  }))
  return Promise.all(view)
}

/**
 * The server's view with the messages that a device kept after `until_delivered` released them.
 * @param {View} server @param {View} device @param {string} user
 * @param {(message: Message) => boolean} mayKeep
 * @returns {View}
 */
export function withKept(server, device, user, mayKeep) {
  return server.map(({ row, messages }) => {
    const first = messages[0]?.seq ?? row.tail + 1
    const kept = (device.find((one) => one.row.id === row.id)?.messages ?? []).filter(
      (message) => message.seq > (row.cleared_to ?? 0) && message.seq < first && mayKeep(message),
    )
    // A restore can move the read marker back before the user's own messages.
    const unread = kept.filter(({ seq, sender, silent }) => seq > row.read && sender !== user && !silent)
    const counts = {
      unread: row.unread + unread.length,
      mentions: (row.mentions ?? 0) + unread.filter(({ mentions }) => mentions?.includes(user)).length,
    }
    return {
      row: { ...row, ...counts, last: row.last ?? kept.at(-1) ?? null },
      messages: [...kept, ...messages],
    }
  })
}
