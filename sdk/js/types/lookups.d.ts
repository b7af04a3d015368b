export type Connection = import('./connection.js').Connection;
export type RoostError = import('./errors.js').RoostError;
export type Changes = import('./types.js').Changes;
export type Conversation = import('./types.js').Conversation;
export type Item = import('./types.js').Item;
export type Message = import('./types.js').Message;
export type Stored = import('./types.js').Store['page'];
export type Page = {
    messages: Message[];
    from: number;
};
export type Shown = Conversation & {
    gone_to: number;
};
/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./errors.js').RoostError} RoostError
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Item} Item
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Store['page']} Stored
 * @typedef {{ messages: Message[], from: number }} Page with `from`, as in a conversation, for a page before others
 * @typedef {Conversation & { gone_to: number }} Shown a conversation, with the newest message before those that it shows
 */
/** Conversations that are asked about at a time. */
export declare const AT_A_TIME = 32;
/** @param {Connection} connection @param {string} user @param {(rows: Conversation[], more: boolean) => Promise<void>} [each] gets each page */
export declare function all(connection: Connection, user: string, each?: (rows: Conversation[], more: boolean) => Promise<void>): Promise<import("./types.js").Conversation[]>;
/** Those that a node gives; the list does without the others. @param {Connection} connection @param {string[]} wanted */
export declare function profiles(connection: Connection, wanted: string[]): Promise<[string, {
    name?: string;
    picture?: string;
    data?: {
        [key: string]: string;
    };
}][]>;
/**
 * Conversations that items name and the device lacks, and the server's list down to below them and
 * those that the user joined.
 * @param {Connection} connection @param {Item[]} items @param {import('./state.js').State} state
 * @param {Set<string>} absent conversations that the user was found to have left; kept up to date
 */
export declare function find(connection: Connection, items: Item[], state: import('./state.js').State, absent: Set<string>): Promise<{
    found: import("./types.js").Conversation[];
    listed: import("./types.js").Conversation[];
}>;
/** The `seq` of the queue's newest item. @param {Connection} connection @param {boolean} [linearizable] @returns {Promise<number>} */
export declare const queueTail: (connection: Connection, linearizable?: boolean) => Promise<number>;
/** @param {Connection} connection @param {string} id @param {string} user */
export declare function one(connection: Connection, id: string, user: string): Promise<import("./types.js").Conversation | undefined>;
/** A page of `history` as the store takes it. @param {string} id @param {{ messages: object[], more?: boolean }} answer @returns {Page} */
export declare function paged(id: string, answer: {
    messages: object[];
    more?: boolean;
}): Page;
/** @param {Connection} connection @param {string} id @param {{ before?: number, after?: number }} range */
export declare function page(connection: Connection, id: string, range: {
    before?: number;
    after?: number;
}): Promise<Page>;
/**
 * The messages that a device stores when it begins anew: the newest, those that its first acknowledgement
 * would release, and those that were released to it before.
 * @param {Connection} connection
 * @param {Conversation} row from the server; takes what goes with the messages
 * @param {Conversation | undefined} known what the device had of it
 * @param {Stored} stored
 * @param {number} now
 */
export declare function beginning(connection: Connection, row: Conversation, known: Conversation | undefined, stored: Stored, now: number): Promise<import("./types.js").Message[]>;
/**
 * Conversations as they are now, of which items say that they changed.
 * @param {Connection} connection @param {Item[]} items @param {string} user
 */
export declare function shown(connection: Connection, items: Item[], user: string): Promise<Map<string, Shown>>;
/**
 * Drops the stored messages that conversations no longer show; all, where retention or access changed.
 * Those stay that the device may have the only copy of.
 * @param {Changes} changes
 * @param {Map<string, Shown>} told
 * @param {Map<string, Conversation>} before the conversations before these changes
 * @param {Stored} stored
 * @param {number} now
 * @returns {Promise<Changes>}
 */
export declare function withStored(changes: Changes, told: Map<string, Shown>, before: Map<string, Conversation>, stored: Stored, now: number): Promise<Changes>;
