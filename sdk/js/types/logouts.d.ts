export type KeyValueStorage = import('./key-value-pages.js').KeyValueStorage;
export type Logout = {
    key: string;
    nodes: string[];
    device: string;
};
/** @type {KeyValueStorage} */
export declare const webStorage: KeyValueStorage;
export declare class Logouts {
    #private;
    platform: import("./platform.js").Platform;
    nodes: string[];
    fetch: ((url: string, init: RequestInit) => Promise<Response>) | undefined;
    /** @param {import('./platform.js').Platform} platform @param {string[]} nodes @param {import('./roost.js').Options['fetch']} [fetch] */
    constructor(platform: import('./platform.js').Platform, nodes: string[], fetch?: import('./roost.js').Options['fetch']);
    /**
     * Marks a device as signed in, so that `flush` skips a pending logout for the same device ID.
     * @param {string} device with its store's name
     */
    open(device: string): void;
    /** @param {string} device with its store's name */
    static isOpen(device: string): boolean;
    close(): void;
    /**
     * Records a logout, erases the user's data, and sends the logout to a node.
     * @param {string | undefined} key @param {() => Promise<void>} erase @param {number} wait_ms @param {string} [device]
     */
    add(key: string | undefined, erase: () => Promise<void>, wait_ms: number, device?: string): Promise<void>;
    /**
     * Cancels a pending logout of this device, which has signed in again, and calls `clearPush` instead.
     * @param {() => Promise<unknown>} clearPush
     */
    reclaim(clearPush: () => Promise<unknown>): Promise<void>;
    /** Sends all pending logouts, and retries with backoff. Never rejects. */
    flush(tries?: number): Promise<void>;
}
