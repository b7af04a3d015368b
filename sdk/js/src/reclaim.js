// Frees space in a local store that is full of `until_delivered` messages. Those are never evicted, since the server
// deletes its copy on delivery. The user can clear a conversation, but that event is queued behind messages that no
// longer fit. So this module asks the server directly which conversations were cleared.

import { keptTo } from './items.js'
import * as lookups from './lookups.js'

/**
 * Deletes the stored messages that the server reports as cleared by the user.
 * @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>} parts
 * @param {import('./connection.js').Connection} connection
 */
export async function reclaimCleared({ state, page, commit }, connection) {
  /**
   * Deletes messages, halving the batch on failure: a deletion needs free space too, and a smaller one needs less.
   * @param {import('./roost.js').Place[]} recalled
   */
  async function remove(recalled) {
    try {
      await commit(() => ({ recalled }))
    } catch (error) {
      if (recalled.length === 1) throw error
      await remove(recalled.slice(0, recalled.length >> 1))
      await remove(recalled.slice(recalled.length >> 1))
    }
  }
  if (![...state.conversations.values()].some(keptTo)) return
  for (const { id, cleared_to } of await lookups.fetchConversations(connection, state.user)) {
    const cleared = cleared_to ? await page(id, cleared_to + 1, cleared_to) : []
    if (cleared.length) await remove(cleared.map(({ seq }) => ({ conversation: id, seq })))
  }
}
