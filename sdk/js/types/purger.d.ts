export declare class Purger {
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
    }, "commit" | "page" | "state" | "tokens">;
    /** @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'tokens' | 'page' | 'commit'>} parts */
    constructor(parts: Pick<import('./sync.js').Sync['parts'], 'state' | 'tokens' | 'page' | 'commit'>);
    /** Starts purging, or stops if `clock` is omitted. @param {() => Promise<number>} [clock] asks a node for its time */
    use(clock?: () => Promise<number>): void;
    /** Indexes the expiry times of messages. @param {import('./types.js').Message[]} messages that are stored */
    note(messages: import('./types.js').Message[]): void;
    /** Purges what is due, and plans the next purge. */
    run(): Promise<void>;
}
