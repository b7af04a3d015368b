export type Message = import('./types.js').Message;
export type Piece = {
    conversation: string;
    seq: number;
    offset: number;
    body: string;
    edited_at_ms?: number;
};
export type Text = {
    conversation: string;
    seq: number;
    /**
     * tells the runs of a restarted message apart
     */
    edited_at_ms?: number;
    body: string;
    /**
     * of `body`
     */
    bytes: number;
    /**
     * pieces that came after a gap
     */
    early: Piece[];
    isFetching?: boolean;
    /**
     * for the next `partial`
     */
    timer?: ReturnType<typeof setTimeout>;
};
export declare class Texts {
    #private;
    /** @param {import('./device.js').Device} device @param {(conversation: string) => void} onGrowth */
    constructor(device: import('./device.js').Device, onGrowth: (conversation: string) => void);
    /**
     * Returns a message with its partial text, and starts tracking that text.
     * @param {Message} message @returns {Message}
     */
    shown(message: Message): Message;
    /** @param {Piece} piece */
    take(piece: Piece): void;
    /** Forgets the runs that have ended. @param {import('./types.js').Changes} changes */
    changed({ reset, gone, items }: import('./types.js').Changes): void;
    /** Refetches all texts after a reconnect, since pieces were missed. */
    catchUp(): void;
}
