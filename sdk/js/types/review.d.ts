export type Conversation = import('./types.js').Conversation;
export type Message = import('./types.js').Message;
export type Retention = import('./types.js').Retention;
/** @param {Retention} [a] @param {Retention} [b] */
export declare const differ: (a?: Retention, b?: Retention) => boolean;
/** @param {Message | null} message @param {number} now */
export declare const hasExpired: (message: Message | null, now: number) => boolean;
/** Whether a message ends when this retention says so. @param {Message} message @param {Retention} [retention] */
export declare const follows: ({ at_ms, expires_at_ms }: Message, retention?: Retention) => boolean;
/**
 * Whether a stored message is to be deleted. The 30 days of `until_delivered` limit only the server's copy.
 * @param {Message} message @param {Conversation | undefined} row @param {number} now a time that the cluster has reached
 */
export declare function isPurged(message: Message, row: Conversation | undefined, now: number): boolean;
/** Whether its read mark was answered, but has not come back in the queue. @param {Conversation} row */
export declare const isUnconfirmed: (row: Conversation) => boolean | undefined;
/** When a conversation needs its next review, in the server's time. @param {Conversation} row */
export declare function reviewAt(row: Conversation): number;
/**
 * A conversation after its review.
 * @param {Conversation} known
 * @param {Conversation | undefined} told the server's answer, if it gave one
 * @param {number} asked_ms when it was asked, in the server's time
 */
export declare function reviewed(known: Conversation, told: Conversation | undefined, asked_ms: number): import("./types.js").Conversation;
/**
 * Adds what only this device has to the server's counts and newest message.
 * @param {Conversation} row just reviewed
 * @param {Message[]} stored its newest messages, in order
 * @param {string} user
 * @param {number} now
 */
export declare function addKept(row: Conversation, stored: Message[], user: string, now: number): import("./types.js").Message[];
/**
 * Gives conversations the server's order, which also goes by times that it does not tell: when the
 * user joined, and when a message was sent that is gone.
 * @param {Conversation[]} listed as the server lists them
 * @param {Conversation[]} changed what a transaction writes
 * @param {Map<string, Conversation>} [others] what it would leave as it is
 */
export declare function ranked(listed: Conversation[], changed: Conversation[], others?: Map<string, Conversation>): import("./types.js").Conversation[];
/**
 * Whether a conversation was ranked by one of these messages of another. The list may have had the
 * message, but the order from before it.
 * @param {Iterable<Conversation>} rows @param {import('./types.js').Item[]} items
 */
export declare function isRankedBy(rows: Iterable<Conversation>, items: import('./types.js').Item[]): boolean;
/**
 * A stored message under another retention; what has expired does not come back.
 * @param {Message} message @param {Retention | undefined} before @param {Retention | undefined} after
 * @param {number} now
 */
export declare function retained(message: Message, before: Retention | undefined, after: Retention | undefined, now: number): import("./types.js").Message;
