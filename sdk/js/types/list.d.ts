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
/** An observable list of messages in order, followed by pending sends. @extends {Live<Message[]>} */
export declare class MessageList extends Live<Message[]> {
    #private;
    target: Target;
    device: import("./device.js").Device;
    display: import("./display.js").Display;
    /** @param {Target} target @param {import('./device.js').Device} device @param {import('./display.js').Display} display */
    constructor(target: Target, device: import('./device.js').Device, display: import('./display.js').Display);
    /** This list's entry in `roost.conversations`. A direct conversation has none before its first message. */
    get conversation(): import("./types.js").Conversation | undefined;
    /** Internal: the messages that are hidden although the cluster has not confirmed their recall. */
    get recalling(): import("./types.js").Message[];
    /** Whether there are newer messages than those shown: only with `around`. */
    get moreNewer(): boolean;
    /**
     * Shows newer messages too.
     * @param {number} [_limit] how many, at most 200
     * @returns {Promise<void>}
     */
    newer(_limit?: number): Promise<void>;
    /**
     * Internal: sets the messages to display.
     * @param {Message[]} stored in order; replaced with each change @param {Extent} [extent]
     */
    show(stored: Message[], extent?: Extent): void;
    /** Internal: recomputes the list after streamed text has grown or a message has expired. */
    refresh(): void;
    /** Internal: called when the client closes. */
    close(): void;
}
/** Binary search: the index of `seq`, or its insertion point. @param {Message[]} messages @param {number} seq */
export declare function find(messages: Message[], seq: number): number;
/**
 * Copies a sorted list, inserting or replacing the `added` messages.
 * @param {Message[]} messages @param {Message[]} added @param {{ seq: number }[]} [removed]
 */
export declare function merged(messages: Message[], added: Message[], removed?: {
    seq: number;
}[]): import("./types.js").Message[];
