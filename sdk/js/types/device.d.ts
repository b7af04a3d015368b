import { Effort } from './backoff.js';
import { Http } from './http.js';
import { Intake } from './intake.js';
import { Log } from './log.js';
import { Logouts } from './logouts.js';
import { Previews } from './previews.js';
import { State } from './state.js';
import { Storage } from './storage.js';
import { Tokens } from './token.js';
export type Changes = import('./types.js').Changes;
export type Outgoing = import('./types.js').Outgoing;
export type Store = import('./types.js').Store;
export type Stored = import('./types.js').Stored;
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
    effort: Effort;
    /** @type {Http} */
    http: Http;
    /** @type {Previews} */
    previews: Previews;
    logouts: Logouts;
    /** Settles when what is stored is in `state`. */
    ready: Promise<void>;
    state: State;
    log: Log;
    intake: Intake;
    isEnded: boolean;
    isOnline: boolean;
    /** @param {import('./roost.js').Options} options @param {Hearer} hearer */
    constructor(options: import('./roost.js').Options, hearer: Hearer);
    get leads(): boolean;
    get isFailing(): boolean;
    /**
     * Has the tab that leads do something.
     * @param {'backlog' | 'call' | 'listen' | 'media' | 'members' | 'older' | 'read' | 'receive' | 'sync' | 'wake' | 'watch'} what see `Leader.serve`
     * @param {unknown} [input]
     * @returns {Promise<any>}
     */
    ask(what: 'backlog' | 'call' | 'listen' | 'media' | 'members' | 'older' | 'read' | 'receive' | 'sync' | 'wake' | 'watch', input?: unknown): Promise<any>;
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
    /** The entries after a place, in a store that tabs share. @param {number} after */
    entries(after: number): Promise<import("./types.js").Outgoing[]>;
    /** Runs a `sync` job that includes the entries which are still being stored. @param {number} timeout_ms @returns {Promise<boolean>} */
    sync(timeout_ms: number): Promise<boolean>;
    /** Takes a message out of the outbox. @param {number} place @param {Outgoing} [entry] */
    discard(place: number, entry?: Outgoing): Promise<void>;
    /** @param {string} key @param {() => unknown} draft called once the state is loaded */
    setDraft(key: string, draft: () => unknown): Promise<void>;
    /** The storage, while the client is open. */
    storage(): Promise<Storage>;
    close(): Promise<void>;
    /**
     * Ends every tab's client and the device, and removes all that is stored. That is recorded before the first wait.
     * @param {number} wait_ms for a node's confirmation @param {() => Promise<unknown>} farewell runs while the client is open
     * @param {(store: Store) => Promise<void>} [clear] replaces the store's own, and is not recorded
     */
    logout(wait_ms: number, farewell: () => Promise<unknown>, clear?: (store: Store) => Promise<void>): Promise<undefined>;
    reconnect(): void;
}
