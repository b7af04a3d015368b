import { Files } from './files.js';
export type DownloadOptions = import('./types.js').DownloadOptions;
export type FileRef = import('./types.js').FileRef;
export declare class MobileFiles extends Files {
    /** @override @param {FileRef} file @param {DownloadOptions} [options] */
    bytes(file: FileRef, options?: DownloadOptions): Promise<Uint8Array<ArrayBuffer>>;
    /** Not available: the platform has no `ReadableStream`. @override @returns {Promise<never>} */
    stream(): Promise<never>;
    /**
     * Downloads a file range by range, and calls `onChunk` for each. For an empty file, `onChunk` may never be called.
     * @protected
     * @template {ArrayBuffer | Blob} T
     * @param {FileRef} file
     * @param {DownloadOptions | undefined} options
     * @param {(response: Response) => Promise<T>} read
     * @param {(chunk: T, offset: number, total: number) => unknown} onChunk must start over whenever `offset` is 0
     * @returns {Promise<string>} the type that nodes serve it as
     */
    protected ranges<T extends ArrayBuffer | Blob>(file: FileRef, { thumbnail, signal }: DownloadOptions | undefined, read: (response: Response) => Promise<T>, onChunk: (chunk: T, offset: number, total: number) => unknown): Promise<string>;
}
