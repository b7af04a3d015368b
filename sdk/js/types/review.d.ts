export type Conversation = import('./types.js').Conversation;
export type Message = import('./types.js').Message;
export type Retention = import('./types.js').Retention;
/** @param {Retention} [a] @param {Retention} [b] */
export declare const differ: (a?: Retention, b?: Retention) => boolean;
/** Up to which message the device may hold the only copy. @param {Conversation} row */
export declare const keptTo: (row: Conversation) => number;
/** @param {Message | null} message @param {number} now */
export declare const hasExpired: (message: Message | null, now: number) => boolean;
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
 * A stored message under another retention.
 * @param {Message} message @param {Retention | undefined} before @param {Retention | undefined} now
 */
export declare function retained(message: Message, before: Retention | undefined, now: Retention | undefined): {
    conversation: string;
    seq: number;
    sender: string;
    at_ms: number;
    body?: string;
    body_base64?: string;
    content_type?: string;
    client_id?: string;
    edited_at_ms?: number;
    reply_to?: number;
    mentions?: string[];
    data?: Record<string, string>;
    silent?: boolean;
    system?: boolean;
    reactions?: import("./types.js").Reaction[];
    error?: string;
    error_message?: string;
    place?: number;
    expires_at_ms: number | undefined;
};
