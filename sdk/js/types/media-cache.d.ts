export type FileRef = import('./types.js').FileRef;
export type Place = {
    conversation: string;
    seq: number;
};
export type Cached = {
    id: string;
    thumbnail: boolean;
    /**
     * in the folder
     */
    name: string;
    size: number;
    /**
     * the stored messages that have it
     */
    places: Place[];
    /**
     * its ID in the outbox, if it is the sender's own copy
     */
    local?: string;
};
/**
 * @typedef {import('./types.js').FileRef} FileRef
 * @typedef {{ conversation: string, seq: number }} Place
 * @typedef {object} Cached
 * @property {string} id
 * @property {boolean} thumbnail
 * @property {string} name in the folder
 * @property {number} size
 * @property {Place[]} places the stored messages that have it
 * @property {string} [local] its ID in the outbox, if it is the sender's own copy
 */
export declare const MEDIA_LIMIT: number;
export declare class MediaCache {
    #private;
    /** @param {import('./device.js').Device} device @param {import('./types.js').Folder | undefined} folder @param {number} limit */
    constructor(device: import('./device.js').Device, folder: import('./types.js').Folder | undefined, limit: number);
    /** Resolves when it writes no more. */
    stop(): Promise<unknown>;
    /** The cached copy of a stored message's file. @param {FileRef} file @param {boolean} [thumbnail] */
    get(file: FileRef, thumbnail?: boolean): Promise<import("./types.js").FileData | undefined>;
    /**
     * Keeps a file of a stored message, or the sender's own copy.
     * @param {FileRef & { name?: string }} file @param {boolean} thumbnail @param {import('./types.js').FileData} data
     * @param {string} [local] the copy's ID in the outbox
     */
    put(file: FileRef & {
        name?: string;
    }, thumbnail: boolean, data: import('./types.js').FileData, local?: string): Promise<void | undefined>;
    /** Follows the stored messages. @param {import('./types.js').Changes} changes */
    note({ reset, messages, recalled, gone, settled }: import('./types.js').Changes): void;
    /** Makes room in a full store. */
    clear(): Promise<void | undefined>;
}
