export type Connection = import('./connection.js').Connection;
export type Conversation = import('./types.js').Conversation;
export type Message = import('./types.js').Message;
export type Responses = {
    /**
     * its summary
     */
    remote?: Conversation;
    /**
     * the oldest unread messages
     */
    unread?: Message[];
    /**
     * messages that the device is about to have the only copy of
     */
    older?: import('./lookups.js').Page;
};
export declare class Reviewer {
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
    /** The server's time. */
    get now(): number;
    /**
     * Refetches the conversations whose review is due, or all if `position.review` is set. The caller must not apply
     * queue items concurrently.
     * @param {Connection} connection
     */
    review(connection: Connection): Promise<void>;
    /**
     * Schedules `due` for the next review. Until the client has caught up, only the expiry of a last message counts.
     * @param {boolean} isCaughtUp @param {() => void} due
     */
    plan(isCaughtUp: boolean, due: () => void): void;
    stop(): void;
}
