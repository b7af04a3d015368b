export declare const unreadBadge: () => HTMLSpanElement;
/** @param {(key: 'unread', values: { n: number }) => string} say @param {HTMLElement} badge @param {number} count */
export declare function showUnread(say: (key: 'unread', values: {
    n: number;
}) => string, badge: HTMLElement, count: number): HTMLElement;
