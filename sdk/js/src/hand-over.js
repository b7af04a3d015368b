// Another user has signed in to the site, and the page has not called `logout()` for the last one.

import { keptTo } from './items.js'

/** Logs a user out, but keeps the messages of which this device may have the only copy. @param {import('./roost.js').Roost} client */
export const handOver = (client) => client.logout({ clear: keepOnlyCopies }).catch(() => {})

/** @param {import('./types.js').Store} store */
export async function keepOnlyCopies(store) {
  // A tab that has not heard of the logout yet can no longer store what it receives.
  await store.lead?.()
  const { position, conversations, outbox } = await store.load()
  const delivered = conversations.filter(keptTo)
  if (!delivered.length && outbox.every(({ seq }) => seq)) return store.clear()
  const pages = await Promise.all(delivered.map((row) => store.page(row.id, keptTo(row) + 1, Infinity)))
  // After a restore, a group's name tells whether its ID has gone to another.
  const addressed = conversations
    .filter((row) => !keptTo(row) && outbox.some(({ conversation }) => conversation === row.id))
    .map((row) => ({ ...row, last: null, from: row.tail + 1 }))
  await store.commit({
    reset: true,
    position: position && { ...position, emptied: true },
    conversations: [...delivered, ...addressed],
    messages: pages.flat(),
  })
  await store.clearDrafts?.()
  await store.close()
}
