export type Connection = import('./connection.js').Connection;
export type Conversation = import('./types.js').Conversation;
export type Start = {
    head: number;
    tail?: number;
    cursor: number;
    mark?: string;
    applied?: number;
    resumed?: boolean;
    restored?: boolean;
    logout_key?: string;
    previous_owner_deleted_at_ms?: number;
    limits?: {
        dedup_window_ms: number;
    };
    changes?: {
        messages?: string[];
        details?: string[];
    };
};
/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {{ head: number, tail?: number, cursor: number, mark?: string, applied?: number, resumed?: boolean, restored?: boolean,
 *   logout_key?: string, previous_owner_deleted_at_ms?: number, limits?: { dedup_window_ms: number },
 *   changes?: { messages?: string[], details?: string[] } }} Start the response to `connect`.
 *   `head` and `tail` are the queue's bounds, `cursor` is this device's last acknowledged item, and
 *   `restored` means that the cluster was restored from a backup. `changes` are the conversations of the skipped items
 */
/** Whether the store belongs to a deleted user whose name was reused. @param {import('./state.js').State} state @param {Start} start */
export declare function hasNewOwner({ position, conversations }: import('./state.js').State, { cursor, previous_owner_deleted_at_ms }: Start): boolean;
/**
 * The fields of a `connect` response that are stored with the position. Older nodes send neither.
 * @param {import('./state.js').State} state @param {Start} start
 */
export declare const loginOf: ({ position }: import('./state.js').State, { logout_key, previous_owner_deleted_at_ms }: Start) => {
    logout_key: string;
    owner_since: number;
} | undefined;
/**
 * Fetches all conversations, and commits them with the new queue position. Outbox entries fail if a restore
 * or a new user has made them unsafe to send.
 * @param {import('./sync.js').Sync} sync @param {Connection} connection @param {Start} start
 * @param {() => void} onPreview called if a part of the list is on screen while the rest is read
 * @returns {Promise<{ reused: Set<string>, refusal?: Error }>} the conversation IDs that belong to different
 *   groups since a restore, and the error for pending calls that refer to a message
 */
export declare function takeSnapshot({ state, parts, outbox, names }: import('./sync.js').Sync, connection: Connection, start: Start, onPreview: () => void): Promise<{
    reused: Set<string>;
    refusal?: Error;
}>;
