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
/**
 * The total size of the evictable messages: those that the server can send again.
 * @param {Message[]} messages @param {Conversation} row
 */
export declare const sizeOf: (messages: Message[], row: Conversation) => number;
/**
 * Updates each row's `bytes` and `purge_ms` for a transaction's messages. A replaced or recalled message stays counted
 * until the next eviction.
 * @param {Changes} changes @param {Map<string, Conversation>} stored @returns {Changes}
 */
export declare function withSizes(changes: Changes, stored: Map<string, Conversation>): Changes;
export declare class Evictor {
    #private;
    parts: Pick<{
        nodes: string[];
        tokens: import('./token.js').Tokens;
        state: import('./state.js').State;
        kind: string;
        Socket: typeof WebSocket;
        platform: import('./platform.js').Platform;
        effort: import('./backoff.js').Effort;
        isHidden: () => boolean;
        committed: () => number;
        log: import('./log.js').Log;
        limit: number;
        maxBacklog: number;
        logouts: import('./logouts.js').Logouts;
        upload: (file: import('./types.js').Attachment, client_id: string | undefined, signal: AbortSignal, onError: (error?: import("./sync.js").RoostError) => void) => Promise<import('./types.js').Attachment>;
        page: import('./types.js').Store['page'];
        commit: (change: () => import("./sync.js").Changes | Promise<import("./sync.js").Changes>) => Promise<void>;
        tell: (notice: object) => void;
        refused: (error: import("./sync.js").RoostError) => Promise<void>;
    }, "commit" | "limit" | "page" | "state">;
    /** @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit' | 'limit'>} parts */
    constructor(parts: Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit' | 'limit'>);
    /**
     * If the store exceeds its limit, evicts down to three quarters of the limit. Call this only when caught up, since an
     * unapplied queue item may change a conversation's retention.
     */
    run(): Promise<void>;
    /** Evicts half of the messages from a full store, and stays below its size from now on. */
    makeRoom(): Promise<void>;
}
