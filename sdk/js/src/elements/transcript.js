// Connects a pane's virtualized list (log.js) to its message source: the newest messages, those around a given one, or
// a thread. It handles paging, and switches sources for jumps.

import { alerts, counts } from '../items.js'
import { el } from './dom.js'
import { rowModelOf } from './facts.js'
import { VirtualList } from './log.js'
import { onLongPress } from './menu.js'
import { MessageRow } from './message.js'
import { findBySeq, QuoteCache } from './quote.js'
import { isLoadedAfter, messagesAfter } from './reading.js'
import { isStored } from './rights.js'
import { ShownMessages } from './shown.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('../roost.js').Target} Target
 * @typedef {import('../history.js').History | import('../excerpt.js').Excerpt} MessageSource
 * @typedef {{ source: MessageSource, stop: () => void }} Subscription
 */

/** The page size when scrolling. */
const PAGE_SIZE = 200

export class Transcript {
  element = el('div', { class: 'log', part: 'log' })
  /** The messages in the list. @type {Message[]} */
  messages = []
  /** The `seq` of the last jump's target, which is highlighted until the next user action. */
  highlightedSeq = 0
  /** @type {Target | undefined} */
  #target
  /** @type {number | undefined} */
  #thread
  /** @type {Subscription | undefined} */
  #subscription
  /** Counts navigations, so that a slow jump is dropped when a newer one starts. */
  #navigations = 0
  /**
   * What the latest navigation is still loading: a jump's target, or the first unread message.
   * @type {'jump' | 'unread' | undefined}
   */
  pendingNavigation
  /** The `seq` of the message below the "New messages" divider, or 0. */
  #firstUnreadSeq = 0
  #hasReloadFailed = false
  /**
   * The client IDs of messages shown while pending, so that they keep their row once they get a `seq`.
   * @type {Set<string>}
   */
  #localClientIds = new Set()
  /** @type {WeakMap<EventTarget, MessageRow>} */
  #rows = new WeakMap()
  #context
  #callbacks
  #quoteCache
  #shown

  /**
   * @param {import('./context.js').Context} context
   * @param {import('./actions.js').PaneCallbacks} pane
   * @param {object} callbacks
   * @param {() => number | undefined} callbacks.dividerSeq the `seq` that the "New messages" divider follows
   * @param {(message: Message) => import('./chat.js').Annotation | undefined} callbacks.annotate
   * @param {() => void} callbacks.onEndKey
   * @param {(isAtEnd: boolean) => void} callbacks.onScroll
   */
  constructor(context, pane, callbacks) {
    const { client } = context
    this.#context = context
    this.#callbacks = callbacks
    this.#shown = new ShownMessages(context)
    this.#quoteCache = new QuoteCache(
      (conversation, seq) => client.message(conversation, seq),
      context.changed,
    )
    this.log = new VirtualList(this.element, {
      key: (/** @type {Message} */ message) => this.#keyOf(message),
      state: (_, index) => JSON.stringify([this.#viewModel(index), context.host.revision]),
      draw: (message, index, node) => {
        const model = this.#viewModel(index)
        const row = this.#rows.get(node) ?? new MessageRow(context, pane, node, message, model)
        this.#rows.set(node, row)
        row.draw(message, model)
      },
      isInUse: (node) => Boolean(this.#rows.get(node)?.isInUse),
      onRowRemoved: (node) => this.#rows.get(node)?.close(),
      onNearTop: () => this.#loadOlder(),
      onNearBottom: () => this.source?.newer(PAGE_SIZE).catch(() => {}),
      onEndKey: callbacks.onEndKey,
      onScroll: callbacks.onScroll,
    })
    onLongPress(this.element, (path) => {
      for (const node of path) if (node instanceof Node && node.isConnected) this.#rows.get(node)?.openMenu()
    })
    this.element.addEventListener('click', (event) => this.#offerLink(event))
    for (const event of /** @type {const} */ (['edit', 'recall', 'reaction']))
      context.onClose(
        client.on(event, (message) => this.#quoteCache.renew(message), {
          onSkip: () => this.#quoteCache.clear(),
        }),
      )
  }

  get source() {
    return this.#subscription?.source
  }

  /** @param {Target | undefined} target @param {number} [thread] */
  open(target, thread) {
    const previous = this.#target && this.#context.client.history(this.#target)
    this.#target = target
    this.#thread = thread
    this.startNavigation()
    this.#quoteCache.clear()
    this.#localClientIds.clear()
    this.#setSource(target && this.#subscribe(target, { thread }))
    // Free the previous conversation's older messages. An observer has no `trim`.
    if (!previous?.isObserved) previous?.trim?.(PAGE_SIZE)
  }

  /**
   * Starts a navigation, which supersedes earlier ones. The returned function tells whether it is still the latest.
   * @param {'jump' | 'unread'} [kind]
   */
  startNavigation(kind) {
    this.pendingNavigation = kind
    const navigation = ++this.#navigations
    return () => navigation === this.#navigations
  }

  showNewest() {
    this.startNavigation()
    if (this.#target && this.source?.moreNewer)
      this.#setSource(this.#subscribe(this.#target, { thread: this.#thread }))
    this.log.scrollToEnd()
    this.#context.changed()
  }

  /** @param {number} seq @param {boolean} takesFocus @param {() => boolean} isCurrent */
  async jumpTo(seq, takesFocus, isCurrent) {
    // A thread's root is shown above its oldest reply.
    const isRoot = seq === this.#thread
    this.draw()
    if (!findBySeq(this.messages, seq) && !this.omitted(seq))
      await this.#showAround(
        seq,
        (source) => isCurrent() && (isRoot || Boolean(findBySeq(source.value, seq))),
      )
    if (!isCurrent()) return false
    this.highlightedSeq = seq
    this.draw()
    const message = findBySeq(this.messages, seq)
    if (message) this.log.scrollToItem(message, { takesFocus })
    return Boolean(message)
  }

  /** A loaded message that has no row here, such as a quiet reply. @param {number} seq */
  omitted(seq) {
    return findBySeq(this.#shown.omitted, seq)
  }

  /** Scrolls the "New messages" divider to the top, or as far as it goes. @param {Promise<unknown>} [dividerReady] resolves when its position is known */
  async scrollToUnread(dividerReady) {
    const isCurrent = this.startNavigation('unread')
    await dividerReady
    const [source, divider] = [this.source, this.#callbacks.dividerSeq()]
    if (source && divider !== undefined) {
      // Page back first, since recent messages may be stored and need no connection. Try twice: an in-flight page may
      // be short.
      const pages = (source.conversation?.tail ?? 0) - divider <= PAGE_SIZE ? 2 : 0
      for (let page = 0; page < pages && isCurrent() && !isLoadedAfter(source, divider); page++)
        await source.older(PAGE_SIZE).catch(() => {})
      if (isCurrent() && !isLoadedAfter(source, divider))
        await this.#showAround(divider + 1, ({ value }) => isCurrent() && value.length > 0)
    }
    if (!isCurrent()) return
    this.draw()
    const first = findBySeq(this.messages, this.#firstUnreadSeq)
    if (first) this.log.scrollToItem(first, { toTop: true })
    this.startNavigation()
    this.#context.changed()
  }

  /** A message of this conversation: `null` if it is gone, `undefined` while loading. @param {number} seq */
  find(seq) {
    const row = this.source?.conversation
    if (!this.#target || !row) return undefined
    const { value } = this.#context.client.history(this.#target)
    const loaded = findBySeq(this.source?.value ?? [], seq) ?? findBySeq(value, seq)
    if (loaded) return loaded
    const isCleared = seq <= (row.cleared_to ?? 0)
    // Only pending messages have a `place` in the outbox.
    const isInLoadedRange = value[0]?.seq < seq && !value[0].place
    return isCleared || isInLoadedRange ? null : this.#quoteCache.get(row.id, seq)
  }

  draw() {
    if (this.#reloadVisibleRange()) return
    const [source, divider] = [this.source, this.#callbacks.dividerSeq()]
    const root = this.#thread && !source?.more && this.find(this.#thread)
    this.#shown.update(source, Boolean(this.#thread))
    const { messages } = this.#shown
    this.messages = root ? [root, ...messages] : messages
    const unread =
      source && divider !== undefined && isLoadedAfter(source, divider)
        ? messagesAfter(messages, divider)
        : []
    const { user } = this.#context.client
    this.#firstUnreadSeq =
      (unread.find((message) => counts(message, user) || alerts(message, user)) ?? unread[0])?.seq ?? 0
    this.log.show(this.messages, !source?.moreNewer)
  }

  /**
   * Loads a page if the source lacks messages that are on screen, and returns whether to postpone rendering until then.
   * Some conversation changes empty the source, and keeping the old rows preserves the scroll position.
   */
  #reloadVisibleRange() {
    const { source } = this
    const { client, changed } = this.#context
    const seqs = this.log.renderedItems.filter(isStored).map(({ seq }) => seq)
    const hasFailed = this.#hasReloadFailed
    this.#hasReloadFailed = false
    if (!source || !seqs.length || hasFailed || client.status.value.state !== 'online') return false
    const lacksOlder = !isLoadedAfter(source, Math.min(...seqs) - 1)
    const lacksNewer = source.moreNewer && (source.value.at(-1)?.seq ?? 0) < Math.max(...seqs)
    if (!lacksOlder && !lacksNewer) return false
    const page = lacksOlder ? source.older(PAGE_SIZE) : source.newer(PAGE_SIZE)
    page.catch(() => (this.#hasReloadFailed = true)).then(changed)
    return true
  }

  /** @param {number} seq @param {(source: MessageSource) => boolean} shouldShow */
  async #showAround(seq, shouldShow) {
    if (!this.#target) return
    const around = this.#subscribe(this.#target, { around: seq, thread: this.#thread })
    // A source that restarts while it loads, as when its user joins, drops the page.
    for (let tries = 0; tries < 2 && !around.source.value.length; tries++)
      await around.source.older().catch(() => {})
    if (shouldShow(around.source)) this.#setSource(around)
    else around.stop()
  }

  /** @param {Target} target @param {import('../excerpt.js').Part} [part] @returns {Subscription} */
  #subscribe(target, part = {}) {
    const source = this.#context.client.history(target, part)
    const unsubscribe = source.subscribe(this.#context.changed)
    const stop = () => {
      unsubscribe()
      // Another element may be showing the same source.
      if ((part.around || part.thread) && !source.isObserved) source.close()
    }
    return { source, stop }
  }

  /** @param {Subscription | undefined} subscription */
  #setSource(subscription) {
    this.#subscription?.stop()
    this.#subscription = subscription
    this.messages = []
    this.log.clear()
    this.#context.changed()
  }

  /** Lets the page open a link itself, such as one to a message. @param {MouseEvent} event */
  #offerLink(event) {
    const link = /** @type {Element} */ (event.target).closest('a.link')
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return
    if (!this.#context.host.emit('roost-link', { url: link.getAttribute('href') }, true))
      event.preventDefault()
  }

  #loadOlder() {
    const { source } = this
    // A source does not notify its listeners if the last page is empty.
    if (source?.more)
      source.older(PAGE_SIZE).then(
        () => source.more || this.#context.changed(),
        () => {},
      )
  }

  /** @param {number} index */
  #viewModel(index) {
    const { more = false, moreNewer = false, conversation: row } = this.source ?? {}
    return rowModelOf(this.#context, this.messages, index, {
      row,
      more,
      moreNewer,
      thread: this.#thread,
      isNew: Boolean(this.#target?.to),
      omittedBetween: this.#shown.omittedBetween,
      find: (seq) => this.find(seq),
      highlighted: this.highlightedSeq,
      firstUnread: this.#firstUnreadSeq,
      annotate: this.#callbacks.annotate,
    })
  }

  /** @param {Message} message */
  #keyOf({ seq, sender, client_id = '' }) {
    if (!seq) this.#localClientIds.add(client_id)
    return sender === this.#context.client.user && this.#localClientIds.has(client_id)
      ? `sent ${client_id}`
      : String(seq)
  }
}
