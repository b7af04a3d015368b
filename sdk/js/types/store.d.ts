export type Changes = import('./types.js').Changes;
export type Message = import('./types.js').Message;
export type Outgoing = import('./types.js').Outgoing;
export type Store = import('./types.js').Store;
/** Reads files into buffers: a picked file may change, and Safari's private windows store no `Blob`. @param {import('./types.js').Copies} copies */
export declare function buffered(copies: import('./types.js').Copies): Promise<Map<string, ArrayBuffer>>;
/** A store in memory, which ends with the program. @implements {Store} */
export declare class MemoryStore implements Store {
    #private;
    takesPlaces: boolean;
    load(): Promise<{
        device: string;
        position: import("./types.js").Position | undefined;
        conversations: import("./types.js").Conversation[];
        outbox: import("./types.js").Outgoing[];
        drafts: [string, unknown][];
    }>;
    /** @param {string} conversation @param {number} before @param {number} limit */
    page(conversation: string, before: number, limit: number): Promise<import("./types.js").Message[]>;
    /** @param {Changes} changes */
    commit({ reset, position, conversations, messages, recalled, gone, outbox, settled, }: Changes): Promise<void>;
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
        mention_all?: boolean;
        alerts?: import("./wire.js").components["schemas"]["Id"][];
        origin?: import("./wire.js").components["schemas"]["Origin"];
        place: number;
        conversation: string;
        seq: number;
        client_id?: string;
        streaming?: boolean;
        files?: import("./types.js").Attachment[];
        error?: string;
        error_message?: string;
        error_reason?: string;
        limited?: {
            limit: string;
            until_ms: number;
        };
        durable?: false;
        to?: string;
        conversation_name?: string;
        ttl_ms?: number;
        keep_unread?: boolean;
        restores?: number;
        operation?: 'edit' | 'recall' | 'react' | 'pin' | 'mark_unread' | 'set_notifications' | 'join' | 'leave';
        fields?: Pick<import("./types.js").Message, 'body' | 'data' | 'mentions' | 'mention_all'> & {
            seq?: number;
            version?: number;
            follows?: string;
            reaction?: string;
            on?: boolean;
            mentions_only?: boolean;
        };
        uploaded?: import("./types.js").Attachment[];
        reuploaded?: boolean;
    }>;
    /** @param {number} place @param {string} name */
    file(place: number, name: string): Promise<ArrayBuffer | undefined>;
    /** @param {string} key */
    draft(key: string): Promise<unknown>;
    /** @param {string} key @param {unknown} draft */
    setDraft(key: string, draft: unknown): Promise<void>;
    clearDrafts(): Promise<void>;
    close(): void;
    clear(): Promise<void>;
}
