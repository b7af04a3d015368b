export type Connection = import('./connection.js').Connection;
export type RoostError = import('./errors.js').RoostError;
export type Changes = import('./types.js').Changes;
export type Conversation = import('./types.js').Conversation;
export type Item = import('./types.js').Item;
export type Shown = Conversation & {
    gone_to: number;
};
/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./errors.js').RoostError} RoostError
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Item} Item
 * @typedef {Conversation & { gone_to: number }} Shown a conversation, with the newest message before those that it shows
 */
/** Newest first. @param {Connection} connection @param {string} user */
export declare function list(connection: Connection, user: string): AsyncGenerator<import("./types.js").Conversation, void, unknown>;
/** @param {Connection} connection @param {string} id @param {string} user */
export declare function one(connection: Connection, id: string, user: string): Promise<import("./types.js").Conversation | undefined>;
/**
 * Conversations as they are now, of which items say that they changed.
 * @param {Connection} connection @param {Item[]} items @param {string} user
 */
export declare function shown(connection: Connection, items: Item[], user: string): Promise<Map<string, Shown>>;
/**
 * Drops the stored messages that conversations no longer show; all, where retention or access changed.
 * @param {Changes} changes
 * @param {Map<string, Shown>} told
 * @param {Map<string, Conversation>} before the conversations before these changes
 * @param {import('./types.js').Store['page']} page
 * @returns {Promise<Changes>}
 */
export declare function withStored(changes: Changes, told: Map<string, Shown>, before: Map<string, Conversation>, page: import('./types.js').Store['page']): Promise<Changes>;
