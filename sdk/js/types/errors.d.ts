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
    /** The limit that was reached: a policy such as `user_bytes_per_day`, or the conversation's `slow_ms`. */
    limit: string | undefined;
    /**
     * @param {string} code
     * @param {string} message
     * @param {{ retry?: boolean, retry_after_ms?: number }} [more]
     */
    constructor(code: string, message: string, { retry, retry_after_ms }?: {
        retry?: boolean;
        retry_after_ms?: number;
    });
}
/** @param {{ code: string, message: string, retry?: boolean, retry_after_ms?: number }} error */
export declare const refused: (error: {
    code: string;
    message: string;
    retry?: boolean;
    retry_after_ms?: number;
}) => RoostError;
/** A connection ended; what was asked on it may have been done. @param {string} why */
export declare const lost: (why: string) => RoostError;
/** The client was closed. */
export declare const closed: () => RoostError;
export declare const LOGGED_OUT: RoostError;
export declare const UNKNOWN_DEVICE: RoostError;
export declare const RESTORED: RoostError;
