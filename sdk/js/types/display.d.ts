import { Live } from './live.js';
import { Texts } from './texts.js';
export type Conversation = import('./types.js').Conversation;
export type Profile = import('./types.js').Profile;
export declare class Display {
    #private;
    texts: Texts;
    /** @param {import('./device.js').Device} device @param {(conversation?: string) => void} changed refreshes the list, and the given conversation's messages */
    constructor(device: import('./device.js').Device, changed: (conversation?: string) => void);
    /** A user's profile, which is watched from now on. @param {string} user */
    profile(user: string): Live<{
        name?: string;
        picture?: string;
        data?: {
            [key: string]: string;
        };
    }>;
    /**
     * Shows the profiles that were stored with these conversations, until current ones arrive.
     * @param {Conversation[]} rows
     */
    restore(rows: Conversation[]): void;
    forget(): void;
    /** The list of conversations as it is shown. @param {Conversation[]} rows */
    list(rows: Conversation[]): import("./types.js").Conversation[];
    /** @param {Conversation} row @returns {Conversation} */
    conversation(row: Conversation): Conversation;
    /**
     * Handles a status change, a chunk of streamed text, or profile updates.
     * @param {import('./watches.js').Notice & { status?: import('./types.js').Status, piece?: import('./texts.js').Piece }} notice
     */
    noticed({ status, piece, profiles, unwatched }: import('./watches.js').Notice & {
        status?: import('./types.js').Status;
        piece?: import('./texts.js').Piece;
    }): void;
}
