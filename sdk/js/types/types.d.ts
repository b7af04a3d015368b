export type Message = {
    /**
     * empty while the first message to somebody is on its way
     */
    conversation: string;
    /**
     * its place in the conversation; 0 until the cluster has it
     */
    seq: number;
    sender: string;
    /**
     * when it was stored, or written
     */
    at_ms: number;
    body?: string;
    /**
     * a body that is no text
     */
    body_base64?: string;
    content_type?: string;
    client_id?: string;
    expires_at_ms?: number;
    /**
     * when it got its present body; not set by new `data`, or by the end of streaming
     */
    edited_at_ms?: number;
    /**
     * the `seq` of the message that it answers
     */
    reply_to?: number;
    /**
     * the `seq` of the message that starts the thread in which it is a reply
     */
    thread?: number;
    /**
     * how many replies its thread has; absent for none
     */
    reply_count?: number;
    /**
     * the `seq` of the newest reply in its thread, even if that is gone
     */
    last_reply?: number;
    /**
     * `body` is the text so far, and still grows
     */
    streaming?: boolean;
    /**
     * its text stopped before it was complete
     */
    interrupted?: boolean;
    /**
     * users
     */
    mentions?: string[];
    /**
     * the application's own
     */
    data?: Record<string, string>;
    /**
     * it doesn't count as unread, and nobody is notified of it
     */
    silent?: boolean;
    /**
     * the same, and the application speaks, not the sender
     */
    system?: boolean;
    /**
     * it counts as unread and notifies, although it is a `system` message
     */
    notify?: boolean;
    reactions?: Reaction[];
    files?: Attachment[];
    /**
     * the code of why the cluster refused it for good
     */
    error?: string;
    /**
     * the reason in words, such as a filter's
     */
    error_message?: string;
    /**
     * its turn in the outbox, while it is there
     */
    place?: number;
};
export type Attachment = {
    id: string;
    /**
     * as the uploader gave it: text, and never safe to use as a path
     */
    name: string;
    /**
     * as the uploader gave it
     */
    content_type: string;
    /**
     * in bytes
     */
    size: number;
    /**
     * of a picture or video, in pixels
     */
    width?: number;
    height?: number;
    /**
     * of a recording
     */
    duration_ms?: number;
    /**
     * it has one
     */
    thumbnail?: boolean;
    /**
     * of the message in which this user sees it
     */
    conversation?: string;
    /**
     * of that message
     */
    seq?: number;
};
export type FileRef = {
    id: string;
    conversation?: string;
    seq?: number;
    profile?: string;
};
export type LocalFile = {
    uri?: string;
    path?: string;
    tempFilePath?: string;
    name?: string | null;
    fileName?: string | null;
    type?: string | null;
    mimeType?: string | null;
    width?: number;
    height?: number;
};
export type FileData = Blob | ArrayBuffer | ArrayBufferView | LocalFile;
export type UploadOptions = {
    /**
     * by default that of a `File`
     */
    name?: string;
    /**
     * by default the type of a `Blob`
     */
    content_type?: string;
    /**
     * an upload of the same file under the same ID resumes the earlier one
     */
    client_id?: string;
    /**
     * cancels the upload, and deletes it
     */
    signal?: AbortSignal;
    onProgress?: (progress: Progress) => void;
    /**
     * with `height`; a browser measures pictures and videos by default
     */
    width?: number;
    height?: number;
    /**
     * a browser measures recordings by default
     */
    duration_ms?: number;
    /**
     * a small picture of it, or none; a browser makes one of a picture by default
     */
    thumbnail?: FileData | false;
};
export type Progress = {
    /**
     * bytes that a majority of the nodes has stored
     */
    sent: number;
    total: number;
    /**
     * why it is waiting to try again
     */
    error?: import('./errors.js').RoostError;
};
export type DownloadOptions = {
    /**
     * the file's thumbnail instead of the file
     */
    thumbnail?: boolean;
    signal?: AbortSignal;
};
export type Reaction = {
    text: string;
    count: number;
    mine?: boolean;
};
export type Conversation = {
    id: string;
    kind: 'direct' | 'group' | 'channel';
    name: string | null;
    /**
     * its name; for a direct one, the other user's name or else ID
     */
    title: string;
    /**
     * in a direct conversation, the other user
     */
    with?: string;
    member_count?: number;
    role: 'owner' | 'admin' | 'member';
    /**
     * the newest sequence
     */
    tail: number;
    /**
     * up to where this user has read
     */
    read: number;
    unread: number;
    /**
     * how many of the unread messages mention this user
     */
    mentions: number;
    /**
     * up to where all others have read, as far as that is told
     */
    seen: number;
    /**
     * the newest message
     */
    last: Message | null;
    /**
     * there, and false, if this user turned them off
     */
    notifications?: false;
    /**
     * there, and true, if messages that mention this user still notify
     */
    mentions_only?: true;
    /**
     * where its picture is; for a direct one, the other user's
     */
    picture?: string;
    /**
     * the application's own
     */
    data?: Record<string, string>;
    /**
     * how often name, picture, data or terms were changed
     */
    version?: number;
    /**
     * who may do what, where that was said
     */
    terms?: Terms;
    /**
     * the `seq` of each message that is pinned for all
     */
    pins?: number[];
    /**
     * until when this user may not write; past all dates where no end was named
     */
    muted_until_ms?: number;
    /**
     * this user wants it at the top of the list
     */
    pinned?: boolean;
    /**
     * this user wants it out of the list until the next message
     */
    hidden?: boolean;
    /**
     * this user marked it so
     */
    marked_unread?: boolean;
    /**
     * the newest message that is gone for this user alone
     */
    cleared_to?: number;
    /**
     * how long it keeps messages, if not for ever
     */
    retention?: Retention;
    /**
     * who types now
     */
    typing: string[];
    /**
     * when something was last said
     */
    active_ms: number;
    /**
     * how far each of the others has read, as far as that is told
     */
    reads: Record<string, number>;
    /**
     * for the SDK: the stored messages are complete from here on; all at 0 or 1
     */
    from: number;
    /**
     * for the SDK: which messages after `read` don't count, as they were taken back or are silent
     */
    recalled: number[];
    /**
     * for the SDK: which messages it counted in `mentions`
     */
    mentioned: number[];
    /**
     * for the SDK: its counts are estimates until the server is asked
     */
    review?: boolean;
    /**
     * for the SDK: its place in the list
     */
    rank_ms?: number;
    /**
     * for the SDK: when unread messages expire, ascending
     */
    ends?: number[];
    /**
     * for the SDK: `ends` has the next of them
     */
    ends_known?: boolean;
    /**
     * for the SDK: a read mark that the cluster has not answered
     */
    unsent?: number;
    /**
     * for the SDK: the queue has not brought this device's read mark; `overdue` after a reconnection
     */
    unconfirmed?: 'waiting' | 'overdue';
    /**
     * for the SDK: the newest message of the time when it kept them until delivered
     */
    kept_to?: number;
};
export type Member = {
    user: string;
    role: 'owner' | 'admin' | 'member';
    /**
     * how far this one has read
     */
    read: number;
    /**
     * until when this one may not write
     */
    muted_until_ms?: number;
};
export type Retention = 'forever' | 'until_delivered' | {
    ttl_ms: number;
};
export type Terms = {
    write?: 'members' | 'admins';
    /**
     * members
     */
    add?: 'members' | 'admins';
    /**
     * what it shows, and which messages are pinned
     */
    change?: 'members' | 'admins';
    /**
     * what newcomers see: all, or what is said after they joined
     */
    history?: 'all' | 'joined';
    /**
     * whether users must be added, or may `join` by themselves
     */
    join?: 'added' | 'anyone';
};
export type Profile = {
    name?: string;
    picture?: string;
    data?: Record<string, string>;
};
export type Signal = {
    conversation: string;
    /**
     * who sent it
     */
    user: string;
    /**
     * from where; absent if a back end sent it for the user
     */
    device?: string;
    /**
     * the application's own name for this kind of signal
     */
    type: string;
    data: Record<string, string>;
};
export type Relation = {
    /**
     * the other one
     */
    user: string;
    /**
     * this user asked to be contacts, the other one asks, or they are
     */
    contact?: 'asked' | 'asks' | 'yes';
    /**
     * what was said with the question
     */
    text?: string;
    /**
     * this user's own name for the other
     */
    remark?: string;
    /**
     * this user takes nothing from the other
     */
    blocked?: boolean;
};
export type Status = {
    state: 'connecting' | 'online' | 'closed';
    /**
     * its number in the cluster
     */
    node?: number;
    /**
     * as it was given in `nodes`
     */
    address?: string;
    error?: {
        code?: string;
        message: string;
    };
};
export type Damage = {
    /**
     * whether messages that were not sent yet may be lost
     */
    outbox: boolean;
};
export type Outgoing = Message & {
    place: number;
    to?: string;
    ttl_ms?: number;
    restores?: number;
};
export type Position = {
    after: number;
    mark?: string;
    applied?: number;
    review?: boolean;
    restores?: number;
    reused?: string[];
};
export type Changes = {
    /**
     * conversations and messages begin anew
     */
    reset?: boolean;
    position?: Position;
    conversations?: Conversation[];
    /**
     * conversations that this user has left
     */
    gone?: string[];
    /**
     * conversations whose stored messages were dropped, to be read again
     */
    reloaded?: string[];
    messages?: Message[];
    /**
     * messages to delete, also expired ones
     */
    recalled?: {
        conversation: string;
        seq: number;
    }[];
    outbox?: Outgoing[];
    /**
     * places in the outbox that are free again
     */
    settled?: number[];
    /**
     * what brought this about
     */
    items?: Item[];
};
export type Item = {
    seq: number;
    /**
     * stands for so many sequences, `seq` being the last
     */
    count?: number;
    kind: string;
    conversation?: string;
    message?: Omit<Message, 'conversation'>;
    read?: {
        user: string;
        seq: number;
    };
    /**
     * `count` react so now
     */
    reaction?: {
        seq: number;
        user: string;
        text: string;
        on: boolean;
        count: number;
    };
    relation?: Relation;
    user?: string;
    change?: 'joined' | 'left' | 'removed';
};
export type Store = {
    load: () => Promise<Stored>;
    /**
     * the
     * newest messages below `before`, in ascending order
     */
    page: (conversation: string, before: number, limit: number) => Promise<Message[]>;
    /**
     * with `term`, fails if
     * another tab leads since
     */
    commit: (changes: Changes, term?: number) => Promise<void>;
    enqueue: (message: Omit<Outgoing, 'place'>) => Promise<Outgoing>;
    /**
     * the next term; a store without it belongs to one client
     */
    lead?: () => Promise<number>;
    /**
     * may return a promise, which is awaited
     */
    close: () => unknown;
    clear: () => Promise<void>;
};
export type Stored = {
    device: string;
    position?: Position;
    conversations: Conversation[];
    outbox: Outgoing[];
};
/**
 * A message. It has what `edit`, `recall`, `read` and `history` ask for, so it can be given to them.
 * @typedef {object} Message
 * @property {string} conversation empty while the first message to somebody is on its way
 * @property {number} seq its place in the conversation; 0 until the cluster has it
 * @property {string} sender
 * @property {number} at_ms when it was stored, or written
 * @property {string} [body]
 * @property {string} [body_base64] a body that is no text
 * @property {string} [content_type]
 * @property {string} [client_id]
 * @property {number} [expires_at_ms]
 * @property {number} [edited_at_ms] when it got its present body; not set by new `data`, or by the end of streaming
 * @property {number} [reply_to] the `seq` of the message that it answers
 * @property {number} [thread] the `seq` of the message that starts the thread in which it is a reply
 * @property {number} [reply_count] how many replies its thread has; absent for none
 * @property {number} [last_reply] the `seq` of the newest reply in its thread, even if that is gone
 * @property {boolean} [streaming] `body` is the text so far, and still grows
 * @property {boolean} [interrupted] its text stopped before it was complete
 * @property {string[]} [mentions] users
 * @property {Record<string, string>} [data] the application's own
 * @property {boolean} [silent] it doesn't count as unread, and nobody is notified of it
 * @property {boolean} [system] the same, and the application speaks, not the sender
 * @property {boolean} [notify] it counts as unread and notifies, although it is a `system` message
 * @property {Reaction[]} [reactions]
 * @property {Attachment[]} [files]
 * @property {string} [error] the code of why the cluster refused it for good
 * @property {string} [error_message] the reason in words, such as a filter's
 * @property {number} [place] its turn in the outbox, while it is there
 */
/**
 * A file of a message, or one that was uploaded. It can be given to `send` and to the methods of `files` as it is.
 * @typedef {object} Attachment
 * @property {string} id
 * @property {string} name as the uploader gave it: text, and never safe to use as a path
 * @property {string} content_type as the uploader gave it
 * @property {number} size in bytes
 * @property {number} [width] of a picture or video, in pixels
 * @property {number} [height]
 * @property {number} [duration_ms] of a recording
 * @property {boolean} [thumbnail] it has one
 * @property {string} [conversation] of the message in which this user sees it
 * @property {number} [seq] of that message
 */
/**
 * A file, and where this user sees it: in the message `seq` of a `conversation`, as the picture of a `conversation`, or
 * as the picture of the user `profile`. With none of them, it is one of the user's own uploads.
 * @typedef {{ id: string, conversation?: string, seq?: number, profile?: string }} FileRef
 */
/**
 * A file on a phone, as its pickers describe one. Only mini programs and React Native can upload it.
 * @typedef {object} LocalFile
 * @property {string} [uri]
 * @property {string} [path]
 * @property {string} [tempFilePath]
 * @property {string | null} [name]
 * @property {string | null} [fileName]
 * @property {string | null} [type]
 * @property {string | null} [mimeType]
 * @property {number} [width]
 * @property {number} [height]
 */
/** @typedef {Blob | ArrayBuffer | ArrayBufferView | LocalFile} FileData */
/**
 * @typedef {object} UploadOptions
 * @property {string} [name] by default that of a `File`
 * @property {string} [content_type] by default the type of a `Blob`
 * @property {string} [client_id] an upload of the same file under the same ID resumes the earlier one
 * @property {AbortSignal} [signal] cancels the upload, and deletes it
 * @property {(progress: Progress) => void} [onProgress]
 * @property {number} [width] with `height`; a browser measures pictures and videos by default
 * @property {number} [height]
 * @property {number} [duration_ms] a browser measures recordings by default
 * @property {FileData | false} [thumbnail] a small picture of it, or none; a browser makes one of a picture by default
 */
/**
 * How far an upload is.
 * @typedef {object} Progress
 * @property {number} sent bytes that a majority of the nodes has stored
 * @property {number} total
 * @property {import('./errors.js').RoostError} [error] why it is waiting to try again
 */
/**
 * @typedef {object} DownloadOptions
 * @property {boolean} [thumbnail] the file's thumbnail instead of the file
 * @property {AbortSignal} [signal]
 */
/**
 * How many react to a message so, and whether this user does.
 * @typedef {{ text: string, count: number, mine?: boolean }} Reaction
 */
/**
 * A conversation as this user sees it.
 * @typedef {object} Conversation
 * @property {string} id
 * @property {'direct' | 'group' | 'channel'} kind
 * @property {string | null} name
 * @property {string} title its name; for a direct one, the other user's name or else ID
 * @property {string} [with] in a direct conversation, the other user
 * @property {number} [member_count]
 * @property {'owner' | 'admin' | 'member'} role
 * @property {number} tail the newest sequence
 * @property {number} read up to where this user has read
 * @property {number} unread
 * @property {number} mentions how many of the unread messages mention this user
 * @property {number} seen up to where all others have read, as far as that is told
 * @property {Message | null} last the newest message
 * @property {false} [notifications] there, and false, if this user turned them off
 * @property {true} [mentions_only] there, and true, if messages that mention this user still notify
 * @property {string} [picture] where its picture is; for a direct one, the other user's
 * @property {Record<string, string>} [data] the application's own
 * @property {number} [version] how often name, picture, data or terms were changed
 * @property {Terms} [terms] who may do what, where that was said
 * @property {number[]} [pins] the `seq` of each message that is pinned for all
 * @property {number} [muted_until_ms] until when this user may not write; past all dates where no end was named
 * @property {boolean} [pinned] this user wants it at the top of the list
 * @property {boolean} [hidden] this user wants it out of the list until the next message
 * @property {boolean} [marked_unread] this user marked it so
 * @property {number} [cleared_to] the newest message that is gone for this user alone
 * @property {Retention} [retention] how long it keeps messages, if not for ever
 * @property {string[]} typing who types now
 * @property {number} active_ms when something was last said
 * @property {Record<string, number>} reads how far each of the others has read, as far as that is told
 * @property {number} from for the SDK: the stored messages are complete from here on; all at 0 or 1
 * @property {number[]} recalled for the SDK: which messages after `read` don't count, as they were taken back or are silent
 * @property {number[]} mentioned for the SDK: which messages it counted in `mentions`
 * @property {boolean} [review] for the SDK: its counts are estimates until the server is asked
 * @property {number} [rank_ms] for the SDK: its place in the list
 * @property {number[]} [ends] for the SDK: when unread messages expire, ascending
 * @property {boolean} [ends_known] for the SDK: `ends` has the next of them
 * @property {number} [unsent] for the SDK: a read mark that the cluster has not answered
 * @property {'waiting' | 'overdue'} [unconfirmed] for the SDK: the queue has not brought this device's read mark; `overdue` after a reconnection
 * @property {number} [kept_to] for the SDK: the newest message of the time when it kept them until delivered
 */
/**
 * @typedef {object} Member
 * @property {string} user
 * @property {'owner' | 'admin' | 'member'} role
 * @property {number} read how far this one has read
 * @property {number} [muted_until_ms] until when this one may not write
 */
/**
 * How long a conversation keeps its messages; `until_delivered`: until all devices of all members have them, 30 days at most.
 * @typedef {'forever' | 'until_delivered' | { ttl_ms: number }} Retention
 */
/**
 * Who may do what in a conversation: all `members`, or its owner and `admins`.
 * @typedef {object} Terms
 * @property {'members' | 'admins'} [write]
 * @property {'members' | 'admins'} [add] members
 * @property {'members' | 'admins'} [change] what it shows, and which messages are pinned
 * @property {'all' | 'joined'} [history] what newcomers see: all, or what is said after they joined
 * @property {'added' | 'anyone'} [join] whether users must be added, or may `join` by themselves
 */
/**
 * What a user shows of itself: `picture` is where that is, `data` the application's own.
 * @typedef {{ name?: string, picture?: string, data?: Record<string, string> }} Profile
 */
/**
 * What a member tells the connected devices of the others. It is not stored.
 * @typedef {object} Signal
 * @property {string} conversation
 * @property {string} user who sent it
 * @property {string} [device] from where; absent if a back end sent it for the user
 * @property {string} type the application's own name for this kind of signal
 * @property {Record<string, string>} data
 */
/**
 * What another user is to this one.
 * @typedef {object} Relation
 * @property {string} user the other one
 * @property {'asked' | 'asks' | 'yes'} [contact] this user asked to be contacts, the other one asks, or they are
 * @property {string} [text] what was said with the question
 * @property {string} [remark] this user's own name for the other
 * @property {boolean} [blocked] this user takes nothing from the other
 */
/**
 * Whether a node serves this device now, which one, and what went wrong last.
 * @typedef {object} Status
 * @property {'connecting' | 'online' | 'closed'} state
 * @property {number} [node] its number in the cluster
 * @property {string} [address] as it was given in `nodes`
 * @property {{ code?: string, message: string }} [error]
 */
/**
 * @typedef {object} Damage
 * @property {boolean} outbox whether messages that were not sent yet may be lost
 */
/**
 * A message on its way. `restores` is the position's when it was written.
 * @typedef {Message & { place: number, to?: string, ttl_ms?: number, restores?: number }} Outgoing
 */
/**
 * How far this device is: the queue's last item that was taken over, and what the nodes want to
 * hear with it. With `review`, items were passed whose conversations are not known. `restores` counts the
 * cluster's restores that the device has seen; the last of them gave the conversation IDs in `reused` to other groups.
 * @typedef {{ after: number, mark?: string, applied?: number, review?: boolean, restores?: number, reused?: string[] }} Position
 */
/**
 * What one transaction changes. The store writes it as a whole; then every tab hears of it.
 * @typedef {object} Changes
 * @property {boolean} [reset] conversations and messages begin anew
 * @property {Position} [position]
 * @property {Conversation[]} [conversations]
 * @property {string[]} [gone] conversations that this user has left
 * @property {string[]} [reloaded] conversations whose stored messages were dropped, to be read again
 * @property {Message[]} [messages]
 * @property {{ conversation: string, seq: number }[]} [recalled] messages to delete, also expired ones
 * @property {Outgoing[]} [outbox]
 * @property {number[]} [settled] places in the outbox that are free again
 * @property {Item[]} [items] what brought this about
 */
/**
 * What the nodes push of a queue.
 * @typedef {object} Item
 * @property {number} seq
 * @property {number} [count] stands for so many sequences, `seq` being the last
 * @property {string} kind
 * @property {string} [conversation]
 * @property {Omit<Message, 'conversation'>} [message]
 * @property {{ user: string, seq: number }} [read]
 * @property {{ seq: number, user: string, text: string, on: boolean, count: number }} [reaction] `count` react so now
 * @property {Relation} [relation]
 * @property {string} [user]
 * @property {'joined' | 'left' | 'removed'} [change]
 */
/**
 * Where a device keeps what it has. Each call of `commit` is all or nothing.
 * @typedef {object} Store
 * @property {() => Promise<Stored>} load
 * @property {(conversation: string, before: number, limit: number) => Promise<Message[]>} page the
 *   newest messages below `before`, in ascending order
 * @property {(changes: Changes, term?: number) => Promise<void>} commit with `term`, fails if
 *   another tab leads since
 * @property {(message: Omit<Outgoing, 'place'>) => Promise<Outgoing>} enqueue
 * @property {() => Promise<number>} [lead] the next term; a store without it belongs to one client
 * @property {() => unknown} close may return a promise, which is awaited
 * @property {() => Promise<void>} clear
 */
/**
 * @typedef {object} Stored
 * @property {string} device
 * @property {Position} [position]
 * @property {Conversation[]} conversations
 * @property {Outgoing[]} outbox
 */
export {};
