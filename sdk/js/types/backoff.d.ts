/** @param {number} tries so far @param {number} [least] what the node asked for */
export declare const pause: (tries: number, least?: number) => number;
/** @param {number} ms */
export declare const sleep: (ms: number) => Promise<any>;
/** The promise's result, or `undefined` if it fails or takes longer. @template T @param {number} ms @param {Promise<T>} promise @returns {Promise<T | undefined>} */
export declare const within: <T>(ms: number, promise: Promise<T>) => Promise<T | undefined>;
/** Whether to keep trying. In the background that ends without progress, until a new call or another network. */
export declare class Effort {
    #private;
    isInBackground: boolean;
    /** @param {() => number} now */
    constructor(now: () => number);
    get isSpent(): boolean;
    renew(): void;
}
/** The longest wait between two attempts at a limit, since a backend may raise it. */
export declare const LONGEST_WAIT = 60000;
