// How a device writes a streamed message: over its connection, whose events tell at once when the message has ended.

import { RoostError } from './errors.js'

/**
 * @param {import('./roost.js').Roost} roost @param {import('./device.js').Device} device
 * @returns {import('./stream.js').Channel}
 */
export const deviceChannel = (roost, device) => ({
  platform: device.platform,
  edit: (fields) => roost.request('edit', fields),
  append: (fields) => device.once('append', fields),
  message: ({ conversation, seq }) => roost.message(conversation, seq),
  // A node that lags behind a device does not serve it.
  has: ({ conversation, seq }) => (device.state.conversations.get(conversation)?.tail ?? 0) >= seq,
  // Nodes do not push a piece to the device that wrote it.
  show: (piece) => device.notify({ piece }),
  watch({ conversation, seq }, { edited, ended, disconnected }) {
    // Opt out of replayed events, which would come late. If events were skipped, the next `append` reports the end.
    const live = { onSkip() {} }
    const isThis = (/** @type {import('./roost.js').Place} */ place) =>
      place.conversation === conversation && place.seq === seq
    const recalled = new RoostError('not_found', 'the message was recalled')
    return [
      roost.on('recall', (message) => isThis(message) && ended(recalled), live),
      roost.on('edit', (message) => isThis(message) && edited(message), live),
      roost.status.subscribe(({ state, error }) => {
        if (state !== 'online') disconnected()
        if (state === 'closed') ended(new RoostError(error?.code ?? 'closed', error?.message ?? ''))
      }),
    ]
  },
})
