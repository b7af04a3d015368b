// A conversation's messages on screen: the newest first, older ones as somebody scrolls up.

import { Live } from './live.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Message} Message
 * @typedef {{ conversation?: string, to?: string }} Target
 */

/** Groups of more members tell nobody how far each has read. */
const READS_TOLD = 20

/**
 * Messages in their order, with those on their way at the end.
 * @extends {Live<Message[]>}
 */
export class History extends Live {
  /** In order; replaced with each change. @type {Message[]} */
  #stored = []
  /** What of it is shown: all that has not expired. */
  #lasting = this.#stored
  #expiring = false
  /** @type {Message[]} */
  #outgoing = []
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
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #expiry

  /** @param {Target} target @param {import('./device.js').Device} device */
  constructor(target, device) {
    super([])
    this.target = target
    this.device = device
    this.changed({})
  }

  /** The conversation as `conversations` has it; none before the first message to somebody. */
  get conversation() {
    return this.device.state.find(this.target)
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
    const row = this.conversation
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
      this.#expiring ||= page.some(({ expires_at_ms }) => expires_at_ms)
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
    if (!fresh.length && !taken.length) return
    this.#expiring ||= fresh.some(({ expires_at_ms }) => expires_at_ms)
    const stored = this.#stored.slice()
    for (const message of fresh) {
      const at = find(stored, message.seq)
      stored.splice(at, stored[at]?.seq === message.seq ? 1 : 0, message)
    }
    for (const { seq } of taken) {
      const at = find(stored, seq)
      if (stored[at]?.seq === seq) stored.splice(at, 1)
    }
    this.#stored = stored
  }

  #show() {
    // What is on the screen stays until the first page is read.
    if (this.#id && this.#from === Infinity) return
    const { state } = this.device
    const lane = state.lane(this.target)
    const outgoing = [...state.outbox.values()].filter((entry) => state.lane(entry) === lane)
    // One that the cluster has already may be in a page that was read since.
    const sent = new Set(outgoing.length ? this.#stored.slice(-200).map(({ client_id }) => client_id) : [])
    const waiting = outgoing.filter(({ seq, client_id }) => !seq || !sent.has(client_id))

    const lasting = this.#last()
    const same =
      waiting.length === this.#outgoing.length && waiting.every((entry, at) => entry === this.#outgoing[at])
    if (same && lasting === this.#lasting) return
    this.#outgoing = waiting
    this.#lasting = lasting
    this.set(waiting.length ? lasting.concat(waiting) : lasting)
  }

  /** What has not expired; looks again when the next one does. */
  #last() {
    if (!this.#expiring) return this.#stored
    const now = Date.now() + this.device.tokens.ahead_ms
    let next = Infinity
    const lasting = this.#stored.filter(({ expires_at_ms: end = Infinity }) => {
      if (end > now) next = Math.min(next, end)
      return end > now
    })
    clearTimeout(this.#expiry)
    if (next - now < 2 ** 31) this.#expiry = setTimeout(() => this.#show(), next - now)
    return lasting
  }

  /** For the SDK: the client is closed. */
  close() {
    clearTimeout(this.#expiry)
  }
}

/** Where a sequence is or would be. @param {Message[]} messages @param {number} seq */
function find(messages, seq) {
  let [from, to] = [0, messages.length]
  while (from < to) {
    const middle = (from + to) >> 1
    if (messages[middle].seq < seq) from = middle + 1
    else to = middle
  }
  return from
}
