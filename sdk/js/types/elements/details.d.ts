export type Context = import('./context.js').Context;
export type Conversation = import('../types.js').Conversation;
export type Member = import('../types.js').Member;
export type Action = import('./menu.js').Action;
export type Attempt = (action: Promise<unknown>) => void;
/** @param {Context} context @param {Conversation} opened @param {{ markUnread: () => void, left: () => void }} chat */
export declare function openDetails(context: Context, { id, kind, with: other }: Conversation, chat: {
    markUnread: () => void;
    left: () => void;
}): void;
