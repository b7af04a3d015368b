/**
 * @param {import('./context.js').Context} context @param {import('./talk.js').ChatPane} pane
 * @param {import('../types.js').Message[]} messages those that the pane shows
 * @param {(action: Promise<unknown>) => void} attempt
 */
export declare function drawRefused(context: import('./context.js').Context, pane: import('./talk.js').ChatPane, messages: import('../types.js').Message[], attempt: (action: Promise<unknown>) => void): import("./render.js").VirtualNode | undefined;
