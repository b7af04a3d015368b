import { Live } from './live.js';
export type Conversation = import('./types.js').Conversation;
/** The first conversations of the list. @extends {Live<Conversation[]>} */
export declare class ListWindow extends Live<Conversation[]> {
    #private;
    label: string;
    length: number;
    /** Whether the list has further conversations. */
    more: boolean;
    /** @param {ConversationList} list @param {string} label @param {number} length */
    constructor(list: ConversationList, label: string, length: number);
    /** Shows further conversations. @param {number} [count] */
    extend(count?: number): void;
    /** Stops its updates. The next `list` call with the same options creates a new window. */
    close(): void;
}
export declare class ConversationList {
    #private;
    /** @type {Live<Conversation[]>} */
    all: Live<Conversation[]>;
    /** @param {import('./state.js').State} state @param {import('./display.js').Display} display */
    constructor(state: import('./state.js').State, display: import('./display.js').Display);
    /** @param {string} label empty for all @param {number} length */
    window(label: string, length: number): ListWindow;
    /** @param {ListWindow} window */
    release(window: ListWindow): void;
    /** @param {string} key a `badgeKey` */
    total(key: string): Live<number>;
    /** @param {ListWindow} window */
    fill(window: ListWindow): void;
    /** @param {string[]} [ids] the rows that may look different, besides those whose writes have changed; all by default */
    refresh(ids?: string[]): void;
}
