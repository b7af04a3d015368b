export type ReasonValues = {
    limit?: string;
    max_bytes?: number;
};
export type Details = {
    retry?: boolean;
    retry_after_ms?: number;
    reason?: string;
    values?: ReasonValues;
};
/**
 * @typedef {{ limit?: string, max_bytes?: number }} ReasonValues
 * @typedef {{ retry?: boolean, retry_after_ms?: number, reason?: string, values?: ReasonValues }} Details
 */
/**
 * A request was refused, or can no longer be answered. `code` is the protocol's (`not_a_member`,
 * `too_large`, …) or one of the SDK's own: `closed`, `lost`, `restored`, `storage`, `outbox_full`, `unreadable`,
 * `unsupported`, `denied`, `timeout`, `unknown_device`, `signed_out`, `store_locked`.
 */
export declare class RoostError extends Error {
    code: string;
    /** Whether the same request may succeed later. */
    retry: boolean;
    retry_after_ms: number;
    /** The exact cause, such as `muted`, if the node names one. */
    reason: string | undefined;
    values: ReasonValues | undefined;
    /** The limit that was reached: a policy such as `user_bytes_per_day`, or the conversation's `slow_ms`. */
    limit: string | undefined;
    /**
     * @param {string} code
     * @param {string} message
     * @param {Details} [more]
     */
    constructor(code: string, message: string, { retry, retry_after_ms, reason, values }?: Details);
}
/** @param {{ code: string, message: string } & Details} error */
export declare const refused: (error: {
    code: string;
    message: string;
} & Details) => RoostError;
/** A connection ended; what was asked on it may have been done. @param {string} why */
export declare const lost: (why: string) => RoostError;
/** The client was closed. */
export declare const closed: () => RoostError;
export declare const LOGGED_OUT: RoostError;
export declare const UNKNOWN_DEVICE: RoostError;
export declare const RESTORED: RoostError;
