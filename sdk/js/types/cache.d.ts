export type Changes = import('./types.js').Changes;
export type Conversation = import('./types.js').Conversation;
export type Message = import('./types.js').Message;
/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Message} Message
 */
export declare const DEFAULT_LIMIT: number;
/** A `purge_ms` that never comes. JSON has no infinity. */
export declare const NEVER: number;
/** The size of those messages that can be fetched again. @param {Message[]} messages @param {Conversation} row */
export declare const sizeOf: (messages: Message[], row: Conversation) => number;
/**
 * Adds a transaction's messages to their rows. A replaced or recalled message counts until the next eviction.
 * @param {Changes} changes @param {Map<string, Conversation>} known @returns {Changes}
 */
export declare function accounted(changes: Changes, known: Map<string, Conversation>): Changes;
export declare class Evictor {
    #private;
    parts: Pick<{
        nodes: string[];
        tokens: import('./token.js').Tokens;
        state: import('./state.js').State;
        kind: string;
        Socket: typeof WebSocket;
        platform: import('./platform.js').Platform;
        isInBackground: () => boolean;
        limit: number;
        maxBacklog: number;
        logouts: import('./logouts.js').Logouts;
        upload: (file: import('./types.js').Attachment, client_id: string | undefined, signal: AbortSignal) => Promise<import('./types.js').Attachment>;
        page: import('./types.js').Store['page'];
        clearDrafts: () => Promise<void> | undefined;
        commit: (change: () => import("./sync.js").Changes | Promise<import("./sync.js").Changes>) => Promise<void>;
        tell: (notice: object) => void;
        refused: (error: import("./sync.js").RoostError) => Promise<void>;
    }, "commit" | "limit" | "page" | "state">;
    /** @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit' | 'limit'>} parts */
    constructor(parts: Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit' | 'limit'>);
    /** Past the limit, evicts down to three quarters of it. Call it only when caught up: an item may change a retention. */
    run(): Promise<void>;
}
