export type Conversation = import('./types.js').Conversation;
/**
 * The transaction that deletes all that the cluster also has. The next connection reads the conversations again.
 * @param {Pick<import('./types.js').Stored, 'position' | 'conversations' | 'outbox'>} stored
 * @param {import('./types.js').Store['page']} page
 * @returns {Promise<import('./types.js').Changes>}
 */
export declare function keepOnlyCopies({ position, conversations, outbox }: Pick<import('./types.js').Stored, 'position' | 'conversations' | 'outbox'>, page: import('./types.js').Store['page']): Promise<import('./types.js').Changes>;
