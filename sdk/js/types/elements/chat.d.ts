import { RoostElement } from './element.js';
import { ChatPane } from './talk.js';
export type Target = import('../roost.js').Target;
export type Message = import('../types.js').Message;
export type Extensions = import('./extensions.js').Extensions;
export type Annotation = {
    /**
     * a line above the message; consecutive messages with the same one share it
     */
    label?: string;
    /**
     * more part names for its bubble
     */
    part?: string;
};
export type ChatPlace = {
    conversation?: string;
    /**
     * the other user of a direct conversation, which has no ID before its first message
     */
    to?: string;
    /**
     * the `seq` of an open thread's root
     */
    thread?: number;
    /**
     * the message to which a link or a search has led
     */
    seq?: number;
    /**
     * the search is shown, and no conversation
     */
    search?: true;
};
export type State = {
    target?: Target;
    /**
     * `target` was set and is not shown yet
     */
    isPending: boolean;
    /**
     * what `go` was given, until it is shown
     */
    wanted?: ChatPlace;
    /**
     * of the last jump
     */
    seq?: number;
    /**
     * who opened `target`
     */
    user: string;
    annotate?: (message: Message) => Annotation | undefined;
};
export declare class RoostChat extends RoostElement {
    #private;
    /** @override */
    static observedAttributes: string[];
    constructor();
    /** The user whose direct conversation it opens. */
    get to(): string;
    set to(user: string);
    /** The ID of the conversation that it opens. */
    get conversation(): string;
    set conversation(id: string);
    /** The ID of a conversation that it shows without joining it, with a backend's token that is limited to it. */
    get observe(): string;
    set observe(id: string);
    /** The open conversation, whether an attribute, a list or `open` selected it. */
    get target(): import("../roost.js").Target | undefined;
    /** What is shown, for the page's address. `roost-place` reports each change. @returns {ChatPlace} */
    get place(): ChatPlace;
    /** The address of a conversation, a thread or a message. With it, they offer to copy a link. @returns {Extensions['linkOf']} */
    get linkOf(): Extensions['linkOf'];
    set linkOf(linkOf: Extensions['linkOf']);
    /** Adds a label or part names to messages. It is called whenever one is drawn. */
    get annotate(): ((message: Message) => Annotation | undefined) | undefined;
    set annotate(annotate: ((message: Message) => Annotation | undefined) | undefined);
    /** Draws the content of the page's own kinds of messages. @returns {Extensions['renderMessage']} */
    get renderMessage(): Extensions['renderMessage'];
    set renderMessage(renderMessage: Extensions['renderMessage']);
    /** Renders the header's content, before its buttons. @returns {Extensions['renderHeader']} */
    get renderHeader(): Extensions['renderHeader'];
    set renderHeader(renderHeader: Extensions['renderHeader']);
    /** Draws Markdown's code blocks and formulas. @returns {Extensions['renderCode']} */
    get renderCode(): Extensions['renderCode'];
    set renderCode(renderCode: Extensions['renderCode']);
    /** Adds entries to a message's menu. @returns {Extensions['messageActions']} */
    get messageActions(): Extensions['messageActions'];
    set messageActions(messageActions: Extensions['messageActions']);
    /** Changes or cancels a message before it is sent. @returns {Extensions['beforeSend']} */
    get beforeSend(): Extensions['beforeSend'];
    set beforeSend(beforeSend: Extensions['beforeSend']);
    /** The reactions to choose from. @returns {Extensions['reactions']} */
    get reactions(): Extensions['reactions'];
    set reactions(reactions: Extensions['reactions']);
    /** Opens a conversation, or none. The attributes stay as they are. @param {Target | string} [target] a string is a conversation's ID */
    open(target?: Target | string): void;
    /** Shows what `place` has described. @param {ChatPlace} place */
    go(place: ChatPlace): void;
    /**
     * Loads the messages around one, however old it is, and highlights it. Waits for a connection if it needs one.
     * @param {number | { conversation: string, seq: number }} message a `seq` of the open conversation, or a message of any
     * @param {{ focus?: boolean }} [options] `focus: false` leaves the focus where it is
     * @returns {Promise<boolean>} `false` if the message is not available, or something else was opened meanwhile
     */
    jumpTo(message: number | {
        conversation: string;
        seq: number;
    }, { focus }?: {
        focus?: boolean;
    }): Promise<boolean>;
    /** Returns to the newest messages. */
    showNewest(): void;
    /**
     * Opens the search, and focuses its field. A chat without a list searches only its own conversation.
     * @param {string} [text]
     * @param {{ conversation?: string }} [options] by default it searches all conversations
     * @returns {Promise<boolean>} `false` if there is nothing to search yet
     */
    search(text?: string, { conversation }?: {
        conversation?: string;
    }): Promise<boolean>;
    /** @override @param {string} name @param {string | null} before @param {string | null} value */
    attributeChangedCallback(name: string, before: string | null, value: string | null): void;
}
/** The chat's layout: a sidebar (list or search) next to the conversation, or one at a time in a narrow chat. */
export declare class ChatView {
    #private;
    context: import("./context.js").Context;
    mainPane: ChatPane;
    element: HTMLDivElement;
    /** @param {import('./context.js').Context} context @param {RoostChat} chat @param {State} state */
    constructor(context: import('./context.js').Context, chat: RoostChat, state: State);
    draw(): void;
    /** @returns {ChatPlace} */
    get place(): ChatPlace;
    /** @param {string} [conversation] by default all @param {string} [text] */
    search(conversation?: string, text?: string): boolean;
    /** @param {number} seq @param {boolean} takesFocus */
    jumpTo(seq: number, takesFocus: boolean): Promise<boolean>;
    focus(): void;
    moved(): void;
    close(): void;
}
