// A conversation's messages on screen: the newest first, older ones as somebody scrolls up.

import { MessageList, merged } from './list.js'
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
  /** All stored messages from here on are in `#stored`; `Infinity` until the first page is read. */
  #from = Infinity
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

  /** For the SDK. @param {Changes} changes */
  changed(changes) {
    const row = this.device.state.find(this.target)
    const id = row?.id ?? ''
    const newest = this.#stored[this.#stored.length - 1]?.seq ?? 0
    // Another conversation, or a hole between what is shown and what is stored.
    const isReset = changes.reset || changes.reloaded?.includes(id)
    if (id !== this.#id || isReset || (row && newest && row.from > newest + 1)) {
      this.#id = id
      this.#from = Infinity
      this.#beginning += 1
      this.#loading = undefined
      if (row) {
        this.older()
        if ((row.member_count ?? 0) <= READS_TOLD) this.device.ask('members', id).catch(() => {})
      } else this.#stored = []
    }
    this.#meanwhile?.push(changes)
    this.#apply(changes)
    // What this user cleared is not older, but gone.
    if (this.#from <= (row?.cleared_to ?? 0) + 1) this.#from = 0
    this.#show()
  }

  /** Reads from the store, then from a node, until there are so many more. @param {number} limit */
  async #load(limit) {
    const beginning = this.#beginning
    const id = this.#id
    for (let wanted = limit; wanted > 0; ) {
      /** @type {Changes[]} */
      const meanwhile = []
      this.#meanwhile = meanwhile
      const read = await this.device.page(id, this.#from, wanted)
      const from = this.device.state.conversations.get(id)?.from
      if (beginning !== this.#beginning || from === undefined) return
      this.#meanwhile = undefined
      const page = read.filter(({ seq }) => seq >= from)
      this.#stored = this.#from === Infinity ? page : page.concat(this.#stored)
      this.#from = page.length === wanted ? page[0].seq : from
      for (const changes of meanwhile) this.#apply(changes)
      this.#show()
      wanted -= page.length
      if (!wanted || from <= 1) return
      await this.device.ask('older', { conversation: id, limit })
      if (beginning !== this.#beginning) return
    }
  }

  /** @param {Changes} changes */
  #apply({ messages = [], recalled = [] }) {
    const shown = (/** @type {{ conversation: string, seq: number }} */ { conversation, seq }) =>
      conversation === this.#id && seq >= this.#from
    const [fresh, taken] = [messages.filter(shown), recalled.filter(shown)]
    if (fresh.length || taken.length) this.#stored = merged(this.#stored, fresh, taken)
  }

  #show() {
    // What is on the screen stays until the first page is read.
    if (!this.#id || this.#from < Infinity) this.show(this.#stored)
  }
}
