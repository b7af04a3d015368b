// The conditions of the outbox's edits, which keep an old edit from replacing a newer one. See docs/clients.md.

import { amended } from './amend.js'
import { storedMessage } from './excerpt.js'

/**
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Outgoing} Outgoing
 */

/** The newest accepted edit is remembered for this many messages. */
const MAX_ACCEPTED = 1_000

/** Whether an edit was refused because its message had changed. @param {Outgoing} entry */
export const isConflict = ({ operation, error }) => operation === 'edit' && error === 'already_exists'

/** Whether a refused edit stays in the outbox, since its text has no other place. @param {Outgoing} entry */
export const keepsText = (entry) =>
  isConflict(entry) || (entry.operation === 'edit' && entry.error === 'not_a_member')

/** The version that an edit can depend on, if any. A message last edited before 0.1.5 has none. @param {Partial<Message>} message */
const versionOf = ({ streaming, version, edited_at_ms }) =>
  streaming ? undefined : (version ?? (edited_at_ms ? undefined : 0))

/** @param {string} conversation @param {number | undefined} seq */
const key = (conversation, seq) => `${conversation} ${seq}`

export class Edits {
  /** The `client_id` of this device's newest accepted edit of each message. @type {Map<string, string | undefined>} */
  #accepted = new Map()
  #device

  /** @param {import('./device.js').Device} device */
  constructor(device) {
    this.#device = device
  }

  /** @param {Outgoing[]} entries that have changed, in any tab */
  changed(entries) {
    for (const { operation, conversation, fields, seq, client_id } of entries) {
      if (operation !== 'edit' || !seq) continue
      this.#accepted.delete(key(conversation, fields?.seq))
      this.#accepted.set(key(conversation, fields?.seq), client_id)
      if (this.#accepted.size > MAX_ACCEPTED) this.#accepted.delete(this.#accepted.keys().next().value ?? '')
    }
  }

  /** The message as this device shows it, if that still has the caller's version. @param {import('./roost.js').Place & Pick<Message, 'version'>} given */
  async seen({ conversation, seq, version }) {
    const cached = await storedMessage(this.#device, conversation, seq)
    if (!cached || cached.version !== version) return undefined
    return amended(cached, this.#device.state.amendments(conversation, seq))
  }

  /**
   * @param {import('./roost.js').Place & Partial<Message>} seen what the caller passed: a whole message, a `version`, or neither
   * @returns {Promise<{ version?: number, follows?: string }>}
   */
  async condition(seen) {
    const { conversation, seq } = seen
    const cached = await storedMessage(this.#device, conversation, seq)
    if (seen.streaming || (cached && versionOf(cached) === undefined)) return {}
    const version = ('sender' in seen ? versionOf(seen) : seen.version) ?? (cached && versionOf(cached))
    if (version === undefined) return {}
    const waiting = this.#device.state
      .amendments(conversation, seq)
      .filter(({ operation }) => operation === 'edit')
    return { version, follows: waiting.pop()?.client_id ?? this.#accepted.get(key(conversation, seq)) }
  }
}
