import { RoostError } from './errors.js';
export type Init = import('./http.js').Init;
export type Exchange = import('./http.js').Exchange;
export type Query = Record<string, string | number | boolean | null | undefined>;
export type Call = {
    body?: object;
    query?: Query;
    headers?: Record<string, string>;
    /**
     * the long-poll duration, sent as `wait`
     */
    wait_ms?: number;
    signal?: AbortSignal;
};
/** Builds an API path, percent-encoding each segment. @param {(string | number)[]} parts */
export declare function path(...parts: (string | number)[]): string;
/** @param {string} path @param {Query} [query] */
export declare function withQuery(path: string, query?: Query): string;
/** The error for a 2xx response that is not valid for the Roost API. */
export declare const badResponse: () => RoostError;
/** @param {string} text @returns {any} */
export declare function parse(text: string): any;
/** Reads a response's body, and releases the connection. @param {Exchange} exchange @param {number} [limit] in bytes */
export declare function readText({ response, within, end }: Exchange, limit?: number): Promise<string>;
/** Sends requests with failover and retries. Unlike `Http` in http.js, it stops retrying at a deadline. */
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
     * Sends a request with retries, and returns its JSON response.
     * @param {string} method @param {string} path @param {Call} [call] @returns {Promise<any>}
     */
    call(method: string, path: string, { body, query, headers, wait_ms, signal }?: Call): Promise<any>;
    /** One node's JSON response, without retries. @param {string} node @param {string} path */
    readAt(node: string, path: string): Promise<any>;
    /**
     * Makes one attempt, and reads the whole response.
     * @param {string} path @param {Init} init @param {AbortSignal} [signal]
     */
    once(path: string, init: Init, signal?: AbortSignal): Promise<{
        headers: Headers;
        body: string;
    }>;
    /**
     * Makes one attempt, and resolves when the response headers arrive.
     * @param {string} path
     * @param {Init} init
     * @param {AbortSignal} [signal]
     * @param {{ node?: string, idle_ms?: number }} [options]
     * @returns {Promise<Exchange>}
     */
    open(path: string, init: Init, signal?: AbortSignal, { node, idle_ms }?: {
        node?: string;
        idle_ms?: number;
    }): Promise<Exchange>;
    /**
     * Retries `attempt` after retryable errors, with backoff, until `end_ms`.
     * @template T
     * @param {() => Promise<T>} attempt
     * @param {AbortSignal} [signal]
     * @param {(error: RoostError) => void} [onRetry] called before each pause
     * @param {number} [end_ms] by `performance.now()`
     * @returns {Promise<T>}
     */
    persist<T>(attempt: () => Promise<T>, signal?: AbortSignal, onRetry?: (error: RoostError) => void, end_ms?: number): Promise<T>;
}
