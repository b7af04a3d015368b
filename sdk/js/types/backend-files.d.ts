export type Transport = import('./backend-http.js').Transport;
export type FileRef = import('./types.js').FileRef;
export type ReadOptions = import('./backend-types.js').ReadOptions;
export type OnProgress = import('./backend-types.js').OnProgress;
/**
 * @param {Transport} transport
 * @param {string | import('./types.js').FileData} source
 * @param {import('./backend-types.js').UploadOptions} options
 * @returns {Promise<import('./types.js').Attachment>}
 */
export declare function upload(transport: Transport, source: string | import('./types.js').FileData, options: import('./backend-types.js').UploadOptions): Promise<import('./types.js').Attachment>;
/**
 * Downloads a file in chunks. Resuming is safe because files are immutable.
 * @param {Transport} transport
 * @param {FileRef} file
 * @param {ReadOptions & { start?: number, onProgress?: OnProgress }} options
 * @returns {AsyncGenerator<Uint8Array, void, undefined>}
 */
export declare function downloadChunks(transport: Transport, { id, conversation, seq, profile }: FileRef, options: ReadOptions & {
    start?: number;
    onProgress?: OnProgress;
}): AsyncGenerator<Uint8Array, void, undefined>;
/**
 * Writes a file, which appears or is replaced only once it is complete. Resolves with its size.
 * @param {AsyncIterable<Uint8Array>} content
 * @param {string} destination
 */
export declare function save(content: AsyncIterable<Uint8Array>, destination: string): Promise<number>;
