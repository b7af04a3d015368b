import { MessageList } from './list.js';
export type Changes = import('./types.js').Changes;
export type Message = import('./types.js').Message;
export type Target = {
    conversation?: string;
    to?: string;
};
/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Message} Message
 * @typedef {{ conversation?: string, to?: string }} Target
 */
/** The newest messages of a conversation, from the store. */
export declare class History extends MessageList {
    #private;
    /** @param {Target} target @param {import('./device.js').Device} device @param {import('./display.js').Display} display */
    constructor(target: Target, device: import('./device.js').Device, display: import('./display.js').Display);
    /** Whether there are older messages than those shown. */
    get more(): boolean;
    /**
     * Shows older messages too.
     * @param {number} [limit] how many, at most 200
     * @returns {Promise<void>}
     */
    older(limit?: number): Promise<void>;
    /** Frees memory: drops all but the newest messages, which `older` loads again. @param {number} [length] */
    trim(length?: number): void;
    /** For the SDK. @param {Changes} changes */
    changed(changes: Changes): void;
}
