export type Place = import('./roost.js').Place;
export type Commit = (changes: {
    recalled: Place[];
}) => Promise<void>;
/** Commits only the deletions of cleared messages, of a transaction that does not fit. @param {import('./types.js').Changes} changes @param {Commit} commit */
export declare function removeCleared({ conversations, recalled }: import('./types.js').Changes, commit: Commit): Promise<void>;
/**
 * Deletes the messages that the server reports as cleared. When memory is full too, the item that says so waits behind
 * messages that no longer fit.
 * @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>} parts
 * @param {import('./connection.js').Connection} connection
 */
export declare function reclaimCleared({ state, page, commit }: Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>, connection: import('./connection.js').Connection): Promise<void>;
