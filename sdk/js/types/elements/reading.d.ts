export type Message = import('../types.js').Message;
export type History = import('../history.js').History;
/**
 * The messages after `seq`, without the pending ones (which have a `place` in the outbox).
 * @param {Message[]} messages @param {number} seq
 */
export declare function messagesAfter(messages: Message[], seq: number): import("../types.js").Message[];
/** Whether a list has everything from the message after `seq` on. @param {Pick<History, 'value' | 'more'>} list @param {number} seq */
export declare const isLoadedAfter: ({ value: [first], more }: Pick<History, 'value' | 'more'>, seq: number) => boolean;
export declare class ReadTracker {
    #private;
    /** The "New messages" divider follows this sequence. @type {number | undefined} */
    divider: number | undefined;
    /** The user has marked the conversation as unread, so nothing is marked as read. */
    isPaused: boolean;
    /**
     * @param {import('./context.js').Context} context
     * @param {HTMLElement} end what follows the log
     * @param {() => { history: History, messages: Message[], thread?: number } | undefined} view the messages that the user has reached
     */
    constructor(context: import('./context.js').Context, end: HTMLElement, view: () => {
        history: History;
        messages: Message[];
        thread?: number;
    } | undefined);
    /** Resets the state when a conversation is opened. */
    reset(): void;
    /**
     * Call this before rendering new messages. It positions the divider, and returns whether to scroll there: following
     * the newest message would skip those that arrived while the user was away.
     * @param {History} history @param {boolean} isAtEnd
     */
    update({ conversation: row, value, device }: History, isAtEnd: boolean): boolean;
    /** Marks the newest complete message as read after it has been visible for a moment. */
    scheduleMarkRead: () => void;
}
