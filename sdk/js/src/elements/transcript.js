// The messages that one pane shows: a conversation's newest, those around one, or a thread's. And the way between them.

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

/** Messages that are fetched at once for who scrolls up. */
const PAGE = 200

export class Transcript {
  element = el('div', { class: 'log', part: 'log' })
  /** Those of the log. @type {Message[]} */
  messages = []
  /** The sequence that was jumped to, until the user does something. */
  highlighted = 0
  /** @type {Target | undefined} */
  #target
  /** @type {number | undefined} */
  #thread
  /** @type {Followed | undefined} */
  #followed
  /** Counts what was asked to be shown: a jump that took longer than the next wish is dropped. */
  #wishes = 0
  /** What the newest wish is still loading: a message to jump to, or the first unread one. @type {'jump' | 'unread' | undefined} */
  seeking
  /** The sequence below the "New messages" divider, or 0. */
  #firstUnread = 0
  /** Whether a page that the rows waited for has failed. */
  #hasFailed = false
  /** Outgoing messages keep their row when they get their place in the conversation. @type {Set<string>} */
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
    return this.#followed?.list
  }

  /** @param {Target | undefined} target @param {number} [thread] */
  open(target, thread) {
    const left = this.#target && this.#context.client.history(this.#target)
    this.#target = target
    this.#thread = thread
    this.wish()
    this.#quoted.clear()
    this.#sentHere.clear()
    this.#show(target && this.#follow(target, { thread }))
    // The client of an older release has no `trim`.
    if (!left?.isObserved) left?.trim?.(PAGE)
  }

  /** Supersedes the jumps under way. The result tells whether nothing has superseded this one. @param {'jump' | 'unread'} [seeking] */
  wish(seeking) {
    this.seeking = seeking
    const wish = ++this.#wishes
    return () => wish === this.#wishes
  }

  showNewest() {
    this.wish()
    if (this.#target && this.list?.moreNewer) this.#show(this.#follow(this.#target))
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
    const isWanted = this.wish('unread')
    await placed
    const [list, divider] = [this.list, this.#talk.divider()]
    if (list && divider !== undefined) {
      // The newest messages may be stored, and need no connection. A page under way may be a short one.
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
    this.wish()
    this.#context.changed()
  }

  /** A message of this conversation: `null` if it is gone, `undefined` until it is read. @param {number} seq */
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

  /** Some changes of a conversation empty its list. The rows stay, and with them the reader's place, until it has them again. */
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
    const around = this.#follow(this.#target, { around: seq })
    if (!around.list.value.length) await around.list.older().catch(() => {})
    if (isUseful(around.list)) this.#show(around)
    else around.stop()
  }

  /** @param {Target} target @param {import('../excerpt.js').Part} [part] @returns {Followed} */
  #follow(target, part = {}) {
    const list = this.#context.client.history(target, part)
    const unsubscribe = list.subscribe(this.#context.changed)
    const stop = () => {
      unsubscribe()
      // Another element may show the same one.
      if ((part.around || part.thread) && !list.isObserved) list.close()
    }
    return { list, stop }
  }

  /** @param {Followed | undefined} followed */
  #show(followed) {
    this.#followed?.stop()
    this.#followed = followed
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
