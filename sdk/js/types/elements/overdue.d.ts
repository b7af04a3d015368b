export declare class Overdue {
    #private;
    /** Counts the changes of what `has` answers. */
    revision: number;
    /** @param {() => void} changed */
    constructor(changed: () => void);
    /** @param {{ client_id?: string }} entry */
    has: ({ client_id }: {
        client_id?: string;
    }) => boolean;
    /** @param {import('../types.js').Outgoing[]} outbox */
    update: (outbox: import('../types.js').Outgoing[]) => void;
}
