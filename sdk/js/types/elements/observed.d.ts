import { Live } from '../live.js';
export type Message = import('../types.js').Message;
/** @extends {Live<Message[]>} */
export declare class ObservedMessages extends Live<Message[]> {
    #private;
    close: () => void;
    moreNewer: boolean;
    more: boolean;
    /** @param {import('./observer.js').Observer} observer @param {import('../excerpt.js').Part} part @param {() => void} close */
    constructor(observer: import('./observer.js').Observer, part: import('../excerpt.js').Part, close: () => void);
    get conversation(): import("../types.js").Conversation;
    older(limit?: number): Promise<void>;
    newer(limit?: number): Promise<void>;
    /** Reads the newest messages, back to those that it has. */
    refresh(): Promise<void>;
}
