export type SearchRange = [number, number];
export type SearchOptions = {
    /**
     * only in this one
     */
    conversation?: string;
    /**
     * also in the listed conversations that the user can read without being a member
     */
    listed?: boolean;
    /**
     * only this user's messages
     */
    sender?: string;
    /**
     * only messages sent at or after this time
     */
    from_ms?: number;
    /**
     * only messages sent at or before this time
     */
    to_ms?: number;
    /**
     * the previous page's `next`
     */
    after?: string;
    /**
     * 1 to 100 hits; 20 by default
     */
    limit?: number;
};
export type SearchHit = {
    conversation: string;
    message: import('./types.js').Message;
    /**
     * what matched in `message.body`
     */
    ranges: SearchRange[];
    /**
     * what matched in the name of `message.files[index]`
     */
    files: {
        index: number;
        ranges: SearchRange[];
    }[];
};
export type SearchPage = {
    /**
     * newest first. A page may be short or empty, and still have `more`
     */
    hits: SearchHit[];
    more: boolean;
    /**
     * the `after` of the next page
     */
    next?: string;
    /**
     * `false` if matches may be missing, because the node's index is being built or is behind
     */
    complete: boolean;
};
/** @param {SearchPage} response as a node gives it, with ranges of bytes @returns {SearchPage} */
export declare const searchPage: ({ hits, more, next, complete }: SearchPage) => SearchPage;
