export type Message = import('../types.js').Message;
export type Context = import('./context.js').Context;
export type Action = import('./menu.js').Action;
export type Pane = {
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
export type Shown = {
    message: Message;
    facts: import('./facts.js').Facts;
};
/** @param {Context} context @param {Pane} pane @param {Shown} shown @returns {import('./menu.js').Toggle[]} */
export declare function reactionsFor({ client, host, say }: Context, pane: Pane, { message, facts }: Shown): import('./menu.js').Toggle[];
/** @param {Context} context @param {Pane} pane @param {Shown} shown @returns {Action[]} */
export declare function actionsFor(context: Context, pane: Pane, shown: Shown): Action[];
/**
 * The custom actions from the host page's `messageActions`.
 * @param {Context} context @param {Pane} pane @param {Shown} shown @returns {Action[]}
 */
export declare const pageActionsFor: ({ host }: Context, pane: Pane, shown: Shown) => Action[];
