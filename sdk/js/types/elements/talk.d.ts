export type Message = import('../types.js').Message;
export type Target = import('../roost.js').Target;
export type List = import('../history.js').History | import('../excerpt.js').Excerpt;
export type Followed = {
    list: List;
    stop: () => void;
};
export type Chat = {
    back: () => void;
    hidden: () => void;
    search: () => void;
};
export declare class Talk {
    #private;
    element: HTMLElement;
    /**
     * @param {import('./context.js').Context} context
     * @param {import('./chat.js').State} state
     * @param {Chat} chat
     */
    constructor(context: import('./context.js').Context, state: import('./chat.js').State, chat: Chat);
    /** The conversation as the list has it; none before the first message to somebody. */
    get row(): import("../types.js").Conversation | undefined;
    /** Returns whether that is another conversation than before. @param {Target | undefined} target */
    open(target: Target | undefined): boolean;
    /** On a touch screen the field is left alone, since its keyboard would cover the messages. @param {FocusOptions} [options] */
    focus(options?: FocusOptions): void;
    moved(): void;
    close(): void;
    showNewest(): void;
    /** Shows a message of this conversation, however old it is. @param {number} seq @param {boolean} takesFocus */
    jumpTo(seq: number, takesFocus: boolean): Promise<boolean>;
    /** Draws what changed: messages, ticks, who types, who is online. @param {boolean} isSearching */
    draw(isSearching: boolean): void;
}
