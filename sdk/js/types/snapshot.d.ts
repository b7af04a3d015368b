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
    limits?: {
        dedup_window_ms: number;
    };
};
/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {{ head: number, tail?: number, cursor: number, mark?: string, applied?: number, resumed?: boolean, restored?: boolean,
 *   logout_key?: string, limits?: { dedup_window_ms: number } }} Start the response to `connect`
 */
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
