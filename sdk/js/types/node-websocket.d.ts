export declare class NodeWebSocket {
    #private;
    readyState: number;
    /** @type {(() => void) | null} */
    onopen: (() => void) | null;
    /** @type {((event?: { retry_after_ms: number }) => void) | null} */
    onclose: ((event?: {
        retry_after_ms: number;
    }) => void) | null;
    /** @type {((event: { data: string }) => void) | null} */
    onmessage: ((event: {
        data: string;
    }) => void) | null;
    /** @param {string} url @param {string} protocol */
    constructor(url: string, protocol: string);
    get bufferedAmount(): number;
    /** @param {string} text */
    send(text: string): void;
    close(): void;
}
