export type FileData = import('./types.js').FileData;
export type Store = import('./types.js').Store;
export type Content = {
    size: number;
    type: string;
    name?: string;
    slice: (start: number, end: number) => {
        arrayBuffer(): Promise<ArrayBuffer>;
    };
};
export type StoreEvents = {
    /**
     * the store can no longer be used, which closes the client
     */
    gone: (why: import('./errors.js').RoostError) => void;
    damaged: (damage: import('./types.js').Damage) => void;
    /**
     * opening it will take long, so the client starts in memory
     */
    blocked?: () => void;
    /**
     * a notification handler needs the store
     */
    receive?: (timeout_ms: number) => Promise<import('./types.js').Message[]>;
};
export type Platform = {
    /**
     * the default of the option
     */
    kind?: import('./roost.js').Options['kind'];
    /**
     * the default of the option
     */
    WebSocket?: typeof WebSocket;
    /**
     * the default of the option
     */
    fetch?: import('./roost.js').Options['fetch'];
    /**
     * the class of `roost.files`
     */
    Files?: typeof import('./files.js').Files;
    /**
     * a user's store; none for memory
     */
    open: (name: string, events: StoreEvents) => Promise<Store | undefined>;
    /**
     * opens a
     * store if it exists and no client has it, until one does
     */
    borrow?: (name: string, taken: () => void) => Promise<{
        store?: Store;
        holder?: StoreEvents;
    }>;
    /**
     * the default of the option
     */
    mediaLimit?: number;
    /**
     * calls the listener when the
     * application moves to the background or the foreground, when a page is hidden or shown, and when the network changes,
     * until the returned function is called
     */
    watch: (listener: (isInBackground: boolean, isHidden?: boolean) => void) => () => void;
    /**
     * keeps unconfirmed logouts; `localStorage` by default
     */
    logouts?: import('./key-value-pages.js').KeyValueStorage;
    /**
     * the URL of a store's `file`; an object URL by default
     */
    localUrl?: (copy: any, type: string) => string | Promise<string>;
    /**
     * milliseconds of a clock that never goes back
     */
    now: () => number;
    /**
     * fills the array
     */
    getRandomValues: (bytes: Uint8Array<ArrayBuffer>) => unknown;
    /**
     * as UTF-8
     */
    encode: (text: string) => Uint8Array;
    decode: (bytes: Uint8Array) => string;
    atob: (base64: string) => string;
    btoa: (binary: string) => string;
    /**
     * a node's address as an HTTP URL without a final slash
     */
    base: (node: string) => string;
    abortController: () => AbortController;
    /**
     * opens what `upload` is given
     */
    content: (data: FileData) => Content | Promise<Content>;
    /**
     *   measures a picture or recording that `content` has opened
     */
    examine: (content: any, type: string, wantsThumbnail: boolean) => Promise<import('./media.js').Findings>;
};
/** This page's sign-outs in progress, by store name. @type {Map<string, Promise<unknown>>} */
export declare const signOuts: Map<string, Promise<unknown>>;
/**
 * The default platform. It accesses globals lazily, so that this module also loads where they are missing.
 * @type {Platform}
 */
export declare const web: Platform;
