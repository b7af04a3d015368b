export type FileRequest = ReturnType<typeof import('./attachments.js').downloadFields>;
export type Signed = {
    path: string;
    waiting?: 'coming' | 'on_request' | null;
};
export type Waiting = {
    request?: () => void;
};
export type Pending = {
    file: FileRequest;
    resolve: (signed: Signed) => void;
    reject: (error: unknown) => void;
    key: string;
};
export type Watcher = {
    file: FileRequest;
    listener: (url: string | null, waiting?: Waiting) => void;
    shown?: string | null;
};
export declare class Urls {
    #private;
    previews: import("./previews.js").Previews;
    /** @param {import('./http.js').Http} http @param {import('./previews.js').Previews} previews */
    constructor(http: import('./http.js').Http, previews: import('./previews.js').Previews);
    /** @param {FileRequest} file @returns {Promise<string>} */
    get(file: FileRequest): Promise<string>;
    /** @param {FileRequest} file @param {Watcher['listener']} listener */
    watch(file: FileRequest, listener: Watcher['listener']): () => void;
    /** Gives watchers another URL where theirs is about to expire, or names a node that is no longer in use. */
    refresh(): void;
    close(): void;
}
