// Whether the cluster has search enabled. The elements of a client ask once, and again on each new connection while it is off.

import { Live } from '../live.js'

/** @type {WeakMap<object, Live<boolean>>} */
const cache = new WeakMap()

/** @param {import('../roost.js').Roost} client */
export function searchable(client) {
  const live = cache.get(client) ?? new Live(false)
  if (!cache.has(client))
    client.status.subscribe(async ({ state }) => {
      if (state !== 'online' || live.value) return
      // A node checks the setting before the conversation, so this reads no index.
      const { code } = await client
        .request('search', { text: 'roost', conversation: 'none', limit: 1 })
        .catch((error) => error)
      live.set(code !== 'forbidden')
    })
  cache.set(client, live)
  return live
}
