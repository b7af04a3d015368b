// What the SDK throws: an error with the code that the protocol gives it.

/**
 * @typedef {{ limit?: string, max_bytes?: number }} ReasonValues
 * @typedef {{ retry?: boolean, retry_after_ms?: number, reason?: string, values?: ReasonValues }} Details
 */

/**
 * A request was refused, or can no longer be answered. `code` is the protocol's (`not_a_member`,
 * `too_large`, …) or one of the SDK's own: `closed`, `lost`, `restored`, `storage`, `outbox_full`, `unreadable`,
 * `unsupported`, `denied`, `timeout`, `unknown_device`, `signed_out`, `store_locked`.
 */
export class RoostError extends Error {
  /**
   * @param {string} code
   * @param {string} message
   * @param {Details} [more]
   */
  constructor(code, message, { retry = false, retry_after_ms = 0, reason, values } = {}) {
    super(message)
    this.name = 'RoostError'
    this.code = code
    /** Whether the same request may succeed later. */
    this.retry = retry
    this.retry_after_ms = retry_after_ms
    /** The exact cause, such as `muted`, if the node names one. */
    this.reason = reason
    this.values = values
    const isSlowMode = code === 'forbidden' && retry_after_ms > 0
    /** The limit that was reached: a policy such as `user_bytes_per_day`, or the conversation's `slow_ms`. */
    this.limit = isSlowMode ? 'slow_ms' : values?.limit
  }
}

/** @param {{ code: string, message: string } & Details} error */
export const refused = (error) => new RoostError(error.code, error.message, error)

/** A connection ended; what was asked on it may have been done. @param {string} why */
export const lost = (why) => new RoostError('lost', why, { retry: true })

/** The client was closed. */
export const closed = () => new RoostError('closed', 'this client was closed')

export const LOGGED_OUT = new RoostError('logged_out', 'the user has logged out')

export const UNKNOWN_DEVICE = new RoostError(
  'unknown_device',
  'the device was removed: a deleted user with the same name may have written this',
)

export const RESTORED = new RoostError(
  'restored',
  'the cluster was restored from a backup: this may name another message or conversation now',
)
