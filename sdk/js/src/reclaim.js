// Frees space in a local store that is full of `until_delivered` messages. Those are never evicted, since the server
// deletes its copy on delivery, but the user can clear a conversation.

import { keptTo } from './items.js'
import * as lookups from './lookups.js'

/**
 * @typedef {import('./roost.js').Place} Place
 * @typedef {(changes: { recalled: Place[] }) => Promise<void>} Commit
 */

/**
 * Deletes messages, halving the batch on failure: a deletion needs free space too, and a smaller one needs less.
 * @param {Place[]} recalled @param {Commit} commit
 */
async function remove(recalled, commit) {
  try {
    if (recalled.length) await commit({ recalled })
  } catch (error) {
    if (recalled.length === 1) throw error
    await remove(recalled.slice(0, recalled.length >> 1), commit)
    await remove(recalled.slice(recalled.length >> 1), commit)
  }
}

/** Commits only the deletions of cleared messages, of a transaction that does not fit. @param {import('./types.js').Changes} changes @param {Commit} commit */
export function removeCleared({ conversations = [], recalled = [] }, commit) {
  const cleared = new Map(conversations.map(({ id, cleared_to }) => [id, cleared_to]))
  return remove(
    recalled.filter(({ conversation, seq }) => seq <= (cleared.get(conversation) ?? 0)),
    commit,
  )
}

/**
 * Deletes the messages that the server reports as cleared. When memory is full too, the item that says so waits behind
 * messages that no longer fit.
 * @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>} parts
 * @param {import('./connection.js').Connection} connection
 */
export async function reclaimCleared({ state, page, commit }, connection) {
  if (![...state.conversations.values()].some(keptTo)) return
  for (const { id, cleared_to } of await lookups.fetchConversations(connection, state.user)) {
    const cleared = cleared_to ? await page(id, cleared_to + 1, cleared_to) : []
    const recalled = cleared.map(({ seq }) => ({ conversation: id, seq }))
    if (recalled.length) await commit(() => ({ recalled }))
  }
}
