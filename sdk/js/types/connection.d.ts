import { Pulse } from './pulse.js';
export type Platform = import('./platform.js').Platform;
export type Asked = {
    operation: string;
    at: number;
    bytes: number;
    resolve: (ok: any) => void;
    reject: (error: Error) => void;
};
/** After a change of network, a socket that is silent for this many milliseconds is replaced. */
export declare const PROBE_MS = 2000;
export declare class Connection {
    #private;
    socket: WebSocket;
    platform: import("./platform.js").Platform;
    pushed: (push: any) => void;
    pulse: Pulse;
    /** Settles when the connection has ended. @type {Promise<void>} */
    ended: Promise<void>;
    /** How many requests were granted. */
    answered: number;
    /** Why it ended. @type {Error | undefined} */
    why: Error | undefined;
    /** Whether its user has caught up, and is in no series of requests. */
    isSettled: () => boolean;
    /** Gets each response that has a mark, before its caller does. @type {((response: object) => void) | undefined} */
    onMark: ((response: object) => void) | undefined;
    /** @type {import('./log.js').Log | undefined} */
    log: import('./log.js').Log | undefined;
    /**
     * @param {WebSocket} socket open
     * @param {Platform} platform
     * @param {number} patience how long a sign of life may take, in milliseconds
     * @param {(push: any) => void} pushed
     */
    constructor(socket: WebSocket, platform: Platform, patience: number, pushed: (push: any) => void);
    /**
     * @param {string} node
     * @param {typeof WebSocket} Socket
     * @param {Platform} platform
     * @param {number} patience
     * @param {(push: any) => void} pushed
     * @param {Promise<unknown>} [abandoned] ends the attempt
     * @returns {Promise<Connection>}
     */
    static open(node: string, Socket: typeof WebSocket, platform: Platform, patience: number, pushed: (push: any) => void, abandoned?: Promise<unknown>): Promise<Connection>;
    /** Ends it from here. What was asked may have been done. @param {Error} [why] */
    end(why?: Error): void;
    /** @param {string} operation @param {object} [fields] @returns {Promise<any>} */
    request(operation: string, fields?: object): Promise<any>;
    /** Ends the connection unless something arrives soon, whatever time a slow link was allowed. @param {Error} why */
    probe(why: Error): void;
    /** Checks that the node is alive. Tabs that are not hidden call it for one whose timers are late. */
    look: () => void;
}
/**
 * Opens a socket to the first node that responds. A dead node and a slow link look the same at first, so the caller goes
 * on to the next node early, while the handshakes that have begun continue.
 */
export declare class Dialer {
    #private;
    /**
     * @param {{ Socket: typeof WebSocket, platform: Platform }} parts
     * @param {(push: any) => void} pushed
     * @param {() => void} onOpen a socket is ready for `dial`
     */
    constructor(parts: {
        Socket: typeof WebSocket;
        platform: Platform;
    }, pushed: (push: any) => void, onOpen: () => void);
    /**
     * Begins a handshake with a node, and returns the first socket that opens, which may be that of an earlier call.
     * Fails if this node refuses, or none responds in time.
     * @param {string} node
     * @param {number} patience in milliseconds
     * @param {Promise<void>} abandoned ends all handshakes, and the call returns nothing
     */
    dial(node: string, patience: number, abandoned: Promise<void>): Promise<{
        node: string;
        connection: Connection;
    } | undefined>;
    /** Whether a socket waits for `dial`. */
    get hasOpened(): boolean;
    /** Ends all handshakes, and closes a socket that `dial` has not returned. */
    cancel(): void;
}
/** What a node's HTTP paths are appended to. @param {string} node `host:port` or a URL */
export declare function base(node: string): string;
