export type Conversation = import('./types.js').Conversation;
export type Profile = import('./types.js').Profile;
/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Profile} Profile
 */
/**
 * The users that a list entry shows: a direct conversation's peer, and the last message's sender.
 * @param {Conversation} row
 */
export declare const usersOf: (row: Conversation) => string[];
export declare class Names {
    #private;
    /** @param {[string, Profile][]} profiles */
    learn(profiles: [string, Profile][]): void;
    /**
     * Returns the row with current profiles, or the same object if none changed.
     * @param {Conversation} row @returns {Conversation}
     */
    named: (row: Conversation) => Conversation;
}
