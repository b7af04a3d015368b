import { formatOf } from './markdown.js';
export type Message = import('../types.js').Message;
export type Conversation = import('../types.js').Conversation;
export type Context = import('./context.js').Context;
export type Say = import('./words.js').Say;
export type DeliveryStatus = 'waiting' | 'stored' | 'read' | 'refused' | '';
export type RowModel = {
    /**
     * the sender's name
     */
    name: string;
    /**
     * the URL of the sender's avatar, if it is shown
     */
    picture: string;
    mine: boolean;
    /**
     * what the user may do
     */
    may: Record<'write' | 'answer' | 'react' | 'edit' | 'recall' | 'pin' | 'stop' | 'regenerate', boolean>;
    isNewest: boolean;
    format: ReturnType<typeof formatOf>;
    mentions: import('./links.js').Mention[];
    pinned: boolean;
    firstUnread: boolean;
    /**
     * whether the cluster has stored the message, so that it can be replied to
     */
    stored: boolean;
    /**
     * the message that it replies to; if `canJump`, a click jumps to it
     */
    quote?: {
        name: string;
        text: string;
        canJump: boolean;
    };
    /**
     * of a group of bubbles
     */
    first: boolean;
    last: boolean;
    /**
     * the date divider, if this is the day's first message
     */
    day: string;
    /**
     * the number of messages that were recalled or have expired before it
     */
    missingBefore: number;
    /**
     * the number of such messages after it
     */
    missingAfter: number;
    /**
     * the label from `annotate`, unless the previous message has the same one
     */
    label: string;
    /**
     * the application's part names for the bubble
     */
    part: string;
    highlighted: boolean;
    tick: DeliveryStatus;
    edited: boolean;
    /**
     * whether the sender's name is shown, as in a group
     */
    showsSender: boolean;
    /**
     * whether the row links to its thread; false inside a thread
     */
    linksToThread: boolean;
};
/**
 * Everything besides the message that determines how its row looks.
 * @typedef {object} RowModel
 * @property {string} name the sender's name
 * @property {string} picture the URL of the sender's avatar, if it is shown
 * @property {boolean} mine
 * @property {Record<'write' | 'answer' | 'react' | 'edit' | 'recall' | 'pin' | 'stop' | 'regenerate', boolean>} may what the user may do
 * @property {boolean} isNewest
 * @property {ReturnType<typeof formatOf>} format
 * @property {import('./links.js').Mention[]} mentions
 * @property {boolean} pinned
 * @property {boolean} firstUnread
 * @property {boolean} stored whether the cluster has stored the message, so that it can be replied to
 * @property {{ name: string, text: string, canJump: boolean }} [quote] the message that it replies to; if `canJump`, a click jumps to it
 * @property {boolean} first of a group of bubbles
 * @property {boolean} last
 * @property {string} day the date divider, if this is the day's first message
 * @property {number} missingBefore the number of messages that were recalled or have expired before it
 * @property {number} missingAfter the number of such messages after it
 * @property {string} label the label from `annotate`, unless the previous message has the same one
 * @property {string} part the application's part names for the bubble
 * @property {boolean} highlighted
 * @property {DeliveryStatus} tick
 * @property {boolean} edited
 * @property {boolean} showsSender whether the sender's name is shown, as in a group
 * @property {boolean} linksToThread whether the row links to its thread; false inside a thread
 */
/**
 * @param {Context} context
 * @param {Message[]} messages
 * @param {number} index
 * @param {object} view
 * @param {Conversation} [view.row]
 * @param {boolean} view.more there are older messages
 * @param {boolean} view.moreNewer and newer ones
 * @param {boolean} view.isThread only one thread's messages are shown
 * @param {(seq: number) => Message | null | undefined} view.find a message: `null` if it is gone, `undefined` until it is read
 * @param {number} view.highlighted a sequence, or 0
 * @param {number} view.firstUnread a sequence, or 0
 * @param {(message: Message) => import('./chat.js').Annotation | undefined} view.annotate
 * @returns {RowModel}
 */
export declare function rowModelOf(context: Context, messages: Message[], index: number, view: {
    row?: Conversation;
    more: boolean;
    moreNewer: boolean;
    isThread: boolean;
    find: (seq: number) => Message | null | undefined;
    highlighted: number;
    firstUnread: number;
    annotate: (message: Message) => import('./chat.js').Annotation | undefined;
}): RowModel;
/** A message in one line: its body, or else its files or its status. @param {Context} context @param {Message} message */
export declare const textOf: (context: Context, message: Message) => string;
/** The body, or a placeholder with the size of a binary body. @param {Say} say @param {Message} message */
export declare const bodyOf: (say: Say, { body, body_base64 }: Message) => string;
