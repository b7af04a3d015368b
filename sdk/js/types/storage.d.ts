import { Backlog } from './backlog.js';
export type Changes = import('./types.js').Changes;
export type Outgoing = import('./types.js').Outgoing;
export type Store = import('./types.js').Store;
/** Throws an error again, unless it is a store's failure. @param {any} error @returns {undefined} */
export declare function unlessRefusal(error: any): undefined;
export declare class Storage {
    #private;
    isMissing: boolean;
    /** @type {Store} */
    store: Store;
    backlog: Backlog;
    /**
     * @param {Store | undefined} store none while it cannot be opened
     * @param {import('./state.js').State} state @param {import('./log.js').Log} log
     */
    constructor(store: Store | undefined, state: import('./state.js').State, log: import('./log.js').Log);
    get isFailing(): boolean;
    /** The last item that may be acknowledged. */
    get committed(): number;
    /** @type {Store['page']} */
    page: Store['page'];
    /** @param {number} place @param {string} name */
    file(place: number, name: string): Promise<import("./types.js").FileData | undefined>;
    /** @param {string} key */
    draft(key: string): Promise<unknown>;
    /** Follows the changes of all tabs, before the state does. @param {Changes} changes */
    note(changes: Changes): void;
    /** @param {Changes} changes another tab's whole backlog */
    replaceBacklog({ gone, ...changes }: Changes): void;
    /** Takes the unsent entries and the drafts of a client that had no store, behind the store's own. @param {Storage} old @param {import('./types.js').Stored} stored */
    inherit({ backlog }: Storage, { outbox, position }: import('./types.js').Stored): void;
    /** Commits the leading tab's changes, or else marks them for the backlog. @param {Changes} changes @param {number} term @returns {Promise<Changes>} */
    commit(changes: Changes, term: number): Promise<Changes>;
    /** The same for the changes that any tab may make. @param {Pick<Changes, 'settled' | 'drafts'>} changes @returns {Promise<Changes>} */
    change(changes: Pick<Changes, 'settled' | 'drafts'>): Promise<Changes>;
    /**
     * Stores an outbox entry, or else marks it for the backlog.
     * @param {Omit<Outgoing, 'place'>} message @param {import('./types.js').Copies | undefined} copies
     * @param {Promise<unknown>} [earlier] settles when the entries before it are in the state
     * @returns {Promise<Changes & { outbox: Outgoing[] }>}
     */
    enqueue(message: Omit<Outgoing, 'place'>, copies: import('./types.js').Copies | undefined, earlier?: Promise<unknown>): Promise<Changes & {
        outbox: Outgoing[];
    }>;
    /**
     * Commits as much of the backlog as the store takes. The caller must not commit concurrently.
     * @param {number} term @param {(changes: Changes) => void} tell passes each stored part to all tabs
     * @param {import('./platform.js').Platform} platform
     */
    flush(term: number, tell: (changes: Changes) => void, platform: import('./platform.js').Platform): Promise<void>;
}
