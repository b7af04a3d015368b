// Tells the person of a message while the page is open, with a sound and a notification. It needs no push service.

import { playSound } from './sound.js'
import { read } from './stored.js'
import {
  closeNotifications,
  onNotificationClick,
  showNotification,
  shownNotifications,
} from './subscription.js'

/** Whether the person has turned notifications on in this browser. */
export const notifies = () => self.Notification?.permission === 'granted' && Boolean(read().session?.notifies)

/** The sound needs no permission, so it is on until the person declines. */
export function sounds() {
  const { session } = read()
  return session?.sounds ?? session?.notifies !== false
}

/**
 * @param {import('../../sdk/elements.js').RoostChat} chat @param {import('../../sdk/roost.js').Roost} client
 * @returns {() => void} stops it
 */
export function followMessages(chat, client) {
  const { user } = client

  chat.addEventListener('roost-notify', async ({ detail: { title, body, message } }) => {
    const { conversation, seq } = message
    // A push may have come first, while the page had no connection.
    if ((await shownNotifications(conversation)).some(({ data }) => data?.seq >= seq)) return
    const silent = !sounds() || playSound()
    if (notifies()) await showNotification(title, { body, silent }, { user, conversation, seq })
  })
  chat.addEventListener('roost-open', ({ detail: target }) => {
    if (target?.conversation && document.hasFocus()) closeNotifications(target.conversation)
  })

  /** @param {{ conversation: string, seq?: number }} clicked */
  async function open({ conversation, seq }) {
    chat.go({ conversation })
    const { thread } = (seq && (await client.message(conversation, seq).catch(() => undefined))) || {}
    if (thread && chat.place.conversation === conversation) chat.go({ conversation, thread, seq })
  }

  const live = { onSkip: () => {} }
  const stops = [
    onNotificationClick(user, open),
    client.on(
      'read',
      (mark) => mark.user === user && closeNotifications(mark.conversation, (seq) => seq <= mark.seq),
      live,
    ),
    client.on('recall', (gone) => closeNotifications(gone.conversation, (seq) => seq === gone.seq), live),
  ]
  return () => {
    for (const stop of stops) stop()
  }
}
