/** @param {string} type */
export declare const safe: (type: string) => string;
export declare class Previews {
    #private;
    /** @param {import('./device.js').Device} device */
    constructor(device: import('./device.js').Device);
    /** @param {{ id: string }} file @param {boolean} [thumbnail] */
    read(file: {
        id: string;
    }, thumbnail?: boolean): Promise<{
        bytes: Uint8Array<ArrayBuffer>;
        type: string;
    }>;
    /** @param {{ id: string }} file @param {boolean} [thumbnail] */
    blob(file: {
        id: string;
    }, thumbnail?: boolean): Promise<Blob>;
    /** Valid while the file is in the outbox. @param {{ id: string }} file @param {boolean} [thumbnail] */
    url(file: {
        id: string;
    }, thumbnail?: boolean): Promise<string>;
    /** Frees the URLs of files that have left the outbox, or all. */
    release(all?: boolean): void;
}
