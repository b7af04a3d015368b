export type Edits = import('./key-value-pages.js').Edits;
export type Entry = import('./key-value-pages.js').Entry;
export type KeyValueStorage = import('./key-value-pages.js').KeyValueStorage;
export type Changes = import('./types.js').Changes;
export type Conversation = import('./types.js').Conversation;
export type Folder = import('./types.js').Folder;
export type Message = import('./types.js').Message;
export type Outgoing = import('./types.js').Outgoing;
export type Store = import('./types.js').Store;
/** @implements {Store} */
export declare class KeyValueStore implements Store {
    #private;
    media: import("./types.js").Folder | undefined;
    takesPlaces: boolean;
    /**
     * Closes and replaces any open store of the same name, since the two would overwrite each other.
     * @param {KeyValueStorage} storage
     * @param {string} name
     * @param {object} options
     * @param {() => Promise<string>} options.newDevice makes a device ID
     * @param {import('./platform.js').StoreEvents} options.events
     * @param {number} [options.limit] in bytes
     * @param {Folder} [options.folder] for the outbox's files, whose names begin with their entry's `place`
     * @param {Folder} [options.media]
     */
    constructor(storage: KeyValueStorage, name: string, { newDevice, events, limit, folder, media }: {
        newDevice: () => Promise<string>;
        events: import('./platform.js').StoreEvents;
        limit?: number;
        folder?: Folder;
        media?: Folder;
    });
    /** Whether a store exists, and who has it open. @param {KeyValueStorage} storage @param {string} name */
    static find(storage: KeyValueStorage, name: string): Promise<{
        exists: boolean;
        holder: import("./platform.js").StoreEvents | undefined;
    }>;
    load(): Promise<{
        device: string;
        position: import("./types.js").Position | undefined;
        conversations: import("./types.js").Conversation[];
        outbox: import("./types.js").Outgoing[];
        drafts: [string, unknown][];
    }>;
    /** @param {string} conversation @param {number} before @param {number} limit */
    page(conversation: string, before: number, limit: number): Promise<import("./types.js").Message[]>;
    /** @param {number} place @param {string} name */
    file(place: number, name: string): Promise<import("./types.js").FileData | undefined>;
    /** @param {Changes} changes */
    commit(changes: Changes): Promise<void>;
    /** @param {Omit<Outgoing, 'place'>} message @param {import('./types.js').Copies} [copies] */
    enqueue(message: Omit<Outgoing, 'place'>, copies?: import('./types.js').Copies): Promise<{
        sender: import("./wire.js").components["schemas"]["Id"];
        at_ms: number;
        body?: string;
        body_base64?: string;
        content_type?: string;
        expires_at_ms?: number;
        reply_to?: number;
        mentions?: import("./wire.js").components["schemas"]["Id"][];
        data?: {
            [key: string]: string;
        };
        silent?: boolean;
        system?: boolean;
        edited_at_ms?: number;
        reactions?: import("./wire.js").components["schemas"]["Reaction"][];
        thread?: number;
        reply_count?: number;
        last_reply?: number;
        interrupted?: boolean;
        notify?: boolean;
        version?: number;
        conversation: string;
        seq: number;
        client_id?: string;
        streaming?: boolean;
        files?: import("./types.js").Attachment[];
        error?: string;
        error_message?: string;
        limited?: {
            limit: string;
            until_ms: number;
        };
        durable?: false;
        to?: string;
        ttl_ms?: number;
        keep_unread?: boolean;
        restores?: number;
        operation?: 'edit' | 'recall' | 'react' | 'leave';
        fields?: Pick<import("./types.js").Message, 'body' | 'data'> & {
            seq?: number;
            version?: number;
            follows?: string;
            reaction?: string;
            on?: boolean;
        };
        uploaded?: import("./types.js").Attachment[];
        reuploaded?: boolean;
        place: number;
    }>;
    /** @param {string} key */
    draft(key: string): Promise<unknown>;
    /** @param {string} key @param {unknown} draft */
    setDraft(key: string, draft: unknown): Promise<void>;
    clearDrafts(): Promise<void>;
    /** Resolves when all pending operations have finished. */
    close(): Promise<boolean>;
    clear(): Promise<void>;
}
