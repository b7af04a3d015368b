// How a backend writes a streamed message: over HTTP, in its sender's name and with its own permissions.
// It learns of a stop from its next `append`.

import { web } from './platform.js'

/** @param {import('./backend.js').Backend} backend @param {import('./roost.js').Place} place */
export async function readMessage(backend, { conversation, seq }) {
  const { items } = await backend.history(conversation, { before: seq + 1, limit: 1 })
  return items.find((message) => message.seq === seq)
}

/** @param {import('./backend.js').Backend} backend @param {string} sender @returns {import('./stream.js').Channel} */
export const backendChannel = (backend, sender) => ({
  platform: web,
  edit: (fields) => backend.act(sender, 'edit', fields, { as_backend: true }),
  append: (fields) => backend.act(sender, 'append', fields, { as_backend: true }),
  message: (place) => readMessage(backend, place),
  has: () => true,
})
