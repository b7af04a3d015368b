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
    mayChange: boolean;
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
 * @property {boolean} mayChange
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
    annotate: (message: Message) => import('./chat.js').Annotation | undefined;
}): Facts;
/** Whether somebody may edit a message, and take it back. @param {Message} message @param {string} user */
export declare const mayChange: (message: Message, user: string) => boolean;
/** The time if a message is of today, or else its date. @param {Context} context @param {Message} message */
export declare function whenOf(context: Context, message: Message): string;
/** A message in one line: its body, or its files if it has only those. @param {Say} say @param {Message} message */
export declare const textOf: (say: Say, message: Message) => string;
/**
 * @param {Context} context
 * @param {HTMLElement} node the row
 * @param {Message} message
 * @param {Facts} facts
 * @param {object} acts what the buttons do
 * @param {() => void} acts.answer
 * @param {() => void} acts.edit
 * @param {() => void} acts.recall
 * @param {() => void} acts.discard
 * @param {() => void} acts.original
 * @param {() => void} acts.thread
 * @param {() => void} acts.report
 * @param {import('./reactions.js').React} acts.react
 * @param {HTMLElement} [files] what shows its files
 */
export declare function drawMessage(context: Context, node: HTMLElement, message: Message, facts: Facts, acts: {
    answer: () => void;
    edit: () => void;
    recall: () => void;
    discard: () => void;
    original: () => void;
    thread: () => void;
    report: () => void;
    react: import('./reactions.js').React;
}, files?: HTMLElement): void;
