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
    /** Protects a device that has signed in again under its old name. @param {string} device with its store's name */
    open(device: string): void;
    close(): void;
    /** Records a logout, erases its user's data, and reports it. @param {string | undefined} key @param {() => Promise<void>} erase @param {number} wait_ms @param {string} [device] */
    add(key: string | undefined, erase: () => Promise<void>, wait_ms: number, device?: string): Promise<void>;
    /** Replaces an earlier logout of this very device by `clearPush`. @param {() => Promise<unknown>} clearPush */
    reclaim(clearPush: () => Promise<unknown>): Promise<void>;
    /** Reports all recorded logouts, and retries with backoff. It never rejects. */
    flush(tries?: number): Promise<void>;
}
