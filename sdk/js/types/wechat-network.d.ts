export declare class Socket {
    #private;
    readyState: number;
    /** @type {(() => void) | null} */
    onopen: (() => void) | null;
    /** @type {((event: { reason?: string }) => void) | null} */
    onclose: ((event: {
        reason?: string;
    }) => void) | null;
    /** @type {((event: { data: string | ArrayBuffer }) => void) | null} */
    onmessage: ((event: {
        data: string | ArrayBuffer;
    }) => void) | null;
    /** @param {string} url @param {string} protocol */
    constructor(url: string, protocol: string);
    /** @param {string} data */
    send(data: string): void;
    close(): void;
}
/**
 * Resolves when all of the response has arrived.
 * @param {string} url
 * @param {{ method?: string, headers?: Record<string, string>, body?: string | ArrayBuffer, signal?: AbortSignal }} init
 */
export declare const request: (url: string, { method, headers, body, signal }: {
    method?: string;
    headers?: Record<string, string>;
    body?: string | ArrayBuffer;
    signal?: AbortSignal;
}) => Promise<any>;
/** Cancels an upload or download. Mini programs have no built-in `AbortController`. */
export declare class AbortController {
    #private;
    /** @type {AbortSignal} */
    signal: AbortSignal;
    /** @param {unknown} [reason] what the transfer rejects with; by default an error with the name `AbortError` */
    abort(reason?: unknown): void;
}
