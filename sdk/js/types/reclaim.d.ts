/**
 * Deletes the stored messages that the server reports as cleared by the user.
 * @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>} parts
 * @param {import('./connection.js').Connection} connection
 */
export declare function reclaimCleared({ state, page, commit }: Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>, connection: import('./connection.js').Connection): Promise<void>;
