import { RoostError } from './errors.js';
export type Changes = import('./types.js').Changes;
export type Conversation = import('./types.js').Conversation;
export type Message = import('./types.js').Message;
export type Outgoing = import('./types.js').Outgoing;
export type Store = import('./types.js').Store;
/** The browser's own database, shared by all tabs. @implements {Store} */
export declare class IndexedStore implements Store {
    #private;
    db: IDBDatabase;
    takesPlaces: boolean;
    /** @type {import('./types.js').Folder} */
    media: import('./types.js').Folder;
    /** @param {IDBDatabase} db @param {(why: RoostError) => void} gone */
    constructor(db: IDBDatabase, gone: (why: RoostError) => void);
    /**
     * @param {string} name
     * @param {(why: RoostError) => void} gone another tab logs out or has a newer version of the SDK, or
     *   the browser closed the database and does not open it again
     * @param {() => void} [blocked] it must wait for a tab that has an older version open
     */
    static open(name: string, gone: (why: RoostError) => void, blocked?: () => void): Promise<IndexedStore>;
    load(): Promise<{
        device: any;
        position: any;
        conversations: any[];
        outbox: any[];
        drafts: [string, unknown][];
    }>;
    /** @param {number} after @returns {Promise<Outgoing[]>} */
    entries(after: number): Promise<Outgoing[]>;
    /** @param {string} conversation @param {number} before @param {number} limit */
    page(conversation: string, before: number, limit: number): Promise<import("./types.js").Message[]>;
    /** @param {Changes} changes @param {number} [term] */
    commit(changes: Changes, term?: number): Promise<void>;
    /**
     * A full database refuses every transaction that writes, so this one only deletes. `load` corrects the rows.
     * @param {Conversation[]} evicted @param {number} [term]
     */
    shed(evicted: Conversation[], term?: number): Promise<void>;
    /** @param {Omit<Outgoing, 'place'>} message @param {import('./types.js').Copies} [copies] @returns {Promise<Outgoing>} */
    enqueue(message: Omit<Outgoing, 'place'>, copies?: import('./types.js').Copies): Promise<Outgoing>;
    /** @param {number} place @param {string} name @returns {Promise<ArrayBuffer | undefined>} */
    file(place: number, name: string): Promise<ArrayBuffer | undefined>;
    /** @param {string} key @returns {Promise<unknown>} */
    draft(key: string): Promise<unknown>;
    /** @param {string} key @param {unknown} draft */
    setDraft(key: string, draft: unknown): Promise<void>;
    clearDrafts(): Promise<void>;
    lead(): Promise<number>;
    close(): void;
    /** Empties the database at once, and removes it when no tab has it open any more. @param {number} [term] */
    clear(term?: number): Promise<void>;
}
