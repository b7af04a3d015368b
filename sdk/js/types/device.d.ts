import { Http } from './http.js';
import { Logouts } from './logouts.js';
import { Previews } from './previews.js';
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
export declare class Device {
    #private;
    options: import("./roost.js").Options;
    hearer: Hearer;
    /** @type {import('./platform.js').Platform} */
    platform: import('./platform.js').Platform;
    /** Addresses of the cluster's nodes. */
    nodes: string[];
    tokens: Tokens;
    /** @type {Http} */
    http: Http;
    /** @type {Previews} */
    previews: Previews;
    logouts: Logouts;
    /** Settles when what is stored is in `state`. */
    ready: Promise<unknown>;
    state: State;
    isOnline: boolean;
    /** @param {import('./roost.js').Options} options @param {Hearer} hearer */
    constructor(options: import('./roost.js').Options, hearer: Hearer);
    /**
     * Has the tab that leads do something.
     * @param {'call' | 'listen' | 'members' | 'older' | 'read' | 'sync' | 'wake' | 'watch'} what a method of `Sync`
     * @param {unknown} [input]
     * @returns {Promise<any>}
     */
    ask(what: 'call' | 'listen' | 'members' | 'older' | 'read' | 'sync' | 'wake' | 'watch', input?: unknown): Promise<any>;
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
    /**
     * Stores an outbox entry. Entries keep the order of the calls, however long their files take to copy.
     * @param {Omit<Outgoing, 'place' | 'sender' | 'at_ms' | 'seq'>} message @param {unknown[]} [given] its files, if one is local
     * @param {() => Promise<object>} [condition] further `fields` of an edit, which depend on the entries before it
     */
    enqueue(message: Omit<Outgoing, 'place' | 'sender' | 'at_ms' | 'seq'>, given?: unknown[], condition?: () => Promise<object>): Promise<void>;
    /** Runs a `sync` job that includes the entries which are still being stored. @param {number} timeout_ms @returns {Promise<boolean>} */
    sync(timeout_ms: number): Promise<boolean>;
    /** Takes a message out of the outbox. @param {number} place @param {Outgoing} [entry] */
    discard(place: number, entry?: Outgoing): Promise<void>;
    /** The store, while the client is open. */
    store(): Promise<import("./types.js").Store>;
    close(): Promise<void>;
    /** Ends every tab's client and the device, and removes all that is stored. @param {number} wait_ms for a node's confirmation */
    logout(wait_ms: number, clear?: (/** @type {Store} */ store: Store) => Promise<void>): Promise<void>;
    reconnect(): void;
}
