export type Conversation = import('./types.js').Conversation;
export type Profile = import('./types.js').Profile;
/**
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Profile} Profile
 */
/** The users whom a row shows. @param {Conversation} row */
export declare const usersOf: (row: Conversation) => string[];
export declare class Names {
    #private;
    /** @param {[string, Profile][]} profiles */
    learn(profiles: [string, Profile][]): void;
    /** The row with the newest profiles; the same object if it has them. @param {Conversation} row @returns {Conversation} */
    named: (row: Conversation) => Conversation;
}
