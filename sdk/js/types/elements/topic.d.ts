/** The name of a direct conversation that a backend made with a key; otherwise empty. @param {import('../types.js').Conversation | undefined} row */
export declare const topicOf: (row: import('../types.js').Conversation | undefined) => string;
