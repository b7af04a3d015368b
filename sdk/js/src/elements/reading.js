// Read tracking for a pane: positions the "New messages" divider, and marks messages as read once they were visible.

import { alerts, counts } from '../items.js'
import { find } from '../list.js'
import { isShown } from './dom.js'
import { newestReadable } from './quote.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('../history.js').History} History
 */

/** How long a message must be visible to count as read. */
const READ_DELAY_MS = 500

/**
 * The messages after `seq`, without the pending ones (which have a `place` in the outbox).
 * @param {Message[]} messages @param {number} seq
 */
export function messagesAfter(messages, seq) {
  let end = messages.length
  while (messages[end - 1]?.place) end--
  const stored = end < messages.length ? messages.slice(0, end) : messages
  return stored.slice(find(stored, seq + 1))
}

/** Whether a list has everything from the message after `seq` on. @param {Pick<History, 'value' | 'more'>} list @param {number} seq */
export const isLoadedAfter = ({ value: [first], more }, seq) =>
  !more || Boolean(first && !first.place && first.seq <= seq + 1)

export class ReadTracker {
  /** The "New messages" divider follows this sequence. @type {number | undefined} */
  divider
  /** The user has marked the conversation as unread, so nothing is marked as read. */
  isPaused = false
  /** The conversation's tail when it was last drawn. @type {number | undefined} */
  #tail
  /** Since when the client has been online with the message list visible, by the local clock. */
  #presentSince = Infinity
  /** Whether the end of the message list is in the viewport. */
  #isInView = false
  /** Whether the conversation was marked as unread when it was opened. */
  #wasMarkedUnread = false
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer
  /** The sequence that `#timer` waits to mark. @type {number | undefined} */
  #pendingSeq
  #client
  #end
  #view
  #host

  /**
   * @param {import('./context.js').Context} context
   * @param {HTMLElement} end what follows the log
   * @param {() => { history: History, messages: Message[], thread?: number } | undefined} view the messages that the user has reached
   */
  constructor(context, end, view) {
    this.#client = context.client
    this.#end = end
    this.#view = view
    this.#host = context.host
    const observer = new IntersectionObserver((entries) => {
      this.#isInView = entries[entries.length - 1].isIntersecting
      this.scheduleMarkRead()
    })
    observer.observe(end)
    const listeners = new AbortController()
    const { signal } = listeners
    document.addEventListener('visibilitychange', this.scheduleMarkRead, { signal })
    for (const type of ['focus', 'blur']) addEventListener(type, this.scheduleMarkRead, { signal })
    context.onClose(() => {
      listeners.abort()
      observer.disconnect()
      clearTimeout(this.#timer)
    })
  }

  /** Resets the state when a conversation is opened. */
  reset() {
    this.divider = this.#tail = this.#pendingSeq = undefined
    this.isPaused = false
    clearTimeout(this.#timer)
  }

  /**
   * Call this before rendering new messages. It positions the divider, and returns whether to scroll there: following
   * the newest message would skip those that arrived while the user was away.
   * @param {History} history @param {boolean} isAtEnd
   */
  update({ conversation: row, value, device }, isAtEnd) {
    const previousTail = this.#tail
    this.#tail = row?.tail
    if (!row || row.tail === previousTail || this.isPaused) return false
    if (previousTail === undefined) this.#wasMarkedUnread = Boolean(row.marked_unread)
    if (!row.unread && !row.mentions) return previousTail === undefined && this.#wasMarkedUnread
    const [next] = messagesAfter(value, previousTail ?? row.tail)
    const isMissed = !next || next.at_ms - device.tokens.ahead_ms < this.#presentSince
    if (isAtEnd ? isMissed : row.read >= (previousTail ?? 0)) this.divider = row.read
    return isAtEnd && isMissed
  }

  /** Marks the newest complete message as read after it has been visible for a moment. */
  scheduleMarkRead = () => {
    const isPresent = this.#isVisible && this.#client.status.value.state === 'online'
    this.#presentSince = isPresent ? Math.min(this.#presentSince, Date.now()) : Infinity
    const next = this.#nextReadPosition()
    // Keep the timer running while the candidate is unchanged, such as while a later message streams.
    if (next?.seq === this.#pendingSeq) return
    clearTimeout(this.#timer)
    this.#pendingSeq = next?.seq
    if (!next) return
    this.#timer = setTimeout(() => {
      this.#pendingSeq = undefined
      // No event tells when a style or a dialog stops hiding the element.
      const isCovered = [this.#host.frame, document].some((root) => root.querySelector('[part=dialog]'))
      if (isCovered || !isShown(this.#end.parentElement ?? this.#end) || !this.#nextReadPosition())
        return this.scheduleMarkRead()
      this.#wasMarkedUnread = false
      this.#client.read(next, { lazy: true }).catch(() => {})
    }, READ_DELAY_MS)
  }

  get #isVisible() {
    // A team's page notifies while it has no focus, and reading would remove the notification.
    const isAttended = !this.#host.hasChannels || document.hasFocus()
    return this.#isInView && document.visibilityState === 'visible' && isAttended
  }

  /** @returns {import('../roost.js').Place | undefined} */
  #nextReadPosition() {
    const view = this.#isVisible && !this.isPaused ? this.#view() : undefined
    const row = view?.history.conversation
    if (!view || !row || row.preview) return undefined
    const { user } = this.#client
    const newest = newestReadable(view.messages, user, row.read)
    if (!view.thread)
      return (
        newest ??
        (this.#wasMarkedUnread && row.marked_unread ? { conversation: row.id, seq: row.read } : undefined)
      )
    // A conversation has a single read position, so a thread advances it only up to the first unread message outside
    // the thread.
    if (!newest || row.marked_unread || !isLoadedAfter(view.history, row.read)) return undefined
    const unread = messagesAfter(view.history.value, row.read)
    const outside = unread.findIndex(
      (message) =>
        message.seq > newest.seq ||
        ((message.thread ?? message.seq) !== view.thread && (counts(message, user) || alerts(message, user))),
    )
    return unread[(outside < 0 ? unread.length : outside) - 1]
  }
}
