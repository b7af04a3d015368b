import { Lanes } from './lanes.js';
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
/** The key of a badge in `State.unread`. @param {string} label empty for all @param {boolean} withMuted */
export declare const badgeKey: (label: string, withMuted: boolean) => string;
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
    /** The same entries by lane. */
    lanes: Lanes;
    /** The listed conversations that this tab reads without being a member. @type {Map<string, Conversation>} */
    previews: Map<string, Conversation>;
    /** The stored drafts, by key. @type {Map<string, unknown>} */
    drafts: Map<string, unknown>;
    /** The keys of the threads' drafts, newest first, by the key of their conversation's. @type {Map<string, string[]>} */
    threadDrafts: Map<string, string[]>;
    /** Unread messages of the listed conversations, by `badgeKey`. @type {Map<string, number>} */
    unread: Map<string, number>;
    /** The size of the evictable messages. */
    bytes: number;
    /** The rows without a size, from versions up to 0.1.3. @type {Set<Conversation>} */
    unmeasured: Set<Conversation>;
    /** The rows that need a review, now or at some time, or have an unsent read mark. @type {Set<Conversation>} */
    timed: Set<Conversation>;
    /** How many restores of the cluster this device has seen. */
    get restores(): number;
    /** @param {Changes} changes */
    merge({ reset, position, conversations, gone, outbox, settled, ...rest }: Changes): void;
    /**
     * Whether a conversation's rank was derived from one of these messages in another conversation. The server's list may
     * have included the message while still having the order from before it.
     * @param {import('./types.js').Item[]} items
     */
    isRankedBy(items: import('./types.js').Item[]): boolean;
    /** A conversation with the effect of its waiting and refused writes: what is on its way is the newest of its own. @param {string} id @returns {Conversation | undefined} */
    withPending(id: string): Conversation | undefined;
    /** The writes other than messages that wait for one message. @param {string} conversation @param {number} seq */
    amendments(conversation: string, seq: number): import("./types.js").Outgoing[];
    /** The IDs of the outbox's files. */
    fileIds(): Set<string>;
    /** The conversation that a message goes to; none before the first one to somebody. @param {Target} target */
    find({ conversation, to }: Target): import("./types.js").Conversation | undefined;
    /** The conversation whose messages a list shows: the user's own, or else a preview. @param {Target} target */
    shown(target: Target): import("./types.js").Conversation | undefined;
    /** What is on its way to the same place keeps its order. @param {Target} target */
    lane(target: Target): string | undefined;
}
