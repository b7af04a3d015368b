// What a conversation is about, beside its title.

/** The name of a direct conversation that a backend made with a key; otherwise empty. @param {import('../types.js').Conversation | undefined} row */
export const topicOf = (row) => (row?.kind === 'direct' && row.terms?.managed && row.name) || ''

/** A channel from Slack may have only a purpose. @param {{ data?: Record<string, string> }} channel */
export const topicOfChannel = ({ data }) => data?.topic ?? data?.purpose ?? ''
