export type Message = import('./types.js').Message;
export type Pieces = AsyncIterable<string> | Iterable<string>;
export declare class Stream {
    #private;
    /** @param {import('./roost.js').Roost} roost @param {import('./device.js').Device} device @param {Pieces} pieces */
    constructor(roost: import('./roost.js').Roost, device: import('./device.js').Device, pieces: Pieces);
    /** @param {Promise<Message>} sending the message, without text @returns {Promise<Message>} the complete one */
    write(sending: Promise<Message>): Promise<Message>;
}
