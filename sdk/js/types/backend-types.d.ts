export type With<Base, Fields> = import('./types.js').With<Base, Fields>;
export type Wire = import('./types.js').Wire;
export type Attachment = import('./types.js').Attachment;
export type Message = import('./types.js').Message;
export type Terms = import('./types.js').Terms;
export type Data = Record<string, string>;
export type ConversationKind = Wire['ConversationKind'];
export type Role = Wire['Role'];
export type DeviceKind = Wire['DeviceKind'];
export type BackendOptions = {
    /**
     * addresses, such as `10.0.0.1:7070` or `https://chat.example.org`
     */
    nodes: string | string[];
    /**
     * from `roost token NAME --backend`, or a function that gives one
     */
    token: string | (() => string | Promise<string>);
    /**
     * for a call with all of its retries, and for a transfer without progress; 30 s by default
     */
    timeout_ms?: number;
    /**
     * makes all requests, instead of `node:http` and the global `fetch`
     */
    fetch?: typeof globalThis.fetch;
};
export type Page<Item> = {
    items: Item[];
    more: boolean;
    next?: string;
};
export type PageOptions = {
    after?: string;
    limit?: number;
};
export type Details = {
    name?: string;
    picture?: string | Attachment;
    data?: Data;
    terms?: Terms;
    label?: string;
    labels?: Record<string, string>;
};
export type NewConversation = {
    /**
     * `group` by default
     */
    kind?: ConversationKind;
    /**
     * the first member by default
     */
    owner?: string;
    /**
     * it has no owner, and only the backend sets its permissions and roles
     */
    managed?: boolean;
    /**
     * your own unique key. If a conversation already has it, that conversation is returned unchanged
     */
    key?: string;
    /**
     * each message's lifetime
     */
    ttl_ms?: number;
    /**
     * an idempotency key, valid for a day
     */
    client_id?: string;
};
export type ConversationEntry = With<Wire['ConversationEntry'], {
    key?: string | null;
}>;
export type ConversationInfo = With<Omit<Wire['Conversation'], 'more' | 'applied'>, {
    key?: string | null;
}>;
export type Conversation = Pick<import('./types.js').Conversation, Exclude<keyof Wire['ConversationSummary'], 'mentions'>> & {
    mentions?: number;
};
export type MessageOptions = {
    /**
     * an idempotency key, valid for a day
     */
    client_id?: string;
    content_type?: string;
    ttl_ms?: number;
    /**
     * the `seq` of the message that it quotes
     */
    reply_to?: number;
    /**
     * the `seq` of the first message of its thread
     */
    thread?: number;
    /**
     * has no effect in an upgraded cluster, where a send always leaves earlier messages unread
     */
    keep_unread?: boolean;
    mentions?: string[];
    data?: Data;
    /**
     * the sender's uploads, or files of messages that the sender sees
     */
    files?: import('./types.js').FileRef[];
};
export type StreamOptions = Omit<MessageOptions, 'files'> & {
    sender: string;
    to?: string;
    conversation?: string;
    silent?: boolean;
    regenerate?: boolean;
};
export type Sent = Omit<Wire['Sent'], 'applied'>;
export type User = Wire['UserEntry'];
export type Presence = Wire['UserPresence'];
export type Device = Wire['Device'];
export type Follower = Wire['Follower'];
export type Deletion = Wire['Deletion'];
export type Report = With<Wire['OpenReport'], {
    message?: Message;
}>;
export type QueuePage = With<Omit<Wire['QueuePage'], 'applied'>, {
    items: import('./types.js').Item[];
}>;
export type Event = Omit<import('./types.js').Item, 'seq' | 'count' | 'change'> & {
    id: string;
    change?: string;
    report?: Report;
    [field: string]: unknown;
};
export type EventsPage = With<Wire['EventsPage'], {
    events: Event[];
}>;
export type WebhookRequest = {
    webhook: string;
    events: Event[];
    missed: boolean;
};
export type FilterRequest = {
    kind: string;
    sender?: string;
    body?: string;
    [field: string]: unknown;
};
export type Webhook = With<Wire['Webhook'], {
    kinds: string[];
}>;
export type Whom = Wire['PolicyScope'];
export type UserLimits = Wire['UserLimits'];
export type Policies = Required<Wire['Policies']>;
export type OnProgress = (done: number, size: number) => void;
export type UploadOptions = {
    /**
     * who owns the file
     */
    user: string;
    /**
     * by default the file's own
     */
    name?: string;
    /**
     * by default a `Blob`'s type, or guessed from the name
     */
    content_type?: string;
    width?: number;
    height?: number;
    duration_ms?: number;
    /**
     * an earlier upload
     */
    thumbnail?: {
        id: string;
    };
    /**
     * repeating it resumes the upload, so never reuse it for different content
     */
    client_id?: string;
    onProgress?: OnProgress;
    /**
     * cancels the upload, and deletes it
     */
    signal?: AbortSignal;
};
export type ReadOptions = {
    /**
     * the file's thumbnail instead of the file
     */
    thumbnail?: boolean;
    /**
     * read only what this user sees
     */
    user?: string;
    signal?: AbortSignal;
};
export type FileUrl = {
    url: string;
    path: string;
    valid_ms: number;
};
/**
 * @template Base, Fields
 * @typedef {import('./types.js').With<Base, Fields>} With
 */
/**
 * @typedef {import('./types.js').Wire} Wire
 * @typedef {import('./types.js').Attachment} Attachment
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Terms} Terms
 * @typedef {Record<string, string>} Data the application's own
 * @typedef {Wire['ConversationKind']} ConversationKind
 * @typedef {Wire['Role']} Role
 * @typedef {Wire['DeviceKind']} DeviceKind
 */
/**
 * @typedef {object} BackendOptions
 * @property {string | string[]} nodes addresses, such as `10.0.0.1:7070` or `https://chat.example.org`
 * @property {string | (() => string | Promise<string>)} token from `roost token NAME --backend`, or a function that gives one
 * @property {number} [timeout_ms] for a call with all of its retries, and for a transfer without progress; 30 s by default
 * @property {typeof globalThis.fetch} [fetch] makes all requests, instead of `node:http` and the global `fetch`
 */
/**
 * One page of a list. Pass `next` as `after` while `more` is true.
 * @template Item
 * @typedef {{ items: Item[], more: boolean, next?: string }} Page
 */
/** @typedef {{ after?: string, limit?: number }} PageOptions */
/**
 * A conversation's name, picture, custom data and permissions (`terms`). `label` is for all members' lists, and `labels` for single members'.
 * @typedef {{ name?: string, picture?: string | Attachment, data?: Data, terms?: Terms, label?: string, labels?: Record<string, string> }} Details
 */
/**
 * @typedef {object} NewConversation
 * @property {ConversationKind} [kind] `group` by default
 * @property {string} [owner] the first member by default
 * @property {boolean} [managed] it has no owner, and only the backend sets its permissions and roles
 * @property {string} [key] your own unique key. If a conversation already has it, that conversation is returned unchanged
 * @property {number} [ttl_ms] each message's lifetime
 * @property {string} [client_id] an idempotency key, valid for a day
 */
/**
 * An entry in the list of all conversations.
 * @typedef {With<Wire['ConversationEntry'], { key?: string | null }>} ConversationEntry
 */
/**
 * A conversation with its first 5,000 members.
 * @typedef {With<Omit<Wire['Conversation'], 'more' | 'applied'>, { key?: string | null }>} ConversationInfo
 */
/**
 * A conversation as one of its members sees it.
 * @typedef {Pick<import('./types.js').Conversation, Exclude<keyof Wire['ConversationSummary'], 'mentions'>> & { mentions?: number }} Conversation
 */
/**
 * What any message may have besides its body.
 * @typedef {object} MessageOptions
 * @property {string} [client_id] an idempotency key, valid for a day
 * @property {string} [content_type]
 * @property {number} [ttl_ms]
 * @property {number} [reply_to] the `seq` of the message that it quotes
 * @property {number} [thread] the `seq` of the first message of its thread
 * @property {boolean} [keep_unread] has no effect in an upgraded cluster, where a send always leaves earlier messages unread
 * @property {string[]} [mentions]
 * @property {Data} [data]
 * @property {import('./types.js').FileRef[]} [files] the sender's uploads, or files of messages that the sender sees
 */
/**
 * `regenerate` lets readers ask for another text.
 * @typedef {Omit<MessageOptions, 'files'> & { sender: string, to?: string, conversation?: string, silent?: boolean, regenerate?: boolean }} StreamOptions
 */
/** @typedef {Omit<Wire['Sent'], 'applied'>} Sent */
/** @typedef {Wire['UserEntry']} User */
/** @typedef {Wire['UserPresence']} Presence */
/** @typedef {Wire['Device']} Device */
/**
 * A follower of a WeChat official account.
 * @typedef {Wire['Follower']} Follower
 */
/** @typedef {Wire['Deletion']} Deletion */
/** @typedef {With<Wire['OpenReport'], { message?: Message }>} Report */
/**
 * One page of a user's delivery queue. For the next, pass the last item's `seq` as `after`, and this page's `mark`.
 * @typedef {With<Omit<Wire['QueuePage'], 'applied'>, { items: import('./types.js').Item[] }>} QueuePage
 */
/**
 * An entry in the event feed. `kind` determines its other fields; a `push` event has additional ones.
 * @typedef {Omit<import('./types.js').Item, 'seq' | 'count' | 'change'> & {
 *   id: string, change?: string, report?: Report, [field: string]: unknown,
 * }} Event
 */
/** @typedef {With<Wire['EventsPage'], { events: Event[] }>} EventsPage */
/** @typedef {{ webhook: string, events: Event[], missed: boolean }} WebhookRequest */
/** @typedef {{ kind: string, sender?: string, body?: string, [field: string]: unknown }} FilterRequest */
/** @typedef {With<Wire['Webhook'], { kinds: string[] }>} Webhook */
/** @typedef {Wire['PolicyScope']} Whom */
/** A user's own values for the policies' limits. @typedef {Wire['UserLimits']} UserLimits */
/** The cluster-wide permissions of users. @typedef {Required<Wire['Policies']>} Policies */
/** @typedef {(done: number, size: number) => void} OnProgress in bytes */
/**
 * @typedef {object} UploadOptions
 * @property {string} user who owns the file
 * @property {string} [name] by default the file's own
 * @property {string} [content_type] by default a `Blob`'s type, or guessed from the name
 * @property {number} [width]
 * @property {number} [height]
 * @property {number} [duration_ms]
 * @property {{ id: string }} [thumbnail] an earlier upload
 * @property {string} [client_id] repeating it resumes the upload, so never reuse it for different content
 * @property {OnProgress} [onProgress]
 * @property {AbortSignal} [signal] cancels the upload, and deletes it
 */
/**
 * @typedef {object} ReadOptions
 * @property {boolean} [thumbnail] the file's thumbnail instead of the file
 * @property {string} [user] read only what this user sees
 * @property {AbortSignal} [signal]
 */
/**
 * A signed URL that needs no token, valid for `valid_ms`. `url` points to one node; `path` works at any node.
 * @typedef {{ url: string, path: string, valid_ms: number }} FileUrl
 */
export {};
