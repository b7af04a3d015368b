// An observer's list of messages: the newest, those around one, or a thread's. It has the interface of a client's history.

import { Live } from '../live.js'
import { same } from '../variant.js'

/** @typedef {import('../types.js').Message} Message */

/** How many of the newest messages each poll reads again, and so keeps current. */
const PAGE_SIZE = 100

/** @extends {Live<Message[]>} */
export class ObservedMessages extends Live {
  more = true
  /** The latest read. Reads run one at a time, since each continues from the list as it then is. @type {Promise<void>} */
  #last = Promise.resolve()
  /** @type {Map<string, Promise<void>>} */
  #waiting = new Map()
  #observer
  #part

  /** @param {import('./observer.js').Observer} observer @param {import('../excerpt.js').Part} part @param {() => void} close */
  constructor(observer, part, close) {
    super([])
    this.#observer = observer
    this.#part = part
    this.close = close
    this.moreNewer = part.around !== undefined
    this.older().catch(() => {})
  }

  get conversation() {
    return this.#observer.conversations.value[0]
  }

  older(limit = PAGE_SIZE) {
    return this.#queue('older', async () => {
      if (!this.more) return
      const { around } = this.#part
      const { messages, more } = await this.#read({
        before: this.value[0]?.seq ?? (around && around + 1),
        limit,
      })
      this.more = more
      this.set([...messages, ...this.value])
    })
  }

  newer(limit = PAGE_SIZE) {
    return this.#queue('newer', async () => {
      if (!this.moreNewer) return
      const { messages, more } = await this.#read({
        after: this.value.at(-1)?.seq ?? this.#part.around,
        limit,
      })
      this.moreNewer = more
      this.set([...this.value, ...messages])
    })
  }

  /** Reads the newest messages, back to those that it has. */
  refresh() {
    return this.#queue('refresh', async () => {
      if (this.moreNewer) return
      const newest = this.value.at(-1)?.seq ?? Infinity
      let { messages, more } = await this.#read({ limit: PAGE_SIZE })
      while (more && messages[0].seq > newest + 1) {
        const page = await this.#read({ before: messages[0].seq, limit: PAGE_SIZE })
        messages = [...page.messages, ...messages]
        more = page.more
      }
      const from = more ? messages[0].seq : 0
      const kept = this.value.filter(
        ({ seq, expires_at_ms = Infinity }) => seq < from && expires_at_ms > Date.now(),
      )
      if (!kept.length) this.more = more
      // An unchanged message keeps its identity, so that its row is not drawn again.
      const known = new Map(this.value.slice(-messages.length).map((old) => [JSON.stringify(old), old]))
      const next = [...kept, ...messages.map((message) => known.get(JSON.stringify(message)) ?? message)]
      if (!same(next, this.value)) this.set(next)
    })
  }

  /** @param {Record<string, number | undefined>} range */
  #read(range) {
    return this.#observer.page({ ...range, thread: this.#part.thread })
  }

  /** Runs a read after the others, unless one of its kind is waiting. @param {string} kind @param {() => Promise<void>} read */
  #queue(kind, read) {
    const done = this.#waiting.get(kind) ?? this.#last.then(read).finally(() => this.#waiting.delete(kind))
    if (!this.#waiting.has(kind)) this.#last = done.catch(() => {})
    this.#waiting.set(kind, done)
    return done
  }
}
