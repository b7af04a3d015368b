export type Message = import('../types.js').Message;
export type Target = import('../roost.js').Target;
export type Chat = {
    /**
     * shows the list
     */
    back: () => void;
    /**
     * the conversation has left the list
     */
    hidden: (conversation: string) => void;
    search: () => void;
    /**
     * shows a message in the conversation's pane
     */
    jump: (seq: number) => void;
    openThread: (root: number) => Talk;
    /**
     * closes a thread
     */
    showConversation: () => Talk;
    /**
     * returns whether one was open
     */
    closeThread: () => boolean;
    annotate: (message: Message) => import('./chat.js').Annotation | undefined;
};
export declare class Talk {
    #private;
    element: HTMLElement;
    /** The message that starts the thread that it shows. @type {number | undefined} */
    thread: number | undefined;
    /** @param {import('./context.js').Context} context @param {Chat} chat */
    constructor(context: import('./context.js').Context, chat: Chat);
    /** The conversation as the list has it; none before the first message to somebody. @returns {import('../types.js').Conversation | undefined} */
    get row(): import('../types.js').Conversation | undefined;
    /** A message of this conversation: `null` if it is gone, `undefined` until it is read. @param {number} seq @returns {Message | null | undefined} */
    find(seq: number): Message | null | undefined;
    /** Returns whether that is something else than before. @param {Target | undefined} target @param {number} [thread] */
    open(target: Target | undefined, thread?: number): boolean;
    /** On a touch screen the field is left alone, since its keyboard would cover the messages. @param {FocusOptions} [options] */
    focus(options?: FocusOptions): void;
    /** Focuses a message if it is on the screen, or else the pane. @param {number} seq */
    focusMessage(seq: number): void;
    moved(): void;
    close(): void;
    showNewest(): void;
    /** Shows a message of this conversation, however old it is. @param {number} seq @param {boolean} takesFocus */
    jumpTo(seq: number, takesFocus: boolean): Promise<boolean>;
    /** Draws what changed: messages, ticks, who types, who is online. @param {boolean} isSearching */
    draw(isSearching: boolean): void;
}
