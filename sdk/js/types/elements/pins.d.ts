export type Context = import('./context.js').Context;
export type ChatPane = import('./talk.js').ChatPane;
/** @param {Context} context @param {ChatPane} pane */
export declare function drawPins(context: Context, pane: ChatPane): false | import("./render.js").VirtualNode;
