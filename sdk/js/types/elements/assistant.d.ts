export type Message = import('../types.js').Message;
export type Say = import('./words.js').Say;
/** What a streaming reply is doing; empty once its text says enough. @param {Say} say @param {Message} message */
export declare const statusOf: (say: Say, { streaming, body, data }: Message) => string;
/** @param {Message} message */
export declare const isRegenerable: ({ data }: Message) => boolean;
/** A message's reactions, without the one that asks to regenerate it. @param {Message} message */
export declare const reactionsOf: (message: Message) => {
    text: string;
    count: number;
    mine?: boolean;
}[];
/** A numbered list. A source keeps its number if an earlier one is malformed, since the text may cite it. @param {Say} say @param {Message} message */
export declare function drawSources(say: Say, message: Message): false | import("./render.js").VirtualNode;
