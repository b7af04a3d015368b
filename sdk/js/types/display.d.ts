import { Live } from './live.js';
import { Texts } from './texts.js';
export type Conversation = import('./types.js').Conversation;
export type Profile = import('./types.js').Profile;
export declare class Display {
    #private;
    texts: Texts;
    /**
     * @param {import('./device.js').Device} device @param {() => Conversation[]} listed
     * @param {(conversation?: string) => void} changed refreshes a conversation's row and messages, or else all rows
     */
    constructor(device: import('./device.js').Device, listed: () => Conversation[], changed: (conversation?: string) => void);
    /** A user's profile, which is watched from now on. @param {string} user */
    profile(user: string): Live<{
        name?: string;
        picture?: string;
        data?: {
            [key: string]: string;
        };
        kind?: import("./wire.js").components["schemas"]["UserKind"];
    }>;
    /**
     * Shows the profiles that were stored with these conversations, until current ones arrive.
     * @param {Conversation[]} rows
     */
    restore(rows: Conversation[]): void;
    forget(): void;
    /** Watches the peers of the rows that are on the screen. @param {Conversation[]} rows */
    watchPeers(rows: Conversation[]): void;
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
