export type Message = import('../types.js').Message;
export type Facts = import('./facts.js').Facts;
export type Say = import('./words.js').Say;
export declare class MessageRow {
    #private;
    message: import("../types.js").Message;
    facts: import("./facts.js").Facts;
    /**
     * @param {import('./context.js').Context} context @param {import('./actions.js').Pane} pane
     * @param {HTMLElement} node @param {Message} message @param {Facts} facts
     */
    constructor(context: import('./context.js').Context, pane: import('./actions.js').Pane, node: HTMLElement, message: Message, facts: Facts);
    /** Whether its menu or one of its pictures is open. */
    get isInUse(): boolean;
    close(): void;
    /** @param {Element} [anchor] */
    openMenu(anchor?: Element): void;
    /** @param {Message} message @param {Facts} facts */
    draw(message: Message, facts: Facts): void;
}
