// Turns a run of the queue's items into one transaction, with what they need from the node and from the store.

import { takeOver } from './items.js'
import * as lookups from './lookups.js'
import { ranked } from './review.js'

/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Item} Item
 * @typedef {import('./types.js').Store['page']} ReadStored
 */

/**
 * Asks the node, and resolves with the function that works out the changes when their turn has come.
 * @param {{ state: import('./state.js').State, page: ReadStored, now: () => number }} parts
 * @param {import('./connection.js').Connection} connection @param {Item[]} items
 * @param {{ found: Conversation[], listed: Conversation[] }} missing see `fetchMissing`
 * @param {{ mark?: string, applied?: number }} source the push or page that had the items
 */
export async function transactionFor({ state, page, now }, connection, items, { found, listed }, source) {
  const shown = await lookups.fetchChanged(connection, items, state.user)
  return async () => {
    const taken = takeOver(state, items, found, await reacted(items, page), shown)
    const changes = await lookups.withDeletions(taken, shown, state.conversations, page, now())
    const review =
      items.some(({ kind }) => kind === 'expired') || state.position?.review || state.isRankedBy(items)
    const { mark, applied = state.position?.applied } = source
    return {
      ...changes,
      conversations: ranked(listed, changes.conversations ?? [], state.conversations),
      position: { ...state.position, after: items[items.length - 1].seq, mark, applied, review },
    }
  }
}

/** What is stored of the messages that items tell reactions to. @param {Item[]} items @param {ReadStored} page */
async function reacted(items, page) {
  const found = []
  for (const { conversation = '', reaction } of items) {
    if (!reaction) continue
    const [message] = await page(conversation, reaction.seq + 1, 1)
    if (message?.seq === reaction.seq) found.push(message)
  }
  return found
}
