export type Conversation = import('../types.js').Conversation;
/** @typedef {import('../types.js').Conversation} Conversation */
/** Ignores case, spacing, invisible characters and compatibility forms. @param {string} name */
export declare const fold: (name: string) => string;
/**
 * The folded names that several users have.
 * @param {Conversation[]} rows @param {Iterable<[string, string]>} others further users, each with its name
 */
export declare function sharedNames(rows: Conversation[], others: Iterable<[string, string]>): Set<string>;
