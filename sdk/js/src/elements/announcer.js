// An ARIA live region that announces new messages to screen readers. The virtualized message list cannot be one, since
// scrolling adds and removes its rows.

import { alerts, isChange } from '../items.js'
import { el } from './dom.js'
import { textOf } from './facts.js'

/** In a burst, such as after being offline, only this many of the newest announcements are kept. */
const MAX_ANNOUNCEMENTS = 3
/** How long an announcement stays in the page, in milliseconds. */
const CLEAR_AFTER_MS = 10_000

/**
 * @param {import('./context.js').Context} context
 * @param {(conversation: string) => boolean} shouldAnnounce whether this element announces that conversation's events
 */
export function announcer(context, shouldAnnounce) {
  const { client, say, nameOf } = context
  const element = el('div', { class: 'hidden-text', 'aria-live': 'polite' })
  /** Messages that are announced when their text is complete. @type {Set<string>} */
  const streaming = new Set()
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer

  /** @param {string} conversation @param {() => string} text */
  const announce = (conversation, text) => {
    if (context.host.attribute('quiet') !== null || !shouldAnnounce(conversation)) return
    element.append(el('p', {}, text()))
    if (element.childElementCount > MAX_ANNOUNCEMENTS) element.firstChild?.remove()
    clearTimeout(timer)
    timer = setTimeout(() => element.replaceChildren(), CLEAR_AFTER_MS)
  }
  const announceMessage = (/** @type {import('../types.js').Message} */ message) =>
    announce(message.conversation, () =>
      isChange(message)
        ? textOf(context, message)
        : say('said', { name: nameOf(message.sender), body: textOf(context, message) }),
    )

  /** @type {typeof client.on} */
  const on = (name, listener) => client.on(name, listener, { onSkip: () => streaming.clear() })
  context.onClose(
    () => clearTimeout(timer),
    on('message', (message) => {
      if (message.streaming) streaming.add(`${message.conversation} ${message.seq}`)
      else if (!message.silent || alerts(message, client.user)) announceMessage(message)
    }),
    on('edit', (message) => {
      const key = `${message.conversation} ${message.seq}`
      // A regenerated reply streams again.
      if (message.streaming && message.sender !== client.user) streaming.add(key)
      else if (streaming.delete(key)) announceMessage(message)
    }),
    on('reaction', ({ conversation, user, text, on }) => {
      if (on && user !== client.user)
        announce(conversation, () => say('reacted', { name: nameOf(user), text }))
    }),
    on('recall', ({ conversation, sender, refused }) => {
      element.replaceChildren()
      const refusal = sender === client.user ? 'whyHubRefused' : 'gone'
      announce(conversation, () => say(refused ? refusal : 'tookBack', { name: nameOf(sender) }))
    }),
  )
  return element
}
