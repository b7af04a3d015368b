import { Evictor } from './cache.js';
import { Names } from './names.js';
import { Outbox } from './outbox.js';
import { Purger } from './purger.js';
export type RoostError = import('./errors.js').RoostError;
export type Changes = import('./types.js').Changes;
export type Conversation = import('./types.js').Conversation;
export type Item = import('./types.js').Item;
export type Member = import('./types.js').Member;
export type Status = import('./types.js').Status;
/** Groups of more members tell nobody how far each has read. */
export declare const READS_TOLD = 20;
export declare class Sync {
    #private;
    parts: {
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
        upload: (file: import('./types.js').Attachment, client_id: string | undefined, signal: AbortSignal, onError: (error?: RoostError) => void) => Promise<import('./types.js').Attachment>;
        page: import('./types.js').Store['page'];
        commit: (change: () => Changes | Promise<Changes>) => Promise<void>;
        tell: (notice: object) => void;
        refused: (error: RoostError) => Promise<void>;
    };
    state: import("./state.js").State;
    outbox: Outbox;
    purger: Purger;
    evictor: Evictor;
    /** @type {Status} */
    status: Status;
    /** Whether a tab needs every item. */
    hasListeners: boolean;
    names: Names;
    /**
     * @param {object} parts
     * @param {string[]} parts.nodes as the application names them
     * @param {import('./token.js').Tokens} parts.tokens
     * @param {import('./state.js').State} parts.state
     * @param {string} parts.kind the device's
     * @param {typeof WebSocket} parts.Socket
     * @param {import('./platform.js').Platform} parts.platform
     * @param {import('./backoff.js').Effort} parts.effort
     * @param {() => boolean} parts.isHidden whether the user sees none of the device's pages, or it is in the background
     * @param {() => number} parts.committed the last item whose effect is in the store
     * @param {import('./log.js').Log} parts.log
     * @param {number} parts.limit of the cache, in bytes
     * @param {number} parts.maxBacklog
     * @param {import('./logouts.js').Logouts} parts.logouts
     * @param {(file: import('./types.js').Attachment, client_id: string | undefined, signal: AbortSignal, onError: (error?: RoostError) => void) => Promise<import('./types.js').Attachment>} parts.upload
     * @param {import('./types.js').Store['page']} parts.page
     * @param {(change: () => Changes | Promise<Changes>) => Promise<void>} parts.commit calls `change` when its turn has come
     * @param {(notice: object) => void} parts.tell what is not stored, such as typing and the status
     * @param {(error: RoostError) => Promise<void>} parts.refused the device is connected elsewhere, or its
     *   only token is not taken: stops this, unless trying again makes sense
     */
    constructor(parts: {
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
        upload: (file: import('./types.js').Attachment, client_id: string | undefined, signal: AbortSignal, onError: (error?: RoostError) => void) => Promise<import('./types.js').Attachment>;
        page: import('./types.js').Store['page'];
        commit: (change: () => Changes | Promise<Changes>) => Promise<void>;
        tell: (notice: object) => void;
        refused: (error: RoostError) => Promise<void>;
    });
    /** @param {{ operation: string, fields: object, once?: boolean }} request with `once`, it is neither kept nor repeated */
    call({ operation, fields, once }: {
        operation: string;
        fields: object;
        once?: boolean;
    }): Promise<any>;
    /** Tells all tabs these users' profiles, and their changes while this connection lasts. @param {string[]} users */
    watch(users: string[]): Promise<void>;
    /** Catches up and sends what waits now, also in the background. Resolves with whether it finished in time. @param {number} timeout_ms */
    sync(timeout_ms: number, awaitsOutbox?: boolean): Promise<boolean>;
    /** Reads the conversations again, since the store has lost messages. */
    repair(): void;
    /** Fetches the messages before those that are stored. @param {{ conversation: string, limit: number }} page */
    older({ conversation: id, limit }: {
        conversation: string;
        limit: number;
    }): Promise<void>;
    /** Who belongs to a conversation; all of them, and how far each has read. @param {string} id @returns {Promise<Member[]>} */
    members(id: string): Promise<Member[]>;
    /** @param {{ conversation: string, seq: number }} message */
    read({ conversation: id, seq }: {
        conversation: string;
        seq: number;
    }): Promise<void>;
    /** A tab on screen calls this each second, since the timers of a hidden one are late. */
    tick(): void;
    /** The network or the screen is back: connects at once, unless the connection still works. */
    wake(): Promise<void>;
    /** In the background, connects only while a message or a call waits. It needs no timer, since Android stops those there. */
    adjust(): void;
    /** Serves until `stop`, or until the device is connected elsewhere. */
    run(): Promise<void>;
    /** Another tab goes on, or none: what is not answered yet is `closed`. */
    stop(): void;
}
