export type Conversation = import('./types.js').Conversation;
export type Profile = import('./types.js').Profile;
/**
 * The users that a row shows: a direct conversation's peer, and the senders of its stored messages.
 * @param {Conversation} row
 */
export declare const usersOf: ({ with: peer, last, senders }: Conversation) => string[];
/**
 * Updates each row's `senders` for a transaction's messages, and drops those whose messages are no longer stored.
 * @template {import('./types.js').Changes} T
 * @param {T} changes with a row for each message @returns {T}
 */
export declare function withSenders<T extends import('./types.js').Changes>(changes: T): T;
export declare class Names {
    #private;
    /** The users whom a row shows, and about whom no node has answered. @type {Set<string>} */
    missing: Set<string>;
    /** Returns the users whose name or picture is new. @param {[string, Profile][]} profiles */
    learn(profiles: [string, Profile][]): Set<any>;
    /**
     * Returns the row with current profiles, or the same object if none changed.
     * @param {Conversation} row @returns {Conversation}
     */
    named: (row: Conversation) => Conversation;
}
