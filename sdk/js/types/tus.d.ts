export type Http = Pick<import('./http.js').Http, 'once' | 'persist' | 'platform'>;
export type Progress = import('./types.js').Progress;
/** Deletes an upload, or a file that was never sent. @param {Http} http @param {string} id */
export declare function terminate(http: Http, id: string): Promise<void>;
export declare class Tus {
    #private;
    /** The file's ID; empty until the upload is created. */
    id: string;
    /** @param {Http} http @param {import('./platform.js').Content} blob @param {Record<string, string | number | undefined>} metadata with a `client_id` */
    constructor(http: Http, blob: import('./platform.js').Content, metadata: Record<string, string | number | undefined>);
    /**
     * Creates or resumes the upload, and sends the remaining bytes.
     * @param {AbortSignal} [signal] @param {(progress: Progress) => void} [report]
     */
    run(signal?: AbortSignal, report?: (progress: Progress) => void): Promise<void>;
    /** Deletes the upload from the cluster. */
    remove(): Promise<void>;
}
