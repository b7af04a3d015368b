// The resume tokens with which a node notices that a restore has lost something that this device has read.
// `mark` covers the queue's items, and `cache_mark` the summaries and pages, which may be ahead of those.

/** The operations whose responses are stored or shown, and which report a mark if asked. */
export const MARKED = ['conversations', 'conversation', 'history']

export class Marks {
  /** @type {Pick<import('./types.js').Position, 'cache_mark' | 'cache_applied'>} */
  #cache = {}
  /** Until the store has started over, it must keep the marks that showed the restore. */
  #isRestored = false

  /** @param {import('./types.js').Position | undefined} position @param {{ restored?: boolean }} answer */
  connected(position, { restored = false }) {
    const { cache_mark, cache_applied } = (!restored && position) || {}
    this.#cache = { cache_mark, cache_applied }
    this.#isRestored = restored
  }

  /** @param {{ mark?: string, applied?: number }} response to one of `MARKED` */
  read = ({ mark, applied = 0 }) => {
    if (mark && applied >= (this.#cache.cache_applied ?? 0))
      this.#cache = { cache_mark: mark, cache_applied: applied }
  }

  /** Whether something was read that the stored marks do not cover. @param {import('./state.js').State} state */
  isAhead({ position }) {
    return Boolean(position) && !this.#isRestored && position?.cache_mark !== this.#cache.cache_mark
  }

  /** Adds the newest `cache_mark` to a transaction. @param {import('./types.js').Changes} changes @param {import('./state.js').State} state */
  stamp(changes, state) {
    if (changes.reset) this.#isRestored = false
    const position = changes.position ?? (this.isAhead(state) && state.position)
    if (!position || this.#isRestored) return changes
    return { ...changes, position: { ...position, ...this.#cache } }
  }
}
