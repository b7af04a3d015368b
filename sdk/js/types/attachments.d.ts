export type Attachment = import('./types.js').Attachment;
export type Changes = import('./types.js').Changes;
export type FileRef = import('./types.js').FileRef;
export type Message = import('./types.js').Message;
/**
 * @typedef {import('./types.js').Attachment} Attachment
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').FileRef} FileRef
 * @typedef {import('./types.js').Message} Message
 */
/** The default media type. */
export declare const ANY_TYPE = "application/octet-stream";
/**
 * The `data` objects that the SDK gave to the application. `edit` uses this to detect unchanged `data`.
 * @type {WeakSet<object>}
 */
export declare const handedOut: WeakSet<object>;
/**
 * Copies a message's `conversation` and `seq` into its files. A pending message has no `seq`, and is unchanged.
 * @template {Omit<Message, 'conversation'> & { conversation?: string }} T
 * @param {T} message
 * @param {string} [conversation]
 * @returns {T}
 */
export declare function withFileRefs<T extends Omit<Message, 'conversation'> & {
    conversation?: string;
}>(message: T, conversation?: string): T;
/** @param {import('./types.js').Conversation} row */
export declare function rowWithFileRefs(row: import('./types.js').Conversation): {
    id: import("./wire.js").components["schemas"]["Id"];
    kind: import("./wire.js").components["schemas"]["ConversationKind"];
    name: string | null;
    role: import("./wire.js").components["schemas"]["Role"];
    tail: number;
    read: number;
    unread: number;
    with?: import("./wire.js").components["schemas"]["Id"];
    data?: {
        [key: string]: string;
    };
    version?: number;
    pins?: number[];
    terms?: import("./wire.js").components["schemas"]["Terms"];
    muted_until_ms?: number;
    pinned?: boolean;
    hidden?: boolean;
    marked_unread?: boolean;
    cleared_to?: number;
    retention?: import("./wire.js").components["schemas"]["Retention"];
    new_ttl_ms?: number;
    active_at_ms?: number;
    stale_at_ms?: number;
    delivered_to?: number;
    label?: string;
    may?: string[];
    title: string;
    member_count?: number;
    mentions: number;
    seen: number;
    notifications?: false;
    mentions_only?: true;
    picture?: string;
    typing: string[];
    draft?: import("./types.js").Draft;
    thread_draft?: import("./types.js").Draft;
    refused?: true;
    preview?: true;
    readable?: boolean;
    active_ms: number;
    reads: Record<string, number>;
    from: number;
    recalled: number[];
    mentioned: number[];
    review?: boolean;
    rank_ms?: number;
    ends?: number[];
    ends_known?: boolean;
    unsent?: number;
    unconfirmed?: 'waiting' | 'overdue';
    bytes?: number;
    purge_ms?: number;
    profiles?: [string, import("./types.js").Profile][];
    senders?: [string, number][];
    kept_to?: number;
    last: import("./types.js").Message | null;
};
/** @param {Changes} changes @returns {Changes} */
export declare const changesWithFileRefs: (changes: Changes) => Changes;
/** @param {FileRef | string} file @returns {Attachment} */
export declare const pendingFile: (file: FileRef | string) => Attachment;
/** @param {Attachment} file */
export declare const sendFields: ({ id, conversation, seq }: Attachment) => {
    id: string;
    conversation: string | undefined;
    seq: number | undefined;
};
/** @param {FileRef} file @param {boolean} [thumbnail] */
export declare const downloadFields: ({ id, conversation, seq, profile }: FileRef, thumbnail?: boolean) => {
    id: string;
    conversation: string | undefined;
    seq: number | undefined;
    profile: string | undefined;
    thumbnail: true | undefined;
};
/** @param {string | { id: string } | undefined} picture */
export declare const pictureText: (picture: string | {
    id: string;
} | undefined) => string | undefined;
/**
 * The file that a `picture` names; `undefined` if it is not a file.
 * @param {string | undefined} picture
 * @param {{ profile: string } | { conversation: string }} owner the user or the conversation whose picture it is
 * @returns {FileRef | undefined}
 */
export declare const pictureFile: (picture: string | undefined, owner: {
    profile: string;
} | {
    conversation: string;
}) => FileRef | undefined;
