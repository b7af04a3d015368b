export type Connection = import('./connection.js').Connection;
export type Call = {
    operation: string;
    fields: object;
    resolve: (ok: any) => void;
    reject: (error: unknown) => void;
};
export declare class Calls {
    #private;
    /** @param {() => void} changed called when a call is made, and when it has ended */
    constructor(changed: () => void);
    /** How many calls wait for their answer. */
    get size(): number;
    /**
     * Asks the cluster, again after each answer that says "later", until there is one.
     * @param {string} operation
     * @param {object} [fields]
     * @returns {Promise<any>}
     */
    make(operation: string, fields?: object): Promise<any>;
    /** Sends the open calls on this connection. @param {Connection} [connection] @param {string} [only] an operation; the others wait */
    use(connection?: Connection, only?: string): void;
    /** Gives up the open calls that name a message by its `seq`, or one of these conversations. @param {Error} error @param {Set<string>} ids */
    dropPlaced(error: Error, ids: Set<string>): void;
    close(): void;
}
