import { Log } from './log.js';
export type Message = import('../types.js').Message;
export type Target = import('../roost.js').Target;
export type List = import('../history.js').History | import('../excerpt.js').Excerpt;
export type Followed = {
    list: List;
    stop: () => void;
};
export declare class Transcript {
    #private;
    log: Log<import("../types.js").Message>;
    element: HTMLDivElement;
    /** The messages in the list. @type {Message[]} */
    messages: Message[];
    /** The `seq` of the last jump's target, which is highlighted until the next user action. */
    highlighted: number;
    /**
     * What the latest navigation is still loading: a jump's target, or the first unread message.
     * @type {'jump' | 'unread' | undefined}
     */
    seeking: 'jump' | 'unread' | undefined;
    /**
     * @param {import('./context.js').Context} context
     * @param {import('./actions.js').Pane} pane
     * @param {object} talk
     * @param {() => number | undefined} talk.divider
     * @param {(message: Message) => import('./chat.js').Annotation | undefined} talk.annotate
     * @param {() => void} talk.end the End key was pressed
     * @param {(isAtEnd: boolean) => void} talk.moved
     */
    constructor(context: import('./context.js').Context, pane: import('./actions.js').Pane, talk: {
        divider: () => number | undefined;
        annotate: (message: Message) => import('./chat.js').Annotation | undefined;
        end: () => void;
        moved: (isAtEnd: boolean) => void;
    });
    get list(): List | undefined;
    /** @param {Target | undefined} target @param {number} [thread] */
    open(target: Target | undefined, thread?: number): void;
    /**
     * Starts a navigation, which supersedes earlier ones. The returned function tells whether it is still the latest.
     * @param {'jump' | 'unread'} [seeking]
     */
    navigate(seeking?: 'jump' | 'unread'): () => boolean;
    showNewest(): void;
    /** @param {number} seq @param {boolean} takesFocus @param {() => boolean} isWanted */
    jumpTo(seq: number, takesFocus: boolean, isWanted: () => boolean): Promise<boolean>;
    /** Brings the "New messages" divider to the top, or as far as it goes. @param {Promise<unknown>} [placed] when its place is known */
    seekUnread(placed?: Promise<unknown>): Promise<void>;
    /** A message of this conversation: `null` if it is gone, `undefined` while loading. @param {number} seq */
    find(seq: number): import("../types.js").Message | null | undefined;
    draw(): void;
}
