export type Conversation = import('./types.js').Conversation;
export type Message = import('./types.js').Message;
export type Retention = import('./types.js').Retention;
/** @param {Retention} [a] @param {Retention} [b] */
export declare const retentionDiffers: (a?: Retention, b?: Retention) => boolean;
/** @param {Message | null} message @param {number} now */
export declare const hasExpired: (message: Message | null, now: number) => boolean;
/** @param {Message} message @param {Retention} [retention] */
export declare const matchesRetention: ({ at_ms, expires_at_ms }: Message, retention?: Retention) => boolean;
/**
 * Whether a stored message is to be deleted. The 30 days of `until_delivered` limit only the server's copy.
 * @param {Message} message @param {Conversation | undefined} row @param {number} now a time that the cluster has reached
 */
export declare function isPurged(message: Message, row: Conversation | undefined, now: number): boolean;
/**
 * Whether the server accepted the row's read position, but the matching queue item has not arrived.
 * @param {Conversation} row
 */
export declare const isUnconfirmed: (row: Conversation) => boolean | undefined;
/** When a conversation needs its next review, in the server's time. @param {Conversation} row */
export declare function reviewAt(row: Conversation): number;
/**
 * @param {Conversation} local
 * @param {Conversation | undefined} summary the server's answer, if it gave one
 * @param {number} requested_ms when it was asked, in the server's time
 */
export declare function mergeSummary(local: Conversation, summary: Conversation | undefined, requested_ms: number): import("./types.js").Conversation;
/**
 * Corrects the server's unread counts and last message for the messages that only this device still has.
 * @param {Conversation} row just reviewed
 * @param {Message[]} stored its newest messages, in order
 * @param {string} user
 * @param {number} now
 */
export declare function addKept(row: Conversation, stored: Message[], user: string, now: number): import("./types.js").Message[];
/**
 * Assigns ranks that reproduce the server's list order. That order also depends on times that the server does not
 * report: when the user joined, and when a since-deleted message was sent.
 * @param {Conversation[]} listed as the server lists them
 * @param {Conversation[]} changed the rows that the transaction writes
 * @param {Map<string, Conversation>} [others] the other stored rows
 */
export declare function ranked(listed: Conversation[], changed: Conversation[], others?: Map<string, Conversation>): import("./types.js").Conversation[];
/**
 * Recomputes a stored message's expiry after a retention change. An expired message stays expired.
 * @param {Message} message @param {Retention | undefined} before @param {Retention | undefined} after
 * @param {number} now
 */
export declare function withRetention(message: Message, before: Retention | undefined, after: Retention | undefined, now: number): import("./types.js").Message;
