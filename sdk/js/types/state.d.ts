export type Changes = import('./types.js').Changes;
export type Conversation = import('./types.js').Conversation;
export type Position = import('./types.js').Position;
export type Outgoing = import('./types.js').Outgoing;
export type Target = {
    conversation?: string;
    to?: string;
};
/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Position} Position
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {{ conversation?: string, to?: string }} Target
 */
export declare class State {
    #private;
    user: string;
    device: string;
    /** @type {Position | undefined} */
    position: Position | undefined;
    /** @type {Map<string, Conversation>} */
    conversations: Map<string, Conversation>;
    /** By place, in the order in which they were written. @type {Map<number, Outgoing>} */
    outbox: Map<number, Outgoing>;
    /** How many restores of the cluster this device has seen. */
    get restores(): number;
    /** @param {Changes} changes */
    merge({ reset, position, conversations, gone, outbox, settled }: Changes): void;
    /** All that are not hidden, by newest activity after those that are pinned; what is on its way is the newest of its own. */
    list(): import("./types.js").Conversation[];
    /** The edits, recalls and reactions that wait for a conversation. @param {string} [id] */
    amendments(id?: string): import("./types.js").Outgoing[];
    /** The conversation that a message goes to; none before the first one to somebody. @param {Target} target */
    find({ conversation, to }: Target): import("./types.js").Conversation | undefined;
    /** What is on its way to the same place keeps its order. @param {Target} target */
    lane(target: Target): string | undefined;
}
