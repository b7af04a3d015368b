export type KeyValueStorage = import('./key-value-pages.js').KeyValueStorage;
export type Logout = {
    key: string;
    nodes: string[];
    device: string;
};
/** @type {KeyValueStorage} */
export declare const webStorage: KeyValueStorage;
/**
 * Finishes the logouts that were interrupted or made offline, while nobody is signed in.
 * @param {Pick<import('./roost.js').Options, 'nodes' | 'fetch' | 'platform'>} [options]
 * @returns {Promise<boolean>} whether none is left
 */
export declare function finishLogouts({ nodes, fetch, platform }?: Pick<import('./roost.js').Options, 'nodes' | 'fetch' | 'platform'>): Promise<boolean>;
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
     * Records at once that a store is to be erased, and removes that record when `work` has done so.
     * @param {string} name @param {boolean} isCustom only its own client can open it
     * @param {() => Promise<boolean>} work resolves with `false` if the store is out of reach
     */
    intend(name: string, isCustom: boolean, work: () => Promise<boolean>): Promise<void>;
    /** @param {string} name */
    isErasing(name: string): Promise<boolean>;
    /**
     * Erases a store and ends its device, if a logout was interrupted.
     * @param {string} name @param {import('./types.js').Store} [custom]
     */
    erase(name: string, custom?: import('./types.js').Store): Promise<void>;
    /** The same for the stores of all users. Never rejects. @returns {Promise<boolean>} whether none has failed */
    eraseAll(): Promise<boolean>;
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
    /** Sends all pending logouts, and retries with backoff. Never rejects. @returns {Promise<boolean>} whether none is left */
    flush(tries?: number): Promise<boolean>;
}
