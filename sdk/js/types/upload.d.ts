/**
 * @param {import('./http.js').Http} http
 * @param {import('./types.js').FileData} data
 * @param {import('./types.js').UploadOptions} options
 * @returns {Promise<import('./types.js').Attachment>}
 */
export declare function upload(http: import('./http.js').Http, data: import('./types.js').FileData, options: import('./types.js').UploadOptions): Promise<import('./types.js').Attachment>;
