export type Platform = import('./platform.js').Platform;
export type MobileOptions = import('./roost.js').Options & {
    nodes: string[];
    storageLimit?: number;
};
/** Encodes text as UTF-8. @param {string} text */
export declare function encode(text: string): Uint8Array<ArrayBuffer>;
/** Decodes UTF-8. An incomplete character becomes U+FFFD. @param {Uint8Array} bytes */
export declare function decode(bytes: Uint8Array): string;
/** @param {string} base64 */
export declare function fromBase64(base64: string): Uint8Array<ArrayBuffer>;
/** @param {Uint8Array} bytes */
export declare function toBase64(bytes: Uint8Array): string;
/** @param {string} base64 */
export declare const atob: (base64: string) => string;
/** @param {string} binary */
export declare const btoa: (binary: string) => string;
/** Converts a node's address to an HTTP base URL. @param {string} node `host:port` or a URL */
export declare function base(node: string): string;
/**
 * Wraps an `ArrayBuffer` or typed array as upload content. Returns `undefined` for anything else.
 * @param {unknown} data @returns {import('./platform.js').Content | undefined}
 */
export declare function inMemory(data: unknown): import('./platform.js').Content | undefined;
/** Extracts the path, name and media type from a file picker's result. @param {import('./types.js').LocalFile} file */
export declare function pickedFileInfo(file: import('./types.js').LocalFile): {
    path: string;
    name: string;
    type: string;
};
/**
 * The parts of a platform that need no native function but the storage.
 * @param {MobileOptions} options
 * @param {import('./key-value-pages.js').KeyValueStorage} storage
 * @param {Pick<Platform, 'getRandomValues'> & { ready?: Promise<unknown> }} random
 * @param {(name: string) => import('./types.js').Folder} folderOf where a store keeps its outbox's files, and under another name its media
 */
export declare function mobile({ nodes, storageLimit: limit }: MobileOptions, storage: import('./key-value-pages.js').KeyValueStorage, random: Pick<Platform, 'getRandomValues'> & {
    ready?: Promise<unknown>;
}, folderOf: (name: string) => import('./types.js').Folder): {
    open: (name: string, events: import("./platform.js").StoreEvents) => Promise<import("./platform.js").Store | undefined>;
    borrow: (name: string, taken: () => void) => Promise<{
        store?: import("./platform.js").Store;
        holder?: import("./platform.js").StoreEvents;
    }>;
    logouts: import("./key-value-pages.js").KeyValueStorage;
    getRandomValues: (bytes: Uint8Array<ArrayBuffer>) => unknown;
    encode: typeof encode;
    decode: typeof decode;
    atob: typeof atob;
    btoa: typeof btoa;
    base: typeof base;
};
