export declare const unreadBadge: () => HTMLSpanElement;
/** A conversation that was marked as unread counts as one. @param {import('../types.js').Conversation | undefined} conversation */
export declare const unreadOf: (conversation: import('../types.js').Conversation | undefined) => number;
/** @param {(key: 'unread', values: { n: number }) => string} say @param {HTMLElement} badge @param {number} count */
export declare function showUnread(say: (key: 'unread', values: {
    n: number;
}) => string, badge: HTMLElement, count: number): HTMLElement;
