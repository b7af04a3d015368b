export type Changes = import('./types.js').Changes;
export type Conversation = import('./types.js').Conversation;
export type Item = import('./types.js').Item;
export type Message = import('./types.js').Message;
export type State = import('./state.js').State;
/** A conversation as the nodes tell it, with what the SDK adds. @param {any} told @param {string} user */
export declare function conversation(told: any, user: string): import("./types.js").Conversation;
/** Whether it is the direct conversation that `to` addresses, and not one with a backend's key. @param {Conversation} row */
export declare const isPair: ({ kind, terms }: Conversation) => boolean;
/** Its place in the list: higher is further up. @param {Conversation} row */
export declare const rank: (row: Conversation) => number;
/** Up to which message the device may hold the only copy. @param {Conversation} row */
export declare const keptTo: (row: Conversation) => number;
/** Whether a message counts while it is unread. @param {Message} message @param {string} user */
export declare const counts: ({ sender, silent, system, notify }: Message, user: string) => boolean;
/**
 * Whether a message counts in `mentions` while it is unread. A quiet reply does so only for those whom it alerts.
 * @param {Message} message @param {string} user
 */
export declare const alerts: (message: Message, user: string) => boolean;
/** Whether a message records a change of its conversation. A member can send that type, but not with `system`. @param {Message} message */
export declare const isChange: ({ system, content_type }: Message) => boolean;
/** What a conversation adds to a badge. One that was marked as unread counts at least one. @param {Conversation | undefined} row */
export declare const unreadOf: (row: Conversation | undefined) => number;
/** Notes when unread messages expire. @param {Conversation} row @param {{ expires_at_ms?: number }[]} messages @param {number} [now] */
export declare function addEnds(row: Conversation, messages: {
    expires_at_ms?: number;
}[], now?: number): void;
/** Others have read so far. @param {Conversation} row @param {Record<string, number>} reads */
export declare function readBy(row: Conversation, reads: Record<string, number>): import("./types.js").Conversation;
/**
 * Which conversations these items name that the device does not know.
 * @param {State} state
 * @param {Item[]} items
 */
export declare function unknown(state: State, items: Item[]): Set<string>;
/**
 * Cuts items into runs that can each be one transaction: a conversation that the user left is removed
 * before the user joins it again.
 * @param {Item[]} items
 * @param {string} user
 */
export declare function runs(items: Item[], user: string): import("./types.js").Item[][];
/**
 * @param {State} state
 * @param {Item[]} items in order, all newer than the state
 * @param {Conversation[]} found conversations that the state does not have yet
 * @param {Message[]} reacted stored messages that items tell reactions to
 * @param {Map<string, object>} shown conversations as they are now, of which items say that they changed
 * @returns {Changes}
 */
export declare function takeOver(state: State, items: Item[], found: Conversation[], reacted: Message[], shown: Map<string, object>): Changes;
/** The messages from others that a transaction's items have brought. @param {Changes} changes @param {string} user */
export declare function newMessages({ items, messages }: Changes, user: string): import("./types.js").Message[];
/**
 * A message as it is after somebody's reaction.
 * @param {Message} message
 * @param {NonNullable<Item['reaction']>} reaction
 * @param {string} reader
 * @returns {Message}
 */
export declare function react(message: Message, { user, text, on, count }: NonNullable<Item['reaction']>, reader: string): Message;
/** @param {Conversation} row @param {number} seq */
export declare function readUpTo(row: Conversation, seq: number): void;
/** An item that stands for many does not say what these were: what is stored has holes from here on. @param {Item} item */
export declare const isSkipped: ({ kind, count }: Item) => boolean;
