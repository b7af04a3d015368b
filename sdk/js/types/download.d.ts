/**
 * Resolves once a node has begun to send the file.
 * @param {import('./http.js').Http} http
 * @param {ReturnType<typeof import('./attachments.js').downloadFields>} file
 * @param {AbortSignal} [signal]
 * @returns {Promise<{ type: string, stream: ReadableStream<Uint8Array<ArrayBuffer>> }>} `type` is what the node serves it as
 */
export declare function download(http: import('./http.js').Http, { id, ...scope }: ReturnType<typeof import('./attachments.js').downloadFields>, signal?: AbortSignal): Promise<{
    type: string;
    stream: ReadableStream<Uint8Array<ArrayBuffer>>;
}>;
