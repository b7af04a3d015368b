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
