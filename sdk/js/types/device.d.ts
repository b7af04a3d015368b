import { State } from './state.js';
import { Tokens } from './token.js';
export type Changes = import('./types.js').Changes;
export type Outgoing = import('./types.js').Outgoing;
export type Store = import('./types.js').Store;
export type Hearer = {
    /**
     * something was written: merges it into the state
     */
    changed: (changes: Changes) => void;
    /**
     * what is not stored, such as typing and the status
     */
    noticed: (notice: any) => void;
};
/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Outgoing} Outgoing
 * @typedef {import('./types.js').Store} Store
 * @typedef {object} Hearer
 * @property {(changes: Changes) => void} changed something was written: merges it into the state
 * @property {(notice: any) => void} noticed what is not stored, such as typing and the status
 */
export declare class Device {
    #private;
    options: import("./roost.js").Options;
    hearer: Hearer;
    /** @type {import('./platform.js').Platform} */
    platform: import('./platform.js').Platform;
    /** Addresses of the cluster's nodes. */
    nodes: string[];
    tokens: Tokens;
    /** Settles when what is stored is in `state`. */
    ready: Promise<unknown>;
    state: State;
    /** @param {import('./roost.js').Options} options @param {Hearer} hearer */
    constructor(options: import('./roost.js').Options, hearer: Hearer);
    /**
     * Has the tab that leads do something.
     * @param {'call' | 'members' | 'older' | 'read' | 'wake' | 'watch'} what a method of `Sync`
     * @param {unknown} [input]
     * @returns {Promise<any>}
     */
    ask(what: 'call' | 'members' | 'older' | 'read' | 'wake' | 'watch', input?: unknown): Promise<any>;
    /** Makes a request until a node answers it. @param {string} operation @param {object} fields @returns {Promise<any>} */
    request(operation: string, fields: object): Promise<any>;
    /**
     * Makes a request now or never: it fails with `lost` without a connection, and is not repeated.
     * @param {string} operation
     * @param {object} fields
     * @returns {Promise<any>}
     */
    once(operation: string, fields: object): Promise<any>;
    /** Tells all tabs, this one too, something that is not stored. @param {object} notice */
    notify(notice: object): void;
    /** @type {Store['page']} */
    page: Store['page'];
    /** Puts a message into the outbox. @param {Omit<Outgoing, 'place' | 'sender' | 'at_ms' | 'seq'>} message */
    enqueue(message: Omit<Outgoing, 'place' | 'sender' | 'at_ms' | 'seq'>): Promise<void>;
    /** Takes a message out of the outbox. @param {number} place */
    discard(place: number): Promise<void>;
    /** The store, while the client is open. */
    store(): Promise<import("./types.js").Store>;
    close(): Promise<void>;
    /** Ends every tab's client, and removes all that is stored. */
    logout(clear?: (/** @type {Store} */ store: Store) => Promise<void>): Promise<void>;
}
