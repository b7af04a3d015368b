export type Message = import('../types.js').Message;
export type Notice = {
    title: string;
    body: string;
    message: Message;
};
export declare class Notifier {
    #private;
    /** @param {import('./context.js').Context} context @param {(message: Message) => boolean} isSeen */
    constructor(context: import('./context.js').Context, isSeen: (message: Message) => boolean);
    close(): void;
}
