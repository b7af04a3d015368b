export type Message = import('../types.js').Message;
export type Target = import('../roost.js').Target;
export type ChatCallbacks = {
    /**
     * shows the list
     */
    back: () => void;
    /**
     * the conversation has left the list
     */
    hidden: () => void;
    search: () => void;
    /**
     * shows a message in the conversation's pane
     */
    jump: (seq: number) => void;
    openThread: (root: number) => ChatPane;
    /**
     * closes a thread
     */
    showConversation: () => ChatPane;
    /**
     * returns whether one was open
     */
    closeThread: () => boolean;
    annotate: (message: Message) => import('./chat.js').Annotation | undefined;
};
export declare class ChatPane {
    #private;
    element: HTMLElement;
    /** The `seq` of the thread's root, if this pane shows a thread. @type {number | undefined} */
    thread: number | undefined;
    /** @param {import('./context.js').Context} context @param {ChatCallbacks} chat */
    constructor(context: import('./context.js').Context, chat: ChatCallbacks);
    /**
     * The conversation's entry in the list. A direct conversation has none before its first message.
     * @returns {import('../types.js').Conversation | undefined}
     */
    get row(): import('../types.js').Conversation | undefined;
    /** The conversation's ID, also if the user is not a member. */
    get conversation(): string | undefined;
    /**
     * A message of this conversation: `null` if it is gone, `undefined` while loading.
     * @param {number} seq @returns {Message | null | undefined}
     */
    find(seq: number): Message | null | undefined;
    /**
     * Opens a conversation or thread. Returns whether it differs from the one that was open.
     * @param {Target | undefined} target @param {number} [thread]
     */
    open(target: Target | undefined, thread?: number): boolean;
    /**
     * Focuses the pane. On a touch screen it avoids the text field, whose keyboard would cover the messages.
     * @param {FocusOptions} [options]
     */
    focus(options?: FocusOptions): void;
    /** Focuses a message if it is on the screen, or else the pane. @param {number} seq */
    focusMessage(seq: number): void;
    moved(): void;
    close(): void;
    showNewest(): void;
    /** Shows a message of this conversation, however old it is. @param {number} seq @param {boolean} takesFocus @returns {Promise<boolean>} */
    jumpTo(seq: number, takesFocus: boolean): Promise<boolean>;
    /** Draws what changed: messages, ticks, who types, who is online. @param {boolean} isSearching */
    draw(isSearching: boolean): void;
}
