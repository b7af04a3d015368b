/**
 * Replays one page, or ends the replay if nothing needs it. The caller must not apply queue items concurrently.
 * @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>} parts
 * @param {import('./connection.js').Connection} connection @param {boolean} hasListeners
 */
export declare function replayPage({ state, page, commit }: Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>, connection: import('./connection.js').Connection, hasListeners: boolean): Promise<void>;
