export type Conversation = import('../types.js').Conversation;
export type Message = import('../types.js').Message;
/**
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('../types.js').Message} Message
 */
/** @param {{ muted_until_ms?: number } | undefined} member */
export declare const isMuted: (member: {
    muted_until_ms?: number;
} | undefined) => boolean;
/** Whether the user is the owner or an admin of a group or channel. @param {Conversation | undefined} conversation */
export declare const moderates: (conversation: Conversation | undefined) => boolean;
/**
 * Whether the conversation's permissions (`terms`) allow the user this action.
 * @param {Conversation} conversation @param {'write' | 'add' | 'change'} term
 */
export declare const may: (conversation: Conversation, term: 'write' | 'add' | 'change') => boolean;
/** Whether a message is confirmed and has left the outbox. @param {Message} message */
export declare const isStored: ({ seq, place }: Message) => boolean;
/** Whether a user may edit and recall a message. @param {Message} message @param {string} user */
export declare const mayChange: (message: Message, user: string) => boolean;
/**
 * Whether a user may stop a streaming reply.
 * @param {Message[]} messages @param {number} index the reply's @param {string} user
 * @param {{ row?: Conversation, find: (seq: number) => Message | null | undefined }} view
 */
export declare function mayStop(messages: Message[], index: number, user: string, { row, find }: {
    row?: Conversation;
    find: (seq: number) => Message | null | undefined;
}): boolean;
/** Why the user cannot write; empty if the user can. @param {import('./context.js').Context} context @param {Conversation | undefined} conversation */
export declare function whyReadOnly({ say, locale }: import('./context.js').Context, conversation: Conversation | undefined): string;
