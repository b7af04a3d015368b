export type Message = import('./types.js').Message;
export type Place = import('./roost.js').Place;
export type Piece = string | import('./reply.js').Update;
export type Pieces = AsyncIterable<Piece> | Iterable<Piece>;
export type Change = {
    body?: string;
    data?: Record<string, string>;
    interrupted?: boolean;
    streaming?: boolean;
    version?: number;
};
export type Watcher = {
    edited: (message: Message) => void;
    ended: (error: Error) => void;
    disconnected: () => void;
};
export type Channel = {
    platform: import('./platform.js').Platform;
    /**
     * is repeated until a node answers
     */
    edit: (fields: Place & Change & {
        client_id: string;
    }) => Promise<{
        at_ms: number;
        version?: number;
    }>;
    append: (piece: import('./texts.js').Piece) => Promise<{
        offset: number;
    }>;
    message: (place: Place) => Promise<Message | undefined>;
    /**
     * whether the node has the message, so that its `not_found` is final
     */
    has: (place: Place) => boolean;
    /**
     * is given each accepted piece
     */
    show?: (piece: import('./texts.js').Piece) => void;
    /**
     * returns the functions that end the watch
     */
    watch?: (place: Place, watcher: Watcher) => (() => void)[];
};
export declare class Stream {
    #private;
    /** @param {Channel} channel @param {Pieces} pieces */
    constructor(channel: Channel, pieces: Pieces);
    /**
     * Makes a message stream again, without its text, status and sources. The cluster restores them if no text follows.
     * @param {Message | undefined} message as it is now @param {string} [client_id] @returns {Promise<Message>}
     */
    restart(message: Message | undefined, client_id?: string): Promise<Message>;
    /** Closes the input unread, so that `write` changes nothing. */
    skip(): void;
    /** @param {Promise<Message>} sending the message, without text @returns {Promise<Message>} the complete one */
    write(sending: Promise<Message>): Promise<Message>;
}
