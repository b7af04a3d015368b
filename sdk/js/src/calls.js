// Requests that wait in memory for their caller, and are retried on each new connection.

import { pause, sleep } from './backoff.js'
import { closed } from './errors.js'

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {{ operation: string, fields: object, resolve: (ok: any) => void, reject: (error: unknown) => void }} Call
 */

const PLACED = ['seq', 'cleared_to', 'reply_to']

export class Calls {
  /** In the order in which they were made. @type {Set<Call>} */
  #open = new Set()
  /** @type {Connection | undefined} */
  #connection
  /** @type {string | undefined} */
  #only
  #changed

  /** @param {() => void} changed called when a call is made, and when it has ended */
  constructor(changed) {
    this.#changed = changed
  }

  /** How many calls wait for their answer. */
  get size() {
    return this.#open.size
  }

  /**
   * Asks the cluster, again after each answer that says "later", until there is one.
   * @param {string} operation
   * @param {object} [fields]
   * @returns {Promise<any>}
   */
  make(operation, fields = {}) {
    return new Promise((resolve, reject) => {
      const call = { operation, fields, resolve, reject }
      this.#open.add(call)
      if (this.#connection) this.#try(call, this.#connection)
      this.#changed()
    })
  }

  /** Sends the open calls on this connection. @param {Connection} [connection] @param {string} [only] an operation; the others wait */
  use(connection, only) {
    if (connection === this.#connection) return
    this.#only = only
    this.#connection = connection
    if (connection) for (const call of this.#open) this.#try(call, connection)
  }

  /** Gives up the open calls that name a message by its `seq`, or one of these conversations. @param {Error} error @param {Set<string>} ids */
  dropPlaced(error, ids) {
    for (const call of this.#open) {
      const fields = /** @type {Record<string, any>} */ (call.fields)
      if (!PLACED.some((field) => fields[field]) && !ids.has(fields.conversation)) continue
      this.#open.delete(call)
      call.reject(error)
    }
  }

  close() {
    this.#connection = undefined
    for (const { reject } of this.#open) reject(closed())
    this.#open.clear()
  }

  /** @param {Call} call @param {Connection} connection */
  async #try(call, connection) {
    if (this.#only && call.operation !== this.#only) return
    for (let tries = 0; connection === this.#connection && this.#open.has(call); tries++) {
      try {
        call.resolve(await connection.request(call.operation, call.fields))
        this.#open.delete(call)
      } catch (failed) {
        const error = /** @type {import('./errors.js').RoostError} */ (failed)
        // The next connection asks again.
        if (error.code === 'lost') return
        // Repeated searches, which the user has typed past, would use up the allowance of the newest.
        // And a daily limit lasts too long for a caller to wait unawares.
        const isFinal =
          error.code === 'rate_limited' && (call.operation === 'search' || error.limit?.endsWith('_per_day'))
        if (error.retry && !isFinal) await sleep(pause(tries, error.retry_after_ms))
        else {
          call.reject(error)
          this.#open.delete(call)
        }
      }
    }
    this.#changed()
  }
}
