// A value that changes, and whoever wants to know: React, Vue, Svelte or five lines of one's own.

/**
 * `value` is replaced, never changed in place, so that `!==` tells whether anything is new.
 * @template T
 */
export class Live {
  /** @type {Set<(value: T) => void>} */
  #listeners = new Set()

  /** @param {T} value */
  constructor(value) {
    /** The newest value. */
    this.value = value
  }

  /**
   * Calls `listener` with the value now and after each change, until the function that it returns
   * is called.
   * @param {(value: T) => void} listener
   * @returns {() => void}
   */
  subscribe = (listener) => {
    // One listener may be given twice, and each gives up its own.
    const own = (/** @type {T} */ value) => tell(listener, value)
    this.#listeners.add(own)
    own(this.value)
    return () => void this.#listeners.delete(own)
  }

  /** For the SDK: whether it has a listener. */
  get isObserved() {
    return this.#listeners.size > 0
  }

  /** For the SDK: takes the next value. @param {T} value */
  set(value) {
    this.value = value
    for (const listener of [...this.#listeners]) listener(value)
  }
}

/**
 * A live value that is costly to build. Without a listener, it is built only when it is read.
 * @template T
 * @extends {Live<T>}
 */
export class Derived extends Live {
  /** @param {T} value the first one @param {() => T} build */
  constructor(value, build) {
    super(value)
    let isStale = false
    // An own property without private fields, like that of any `Live`, so that it also works through a proxy.
    Object.defineProperty(this, 'value', {
      get: () => {
        if (isStale) this.value = build()
        return value
      },
      set: (next) => {
        value = next
        isStale = false
      },
    })
    /** For the SDK: what it is built from has changed. */
    this.invalidate = () => {
      isStale = true
      if (this.isObserved) this.set(this.value)
    }
  }
}

/**
 * Calls a listener. Its mistakes are reported as its own, and stop nothing here.
 * @template T
 * @param {(value: T) => void} listener
 * @param {T} value
 */
export function tell(listener, value) {
  try {
    listener(value)
  } catch (error) {
    setTimeout(() => {
      throw error
    })
  }
}
