import { Roost as Base } from './roost.js';
export * from './index.js';
export type KeyValueStorage = import('./key-value-pages.js').KeyValueStorage;
export type Content = import('./platform.js').Content;
export type NativeOptions = {
    /**
     * such as `AsyncStorage`
     */
    storage: KeyValueStorage;
    /**
     * keeps the files of unsent messages, in base64; `storage` by default
     */
    fileStorage?: KeyValueStorage;
    /**
     *   from `react-native`
     */
    AppState: {
        currentState?: string | null;
        addEventListener(type: 'change', listener: (state: string) => void): {
            remove(): void;
        };
    };
    /**
     * from `@react-native-community/netinfo`: reconnects as soon as the network changes
     */
    NetInfo?: {
        addEventListener(listener: (state: {
            isConnected: boolean | null;
        }) => void): () => void;
    };
    /**
     * by default that of `crypto`, or else `Math.random`
     */
    getRandomValues?: (bytes: Uint8Array<ArrayBuffer>) => unknown;
};
export type Options = import('./mobile.js').MobileOptions & NativeOptions;
export declare class Roost extends Base {
    /** @param {Options} options */
    constructor(options: Options);
}
/**
 * Finishes the logouts that were interrupted or made offline, while nobody is signed in.
 * @param {Omit<Options, 'token'>} options @returns {Promise<boolean>} whether none is left
 */
export declare const finishLogouts: (options: Omit<Options, 'token'>) => Promise<boolean>;
/**
 * For a notification handler: stores the newest items, and neither loads the list nor sends. An open client does it
 * instead, if there is one.
 * @param {Options & { user: string, timeout_ms?: number }} options
 * @returns {Promise<import('./types.js').Message[]>} the new messages from others
 */
export declare const receive: (options: Options & {
    user: string;
    timeout_ms?: number;
}) => Promise<import('./types.js').Message[]>;
