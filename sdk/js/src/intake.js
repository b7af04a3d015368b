// Puts this tab's writes into the outbox, in the order of their calls, and finds those that another tab has stored
// without living to say so.

import { closed } from './errors.js'
import { prepare } from './local-files.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Outgoing} Outgoing
 */

export class Intake {
  /** Settles when the entries whose files are being copied, and those behind them, are stored. @type {Promise<unknown> | undefined} */
  #accepting
  /** Settles when the newest entry that was given to the store is in the state. @type {Promise<unknown> | undefined} */
  #storing
  /** The highest place that the store is known to have given. */
  #last = 0
  /** The places that were found in the store before their tab told of them. @type {Set<number>} */
  #found = new Set()
  #device
  #tell

  /** @param {import('./device.js').Device} device @param {(changes: Changes) => void} tell passes changes to all tabs */
  constructor(device, tell) {
    this.#device = device
    this.#tell = tell
  }

  /** Settles when the entries so far are in the state. */
  get settled() {
    return Promise.all([this.#accepting, this.#storing])
  }

  /**
   * Entries keep the order of the calls, however long their files take to copy. Resolves with whether the store has it.
   * @param {Omit<Outgoing, 'place' | 'sender' | 'at_ms' | 'seq'>} message @param {unknown[]} [given] its files, if one is local
   * @param {() => Promise<object>} [condition] further `fields` of an edit, which depend on the entries before it
   * @returns {Promise<boolean>}
   */
  async enqueue(message, given, condition) {
    const device = this.#device
    const storage = await device.storage()
    const { state } = device
    const at_ms = Date.now() + device.tokens.ahead_ms
    // A reply stays in its conversation, even if another user has that name by the time it is sent.
    if (message.reply_to || message.thread) message.conversation ||= state.find(message)?.id ?? ''
    const { user: sender, restores } = state
    const name = state.find(message)?.name
    if (name) message.conversation_name = name
    const accept = async () => {
      const { copies, ...files } = given ? await prepare(device, given) : { copies: undefined }
      if (condition) message.fields = { ...message.fields, ...(await condition()) }
      if (device.isEnded) throw closed()
      const entry = { ...message, ...files, seq: 0, sender, at_ms, restores }
      const stored = storage.enqueue(entry, copies, this.#storing).then(async (changes) => {
        if (changes.durable === false || (await this.admit(changes.outbox[0]))) this.#tell(changes)
        return changes.durable !== false
      })
      this.#storing = Promise.all([this.#storing, stored.catch(() => {})]).then(() => {})
      return stored
    }
    if (!given && !condition && !this.#accepting) return accept()
    const accepted = Promise.resolve(this.#accepting).then(accept)
    const last = accepted
      .catch(() => {})
      .then(() => {
        if (this.#accepting === last) this.#accepting = undefined
      })
    this.#accepting = last
    return accepted
  }

  /** In the leading tab, first finds the entries before a new one. Resolves with `false` if it was found itself. @param {Outgoing} entry */
  async admit({ place }) {
    if (place > this.#last + 1) await this.find(place)
    return !this.#found.delete(place)
  }

  /** In the leading tab, takes up the stored entries that it has not heard of. */
  async find(before = Infinity) {
    const device = this.#device
    if (!device.leads) return
    const stored = await device.entries(this.#last).catch(() => [])
    const outbox = stored.filter(({ place }) => place > this.#last && place < before)
    for (const { place } of outbox) this.#found.add(place)
    if (outbox.length && device.leads) this.#tell({ outbox })
  }

  /** Follows the changes of all tabs. @param {Changes} changes */
  note({ outbox = [] }) {
    for (const { place, durable } of outbox) if (durable !== false) this.#last = Math.max(this.#last, place)
  }

  /** Begins again with another store. */
  reset() {
    this.#last = 0
  }
}
