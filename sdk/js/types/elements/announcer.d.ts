/**
 * @param {import('./context.js').Context} context
 * @param {(conversation: string) => boolean} isWanted whether this element announces that conversation's events
 */
export declare function announcer(context: import('./context.js').Context, isWanted: (conversation: string) => boolean): HTMLDivElement;
