// What a store keeps when its user's access ends: the unsent messages, and those that the server deleted on delivery.

import { isPair, keptTo } from './items.js'

/** @typedef {import('./types.js').Conversation} Conversation */

/** A row without its messages and their senders' names. @param {Conversation} row @returns {Conversation} */
const emptied = (row) => ({ ...row, last: null, profiles: [], senders: [], bytes: 0, from: row.tail + 1 })

/**
 * The transaction that deletes all that the cluster also has. The next connection reads the conversations again.
 * @param {Pick<import('./types.js').Stored, 'position' | 'conversations' | 'outbox'>} stored
 * @param {import('./types.js').Store['page']} page
 * @returns {Promise<import('./types.js').Changes>}
 */
export async function keepOnlyCopies({ position, conversations, outbox }, page) {
  const withCopies = conversations.filter(keptTo)
  const pages = await Promise.all(withCopies.map((row) => page(row.id, keptTo(row) + 1, Infinity)))
  const unsent = outbox.filter(({ seq }) => !seq)
  // After a restore from backup, a group's name shows whether its ID was reused.
  const withUnsent = conversations.filter(
    (row) => !keptTo(row) && unsent.some(({ conversation }) => conversation === row.id),
  )
  const rows = [
    ...withCopies.map((row) => (keptTo(row) < row.tail ? emptied(row) : row)),
    ...withUnsent.map(emptied),
  ]
  // A direct conversation that the cluster still lists shows that the user's name has no new owner.
  const pair = unsent.length && !rows.some(isPair) && conversations.find(isPair)
  if (pair) rows.push({ ...emptied(pair), with: undefined, title: '', reads: {}, hidden: true })
  return {
    reset: true,
    position: position && { ...position, emptied: true, skips: undefined },
    conversations: rows,
    messages: pages.flat(),
    settled: outbox.filter(({ seq }) => seq).map(({ place }) => place),
  }
}
