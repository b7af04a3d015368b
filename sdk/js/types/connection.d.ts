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
/** What a node's HTTP paths are appended to. @param {string} node `host:port` or a URL */
export declare function base(node: string): string;
