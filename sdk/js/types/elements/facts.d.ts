import { formatOf } from './markdown.js';
export type Message = import('../types.js').Message;
export type Conversation = import('../types.js').Conversation;
export type Context = import('./context.js').Context;
export type Say = import('./words.js').Say;
export type Tick = 'waiting' | 'stored' | 'read' | 'refused' | '';
export type Facts = {
    /**
     * of who wrote it
     */
    name: string;
    /**
     * the URL of that user's, if it is shown
     */
    picture: string;
    mine: boolean;
    /**
     * what the user may do
     */
    may: Record<'write' | 'answer' | 'react' | 'edit' | 'recall' | 'pin' | 'stop', boolean>;
    format: ReturnType<typeof formatOf>;
    mentions: import('./links.js').Mention[];
    pinned: boolean;
    firstUnread: boolean;
    /**
     * by the cluster, so that it can be answered
     */
    stored: boolean;
    /**
     * what it answers; if `there`, a click leads to it
     */
    quote?: {
        name: string;
        text: string;
        there: boolean;
    };
    /**
     * of a group of bubbles
     */
    first: boolean;
    last: boolean;
    /**
     * begins with this message
     */
    day: string;
    /**
     * messages that were recalled or have expired before it
     */
    gone: number;
    /**
     * and after it
     */
    goneAfter: number;
    /**
     * the application's, if the message before has another
     */
    label: string;
    /**
     * the application's part names for the bubble
     */
    part: string;
    highlighted: boolean;
    tick: Tick;
    edited: boolean;
    /**
     * others write here too, so it says who wrote
     */
    named: boolean;
    /**
     * it leads to its thread, which is not the one shown
     */
    threads: boolean;
};
/**
 * What a row shows besides the message: the same facts give the same row.
 * @typedef {object} Facts
 * @property {string} name of who wrote it
 * @property {string} picture the URL of that user's, if it is shown
 * @property {boolean} mine
 * @property {Record<'write' | 'answer' | 'react' | 'edit' | 'recall' | 'pin' | 'stop', boolean>} may what the user may do
 * @property {ReturnType<typeof formatOf>} format
 * @property {import('./links.js').Mention[]} mentions
 * @property {boolean} pinned
 * @property {boolean} firstUnread
 * @property {boolean} stored by the cluster, so that it can be answered
 * @property {{ name: string, text: string, there: boolean }} [quote] what it answers; if `there`, a click leads to it
 * @property {boolean} first of a group of bubbles
 * @property {boolean} last
 * @property {string} day begins with this message
 * @property {number} gone messages that were recalled or have expired before it
 * @property {number} goneAfter and after it
 * @property {string} label the application's, if the message before has another
 * @property {string} part the application's part names for the bubble
 * @property {boolean} highlighted
 * @property {Tick} tick
 * @property {boolean} edited
 * @property {boolean} named others write here too, so it says who wrote
 * @property {boolean} threads it leads to its thread, which is not the one shown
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
 * @returns {Facts}
 */
export declare function factsOf(context: Context, messages: Message[], index: number, view: {
    row?: Conversation;
    more: boolean;
    moreNewer: boolean;
    isThread: boolean;
    find: (seq: number) => Message | null | undefined;
    highlighted: number;
    firstUnread: number;
    annotate: (message: Message) => import('./chat.js').Annotation | undefined;
}): Facts;
/** A message in one line: its body, or its files if it has only those. @param {Context} context @param {Message} message */
export declare const textOf: (context: Context, message: Message) => string;
/** The body, or what can be said of one that is no text. @param {Say} say @param {Message} message */
export declare const bodyOf: (say: Say, { body, body_base64 }: Message) => string;
