// Tells which writes in the outbox have waited long enough to be shown as waiting. Most are confirmed at once, and a
// notice for those would only flicker.

const PATIENCE_MS = 1_000

export class Overdue {
  /** Counts the changes of what `has` answers. */
  revision = 0
  /** By `client_id`: the timer of each waiting write, or `true` once it has run. @type {Map<unknown, ReturnType<typeof setTimeout> | true>} */
  #writes = new Map()
  #changed

  /** @param {() => void} changed */
  constructor(changed) {
    this.#changed = changed
  }

  /** @param {{ client_id?: string }} entry */
  has = ({ client_id }) => this.#writes.get(client_id) === true

  /** @param {import('../types.js').Outgoing[]} outbox */
  update = (outbox) => {
    const waiting = new Set(
      outbox.filter(({ seq, error }) => !seq && !error).map(({ client_id }) => client_id),
    )
    for (const [id, timer] of this.#writes) {
      if (waiting.delete(/** @type {string} */ (id))) continue
      if (timer !== true) clearTimeout(timer)
      this.#writes.delete(id)
    }
    for (const id of waiting) this.#writes.set(id, setTimeout(this.#expire, PATIENCE_MS, id))
    this.#changed()
  }

  /** @param {unknown} id */
  #expire = (id) => {
    this.#writes.set(id, true)
    this.revision += 1
    this.#changed()
  }
}
