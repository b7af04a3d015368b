export type Conversation = import('../types.js').Conversation;
export type Message = import('../types.js').Message;
export type Right = 'write' | 'attach' | 'edit' | 'recall' | 'recall_others' | 'react' | 'pin' | 'change' | 'add' | 'remove' | 'leave' | 'mute' | 'set_role';
export type View = {
    row?: Conversation;
    find: (seq: number) => Message | null | undefined;
};
/**
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('../types.js').Message} Message
 * @typedef {'write' | 'attach' | 'edit' | 'recall' | 'recall_others' | 'react' | 'pin' | 'change' | 'add' | 'remove' | 'leave' | 'mute' | 'set_role'} Right
 * @typedef {{ row?: Conversation, find: (seq: number) => Message | null | undefined }} View
 */
/** @param {{ muted_until_ms?: number } | undefined} member */
export declare const isMuted: (member: {
    muted_until_ms?: number;
} | undefined) => boolean;
/** Whether the user is the owner or an admin of a group or channel. @param {Conversation | undefined} conversation */
export declare const moderates: (conversation: Conversation | undefined) => boolean;
/**
 * Whether the user may do something in a conversation. Before a direct conversation's first message, the defaults apply.
 * @param {Conversation | undefined} conversation @param {Right} right
 */
export declare function may(conversation: Conversation | undefined, right: Right): boolean;
/** The least time between two of the user's messages, in milliseconds. @param {Conversation | undefined} conversation */
export declare const slowModeOf: (conversation: Conversation | undefined) => number;
/** Whether a message is confirmed and has left the outbox. @param {Message} message */
export declare const isStored: ({ seq, place }: Message) => boolean;
/** Whether a message is a user's own and complete, as an edit or a recall requires. @param {Message} message @param {string} user */
export declare const mayChange: (message: Message, user: string) => boolean;
/**
 * Whether a user may stop a streaming reply.
 * @param {Message[]} messages @param {number} index the reply's @param {string} user @param {View} view
 */
export declare function mayStop(messages: Message[], index: number, user: string, view: View): boolean;
/**
 * Whether a reply answers this user.
 * @param {Message[]} messages @param {number} index the reply's @param {string} user @param {View} view
 */
export declare function isAddressed(messages: Message[], index: number, user: string, { row, find }: View): boolean;
/** Why the user cannot write; empty if the user can. @param {import('./context.js').Context} context @param {Conversation | undefined} conversation */
export declare function whyReadOnly({ say, locale, isObserving }: import('./context.js').Context, conversation: Conversation | undefined): string;
