export type Attachment = import('./types.js').Attachment;
export type DownloadOptions = import('./types.js').DownloadOptions;
export type FileRef = import('./types.js').FileRef;
/**
 * @typedef {import('./types.js').Attachment} Attachment
 * @typedef {import('./types.js').DownloadOptions} DownloadOptions
 * @typedef {import('./types.js').FileRef} FileRef
 */
/** A user's files. Transfers retry and fail over between nodes until they are aborted or the client is closed. */
export declare class Files {
    #private;
    /** Internal to the SDK. */
    http: import("./http.js").Http;
    /** Internal to the SDK. */
    previews: import("./previews.js").Previews;
    /** @param {import('./device.js').Device} device @param {import('./live.js').Live<import('./types.js').Status>} status */
    constructor(device: import('./device.js').Device, status: import('./live.js').Live<import('./types.js').Status>);
    /**
     * Uploads a file, for `send` or as a picture. It is deleted unless it is used within a day.
     * @param {import('./types.js').FileData} data
     * @param {import('./types.js').UploadOptions} [options]
     * @returns {Promise<Attachment>} resolves when a majority of the nodes has stored it
     */
    upload(data: import('./types.js').FileData, options?: import('./types.js').UploadOptions): Promise<Attachment>;
    /** Deletes an uploaded file that was never sent. @param {FileRef} file */
    delete({ id }: FileRef): Promise<void>;
    /** Deletes one of the user's uploads wherever it was sent, which frees its quota. @param {FileRef} file */
    remove({ id }: FileRef): Promise<void>;
    /** The storage used by the user's files, and the quota. @returns {Promise<import('./types.js').FileUsage>} */
    usage(): Promise<import('./types.js').FileUsage>;
    /**
     * A page of the files in the user's quota.
     * @param {{ after?: string | null, limit?: number }} [options] `after` is the previous page's `next`
     * @returns {Promise<{ files: import('./types.js').StoredFile[], more: boolean, next: string | null }>}
     */
    list({ after, limit }?: {
        after?: string | null;
        limit?: number;
    }): Promise<{
        files: import('./types.js').StoredFile[];
        more: boolean;
        next: string | null;
    }>;
    /** A file's content, as it arrives. @param {FileRef} file @param {DownloadOptions} [options] */
    stream(file: FileRef, { thumbnail, signal }?: DownloadOptions): Promise<ReadableStream<Uint8Array<ArrayBuffer>>>;
    /**
     * Downloads a file as a `Blob`. It has the media type that nodes serve, so that its object URL cannot run a script.
     * @param {FileRef} file @param {DownloadOptions} [options]
     */
    blob(file: FileRef, { thumbnail, signal }?: DownloadOptions): Promise<Blob>;
    /** A file's content. @param {FileRef} file @param {DownloadOptions} [options] */
    bytes(file: FileRef, options?: DownloadOptions): Promise<Uint8Array<ArrayBuffer>>;
    /**
     * A message's file from the device's cache, which also works offline; or else downloaded, and kept there.
     * @param {FileRef & { name?: string }} file @param {DownloadOptions} [options]
     * @returns {Promise<{ bytes: Uint8Array<ArrayBuffer>, path?: string }>} in a mini program with the cached copy's `path`
     */
    cached(file: FileRef & {
        name?: string;
    }, options?: DownloadOptions): Promise<{
        bytes: Uint8Array<ArrayBuffer>;
        path?: string;
    }>;
    /** A URL that needs no token, and is valid for three minutes at least. @param {FileRef} file @param {DownloadOptions} [options] */
    url(file: FileRef, { thumbnail, signal }?: DownloadOptions): Promise<string>;
    /**
     * Calls `listener` with a file's URL, and with a new one before that expires or after its node has failed,
     * until the function that it returns is called. `null` means that the user cannot read the file, or
     * with `waiting` that it has yet to cross a site's link.
     * @param {FileRef} file
     * @param {import('./urls.js').Watcher['listener']} listener
     * @param {{ thumbnail?: boolean }} [options]
     * @returns {() => void}
     */
    watchUrl(file: FileRef, listener: import('./urls.js').Watcher['listener'], { thumbnail }?: {
        thumbnail?: boolean;
    }): () => void;
}
