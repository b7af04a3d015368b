export type Message = import('./types.js').Message;
/** @typedef {import('./types.js').Message} Message */
/**
 * @param {Message} message a stored one
 * @param {import('./types.js').Outgoing[]} amendments those of its conversation, in order
 * @returns {Message | undefined} `undefined` if it is being recalled
 */
export declare function amended(message: Message, amendments: import('./types.js').Outgoing[]): Message | undefined;
