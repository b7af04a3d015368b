export type KeyValueStorage = {
    getItem: (key: string) => Promise<string | null | undefined> | string | null | undefined;
    setItem: (key: string, value: string) => unknown;
    removeItem: (key: string) => unknown;
    getAllKeys: () => Promise<readonly string[]> | readonly string[];
};
export type Table = 'outbox' | 'conversations' | 'kept' | 'history';
export type Entry = {
    table: Table;
    key: string;
    value: any;
    bytes: number;
    isArchived?: boolean;
};
export type Span = [conversation: string, first: number, last: number, at_ms: number, bytes: number];
export type Page = {
    name: string;
    table: Table;
    entries: Entry[];
    bytes: number;
    isStale?: boolean;
    span?: Span;
};
export type Edits = Map<string, Entry | undefined>;
export type Head = {
    device: string;
    position?: import('./types.js').Position;
    /**
     * the last sequence number (`place`) assigned to an outbox entry
     */
    places: number;
    /**
     * incremented each time all history is dropped
     */
    epoch: number;
};
/** A page is at most this long, in bytes, unless it has only one record. */
export declare const PAGE_BYTES = 32768;
/** @param {Table} table @param {string} key @param {unknown} value @returns {Entry} */
export declare function entry(table: Table, key: string, value: unknown): Entry;
/** @param {Iterable<{ bytes: number }>} items */
export declare function bytesOf(items: Iterable<{
    bytes: number;
}>): number;
export declare class Pages {
    #private;
    /** All stored records, by key. @type {Map<string, Entry>} */
    entries: Map<string, Entry>;
    /** One placeholder for each archive page that is not loaded yet. Its key is the page's name. @type {Set<Entry>} */
    placeholders: Set<Entry>;
    /** @param {KeyValueStorage} storage @param {string} name begins each key */
    constructor(storage: KeyValueStorage, name: string);
    /** A table's records. @param {Table} table */
    of(table: Table): Entry[];
    /** The size of a table's records, in bytes. @param {Table} table */
    bytes(table: Table): number;
    /**
     * Loads all intact pages. If the storage fails, this rejects and changes nothing.
     * @returns {Promise<{ head?: Head, damage?: import('./types.js').Damage }>} no head without an intact root
     */
    load(): Promise<{
        head?: Head;
        damage?: import('./types.js').Damage;
    }>;
    /** Reads an archive page. A damaged one stays listed until it is deleted. @param {Entry} placeholder @returns {Promise<Entry[] | undefined>} */
    read(placeholder: Entry): Promise<Entry[] | undefined>;
    /**
     * Applies the edits atomically. A write that only empties pages needs no free space.
     * @param {Head} head @param {Edits} edits
     */
    write(head: Head, edits: Edits): Promise<void>;
    exists(): Promise<boolean>;
    /** @returns {Promise<[string, unknown][]>} */
    readDrafts(): Promise<[string, unknown][]>;
    /** @param {[string, unknown][]} drafts */
    writeDrafts(drafts: [string, unknown][]): Promise<void>;
    /** Reserves space with a filler value, which `release` deletes when the storage is full. @param {number} bytes */
    reserve(bytes: number): Promise<void>;
    release(): Promise<void>;
    /** Removes every key. @param {Head} empty is written first, so that a crash midway resurrects no page */
    clear(empty: Head): Promise<void>;
}
/** 32-bit FNV-1a over UTF-16 code units. @param {string} text */
export declare function checksum(text: string): string;
/** Serializes a value as JSON, prefixed with its checksum. @param {unknown} value */
export declare function encodeChecked(value: unknown): string;
/**
 * Verifies and parses the output of `encodeChecked`.
 * @param {unknown} stored @returns {any} `undefined` if it is missing or damaged
 */
export declare function decodeChecked(stored: unknown): any;
