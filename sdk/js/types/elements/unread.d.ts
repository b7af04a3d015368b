export type Conversation = import('../types.js').Conversation;
/** @typedef {import('../types.js').Conversation} Conversation */
/** A reply in a quiet thread counts only as a mention. @param {Conversation} row */
export declare const needsReading: (row: Conversation) => boolean;
export declare const unreadBadge: () => HTMLSpanElement;
/** @param {(key: 'unread', values: { n: number }) => string} say @param {HTMLElement} badge @param {number} count */
export declare function showUnread(say: (key: 'unread', values: {
    n: number;
}) => string, badge: HTMLElement, count: number): HTMLElement;
/** A conversation's marks in a list. @param {import('./context.js').Context} context @param {Conversation} row */
export declare const drawBadges: ({ say }: import('./context.js').Context, row: Conversation) => import("./render.js").VirtualNode;
