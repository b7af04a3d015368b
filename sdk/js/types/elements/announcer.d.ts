/**
 * @param {import('./context.js').Context} context
 * @param {(conversation: string) => boolean} shouldAnnounce whether this element announces that conversation's events
 */
export declare function announcer(context: import('./context.js').Context, shouldAnnounce: (conversation: string) => boolean): HTMLDivElement;
