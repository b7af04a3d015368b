import { RoostError } from './errors.js';
export type Init = import('./http.js').Init;
export type Exchange = import('./http.js').Exchange;
export type Query = Record<string, string | number | boolean | null | undefined>;
export type Call = {
    body?: object;
    query?: Query;
    headers?: Record<string, string>;
    /**
     * how long a node may wait on purpose before it answers; it is sent as `wait`
     */
    wait_ms?: number;
    signal?: AbortSignal;
};
/** A path of the API, from IDs that may contain anything. @param {(string | number)[]} parts */
export declare function path(...parts: (string | number)[]): string;
/** @param {string} path @param {Query} [query] */
export declare function withQuery(path: string, query?: Query): string;
/** The error for a successful response that no node would give. */
export declare const badResponse: () => RoostError;
/** @param {string} text @returns {any} */
export declare function parse(text: string): any;
/** A response's body. Frees the connection. @param {Exchange} exchange @param {number} [limit] in bytes */
export declare function readText({ response, within, end }: Exchange, limit?: number): Promise<string>;
/** Like the client's `Http`, but gives up after a time. */
export declare class Transport {
    #private;
    /** The nodes' URLs. */
    nodes: string[];
    /** The URL of the node that is in use. */
    node: string;
    platform: import("./platform.js").Platform;
    /** @param {import('./backend-types.js').BackendOptions} options */
    constructor({ nodes, token, timeout_ms, fetch }: import('./backend-types.js').BackendOptions);
    /** Fails all requests, now and later. */
    close(): void;
    /**
     * The JSON response of the first node that has one.
     * @param {string} method @param {string} path @param {Call} [call] @returns {Promise<any>}
     */
    call(method: string, path: string, { body, query, headers, wait_ms, signal }?: Call): Promise<any>;
    /** One node's JSON response, without retries. @param {string} node @param {string} path */
    readAt(node: string, path: string): Promise<any>;
    /** One request, with all of its response. @param {string} path @param {Init} init @param {AbortSignal} [signal] */
    once(path: string, init: Init, signal?: AbortSignal): Promise<{
        headers: Headers;
        body: string;
    }>;
    /**
     * One request, until its response begins.
     * @param {string} path
     * @param {Init} init
     * @param {AbortSignal} [signal]
     * @param {{ node?: string, patience_ms?: number }} [options]
     * @returns {Promise<Exchange>}
     */
    open(path: string, init: Init, signal?: AbortSignal, { node, patience_ms }?: {
        node?: string;
        patience_ms?: number;
    }): Promise<Exchange>;
    /**
     * Repeats an attempt while it fails in a way that may pass, until `end_ms`.
     * @template T
     * @param {() => Promise<T>} attempt
     * @param {AbortSignal} [signal]
     * @param {(error: RoostError) => void} [failed] called before each pause
     * @param {number} [end_ms] by `performance.now()`
     * @returns {Promise<T>}
     */
    persist<T>(attempt: () => Promise<T>, signal?: AbortSignal, failed?: (error: RoostError) => void, end_ms?: number): Promise<T>;
}
