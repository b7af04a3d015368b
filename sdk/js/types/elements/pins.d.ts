export type Context = import('./context.js').Context;
export type Talk = import('./talk.js').Talk;
/** @param {Context} context @param {Talk} talk */
export declare function drawPins(context: Context, talk: Talk): false | import("./render.js").VirtualNode;
