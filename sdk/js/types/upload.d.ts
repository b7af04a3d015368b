/** An abort reason that keeps the partial upload, so that a call with the same `client_id` can resume it. */
export declare const PAUSED = "paused";
export type Options = import('./types.js').UploadOptions & {
    thumbnail_type?: string;
};
/** @typedef {import('./types.js').UploadOptions & { thumbnail_type?: string }} Options */
/** A file's metadata and thumbnail. @param {import('./platform.js').Platform} platform @param {import('./platform.js').Content} blob @param {Options} options */
export declare function describe(platform: import('./platform.js').Platform, blob: import('./platform.js').Content, options: Options, isMeasured?: boolean): Promise<{
    about: any;
    thumbnail: import("./platform.js").Content | undefined;
    thumbnail_type: string | undefined;
}>;
/**
 * @param {import('./http.js').Http} http
 * @param {import('./types.js').FileData} data
 * @param {Options} options
 * @param {boolean} [isMeasured] the options have all that is known of the file
 * @returns {Promise<import('./types.js').Attachment>}
 */
export declare function upload(http: import('./http.js').Http, data: import('./types.js').FileData, options: Options, isMeasured?: boolean): Promise<import('./types.js').Attachment>;
