/**
 * Replays one page, or ends a replay that nothing needs. No item may be applied meanwhile.
 * @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>} parts
 * @param {import('./connection.js').Connection} connection @param {boolean} hasListeners
 */
export declare function replayPage({ state, page, commit }: Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>, connection: import('./connection.js').Connection, hasListeners: boolean): Promise<void>;
