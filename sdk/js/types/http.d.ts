import { RoostError } from './errors.js';
export type Init = {
    method?: string;
    headers?: Record<string, string>;
    body?: BodyInit;
};
export type Exchange = {
    response: Response;
    /**
     * fails with `lost` if the step fails or takes too long
     */
    within: <T>(step: Promise<T>) => Promise<T>;
    /**
     * frees the connection
     */
    end: () => void;
};
/** A response with an error status. */
export declare class HttpError extends RoostError {
    status: number;
    /** @param {{ status: number, headers: Pick<Headers, 'get'> }} response @param {string} body */
    constructor({ status, headers }: {
        status: number;
        headers: Pick<Headers, 'get'>;
    }, body: string);
}
/** @param {AbortSignal} [signal] */
export declare function throwIfAborted(signal?: AbortSignal): void;
/**
 * Settles as the promise does, or rejects as soon as the signal is aborted.
 * @template T
 * @param {Promise<T>} promise
 * @param {AbortSignal} [signal]
 * @returns {Promise<T>}
 */
export declare const unlessAborted: <T>(promise: Promise<T>, signal?: AbortSignal) => Promise<T>;
export declare class Http {
    #private;
    platform: import("./platform.js").Platform;
    /** @param {import('./device.js').Device} device */
    constructor(device: import('./device.js').Device);
    /** A path's URL at the node that is in use. @param {string} path */
    url(path: string): string;
    /**
     * Switches to the node that serves the WebSocket, and retries waiting requests immediately.
     * @param {string} [node]
     */
    follow(node?: string): void;
    /** Fails all requests, now and later. @param {RoostError} why */
    close(why: RoostError): void;
    /**
     * Makes one attempt, and resolves when the response headers arrive.
     * @param {string} path @param {Init} init @param {AbortSignal} [signal] @returns {Promise<Exchange>}
     */
    open(path: string, init: Init, signal?: AbortSignal): Promise<Exchange>;
    /**
     * Makes one attempt, and reads the whole response.
     * @param {string} path @param {Init} init @param {AbortSignal} [signal]
     */
    once(path: string, init: Init, signal?: AbortSignal): Promise<{
        headers: Headers;
        body: string;
    }>;
    /**
     * Retries `attempt` after retryable errors, with backoff and no deadline.
     * @template T
     * @param {() => Promise<T>} attempt
     * @param {AbortSignal} [signal]
     * @param {(error: RoostError) => void} [failed] called before each pause
     * @returns {Promise<T>}
     */
    persist<T>(attempt: () => Promise<T>, signal?: AbortSignal, failed?: (error: RoostError) => void): Promise<T>;
}
/**
 * A controller that aborts with the signal, and is in `running` until `end` is called.
 * @param {Set<AbortController>} running @param {AbortSignal} [signal] @param {AbortController} [controller]
 */
export declare function track(running: Set<AbortController>, signal?: AbortSignal, controller?: AbortController): {
    controller: AbortController;
    end: () => void;
};
