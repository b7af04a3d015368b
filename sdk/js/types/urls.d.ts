export type Wanted = ReturnType<typeof import('./attachments.js').readable>;
export type Pending = {
    file: Wanted;
    resolve: (path: string) => void;
    reject: (error: unknown) => void;
    key: string;
};
export type Watcher = {
    file: Wanted;
    listener: (url: string | null) => void;
    url?: string | null;
};
export declare class Urls {
    #private;
    previews: import("./previews.js").Previews;
    /** @param {import('./http.js').Http} http @param {import('./previews.js').Previews} previews */
    constructor(http: import('./http.js').Http, previews: import('./previews.js').Previews);
    /** @param {Wanted} file @returns {Promise<string>} */
    get(file: Wanted): Promise<string>;
    /** @param {Wanted} file @param {Watcher['listener']} listener */
    watch(file: Wanted, listener: Watcher['listener']): () => void;
    /** Gives watchers another URL where theirs is about to expire, or names a node that is no longer in use. */
    refresh(): void;
    close(): void;
}
