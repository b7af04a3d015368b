import { Live } from './live.js';
export type Conversation = import('./types.js').Conversation;
export declare class Labels {
    #private;
    /** @param {Live<Conversation[]>} all @param {import('./state.js').State} state */
    constructor(all: Live<Conversation[]>, state: import('./state.js').State);
    /** @param {string} label */
    list(label: string): Live<import("./types.js").Conversation[]>;
    /** @param {string} label */
    total(label: string): Live<number>;
    refresh(): void;
}
