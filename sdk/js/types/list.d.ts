import { Live } from './live.js';
export type Message = import('./types.js').Message;
export type Target = {
    conversation?: string;
    to?: string;
};
export type Extent = {
    /**
     * only the replies in this thread
     */
    thread?: number;
    /**
     * all up to here; all by default
     */
    to?: number;
};
/**
 * @typedef {import('./types.js').Message} Message
 * @typedef {{ conversation?: string, to?: string }} Target
 * @typedef {object} Extent which of a conversation's messages a list has, from its first one on
 * @property {number} [thread] only the replies in this thread
 * @property {number} [to] all up to here; all by default
 */
/**
 * Messages in their order, with those on their way at the end.
 * @extends {Live<Message[]>}
 */
export declare class MessageList extends Live<Message[]> {
    #private;
    target: Target;
    device: import("./device.js").Device;
    display: import("./display.js").Display;
    /** @param {Target} target @param {import('./device.js').Device} device @param {import('./display.js').Display} display */
    constructor(target: Target, device: import('./device.js').Device, display: import('./display.js').Display);
    /** The conversation as `conversations` has it; none before the first message to somebody. */
    get conversation(): import("./types.js").Conversation | undefined;
    /** Whether there are newer messages than those shown: only with `around`. */
    get moreNewer(): boolean;
    /**
     * Shows newer messages too.
     * @param {number} [_limit] how many, at most 200
     * @returns {Promise<void>}
     */
    newer(_limit?: number): Promise<void>;
    /** For the SDK. @param {Message[]} stored in order; replaced with each change @param {Extent} [extent] */
    show(stored: Message[], extent?: Extent): void;
    /** For the SDK: a message's text has grown, or one has expired. */
    refresh(): void;
    /** For the SDK: the client is closed. */
    close(): void;
}
/** Where a sequence is or would be. @param {Message[]} messages @param {number} seq */
export declare function find(messages: Message[], seq: number): number;
/**
 * A copy of a list in which the `fresh` messages are, and those `taken` are not.
 * @param {Message[]} messages @param {Message[]} fresh @param {{ seq: number }[]} [taken]
 */
export declare function merged(messages: Message[], fresh: Message[], taken?: {
    seq: number;
}[]): import("./types.js").Message[];
