export type Findings = {
    width?: number;
    height?: number;
    duration_ms?: number;
    thumbnail?: import('./types.js').FileData;
};
/**
 * Returns a file's media metadata, or `{}` if the browser cannot decode the file.
 * @param {Blob} blob
 * @param {string} type its media type
 * @param {boolean} wantsThumbnail
 * @returns {Promise<Findings>}
 */
export declare function examine(blob: Blob, type: string, wantsThumbnail: boolean): Promise<Findings>;
