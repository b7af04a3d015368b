export type Connection = import('./connection.js').Connection;
export type RoostError = import('./errors.js').RoostError;
export type Changes = import('./types.js').Changes;
export type Conversation = import('./types.js').Conversation;
export type Item = import('./types.js').Item;
export type Message = import('./types.js').Message;
export type ReadStored = import('./types.js').Store['page'];
export type Page = {
    messages: Message[];
    from: number;
};
export type Summary = Conversation & {
    deleted_to: number;
};
/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./errors.js').RoostError} RoostError
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Item} Item
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Store['page']} ReadStored
 * @typedef {{ messages: Message[], from: number }} Page when paging backwards, `from` is the first `seq`, or 0 if nothing is older
 * @typedef {Conversation & { deleted_to: number }} Summary the server shows no message up to `deleted_to`
 */
export declare const CONCURRENCY = 32;
/**
 * @param {Connection} connection @param {string} user @param {(rows: Conversation[], more: boolean) => Promise<void>} [onPage]
 */
export declare function fetchConversations(connection: Connection, user: string, onPage?: (rows: Conversation[], more: boolean) => Promise<void>): Promise<import("./types.js").Conversation[]>;
/**
 * Best effort: the list can be shown without them. A user who has none gets an empty one.
 * @param {Connection} connection @param {string[]} wanted
 */
export declare function fetchProfiles(connection: Connection, wanted: string[]): Promise<[string, {
    name?: string;
    picture?: string;
    data?: {
        [key: string]: string;
    };
}][]>;
/**
 * Fetches the conversations that queue items refer to and the device lacks (`found`). Also returns the top of the
 * server's list (`listed`), down to the first known conversation below all of those and all newly joined ones.
 * @param {Connection} connection @param {Item[]} items @param {import('./state.js').State} state
 * @param {Set<string>} absent conversations that the user was found to have left; kept up to date
 */
export declare function fetchMissing(connection: Connection, items: Item[], state: import('./state.js').State, absent: Set<string>): Promise<{
    found: import("./types.js").Conversation[];
    listed: import("./types.js").Conversation[];
}>;
/** The `seq` of the queue's newest item. @param {Connection} connection @param {boolean} [linearizable] @returns {Promise<number>} */
export declare const queueTail: (connection: Connection, linearizable?: boolean) => Promise<number>;
/**
 * Returns `undefined` if the server refuses.
 * @param {Connection} connection @param {string} id @param {string} user
 */
export declare function fetchConversation(connection: Connection, id: string, user: string): Promise<import("./types.js").Conversation | undefined>;
/** @param {string} id @param {{ messages: object[], more?: boolean }} response @returns {Page} */
export declare function toPage(id: string, response: {
    messages: object[];
    more?: boolean;
}): Page;
/** @param {Connection} connection @param {string} id @param {{ before?: number, after?: number }} range */
export declare function fetchPage(connection: Connection, id: string, range: {
    before?: number;
    after?: number;
}): Promise<Page>;
/**
 * The `seq` just below the oldest message that the server still shows.
 * @param {Connection} connection @param {Conversation} summary
 */
export declare function fetchDeletedTo(connection: Connection, { id, tail }: Conversation): Promise<number>;
/**
 * The messages to store for a conversation in a full resync: the newest one, those that the server would delete after
 * this device's first acknowledgement, and the stored ones that the server has already deleted on delivery.
 * @param {Connection} connection
 * @param {Conversation} row the server's summary; its `from`, `kept_to` and `review` (a refetch is due) are updated in place
 * @param {Conversation | undefined} local the previously stored row
 * @param {ReadStored} readStored
 * @param {number} now
 */
export declare function initialMessages(connection: Connection, row: Conversation, local: Conversation | undefined, readStored: ReadStored, now: number): Promise<import("./types.js").Message[]>;
/**
 * Fetches the current state of the conversations that these queue items report as changed.
 * @param {Connection} connection @param {Item[]} items @param {string} user
 */
export declare function fetchChanged(connection: Connection, items: Item[], user: string): Promise<Map<string, Summary>>;
/**
 * Extends a transaction to delete the stored messages that are no longer visible. If a conversation's retention or
 * history access changed, all its messages are deleted and reloaded, except those that may exist only on this device.
 * @param {Changes} changes
 * @param {Map<string, Summary>} summaries
 * @param {Map<string, Conversation>} before the conversations before these changes
 * @param {ReadStored} readStored
 * @param {number} now
 * @returns {Promise<Changes>}
 */
export declare function withDeletions(changes: Changes, summaries: Map<string, Summary>, before: Map<string, Conversation>, readStored: ReadStored, now: number): Promise<Changes>;
