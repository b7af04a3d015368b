// Which of its source's messages a pane shows. A conversation's pane leaves quiet replies to their threads, and combines
// runs of changes. A message stays until the cluster has confirmed its recall.

import { alerts } from '../items.js'
import { find, merged } from '../list.js'
import { same } from '../variant.js'
import { combined } from './changes.js'
import { findBySeq } from './quote.js'
import { messagesAfter } from './reading.js'

/** @typedef {import('../types.js').Message} Message */

export class ShownMessages {
  /** Oldest first, with the unsent ones last. @type {Message[]} */
  messages = []
  /** The stored messages that have no row, in order. @type {Message[]} */
  omitted = []
  /** What those two were made of. @type {unknown[]} */
  #inputs = []
  #context

  /** @param {import('./context.js').Context} context */
  constructor(context) {
    this.#context = context
  }

  /** How many omitted messages lie between two `seq`s. @param {number} after @param {number} before */
  omittedBetween = (after, before) => find(this.omitted, before) - find(this.omitted, after + 1)

  /** @param {import('./transcript.js').MessageSource | undefined} source @param {boolean} isThread */
  update(source, isThread) {
    const { value = [], more = false, recalling = [], conversation } = source ?? {}
    const { quiet_threads, notices } = (!isThread && conversation?.terms) || {}
    const { overdue } = this.#context
    const inputs = [value, more, quiet_threads, notices, overdue.revision, ...recalling]
    if (same(inputs, this.#inputs)) return
    this.#inputs = inputs
    this.omitted = []
    this.messages = value
    if (!quiet_threads && !notices && !recalling.length) return

    const stored = messagesAfter(value, 0)
    const staysInThread = (/** @type {Message} */ message) =>
      quiet_threads && message.thread && !message.mention_all && !message.error && !overdue.has(message)
    const unsent = value.slice(stored.length).filter((message) => !staysInThread(message))
    this.messages = this.#select(merged(stored, recalling), more, Boolean(quiet_threads)).concat(unsent)
  }

  /** @param {Message[]} stored @param {boolean} hasOlder @param {boolean} isQuiet */
  #select(stored, hasOlder, isQuiet) {
    const { user } = this.#context.client
    // Nothing else would lead to the replies to a message that is gone.
    const hasRoot = (/** @type {number} */ seq) => (hasOlder && seq < stored[0].seq) || findBySeq(stored, seq)
    /** @type {Message[]} */
    const shown = []
    for (const message of stored) {
      const previous = shown[shown.length - 1]
      const line = previous && combined(previous, message)
      if (line) this.omitted.push(...shown.splice(-1, 1, line))
      else if (
        isQuiet &&
        message.silent &&
        message.thread &&
        !alerts(message, user) &&
        hasRoot(message.thread)
      )
        this.omitted.push(message)
      else shown.push(message)
    }
    return shown
  }
}
