export type Conversation = import('./types.js').Conversation;
export type Item = import('./types.js').Item;
export type ReadStored = import('./types.js').Store['page'];
/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Item} Item
 * @typedef {import('./types.js').Store['page']} ReadStored
 */
/**
 * Asks the node, and resolves with the function that works out the changes when their turn has come.
 * @param {{ state: import('./state.js').State, page: ReadStored, now: () => number }} parts
 * @param {import('./connection.js').Connection} connection @param {Item[]} items
 * @param {{ found: Conversation[], listed: Conversation[] }} missing see `fetchMissing`
 * @param {{ mark?: string, applied?: number }} source the push or page that had the items
 */
export declare function transactionFor({ state, page, now }: {
    state: import('./state.js').State;
    page: ReadStored;
    now: () => number;
}, connection: import('./connection.js').Connection, items: Item[], { found, listed }: {
    found: Conversation[];
    listed: Conversation[];
}, source: {
    mark?: string;
    applied?: number;
}): Promise<() => Promise<{
    conversations: import("./types.js").Conversation[];
    position: {
        after: number;
        mark: string | undefined;
        applied: number | undefined;
        review: boolean;
        restores?: number;
        reused?: string[];
        emptied?: boolean;
        replay?: number;
        logout_key?: string;
        owner_since?: number;
        has_labels?: boolean;
        skips?: boolean;
        cache_mark?: string;
        cache_applied?: number;
    };
    reset?: boolean;
    gone?: string[];
    reloaded?: string[];
    messages?: import("./types.js").Message[];
    recalled?: {
        conversation: string;
        seq: number;
    }[];
    outbox?: import("./types.js").Outgoing[];
    settled?: number[];
    items?: import("./types.js").Item[];
    replayed?: import("./types.js").Item[];
    evicted?: boolean;
    drafts?: [string, unknown][];
    clearsDrafts?: boolean;
    durable?: false;
    copies?: [number, Map<string, ArrayBuffer>][];
    flushed?: boolean;
}>>;
