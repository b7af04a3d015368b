// A ring of recent events for a bug report. Callers pass only names of operations and states, codes and numbers.

/** That of package.json. */
export const VERSION = '0.2.0'

const MAX_LINES = 500
/** Anything else might be a user's text, which a store's or a proxy's error can carry. */
const WORD = /^[\w.-]{1,40}$/

export class Log {
  /** @type {[number, ...unknown[]][]} */
  #events = []

  /** @param {unknown[]} words */
  add(...words) {
    if (this.#events.push([Date.now(), ...words]) > MAX_LINES) this.#events.shift()
  }

  text() {
    const lines = this.#events.map(([ms, ...words]) => {
      const known = words.filter((word) => word !== undefined).map(String)
      return [new Date(ms).toISOString(), ...known.map((word) => (WORD.test(word) ? word : '?'))].join(' ')
    })
    return lines.join('\n')
  }
}
