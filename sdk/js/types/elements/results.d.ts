export type Hit = import('../search.js').SearchHit;
export type Message = import('../types.js').Message;
export type Query = Omit<import('../search.js').SearchOptions, 'after' | 'limit'> & {
    text: string;
};
/** @param {{ conversation: string, seq: number }} message */
export declare const keyOf: ({ conversation, seq }: {
    conversation: string;
    seq: number;
}) => string;
export declare class Results {
    #private;
    query: Query;
    /** Newest first. @type {Hit[]} */
    hits: Hit[];
    /** Whether a page has arrived. */
    hasLoaded: boolean;
    isComplete: boolean;
    /** Why the last request failed. @type {import('../errors.js').RoostError | undefined} */
    error: import('../errors.js').RoostError | undefined;
    /** It searches as soon as there is a connection. @param {import('../roost.js').Roost} client @param {Query} query @param {() => void} changed */
    constructor(client: import('../roost.js').Roost, query: Query, changed: () => void);
    /** Whether there may be older hits. */
    get more(): boolean;
    get isLoading(): boolean;
    /** Adds older hits. */
    older(): Promise<void>;
    /** Repeats the search for as many hits as are listed. The old hits stay until it finishes. */
    refresh(): void;
    close(): void;
}
