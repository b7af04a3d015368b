export type Message = import('../types.js').Message;
/** @typedef {import('../types.js').Message} Message */
/** Finds a message by `seq`, with a binary search. @param {Message[]} messages @param {number} seq */
export declare function findBySeq(messages: Message[], seq: number): import("../types.js").Message | undefined;
/**
 * The newest message that may be marked as read: the one before the first that somebody else still streams.
 * @param {Message[]} messages @param {string} user @param {number} read how far the user has read
 */
export declare function newestReadable(messages: Message[], user: string, read: number): import("../types.js").Message | undefined;
/** Fetches and caches the quoted messages and thread roots that are outside the loaded range. */
export declare class QuoteCache {
    #private;
    read: (conversation: string, seq: number) => Promise<Message | undefined>;
    changed: () => void;
    /** @param {(conversation: string, seq: number) => Promise<Message | undefined>} read @param {() => void} changed */
    constructor(read: (conversation: string, seq: number) => Promise<Message | undefined>, changed: () => void);
    /** @param {string} conversation @param {number} seq */
    get(conversation: string, seq: number): import("../types.js").Message | null | undefined;
    /** Refetches a message if it is cached here. @param {{ conversation: string, seq: number }} place */
    renew({ conversation, seq }: {
        conversation: string;
        seq: number;
    }): Promise<void>;
    clear(): void;
}
