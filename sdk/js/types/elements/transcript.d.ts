import { VirtualList } from './log.js';
export type Message = import('../types.js').Message;
export type Target = import('../roost.js').Target;
export type MessageSource = import('../history.js').History | import('../excerpt.js').Excerpt;
export type Subscription = {
    source: MessageSource;
    stop: () => void;
};
export declare class Transcript {
    #private;
    log: VirtualList<import("../types.js").Message>;
    element: HTMLDivElement;
    /** The messages in the list. @type {Message[]} */
    messages: Message[];
    /** The `seq` of the last jump's target, which is highlighted until the next user action. */
    highlightedSeq: number;
    /**
     * What the latest navigation is still loading: a jump's target, or the first unread message.
     * @type {'jump' | 'unread' | undefined}
     */
    pendingNavigation: 'jump' | 'unread' | undefined;
    /**
     * @param {import('./context.js').Context} context
     * @param {import('./actions.js').PaneCallbacks} pane
     * @param {object} callbacks
     * @param {() => number | undefined} callbacks.dividerSeq the `seq` that the "New messages" divider follows
     * @param {(message: Message) => import('./chat.js').Annotation | undefined} callbacks.annotate
     * @param {() => void} callbacks.onEndKey
     * @param {(isAtEnd: boolean) => void} callbacks.onScroll
     */
    constructor(context: import('./context.js').Context, pane: import('./actions.js').PaneCallbacks, callbacks: {
        dividerSeq: () => number | undefined;
        annotate: (message: Message) => import('./chat.js').Annotation | undefined;
        onEndKey: () => void;
        onScroll: (isAtEnd: boolean) => void;
    });
    get source(): MessageSource | undefined;
    /** @param {Target | undefined} target @param {number} [thread] */
    open(target: Target | undefined, thread?: number): void;
    /**
     * Starts a navigation, which supersedes earlier ones. The returned function tells whether it is still the latest.
     * @param {'jump' | 'unread'} [kind]
     */
    startNavigation(kind?: 'jump' | 'unread'): () => boolean;
    showNewest(): void;
    /** @param {number} seq @param {boolean} takesFocus @param {() => boolean} isCurrent */
    jumpTo(seq: number, takesFocus: boolean, isCurrent: () => boolean): Promise<boolean>;
    /** Scrolls the "New messages" divider to the top, or as far as it goes. @param {Promise<unknown>} [dividerReady] resolves when its position is known */
    scrollToUnread(dividerReady?: Promise<unknown>): Promise<void>;
    /** A message of this conversation: `null` if it is gone, `undefined` while loading. @param {number} seq */
    find(seq: number): import("../types.js").Message | null | undefined;
    draw(): void;
}
