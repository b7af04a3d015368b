export type Conversation = import('../types.js').Conversation;
export type Actions = Record<'back' | 'search' | 'closeThread', () => void> & Record<'details', (row: Conversation) => void>;
/**
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {Record<'back' | 'search' | 'closeThread', () => void> & Record<'details', (row: Conversation) => void>} Actions
 */
export declare class PaneHeader {
    #private;
    title: HTMLParagraphElement;
    /** @param {import('./context.js').Context} context @param {Actions} actions */
    constructor(context: import('./context.js').Context, actions: Actions);
    /**
     * @param {Conversation | undefined} conversation
     * @param {string | undefined} other the other user of a direct conversation
     * @param {{ isThread: boolean, isSearching: boolean }} view
     */
    draw(conversation: Conversation | undefined, other: string | undefined, { isThread, isSearching }: {
        isThread: boolean;
        isSearching: boolean;
    }): import("./render.js").VirtualNode;
}
