export type Attachment = import('./types.js').Attachment;
export type Device = import('./device.js').Device;
/** Whether a file exists only in the outbox so far. @param {{ id: string }} file */
export declare const isLocal: ({ id }: {
    id: string;
}) => boolean;
/**
 * Whether a file passed to `send` is already uploaded. An `id` is no proof, since some pickers' results have one too.
 * @param {any} file
 */
export declare const isUploaded: (file: any) => boolean;
/** A file's extension with its dot, which the players of phones need. @param {string} [name] */
export declare const extensionOf: (name?: string) => string;
/** @param {import('./platform.js').Platform} platform @param {import('./types.js').FileData} data */
export declare function bytesOf(platform: import('./platform.js').Platform, data: import('./types.js').FileData): Promise<Uint8Array<ArrayBuffer>>;
/** @param {{ files?: Attachment[] }} entry */
export declare const localFiles: ({ files }: {
    files?: Attachment[];
}) => import("./types.js").Attachment[];
/** Opens the stored copy of a local file. @param {Device} device @param {{ id: string }} wanted @param {boolean} [thumbnail] */
export declare function openCopy(device: Device, { id }: {
    id: string;
}, thumbnail?: boolean): Promise<{
    file: import("./types.js").Attachment;
    data: import("./types.js").FileData;
    type: string;
}>;
/** A stored local file with its upload options. @param {Device} device @param {{ id: string }} wanted */
export declare function reopen(device: Device, wanted: {
    id: string;
}): Promise<{
    id: string;
    content_type: string;
    size: number;
    width?: number;
    height?: number;
    duration_ms?: number;
    content: import("./types.js").FileData;
    thumbnail: false | import("./types.js").FileData;
    name: string;
    conversation?: string;
    seq?: number;
    client_id?: string;
    thumbnail_type?: string;
}>;
/**
 * Measures a message's files, and checks the limits.
 * @param {Device} device @param {any[]} inputs as `send` takes them
 * @returns {Promise<{ files: Attachment[], copies: import('./types.js').Copies }>}
 */
export declare function prepare(device: Device, inputs: any[]): Promise<{
    files: Attachment[];
    copies: import('./types.js').Copies;
}>;
