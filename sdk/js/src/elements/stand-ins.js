// Rows for the writes that no conversation in the list shows: a first message to somebody that is not sent yet, and a
// refused write to a conversation that the user has lost or hidden.

import { conversation, isPair } from '../items.js'

/** @typedef {import('../types.js').Conversation & { standIn?: true }} Row */

/** @param {import('../roost.js').Roost} client @returns {Row[]} newest first */
export function standIns(client) {
  const { outbox, conversations, user } = client
  /** @type {Map<string, Row>} */
  const rows = new Map()
  for (const entry of outbox?.value ?? []) {
    const { to, error, operation, fields, conversation_name: name } = entry
    const hasEntry = (/** @type {Row} */ row) =>
      row.id === entry.conversation || (to && isPair(row) && row.with === to)
    if ((!to && !error) || conversations.value.some(hasEntry)) continue
    const id = to ? `to ${to}` : entry.conversation
    const summary = {
      id,
      kind: to ? 'direct' : 'group',
      with: to,
      name,
      may: [],
      tail: 0,
      read: 0,
      unread: 0,
    }
    rows.set(id, {
      ...(client.history(to ? { to } : id).conversation ?? conversation(summary, user)),
      last: operation ? { ...entry, body: fields?.body ?? '' } : entry,
      refused: error ? true : rows.get(id)?.refused,
      standIn: true,
    })
  }
  return [...rows.values()].reverse()
}
