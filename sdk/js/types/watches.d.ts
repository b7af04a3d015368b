export type Profile = import('./types.js').Profile;
export type Notice = {
    profiles?: [string, Profile][];
    unwatched?: string[];
};
/**
 * Asks for profiles in batches that a node accepts.
 * @param {string[]} users
 * @param {(batch: string[]) => Promise<unknown>} request
 */
export declare function inBatches(users: string[], request: (batch: string[]) => Promise<unknown>): Promise<void>;
export declare class Watches {
    #private;
    connection: import("./connection.js").Connection;
    tell: (notice: Notice) => void;
    /**
     * The users whose profiles were pushed during the current request, whose response may be older.
     * @type {Set<string>}
     */
    pushed: Set<string>;
    /** @param {import('./connection.js').Connection} connection @param {(notice: Notice) => void} tell notifies all tabs */
    constructor(connection: import('./connection.js').Connection, tell: (notice: Notice) => void);
    /** Adds watches for these users, and reports their current profiles. @param {string[]} users */
    add(users: string[]): Promise<void>;
}
