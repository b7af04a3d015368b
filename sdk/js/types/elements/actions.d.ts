export type Message = import('../types.js').Message;
export type Context = import('./context.js').Context;
export type Action = import('./menu.js').Action;
export type PaneCallbacks = {
    answer: (message: Message) => void;
    edit: (message: Message) => void;
    /**
     * puts a refused message back into the field
     */
    rewrite: (message: Message) => void;
    resend: (message: Message) => void;
    jump: (seq: number) => void;
    thread: (root: number) => void;
    markUnread: (seq: number) => void;
    /**
     * shows the error if the action fails
     */
    attempt: (action: Promise<unknown>) => void;
};
export type RowContent = {
    message: Message;
    model: import('./facts.js').RowModel;
};
/** @param {Context} context @param {PaneCallbacks} pane @param {RowContent} shown @returns {import('./menu.js').Toggle[]} */
export declare function reactionsFor({ client, host, say }: Context, pane: PaneCallbacks, { message, model }: RowContent): import('./menu.js').Toggle[];
/** @param {Context} context @param {PaneCallbacks} pane @param {RowContent} row @returns {Action[]} */
export declare function actionsFor(context: Context, pane: PaneCallbacks, row: RowContent): Action[];
/**
 * The custom actions from the host page's `messageActions`.
 * @param {Context} context @param {PaneCallbacks} pane @param {RowContent} row @returns {Action[]}
 */
export declare const pageActionsFor: ({ host }: Context, pane: PaneCallbacks, row: RowContent) => Action[];
