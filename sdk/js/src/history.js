// A conversation's messages on screen: the newest first, older ones as somebody scrolls up.

import { readPage } from './excerpt.js'
import { isSkipped, react } from './items.js'
import { find, MessageList, merged } from './list.js'
import { READS_TOLD } from './sync.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Message} Message
 * @typedef {{ conversation?: string, to?: string }} Target
 */

/** The newest messages of a conversation, from the store. */
export class History extends MessageList {
  /** In order; replaced with each change. @type {Message[]} */
  #stored = []
  /** The conversation that is shown; none before the first message to somebody. */
  #id = ''
  /** Its row, while the user is no member. The messages then come from a node. @type {object | undefined} */
  #preview
  /** All stored messages from here on are in `#stored`; `Infinity` until the first page is read. */
  #from = Infinity
  /** Whether it has messages that the store has evicted. */
  #hasEvicted = false
  /** How often it began anew: what was read for an earlier beginning is of no use. */
  #beginning = 0
  /** What changes while a page is read from the store. @type {Changes[] | undefined} */
  #meanwhile
  /** @type {Promise<void> | undefined} */
  #loading

  /** @param {Target} target @param {import('./device.js').Device} device @param {import('./display.js').Display} display */
  constructor(target, device, display) {
    super(target, device, display)
    this.changed({})
  }

  /** Whether there are older messages than those shown. */
  get more() {
    return this.#id !== '' && this.#from > 1
  }

  /**
   * Shows older messages too.
   * @param {number} [limit] how many, at most 200
   * @returns {Promise<void>}
   */
  older(limit = 50) {
    if (!this.more) return Promise.resolve()
    if (!this.#loading) {
      const loading = this.#load(limit).finally(() => {
        if (this.#loading === loading) this.#loading = undefined
      })
      // Who scrolls does not wait for it.
      loading.catch(() => {})
      this.#loading = loading
    }
    return this.#loading
  }

  /** Frees memory: drops all but the newest messages, which `older` loads again. @param {number} [length] */
  trim(length = 50) {
    if (this.#loading || !(length >= 1 && length < this.#stored.length)) return
    this.#stored = this.#stored.slice(-length)
    this.#from = this.#stored[0].seq
    this.#show()
  }

  /** For the SDK. @param {Changes} changes */
  changed(changes) {
    const row = this.device.state.shown(this.target)
    const [id, preview] = [row?.id ?? '', row?.preview && row]
    const restarts =
      id !== this.#id ||
      preview !== this.#preview ||
      changes.reset ||
      changes.reloaded?.includes(id) ||
      this.#isOutdated(changes)
    if (restarts) {
      this.#id = id
      this.#preview = preview
      this.#from = Infinity
      this.#hasEvicted = false
      this.#beginning += 1
      this.#loading = undefined
      if (row) this.older()
      else this.#stored = []
    }
    const hasNewMember = changes.items?.some((item) => item.conversation === id && item.change === 'joined')
    if (row && !preview && (restarts || hasNewMember) && (row.member_count ?? 0) <= READS_TOLD)
      this.device.ask('members', id).catch(() => {})
    this.#meanwhile?.push(changes)
    this.#apply(changes)
    // What this user cleared is not older, but gone.
    if (this.#from <= (row?.cleared_to ?? 0) + 1) this.#from = 0
    this.#show()
  }

  /** Where the store's complete messages begin. Those that are shown below it are only in memory. */
  get #cachedFrom() {
    return this.device.state.conversations.get(this.#id)?.from ?? 0
  }

  /** Whether these changes leave the shown messages in doubt. @param {Changes} changes */
  #isOutdated({ items = [], evicted, recalled = [] }) {
    this.#hasEvicted ||= Math.max(1, this.#from) < this.#cachedFrom
    // Another tab's eviction may have come between this one's read and the news of it.
    if (evicted) return recalled.some((place) => this.#covers(place) && !this.#at(place.seq))
    return (
      this.#hasEvicted &&
      items.some(
        (item) => item.conversation === this.#id && (item.kind === 'conversation' || isSkipped(item)),
      )
    )
  }

  /** @param {import('./roost.js').Place} place */
  #covers = ({ conversation, seq }) => conversation === this.#id && seq >= this.#from

  /** @param {number} seq */
  #at(seq) {
    const message = this.#stored[find(this.#stored, seq)]
    return message?.seq === seq ? message : undefined
  }

  /** Reads from the store, then from a node, until there are so many more. @param {number} limit */
  async #load(limit) {
    const beginning = this.#beginning
    const id = this.#id
    for (let wanted = limit; wanted > 0;) {
      /** @type {Changes[]} */
      const meanwhile = []
      this.#meanwhile = meanwhile
      const uncached =
        (this.#preview || this.#from < this.#cachedFrom) &&
        (await readPage(this.device, id, {
          before: this.#from < Infinity ? this.#from : undefined,
          limit: wanted,
        }))
      const read = uncached ? uncached.messages : await this.device.page(id, this.#from, wanted)
      if (beginning !== this.#beginning) return
      const from = uncached ? (uncached.more && read[0]?.seq) || 0 : this.#cachedFrom
      this.#meanwhile = undefined
      const page = read.filter(({ seq }) => seq >= from)
      this.#stored = this.#from === Infinity ? page : page.concat(this.#stored)
      this.#from = page.length === wanted ? page[0].seq : Math.min(from, this.#from)
      for (const changes of meanwhile) this.#apply(changes)
      this.#show()
      wanted -= page.length
      if (!wanted || from <= 1) return
      if (!this.#preview && this.#from >= this.#cachedFrom)
        await this.device.ask('older', { conversation: id, limit })
      if (beginning !== this.#beginning) return
    }
  }

  /** @param {Changes} changes */
  #apply({ messages = [], recalled = [], items = [], evicted }) {
    if (evicted) return
    // The store reports no changes of the messages that it has evicted.
    for (const { kind, conversation, message, reaction } of items) {
      const old = conversation === this.#id && this.#at((message ?? reaction)?.seq ?? 0)
      if (!old) continue
      if (reaction) this.#stored = merged(this.#stored, [react(old, reaction, this.device.state.user)])
      else if (message && kind === 'edit') this.#stored = merged(this.#stored, [{ ...message, conversation }])
    }
    const [fresh, taken] = [messages.filter(this.#covers), recalled.filter(this.#covers)]
    if (fresh.length || taken.length) this.#stored = merged(this.#stored, fresh, taken)
  }

  #show() {
    // What is on the screen stays until the first page is read.
    if (!this.#id || this.#from < Infinity) this.show(this.#stored)
  }
}
