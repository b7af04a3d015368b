export type Hit = import('../search.js').SearchHit;
export type Say = import('./words.js').Say;
export declare class SearchPanel {
    #private;
    element: HTMLDivElement;
    /**
     * @param {import('./context.js').Context} context
     * @param {{ jump: (message: import('../types.js').Message) => Promise<boolean>, leave: () => void }} chat
     */
    constructor(context: import('./context.js').Context, chat: {
        jump: (message: import('../types.js').Message) => Promise<boolean>;
        leave: () => void;
    });
    get isOpen(): boolean;
    /** @param {string} conversation empty for all @param {string} [text] by default the field keeps its own */
    open(conversation: string, text?: string): void;
    /** Hides the panel, and clears the query. */
    close(): void;
    /** @param {'field' | 'hit'} wanted the field takes it if there is no hit */
    focus(wanted: 'field' | 'hit'): void;
    /** @param {string | undefined} open the conversation that the chat shows */
    draw(open: string | undefined): void;
}
