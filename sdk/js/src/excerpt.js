// Excerpts: parts of a conversation that are fetched on demand and not written to the local store. An excerpt is a
// thread, the messages around a given `seq`, or a single message.

import { withFileRefs } from './attachments.js'
import { isSkipped, keptTo, react } from './items.js'
import { find, MessageList, merged } from './list.js'
import { hasExpired } from './review.js'

/**
 * @typedef {import('./device.js').Device} Device
 * @typedef {import('./types.js').Item} Item
 * @typedef {import('./types.js').Message} Message
 * @typedef {{ before?: number, after?: number, thread?: number, limit: number }} Range
 * @typedef {object} Part
 * @property {number | undefined} [around] begins with the messages on both sides of this `seq`
 * @property {number | undefined} [thread] only the replies in the thread that starts at this `seq`
 */

/** The default page size. */
const PAGE = 50
/**
 * The server sends no event when a reply expires. So threads with replies beyond the loaded range are recounted at this
 * interval, in milliseconds.
 */
const RECOUNT_MS = 10_000

/** A live list of a thread, or of the messages around one. Items from the user's delivery queue keep it current. */
export class Excerpt extends MessageList {
  #part
  #release
  #id = ''
  /** Its row, while the user is no member. @type {object | undefined} */
  #preview
  /** The loaded messages, by ascending `seq`. Each change makes a new array. @type {Message[]} */
  #stored = []
  /** The loaded `seq` range is `#from` to `#to`, without gaps. It is empty until the first page arrives. */
  #from = Infinity
  #to = Infinity
  /**
   * In-flight page loads by direction, with the queue items that arrived meanwhile. `#restart` replaces the map.
   * @type {Map<string, { done: Promise<void>, items: Item[] }>}
   */
  #loading = new Map()
  /** The thread roots whose reply counts must be fetched. @type {Set<number>} */
  #uncounted = new Set()
  #isCounting = false
  #timer = setInterval(() => this.isObserved && this.#recount(this.#rootsWithUnloadedReplies()), RECOUNT_MS)

  /**
   * @param {import('./list.js').Target} target @param {Device} device @param {import('./display.js').Display} display
   * @param {Part} part @param {() => void} release called when it is closed
   */
  constructor(target, device, display, part, release) {
    super(target, device, display)
    this.#part = part
    this.#release = release
    this.changed({})
  }

  /** Whether there are older messages than those shown. */
  get more() {
    return this.#id !== '' && this.#from > 1
  }

  /** @override */
  get moreNewer() {
    return this.#to < Infinity
  }

  /**
   * Shows older messages too.
   * @param {number} [limit] how many, at most 200
   * @returns {Promise<void>}
   */
  older(limit = PAGE) {
    if (!this.more) return Promise.resolve()
    if (this.#from < Infinity) return this.#load('older', [{ before: this.#from, limit }])
    const { around } = this.#part
    if (around === undefined) return this.#load('older', [{ limit }])
    const half = Math.ceil(limit / 2)
    return this.#load('older', [
      { before: around + 1, limit: half },
      { after: around, limit: half },
    ])
  }

  /** @override @param {number} [limit] @returns {Promise<void>} */
  newer(limit = PAGE) {
    if (this.#from === Infinity) return this.older(limit)
    return this.moreNewer ? this.#load('newer', [{ after: this.#to, limit }]) : Promise.resolve()
  }

  /** Internal: applies a committed transaction. @param {import('./types.js').Changes} changes */
  changed({ reset, reloaded, items = [] }) {
    const row = this.device.state.shown(this.target)
    const [id, preview] = [row?.id ?? '', row?.preview && row]
    const own = items.filter(({ conversation }) => conversation === id)
    if (
      id !== this.#id ||
      preview !== this.#preview ||
      reset ||
      reloaded?.includes(id) ||
      own.some(isSkipped)
    ) {
      this.#id = id
      this.#preview = preview
      this.#restart()
      this.older()
    } else {
      for (const page of this.#loading.values()) page.items.push(...own)
      this.#apply(own)
    }
    this.#show()
  }

  /**
   * Stops updates and frees the messages. The next `history` call with the same options creates a new excerpt.
   * @override
   */
  close() {
    super.close()
    clearInterval(this.#timer)
    this.#id = ''
    this.#restart()
    this.#release()
    this.#release = () => {}
  }

  #restart() {
    this.#stored = []
    this.#from = this.#to = Infinity
    this.#loading = new Map()
    this.#uncounted.clear()
  }

  /**
   * Loads pages, or joins the load that is already in flight in this direction.
   * @param {'older' | 'newer'} direction @param {Range[]} ranges
   */
  #load(direction, ranges) {
    const inFlight = this.#loading.get(direction)
    if (inFlight) return inFlight.done
    const [loading, { thread }, items] = [this.#loading, this.#part, /** @type {Item[]} */ ([])]
    const source = (/** @type {Range} */ range) =>
      storedPage(this.device, this.#id, range) ?? readPage(this.device, this.#id, range)
    const read = Promise.all(ranges.map((range) => source({ ...range, thread })))
    const done = read.then((pages) => {
      // Stop buffering only here, or an item that arrives just before this callback would be missed.
      loading.delete(direction)
      if (loading !== this.#loading) return
      for (const [at, { messages, more }] of pages.entries()) {
        const hasMore = more && messages.length > 0
        if (ranges[at].after === undefined) this.#from = hasMore ? messages[0].seq : 0
        else this.#to = hasMore ? messages[messages.length - 1].seq : Infinity
        this.#stored = merged(this.#stored, messages)
      }
      this.#apply(items)
      this.#show()
    })
    // Scroll handlers do not await the promise, so handle its rejection here.
    done.catch(() => loading.delete(direction))
    this.#loading.set(direction, { done, items })
    return done
  }

  /** @param {Item[]} items of this conversation */
  #apply(items) {
    const { thread } = this.#part
    for (const { kind, message, reaction } of items) {
      const old = reaction && this.#at(reaction.seq)
      if (old) this.#stored = merged(this.#stored, [react(old, reaction, this.device.state.user)])
      if (!message) continue
      const { seq } = message
      if (kind === 'recall') {
        this.#stored = merged(this.#stored, [], [message])
        this.#recount(
          this.#rootsWithUnloadedReplies().filter((root) => root.seq < seq && seq <= (root.last_reply ?? 0)),
        )
        continue
      }
      if (seq >= this.#from && seq <= this.#to && (!thread || message.thread === thread))
        this.#stored = merged(this.#stored, [{ ...message, conversation: this.#id }])
      const root = kind === 'message' && seq > this.#to && this.#at(message.thread ?? 0)
      if (root) this.#recount([root])
    }
  }

  /** @param {number} seq */
  #at(seq) {
    const message = this.#stored[find(this.#stored, seq)]
    return message?.seq === seq ? message : undefined
  }

  #rootsWithUnloadedReplies() {
    return this.#stored.filter(({ seq, last_reply = 0 }) => last_reply > this.#to || this.#uncounted.has(seq))
  }

  /** Asks a node how many replies these messages have, one at a time. @param {Message[]} roots */
  async #recount(roots) {
    for (const { seq } of roots) this.#uncounted.add(seq)
    if (this.#isCounting) return
    this.#isCounting = true
    for (const seq of this.#uncounted) {
      this.#uncounted.delete(seq)
      const loading = this.#loading
      const fetched = await fetchMessage(this.device, this.#id, seq).catch(() => undefined)
      const root = this.#at(seq)
      if (!fetched || !root || loading !== this.#loading) continue
      const { reply_count, last_reply } = fetched
      if (reply_count === root.reply_count && last_reply === root.last_reply) continue
      this.#stored = merged(this.#stored, [{ ...root, reply_count, last_reply }])
      this.#show()
    }
    this.#isCounting = false
  }

  #show() {
    // What is on the screen stays until the first page is read.
    if (this.#id && this.#from === Infinity) return
    const cleared_to = this.device.state.conversations.get(this.#id)?.cleared_to ?? 0
    if (this.#stored[0]?.seq <= cleared_to) this.#stored = this.#stored.filter(({ seq }) => seq > cleared_to)
    if (this.#from <= cleared_to + 1) this.#from = 0
    this.show(this.#stored, { thread: this.#part.thread, to: this.#to })
  }
}

/**
 * While offline, reads a page from the local store, if the store covers the page's start.
 * @param {Device} device @param {string} conversation @param {Range} range
 */
function storedPage(device, conversation, { before, after, thread, limit }) {
  const { from = Infinity, tail = 0 } = device.state.conversations.get(conversation) ?? {}
  const start = thread ?? after ?? (before ?? Infinity) - 1
  if (device.isOnline || start < from || start > tail) return
  const isWanted = (/** @type {Message} */ message) =>
    message.seq >= from && message.seq > (after ?? 0) && (!thread || message.thread === thread)
  const end = before ?? tail + 1
  return device
    .page(conversation, end, thread || after !== undefined ? Math.max(1, end - start) : limit + 1)
    .then((stored) => {
      const all = stored.filter(isWanted)
      const hasOlder = after === undefined && !thread && from > 1
      if (hasOlder && !all.length) return readPage(device, conversation, { before, limit })
      return {
        messages: after === undefined ? all.slice(-limit) : all.slice(0, limit),
        more: hasOlder || all.length > limit,
      }
    })
}

/**
 * Fetches a page of `history`, and merges in the stored messages that the server deleted on delivery.
 * @param {Device} device @param {string} conversation @param {Range} range
 * @returns {Promise<{ messages: Message[], more: boolean }>}
 */
export async function readPage(device, conversation, range) {
  const { before = Infinity, after, thread, limit } = range
  const preview = device.state.previews.get(conversation)
  if (preview && !preview.readable) return { messages: [], more: false }
  // The node may not have the message yet.
  if (range.before && before > (device.state.conversations.get(conversation)?.tail ?? 0) + 1)
    await device.request('pull', { after: 0, limit: 1, linearizable: true })
  /** @type {{ messages: Message[], more: boolean }} */
  const page = await device.request('history', { conversation, ...range })
  const fetched = page.messages.map((message) => withFileRefs({ ...message, conversation }))
  const row = device.state.conversations.get(conversation)
  const below = Math.min(before, row ? keptTo(row) + 1 : 1)
  const stored =
    below > 1
      ? await device.page(conversation, below, thread || after !== undefined ? Infinity : limit + 1)
      : []
  const kept = stored.filter(
    (message) => message.seq > (after ?? 0) && (!thread || message.thread === thread),
  )
  const all = merged(kept, fetched)
  // If the node has more, leave out stored messages beyond its page, which could follow a gap.
  const end = page.more ? (after === undefined ? fetched[0] : fetched[fetched.length - 1])?.seq : undefined
  const known = all.filter(({ seq }) => !end || (after === undefined ? seq >= end : seq <= end))
  return {
    messages: after === undefined ? known.slice(-limit) : known.slice(0, limit),
    more: page.more || known.length > limit,
  }
}

/**
 * One message as a node has it; `undefined` if the user cannot see it.
 * @param {Device} device @param {string} conversation @param {number} seq
 */
export async function fetchMessage(device, conversation, seq) {
  const { messages } = await readPage(device, conversation, { before: seq + 1, limit: 1 })
  return ifUnexpired(device, messages[0], seq)
}

/** @param {Device} device @param {string} conversation @param {number} seq */
export async function storedMessage(device, conversation, seq) {
  await device.ready
  const row = device.state.conversations.get(conversation)
  // Stored messages below `from` may have missed an edit.
  if (!row || (seq < row.from && seq > keptTo(row))) return
  return ifUnexpired(device, (await device.page(conversation, seq + 1, 1))[0], seq)
}

/** @param {Device} device @param {Message | undefined} message @param {number} seq */
const ifUnexpired = (device, message, seq) =>
  message?.seq === seq && !hasExpired(message, Date.now() + device.tokens.ahead_ms) ? message : undefined
