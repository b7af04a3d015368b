export type Message = import('../types.js').Message;
export type RowModel = import('./facts.js').RowModel;
export type Say = import('./words.js').Say;
export declare class MessageRow {
    #private;
    message: import("../types.js").Message;
    model: import("./facts.js").RowModel;
    /**
     * @param {import('./context.js').Context} context @param {import('./actions.js').PaneCallbacks} pane
     * @param {HTMLElement} node @param {Message} message @param {RowModel} model
     */
    constructor(context: import('./context.js').Context, pane: import('./actions.js').PaneCallbacks, node: HTMLElement, message: Message, model: RowModel);
    /** Whether its menu or one of its pictures is open. */
    get isInUse(): boolean;
    close(): void;
    /** @param {Element} [anchor] */
    openMenu(anchor?: Element): void;
    /** @param {Message} message @param {RowModel} model */
    draw(message: Message, model: RowModel): void;
}
