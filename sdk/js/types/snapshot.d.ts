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
};
/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {{ head: number, tail?: number, cursor: number, mark?: string, applied?: number, resumed?: boolean, restored?: boolean,
 *   logout_key?: string, previous_owner_deleted_at_ms?: number, limits?: { dedup_window_ms: number } }} Start the response to `connect`
 */
/** Whether the store belongs to a deleted user whose name was reused. @param {import('./state.js').State} state @param {Start} start */
export declare function hasNewOwner({ position, conversations }: import('./state.js').State, { cursor, previous_owner_deleted_at_ms }: Start): boolean;
/**
 * What the position records of a login. A node that issues no logout key reports no previous owner either.
 * @param {import('./state.js').State} state @param {Start} start
 */
export declare const loginOf: ({ position }: import('./state.js').State, { logout_key, previous_owner_deleted_at_ms }: Start) => {
    logout_key: string;
    owner_since: number;
} | undefined;
/**
 * @param {import('./sync.js').Sync} sync @param {Connection} connection @param {Start} start
 * @param {() => void} shown called if a part of the list is on screen while the rest is read
 * @returns {Promise<{ reused: Set<string>, refusal?: Error }>} the IDs that a restore gave to other groups, and why waiting
 *   calls that name a message must fail
 */
export declare function takeSnapshot({ state, parts, outbox, names }: import('./sync.js').Sync, connection: Connection, start: Start, shown: () => void): Promise<{
    reused: Set<string>;
    refusal?: Error;
}>;
