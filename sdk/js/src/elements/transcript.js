// Connects a pane's virtualized list (log.js) to its message source: the newest messages, those around a given one, or
// a thread. It handles paging, and switches sources for jumps.

import { counts } from '../items.js'
import { el } from './dom.js'
import { factsOf } from './facts.js'
import { Log } from './log.js'
import { watchTouch } from './menu.js'
import { MessageRow } from './message.js'
import { find, Quoted } from './quote.js'
import { after, reaches } from './reading.js'
import { isStored } from './rights.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('../roost.js').Target} Target
 * @typedef {import('../history.js').History | import('../excerpt.js').Excerpt} List
 * @typedef {{ list: List, stop: () => void }} Followed
 */

/** The page size when scrolling. */
const PAGE = 200

export class Transcript {
  element = el('div', { class: 'log', part: 'log' })
  /** The messages in the list. @type {Message[]} */
  messages = []
  /** The `seq` of the last jump's target, which is highlighted until the next user action. */
  highlighted = 0
  /** @type {Target | undefined} */
  #target
  /** @type {number | undefined} */
  #thread
  /** @type {Followed | undefined} */
  #subscription
  /** Counts navigations, so that a slow jump is dropped when a newer one starts. */
  #navigations = 0
  /**
   * What the latest navigation is still loading: a jump's target, or the first unread message.
   * @type {'jump' | 'unread' | undefined}
   */
  seeking
  /** The sequence below the "New messages" divider, or 0. */
  #firstUnread = 0
  /** Whether a page that the rows waited for has failed. */
  #hasFailed = false
  /**
   * The client IDs of messages shown while pending, so that they keep their row once they get a `seq`.
   * @type {Set<string>}
   */
  #sentHere = new Set()
  /** @type {WeakMap<EventTarget, MessageRow>} */
  #rows = new WeakMap()
  #context
  #talk
  #quoted

  /**
   * @param {import('./context.js').Context} context
   * @param {import('./actions.js').Pane} pane
   * @param {object} talk
   * @param {() => number | undefined} talk.divider
   * @param {(message: Message) => import('./chat.js').Annotation | undefined} talk.annotate
   * @param {() => void} talk.end the End key was pressed
   * @param {(isAtEnd: boolean) => void} talk.moved
   */
  constructor(context, pane, talk) {
    const { client } = context
    this.#context = context
    this.#talk = talk
    this.#quoted = new Quoted((conversation, seq) => client.message(conversation, seq), context.changed)
    this.log = new Log(this.element, {
      key: (/** @type {Message} */ message) => this.#keyOf(message),
      state: (_, index) => JSON.stringify([this.#facts(index), context.host.revision]),
      draw: (message, index, node) => {
        const facts = this.#facts(index)
        const row = this.#rows.get(node) ?? new MessageRow(context, pane, node, message, facts)
        this.#rows.set(node, row)
        row.draw(message, facts)
      },
      isInUse: (node) => Boolean(this.#rows.get(node)?.isInUse),
      drop: (node) => this.#rows.get(node)?.close(),
      top: () => this.#older(),
      bottom: () => this.list?.newer(PAGE).catch(() => {}),
      end: talk.end,
      moved: talk.moved,
    })
    watchTouch(this.element, (path) => {
      for (const node of path) if (node instanceof Node && node.isConnected) this.#rows.get(node)?.openMenu()
    })
    for (const event of /** @type {const} */ (['edit', 'recall', 'reaction']))
      context.own(
        client.on(event, (message) => this.#quoted.renew(message), { onSkip: () => this.#quoted.clear() }),
      )
  }

  get list() {
    return this.#subscription?.list
  }

  /** @param {Target | undefined} target @param {number} [thread] */
  open(target, thread) {
    const previous = this.#target && this.#context.client.history(this.#target)
    this.#target = target
    this.#thread = thread
    this.navigate()
    this.#quoted.clear()
    this.#sentHere.clear()
    this.#show(target && this.#subscribe(target, { thread }))
    // The client of an older release has no `trim`.
    if (!previous?.isObserved) previous?.trim?.(PAGE)
  }

  /**
   * Starts a navigation, which supersedes earlier ones. The returned function tells whether it is still the latest.
   * @param {'jump' | 'unread'} [seeking]
   */
  navigate(seeking) {
    this.seeking = seeking
    const navigation = ++this.#navigations
    return () => navigation === this.#navigations
  }

  showNewest() {
    this.navigate()
    if (this.#target && this.list?.moreNewer) this.#show(this.#subscribe(this.#target))
    this.log.end()
    this.#context.changed()
  }

  /** @param {number} seq @param {boolean} takesFocus @param {() => boolean} isWanted */
  async jumpTo(seq, takesFocus, isWanted) {
    this.draw()
    if (!find(this.messages, seq))
      await this.#showAround(seq, (list) => isWanted() && Boolean(find(list.value, seq)))
    if (!isWanted()) return false
    this.highlighted = seq
    this.draw()
    const message = find(this.messages, seq)
    if (message) this.log.lead(message, { takesFocus })
    return Boolean(message)
  }

  /** Brings the "New messages" divider to the top, or as far as it goes. @param {Promise<unknown>} [placed] when its place is known */
  async seekUnread(placed) {
    const isWanted = this.navigate('unread')
    await placed
    const [list, divider] = [this.list, this.#talk.divider()]
    if (list && divider !== undefined) {
      // Page back first, since recent messages may be stored and need no connection. Try twice: an in-flight page may
      // be short.
      const pages = (list.conversation?.tail ?? 0) - divider <= PAGE ? 2 : 0
      for (let page = 0; page < pages && isWanted() && !reaches(list, divider); page++)
        await list.older(PAGE).catch(() => {})
      if (isWanted() && !reaches(list, divider))
        await this.#showAround(divider + 1, ({ value }) => isWanted() && value.length > 0)
    }
    if (!isWanted()) return
    this.draw()
    const first = find(this.messages, this.#firstUnread)
    if (first) this.log.lead(first, { toTop: true })
    this.navigate()
    this.#context.changed()
  }

  /** A message of this conversation: `null` if it is gone, `undefined` while loading. @param {number} seq */
  find(seq) {
    const row = this.list?.conversation
    if (!this.#target || !row) return undefined
    const { value } = this.#context.client.history(this.#target)
    const loaded = find(this.list?.value ?? [], seq) ?? find(value, seq)
    if (loaded) return loaded
    return seq <= (row.cleared_to ?? 0) || (value[0]?.seq < seq && !value[0].place)
      ? null
      : this.#quoted.get(row.id, seq)
  }

  draw() {
    if (this.#awaitsRows()) return
    const [list, divider] = [this.list, this.#talk.divider()]
    const root = this.#thread && !list?.more && this.find(this.#thread)
    const messages = list?.value ?? []
    this.messages = root ? [root, ...messages] : messages
    const unread = list && divider !== undefined && reaches(list, divider) ? after(messages, divider) : []
    this.#firstUnread = (unread.find((one) => counts(one, this.#context.client.user)) ?? unread[0])?.seq ?? 0
    this.log.show(this.messages, !list?.moreNewer)
  }

  /**
   * Whether to postpone rendering while the visible range reloads. Some conversation changes empty the source, and
   * keeping the old rows preserves the scroll position.
   */
  #awaitsRows() {
    const { list } = this
    const { client, changed } = this.#context
    const seqs = this.log.drawn.filter(isStored).map(({ seq }) => seq)
    const hasFailed = this.#hasFailed
    this.#hasFailed = false
    if (!list || !seqs.length || hasFailed || client.status.value.state !== 'online') return false
    const lacksOlder = !reaches(list, Math.min(...seqs) - 1)
    const lacksNewer = list.moreNewer && (list.value.at(-1)?.seq ?? 0) < Math.max(...seqs)
    if (!lacksOlder && !lacksNewer) return false
    const page = lacksOlder ? list.older(PAGE) : list.newer(PAGE)
    page.catch(() => (this.#hasFailed = true)).then(changed)
    return true
  }

  /** @param {number} seq @param {(list: List) => boolean} isUseful */
  async #showAround(seq, isUseful) {
    if (!this.#target) return
    const around = this.#subscribe(this.#target, { around: seq })
    if (!around.list.value.length) await around.list.older().catch(() => {})
    if (isUseful(around.list)) this.#show(around)
    else around.stop()
  }

  /** @param {Target} target @param {import('../excerpt.js').Part} [part] @returns {Followed} */
  #subscribe(target, part = {}) {
    const list = this.#context.client.history(target, part)
    const unsubscribe = list.subscribe(this.#context.changed)
    const stop = () => {
      unsubscribe()
      // Another element may be showing the same list.
      if ((part.around || part.thread) && !list.isObserved) list.close()
    }
    return { list, stop }
  }

  /** @param {Followed | undefined} subscription */
  #show(subscription) {
    this.#subscription?.stop()
    this.#subscription = subscription
    this.messages = []
    this.log.clear()
    this.#context.changed()
  }

  #older() {
    const { list } = this
    // A list does not tell its listeners of a last page that is empty.
    if (list?.more)
      list.older(PAGE).then(
        () => list.more || this.#context.changed(),
        () => {},
      )
  }

  /** @param {number} index */
  #facts(index) {
    const { more = false, moreNewer = false, conversation: row } = this.list ?? {}
    return factsOf(this.#context, this.messages, index, {
      row,
      more,
      moreNewer,
      isThread: Boolean(this.#thread),
      find: (seq) => this.find(seq),
      highlighted: this.highlighted,
      firstUnread: this.#firstUnread,
      annotate: this.#talk.annotate,
    })
  }

  /** @param {Message} message */
  #keyOf({ seq, sender, client_id = '' }) {
    if (!seq) this.#sentHere.add(client_id)
    return sender === this.#context.client.user && this.#sentHere.has(client_id)
      ? `sent ${client_id}`
      : String(seq)
  }
}
