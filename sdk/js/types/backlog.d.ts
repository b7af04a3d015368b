export type Changes = import('./types.js').Changes;
export type Conversation = import('./types.js').Conversation;
export type Message = import('./types.js').Message;
export type Outgoing = import('./types.js').Outgoing;
/** The part that the cluster can send again, since none of it was acknowledged. */
declare class Cache {
    /** @type {Pick<Changes, 'reset' | 'position' | 'clearsDrafts'>} */
    head: Pick<Changes, 'reset' | 'position' | 'clearsDrafts'>;
    /** @type {Map<string, Conversation>} */
    rows: Map<string, Conversation>;
    /** @type {Set<string>} */
    gone: Set<string>;
    /** By conversation and `seq`; `undefined` deletes a stored one. @type {Map<string, Map<number, Message | undefined>>} */
    messages: Map<string, Map<number, Message | undefined>>;
    /** No message above these is in the store. @type {Map<string, number>} */
    tails: Map<string, number>;
    /** The size of `messages`. */
    bytes: number;
    /** The last item whose effect is in the store, if `head` has a position. */
    committed: number;
    get isEmpty(): boolean;
    /** Whether the store's messages of a conversation no longer count. @param {string} id */
    hides(id: string): boolean;
    /** @param {string} id */
    leave(id: string): void;
    /** @param {string} id @param {number} seq @param {Message} [message] */
    put(id: string, seq: number, message?: Message): void;
}
export declare class Backlog {
    cache: Cache;
    /** By place; `undefined` deletes a stored entry. @type {Map<number, Outgoing | undefined>} */
    outbox: Map<number, Outgoing | undefined>;
    /** The files of the entries that are only here, by place. @type {Map<number, Map<string, ArrayBuffer>>} */
    files: Map<number, Map<string, ArrayBuffer>>;
    /** @type {Map<string, unknown>} */
    drafts: Map<string, unknown>;
    get isEmpty(): boolean;
    get fileBytes(): number;
    /** The entries that the store lacks altogether, in order. */
    get unstored(): import("./types.js").Outgoing[];
    /** @param {Changes} changes @param {import('./state.js').State} [state] from before them */
    add(changes: Changes, state?: import('./state.js').State): void;
    /** Forgets what these committed changes replace. @param {Changes} changes */
    remove({ flushed, outbox, settled, drafts }: Changes): void;
    dropCache(): void;
    /** All of it as one transaction. `gone` comes first: it may name a conversation that was joined again. @returns {Changes} */
    changes(): Changes;
    /** @param {import('./types.js').Stored} stored @returns {import('./types.js').Stored} with these changes */
    over({ device, position, conversations, outbox, drafts }: import('./types.js').Stored): import('./types.js').Stored;
    /** A page of the store, with these changes. @param {import('./types.js').Store} store @param {string} id @param {number} before @param {number} limit */
    page(store: import('./types.js').Store, id: string, before: number, limit: number): Promise<import("./types.js").Message[]>;
}
export {};
