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
     * calls the listener when the
     * application moves to the background or the foreground and when the network changes, until the returned function is called
     */
    watch: (listener: (isInBackground: boolean) => void) => () => void;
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
/**
 * @typedef {import('./types.js').FileData} FileData
 * @typedef {import('./types.js').Store} Store
 */
/**
 * The part of a `Blob` that an upload reads.
 * @typedef {object} Content
 * @property {number} size
 * @property {string} type
 * @property {string} [name]
 * @property {(start: number, end: number) => { arrayBuffer(): Promise<ArrayBuffer> }} slice
 */
/**
 * Callbacks from a store to its client.
 * @typedef {object} StoreEvents
 * @property {(why: import('./errors.js').RoostError) => void} gone the store can no longer be used, which closes the client
 * @property {(damage: import('./types.js').Damage) => void} damaged
 */
/**
 * @typedef {object} Platform
 * @property {import('./roost.js').Options['kind']} [kind] the default of the option
 * @property {typeof WebSocket} [WebSocket] the default of the option
 * @property {import('./roost.js').Options['fetch']} [fetch] the default of the option
 * @property {typeof import('./files.js').Files} [Files] the class of `roost.files`
 * @property {(name: string, events: StoreEvents) => Promise<Store | undefined>} open a user's store; none for memory
 * @property {(listener: (isInBackground: boolean) => void) => () => void} watch calls the listener when the
 *   application moves to the background or the foreground and when the network changes, until the returned function is called
 * @property {import('./key-value-pages.js').KeyValueStorage} [logouts] keeps unconfirmed logouts; `localStorage` by default
 * @property {(copy: any, type: string) => string | Promise<string>} [localUrl] the URL of a store's `file`; an object URL by default
 * @property {() => number} now milliseconds of a clock that never goes back
 * @property {(bytes: Uint8Array<ArrayBuffer>) => unknown} getRandomValues fills the array
 * @property {(text: string) => Uint8Array} encode as UTF-8
 * @property {(bytes: Uint8Array) => string} decode
 * @property {(base64: string) => string} atob
 * @property {(binary: string) => string} btoa
 * @property {(node: string) => string} base a node's address as an HTTP URL without a final slash
 * @property {() => AbortController} abortController
 * @property {(data: FileData) => Content | Promise<Content>} content opens what `upload` is given
 * @property {(content: any, type: string, wantsThumbnail: boolean) => Promise<import('./media.js').Findings>} examine
 *   measures a picture or recording that `content` has opened
 */
/** This page's sign-outs in progress, by store name. @type {Map<string, Promise<unknown>>} */
export declare const signOuts: Map<string, Promise<unknown>>;
/**
 * The default platform. It accesses globals lazily, so that this module also loads where they are missing.
 * @type {Platform}
 */
export declare const web: Platform;
