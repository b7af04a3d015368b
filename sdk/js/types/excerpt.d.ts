import { MessageList } from './list.js';
export type Device = import('./device.js').Device;
export type Item = import('./types.js').Item;
export type Message = import('./types.js').Message;
export type Range = {
    before?: number;
    after?: number;
    thread?: number;
    limit: number;
};
export type Part = {
    /**
     * begins with the messages on both sides of this `seq`
     */
    around?: number | undefined;
    /**
     * only the replies in the thread that starts at this `seq`
     */
    thread?: number | undefined;
};
/** A live list of a thread, or of the messages around one. Items from the user's delivery queue keep it current. */
export declare class Excerpt extends MessageList {
    #private;
    /**
     * @param {import('./list.js').Target} target @param {Device} device @param {import('./display.js').Display} display
     * @param {Part} part @param {() => void} release called when it is closed
     */
    constructor(target: import('./list.js').Target, device: Device, display: import('./display.js').Display, part: Part, release: () => void);
    /** Whether there are older messages than those shown. */
    get more(): boolean;
    /** @override */
    get moreNewer(): boolean;
    /**
     * Shows older messages too.
     * @param {number} [limit] how many, at most 200
     * @returns {Promise<void>}
     */
    older(limit?: number): Promise<void>;
    /** @override @param {number} [limit] @returns {Promise<void>} */
    newer(limit?: number): Promise<void>;
    /** Internal: applies a committed transaction. @param {import('./types.js').Changes} changes */
    changed({ reset, reloaded, items }: import('./types.js').Changes): void;
    /**
     * Stops updates and frees the messages. The next `history` call with the same options creates a new excerpt.
     * @override
     */
    close(): void;
}
/**
 * Fetches a page of `history`, and merges in the stored messages that the server deleted on delivery.
 * @param {Device} device @param {string} conversation @param {Range} range
 * @returns {Promise<{ messages: Message[], more: boolean }>}
 */
export declare function readPage(device: Device, conversation: string, range: Range): Promise<{
    messages: Message[];
    more: boolean;
}>;
/**
 * One message as a node has it; `undefined` if the user cannot see it.
 * @param {Device} device @param {string} conversation @param {number} seq
 */
export declare function fetchMessage(device: Device, conversation: string, seq: number): Promise<import("./types.js").Message | undefined>;
/** @param {Device} device @param {string} conversation @param {number} seq */
export declare function storedMessage(device: Device, conversation: string, seq: number): Promise<import("./types.js").Message | undefined>;
