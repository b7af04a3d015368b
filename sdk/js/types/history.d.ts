import { Live } from './live.js';
export type Changes = import('./types.js').Changes;
export type Message = import('./types.js').Message;
export type Target = {
    conversation?: string;
    to?: string;
};
/**
 * Messages in their order, with those on their way at the end.
 * @extends {Live<Message[]>}
 */
export declare class History extends Live<Message[]> {
    #private;
    target: Target;
    device: import("./device.js").Device;
    /** @param {Target} target @param {import('./device.js').Device} device */
    constructor(target: Target, device: import('./device.js').Device);
    /** The conversation as `conversations` has it; none before the first message to somebody. */
    get conversation(): import("./types.js").Conversation | undefined;
    /** Whether there are older messages than those shown. */
    get more(): boolean;
    /**
     * Shows older messages too.
     * @param {number} [limit] how many, at most 200
     * @returns {Promise<void>}
     */
    older(limit?: number): Promise<void>;
    /** For the SDK. @param {Changes} changes */
    changed(changes: Changes): void;
    /** For the SDK: the client is closed. */
    close(): void;
}
