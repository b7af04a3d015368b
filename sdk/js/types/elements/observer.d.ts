import { Live } from '../live.js';
import { ObservedMessages } from './observed.js';
export type Conversation = import('../types.js').Conversation;
export type Message = import('../types.js').Message;
export type Status = import('../types.js').Status;
export declare class Observer {
    #private;
    files: {
        /** @type {import('../files.js').Files['watchUrl']} */
        watchUrl: import('../files.js').Files['watchUrl'];
    };
    /** No sender has this ID, so no message is shown as the observer's own. */
    user: string;
    status: Live<import("../types.js").Status>;
    conversations: Live<import("../types.js").Conversation[]>;
    online: Live<{}>;
    /** @param {string[]} nodes @param {string} conversation @param {import('../roost.js').Options['token']} token */
    constructor(nodes: string[], conversation: string, token: import('../roost.js').Options['token']);
    /** @param {unknown} _target @param {import('../excerpt.js').Part} [part] */
    history(_target: unknown, { around, thread }?: import('../excerpt.js').Part): ObservedMessages;
    /** @param {Record<string, number | undefined>} range @returns {Promise<{ messages: Message[], more: boolean }>} */
    page(range: Record<string, number | undefined>): Promise<{
        messages: Message[];
        more: boolean;
    }>;
    /** @param {string} _conversation @param {number} seq */
    message(_conversation: string, seq: number): Promise<import("../types.js").Message | undefined>;
    /** The token reads no profiles, so the page's `names` names the members. @param {string} user */
    profile: (user: string) => Live<{
        name?: string;
        picture?: string;
        data?: {
            [key: string]: string;
        };
    }> | Live<{}>;
    /** A chat asks this to learn whether it may open the conversation, which `status` tells. */
    conversation(): Promise<void>;
    /** An observer leaves no read mark. */
    read(): Promise<void>;
    on: () => () => void;
    request(): Promise<void>;
    /** @param {Status['error']} [error] */
    close(error?: Status['error']): void;
}
