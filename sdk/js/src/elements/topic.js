// What tells apart the direct conversations of one pair.

/** The name of a direct conversation that a backend made with a key; otherwise empty. @param {import('../types.js').Conversation | undefined} row */
export const topicOf = (row) => (row?.kind === 'direct' && row.terms?.managed && row.name) || ''
