/** @param {import('./context.js').Context} context @param {import('../types.js').Message} message */
export declare function openForward(context: import('./context.js').Context, message: import('../types.js').Message): void;
