export type Connection = import('./connection.js').Connection;
export type RoostError = import('./errors.js').RoostError;
export type Conversation = import('./types.js').Conversation;
export type Message = import('./types.js').Message;
export type Outgoing = import('./types.js').Outgoing;
export type Answer = Partial<Outgoing> & {
    duplicate?: boolean;
};
/** Whether a restore may have changed what a message refers to. @param {Omit<Outgoing, 'place'>} entry @param {string[]} [reused] conversation IDs */
export declare const isUnsafe: ({ reply_to, thread, conversation, fields }: Omit<Outgoing, 'place'>, reused?: string[]) => boolean;
export declare class Outbox {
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
    }, "commit" | "platform" | "state" | "upload">;
    state: import("./state.js").State;
    /** Counts the `expired` items and recalls of own messages: each may have stood for one that is under way. */
    passed: number;
    /** @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'commit' | 'upload' | 'platform'>} parts */
    constructor(parts: Pick<import('./sync.js').Sync['parts'], 'state' | 'commit' | 'upload' | 'platform'>);
    /** Sends here, once the queue has told all that was sent before. @param {Connection} [connection] */
    use(connection?: Connection): void;
    /** Starts the next entry of each idle conversation, and cancels the uploads of discarded ones. */
    pump(): void;
    /**
     * The places of the entries that the cluster has already, where their items are skipped.
     * @param {Connection} connection
     * @param {Conversation[]} conversations
     * @param {number} safe_ms a node still detects the repeat of an entry from after this time
     */
    stored(connection: Connection, conversations: Conversation[], safe_ms: number): Promise<number[]>;
}
