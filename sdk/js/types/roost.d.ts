import { Excerpt } from './excerpt.js';
import { Files } from './files.js';
import { History } from './history.js';
import { Live } from './live.js';
export type Changes = import('./types.js').Changes;
export type Conversation = import('./types.js').Conversation;
export type FileRef = import('./types.js').FileRef;
export type Member = import('./types.js').Member;
export type Message = import('./types.js').Message;
export type Profile = import('./types.js').Profile;
export type Relation = import('./types.js').Relation;
export type Site = import('./types.js').Site;
export type Store = import('./types.js').Store;
export type Status = import('./types.js').Status;
export type Terms = import('./types.js').Terms;
export type Retention = import('./types.js').Retention;
export type Target = {
    conversation: string;
    to?: undefined;
} | {
    to: string;
    conversation?: undefined;
};
export type Place = {
    conversation: string;
    seq: number;
};
export type SendOptions = import('./types.js').Optional<Pick<Message, 'content_type' | 'reply_to' | 'thread' | 'mentions' | 'mention_all' | 'data' | 'silent'> & {
    ttl_ms?: number;
    keep_unread?: boolean;
    files?: (FileRef | string)[];
}>;
export type NewMessage = Pick<Message, 'body' | 'body_base64'> & Omit<SendOptions, 'files'> & {
    files?: (FileRef | string | import('./types.js').NewFile)[] | undefined;
};
export type WriteOptions = {
    onAccepted?: () => void;
};
export type Filter = {
    label?: string | undefined;
};
export type BadgeFilter = Filter & {
    muted?: boolean | undefined;
};
export type NewConversation = {
    kind?: 'group' | 'channel';
    name?: string;
    members: string[];
    retention?: Retention;
    /**
     * may be an uploaded file
     */
    picture?: string | FileRef;
    /**
     * the application's own
     */
    data?: Record<string, string>;
    terms?: Terms;
};
export type Options = {
    /**
     * addresses such as `10.0.0.1:7070` or `https://chat.example.org`; in a
     * page, where it came from by default
     */
    nodes?: string[];
    /**
     * a token, or how to get a fresh one
     */
    token: string | (() => string | Promise<string>);
    /**
     * whom the tokens name: then what is stored shows before the first token is there
     */
    user?: string;
    /**
     * a lasting name for this device; by default a random one, kept with the rest
     */
    device?: string;
    kind?: 'app' | 'web' | 'official_account' | 'mini_program';
    /**
     * where to keep things; by default IndexedDB, or memory where there is none
     */
    store?: Store;
    /**
     * the size of the cached messages, in bytes
     */
    storageLimit?: number;
    /**
     * the size of the files that `files.cached` keeps, in bytes; 64 MiB by default
     */
    mediaLimit?: number;
    /**
     * while all tabs are hidden, the user is not shown as online, and is notified
     */
    backgroundWhenHidden?: boolean;
    /**
     * a device that is more items behind shows the newest messages first; 1,000 by default
     */
    maxBacklog?: number;
    /**
     * tells clusters apart that are used from one web origin
     */
    name?: string;
    WebSocket?: typeof WebSocket;
    /**
     * for files
     */
    fetch?: (url: string, init: RequestInit) => Promise<Response>;
    /**
     * used in place of the browser's globals
     */
    platform?: Partial<import('./platform.js').Platform>;
};
export type Events = {
    /**
     * somebody else wrote
     */
    message: Message;
    edit: Message;
    /**
     * with `refused`, by a site whose hub has refused it
     */
    recall: Place & {
        sender: string;
        at_ms: number;
        refused?: boolean;
    };
    read: Place & {
        user: string;
    };
    /**
     * somebody reacts to a
     * message, or no longer does; `count` do so now
     */
    reaction: Place & {
        user: string;
        text: string;
        on: boolean;
        count: number;
    };
    member: {
        conversation: string;
        user: string;
        change: 'joined' | 'left' | 'removed';
    };
    /**
     * its details or roles have changed
     */
    conversation: {
        conversation: string;
    };
    /**
     * the relation to another user has changed
     */
    relation: Relation;
    typing: {
        conversation: string;
        user: string;
    };
    signal: import('./types.js').Signal;
    /**
     * the cluster was restored from a backup, so a `seq` from before may name another message
     */
    restored: object;
    /**
     * a phone's storage was damaged, and is filled again from the cluster
     */
    damaged: import('./types.js').Damage;
};
/** A user's connection to a Roost cluster, and this device's stored state. */
export declare class Roost {
    #private;
    /** The user's conversations, by newest activity. @type {Live<Conversation[]>} */
    conversations: Live<Conversation[]>;
    /** Who is online, of those that were given to `watch`. @type {Live<Record<string, boolean>>} */
    online: Live<Record<string, boolean>>;
    /** Uploads, downloads and signed URLs. @type {Files} */
    files: Files;
    /** Whether a node serves this device now, which one, and what went wrong last. @type {Live<Status>} */
    status: Live<Status>;
    /** The site's name and progress, once a node has said that this cluster is one. @type {Live<Site | undefined>} */
    site: Live<Site | undefined>;
    /** The writes that wait or have failed, in order. @type {Live<import('./types.js').Outgoing[]>} */
    outbox: Live<import('./types.js').Outgoing[]>;
    /** The uploaded part of the outbox's local files, from 0 to 1, by file ID. @type {Live<Record<string, number>>} */
    uploads: Live<Record<string, number>>;
    /** @param {Options} options */
    constructor(options: Options);
    /** The user's name, once the first token or the option `user` tells it. */
    get user(): string;
    /**
     * Sends a message into a `conversation`, or `to` a user. It is in `history` at once, and goes out
     * when there is a connection, also after a restart. `reply_to` is the `seq` of the message that it answers.
     * `thread` is the `seq` of the message in whose thread it is a reply. Earlier messages stay unread: call `read`.
     * `files` are local ones, which the outbox copies and uploads; uploaded ones; or those of other messages, to forward.
     * @param {Target & NewMessage} message
     * @param {WriteOptions} [options]
     * @returns {Promise<Message>} resolves when the cluster has stored it, rejects if it or the outbox refuses
     */
    send(message: Target & NewMessage, options?: WriteOptions): Promise<Message>;
    /**
     * Sends a message whose text members see grow. If `pieces` throws or passes 64 KiB, the message is marked as
     * interrupted. If the message is recalled or stopped, `pieces` is closed.
     * @param {Target | string} target
     * @param {import('./stream.js').Pieces} pieces of its text, and objects that change its `status`, `sources` or `data`
     * @param {SendOptions & { regenerate?: boolean }} [options] `regenerate` lets readers ask for another text
     * @returns {Promise<Message>} resolves when the cluster has stored the whole text; rejects in all other cases
     */
    stream(target: Target | string, pieces: import('./stream.js').Pieces, options?: SendOptions & {
        regenerate?: boolean;
    }): Promise<Message>;
    /**
     * Streams one of the user's messages again, in place. A `stream` that still writes it ends with `forbidden`.
     * @param {Place} message
     * @param {import('./stream.js').Pieces} pieces
     * @returns {Promise<Message>}
     */
    restream({ conversation, seq }: Place, pieces: import('./stream.js').Pieces): Promise<Message>;
    /** Asks a bot to write its reply again. @param {Place} message */
    regenerate({ conversation, seq }: Place): Promise<void>;
    /**
     * Sends a copy of a message. Its files are not uploaded again.
     * @param {Message} message @param {Target | string} target @param {WriteOptions} [options]
     * @returns {Promise<Message>}
     */
    forward({ body, body_base64, content_type, files, data }: Message, target: Target | string, options?: WriteOptions): Promise<Message>;
    /** Whether a message is stored at this site, and has not reached the hub. The answer changes with `site`. @param {Message} message */
    isUnrelayed(message: Message): boolean;
    /** Removes a refused or waiting entry from the outbox, and cancels its uploads. @param {Message} message */
    discard({ place }: Message): Promise<void>;
    draft(target: Target): Promise<import('./types.js').Draft | undefined>;
    draft(key: string): Promise<unknown>;
    /**
     * Stores a conversation's draft until logout, and shows it in its row; `undefined` deletes it.
     * @overload
     * @param {Target} target
     * @param {import('./types.js').Draft | undefined} draft
     * @returns {Promise<void>}
     */
    /**
     * Stores any value under the application's own key until logout; `undefined` deletes it.
     * @overload
     * @param {string} key
     * @param {unknown} draft
     * @returns {Promise<void>}
     */
    /** @param {Target | string} target @param {any} draft */
    setDraft(target: Target, draft: import('./types.js').Draft | undefined): Promise<void>;
    /**
     * Stores a conversation's draft until logout, and shows it in its row; `undefined` deletes it.
     * @overload
     * @param {Target} target
     * @param {import('./types.js').Draft | undefined} draft
     * @returns {Promise<void>}
     */
    /**
     * Stores any value under the application's own key until logout; `undefined` deletes it.
     * @overload
     * @param {string} key
     * @param {unknown} draft
     * @returns {Promise<void>}
     */
    /** @param {Target | string} target @param {any} draft */
    setDraft(key: string, draft: unknown): Promise<void>;
    /**
     * The newest messages of a conversation, live; the same object each time.
     * @overload
     * @param {Target | string} target
     * @returns {History}
     */
    /**
     * The messages `around` one or the replies in a `thread`, live; the same object until it is closed.
     * @overload
     * @param {Target | string} target
     * @param {import('./excerpt.js').Part} part
     * @returns {Excerpt}
     */
    /** @param {Target | string} given @param {import('./excerpt.js').Part} [part] @returns {History | Excerpt} */
    history(target: Target | string): History;
    /**
     * The newest messages of a conversation, live; the same object each time.
     * @overload
     * @param {Target | string} target
     * @returns {History}
     */
    /**
     * The messages `around` one or the replies in a `thread`, live; the same object until it is closed.
     * @overload
     * @param {Target | string} target
     * @param {import('./excerpt.js').Part} part
     * @returns {Excerpt}
     */
    /** @param {Target | string} given @param {import('./excerpt.js').Part} [part] @returns {History | Excerpt} */
    history(target: Target | string, part: import('./excerpt.js').Part): Excerpt;
    /**
     * One message as it is now; without a connection, the stored one if there is one.
     * @param {string} conversation
     * @param {number} seq
     * @returns {Promise<Message | undefined>} `undefined` if it was recalled, has expired or is hidden from the user
     */
    message(conversation: string, seq: number): Promise<Message | undefined>;
    /**
     * A page of the messages whose body or file names have all terms of `text`, newest first. Quotes mark a phrase, and a
     * trailing `*` a prefix. It waits for a connection, but is not repeated after `rate_limited`.
     * @param {string} text
     * @param {import('./search.js').SearchOptions} [options]
     * @returns {Promise<import('./search.js').SearchPage>}
     */
    search(text: string, { conversation, listed, sender, from_ms, to_ms, after, limit }?: import('./search.js').SearchOptions): Promise<import('./search.js').SearchPage>;
    /**
     * Gives a message another `body`, other `data` as a whole, or both. In `{ ...message, body }` and
     * `{ ...message, data }`, only the field that was replaced changes. If that field has changed since `version`,
     * by default the one that this device has, it fails with `already_exists`, and stays in `outbox` for `overwrite`.
     * @param {Place & Pick<Message, 'body' | 'data' | 'version'>} message
     * @param {Pick<Message, 'mentions' | 'mention_all'>} [options] with `mentions`, both replace the message's
     */
    edit(message: Place & Pick<Message, 'body' | 'data' | 'version'>, { mentions, mention_all }?: Pick<Message, 'mentions' | 'mention_all'>): Promise<void>;
    /** Repeats an edit that failed with `already_exists`, for the message as it is now. @param {import('./types.js').Outgoing} entry */
    overwrite(entry: import('./types.js').Outgoing): Promise<void>;
    /** Ends a streaming message for good, with its text so far. @param {Place} message */
    stop({ conversation, seq }: Place): Promise<void>;
    /** Recalls a message, through the outbox. @param {Place} message */
    recall({ conversation, seq }: Place): Promise<void>;
    /**
     * Reacts to a message with an emoji or the application's own word, or takes that back.
     * @param {string} conversation
     * @param {number} seq the message's
     * @param {string} reaction
     * @param {boolean} [on]
     */
    react(conversation: string, seq: number, reaction: string, on?: boolean): Promise<void>;
    /** Who reacts to a message, and how. @param {Place} message @returns {Promise<{ user: string, texts: string[] }[]>} */
    reactions({ conversation, seq }: Place): Promise<{
        user: string;
        texts: string[];
    }[]>;
    /**
     * A page of the members who have read a message, or with `unread` have not.
     * @param {Place} message
     * @param {import('./types.js').ReadersOptions} [options]
     * @returns {Promise<import('./types.js').ReadersPage>}
     */
    readers({ conversation, seq }: Place, { unread, after, limit }?: import('./types.js').ReadersOptions): Promise<import('./types.js').ReadersPage>;
    /** Pins or unpins a message for all members, through the outbox. @param {Place} message @param {boolean} [on] */
    pin({ conversation, seq }: Place, on?: boolean): Promise<void>;
    /** Marks a message's conversation as unread, as `arrange` does, but through the outbox. @param {Place} message */
    markUnread({ conversation, seq }: Place): Promise<void>;
    /**
     * The user has read up to this message.
     * @param {Place} message @param {{ lazy?: boolean }} [options] `lazy` lets the cluster take a second
     */
    read({ conversation, seq }: Place, { lazy }?: {
        lazy?: boolean;
    }): Promise<void>;
    /**
     * Reports a message or a user to the moderators. `text` is what the user saw, in case the message has changed.
     * @param {((Place & { sender?: string, text?: string }) | { user: string }) & { reason?: string }} report
     */
    report(report: ((Place & {
        sender?: string;
        text?: string;
    }) | {
        user: string;
    }) & {
        reason?: string;
    }): Promise<void>;
    /**
     * Gives the members' connected devices a `signal` event, or only those of the member `to`. It is never stored, kept
     * for later or repeated: without a connection this fails with `lost`.
     * @param {string} conversation
     * @param {string} type the application's own name for this kind of signal
     * @param {Record<string, string>} [data]
     * @param {{ to?: string }} [options]
     */
    signal(conversation: string, type: string, data?: Record<string, string>, { to }?: {
        to?: string;
    }): Promise<void>;
    /** Makes a group or channel. @param {NewConversation} wish @returns {Promise<string>} its id */
    createConversation({ kind, picture, ...wish }: NewConversation): Promise<string>;
    /** An alias of `createConversation`. @param {NewConversation} wish */
    create(wish: NewConversation): Promise<string>;
    /** Joins a group or channel whose `terms.join` is `anyone`, through the outbox. @param {string} conversation */
    join(conversation: string): Promise<void>;
    /**
     * A page of the listed conversations, by name.
     * @param {import('./types.js').BrowseOptions} [options]
     * @returns {Promise<{ conversations: import('./types.js').Listing[], more: boolean, next?: string }>}
     */
    browse({ text, conversation, archived, after, limit }?: import('./types.js').BrowseOptions): Promise<{
        conversations: import('./types.js').Listing[];
        more: boolean;
        next?: string;
    }>;
    /**
     * Lets `history` show a listed conversation before the user joins it. Later messages show after the next call.
     * @param {string} id
     * @returns {Promise<import('./types.js').Listing | undefined>} `undefined` if it is not listed for this user
     */
    preview(id: string): Promise<import('./types.js').Listing | undefined>;
    /**
     * Changes a group's or channel's details and permissions. Omitted fields stay, and an empty string removes a value.
     * @param {string} conversation
     * @param {{ version?: number, name?: string, picture?: string | FileRef, data?: Record<string, string>, terms?: Terms }} change with
     *   `version`, only if it still has that one; `picture` may be an uploaded file
     * @returns {Promise<{ version: number, done: boolean }>} the version now, and whether it was changed
     */
    changeConversation(conversation: string, change: {
        version?: number;
        name?: string;
        picture?: string | FileRef;
        data?: Record<string, string>;
        terms?: Terms;
    }): Promise<{
        version: number;
        done: boolean;
    }>;
    /** A conversation's current state, with the banned users for its owner and admins. @param {string} id @returns {Promise<Conversation & { banned: string[] }>} */
    conversation(id: string): Promise<Conversation & {
        banned: string[];
    }>;
    /**
     * The first conversations, live; the same object until it is closed.
     * @overload
     * @param {Filter & { length: number }} window
     * @returns {import('./conversation-list.js').ListWindow}
     */
    /**
     * `conversations` with one label, live.
     * @overload
     * @param {Filter} [filter]
     * @returns {Live<Conversation[]>}
     */
    /** @param {Filter & { length?: number }} [filter] */
    list(window: Filter & {
        length: number;
    }): import('./conversation-list.js').ListWindow;
    /**
     * The first conversations, live; the same object until it is closed.
     * @overload
     * @param {Filter & { length: number }} window
     * @returns {import('./conversation-list.js').ListWindow}
     */
    /**
     * `conversations` with one label, live.
     * @overload
     * @param {Filter} [filter]
     * @returns {Live<Conversation[]>}
     */
    /** @param {Filter & { length?: number }} [filter] */
    list(filter?: Filter): Live<Conversation[]>;
    /**
     * How many messages the list shows as unread, live. A conversation that is marked as unread counts at least one.
     * @param {BadgeFilter} [filter] @returns {Live<number>}
     */
    badge({ label, muted }?: BadgeFilter): Live<number>;
    /** Asks a node for the value of `badge`. @param {BadgeFilter} [filter] @returns {Promise<number>} */
    unread({ label, muted }?: BadgeFilter): Promise<number>;
    /**
     * Pins a conversation, hides it until the next message, or marks it as unread, on all of the user's devices.
     * `cleared_to` hides the messages up to that `seq` from this user. Omitted fields stay.
     * @param {string} conversation
     * @param {{ pinned?: boolean, hidden?: boolean, unread?: boolean, cleared_to?: number }} wish
     */
    arrange(conversation: string, wish: {
        pinned?: boolean;
        hidden?: boolean;
        unread?: boolean;
        cleared_to?: number;
    }): Promise<void>;
    /** Who belongs to a conversation, and how far each has read. @param {string} conversation @returns {Promise<Member[]>} */
    members(conversation: string): Promise<Member[]>;
    /** @param {string} conversation @param {string[]} members */
    addMembers(conversation: string, members: string[]): Promise<void>;
    /** @param {string} conversation @param {string[]} members */
    removeMembers(conversation: string, members: string[]): Promise<void>;
    /** Leaves a group or channel, after the writes that wait for it. @param {string} conversation */
    leave(conversation: string): Promise<void>;
    /**
     * Changes how long a conversation keeps its messages, also the stored ones. In a direct conversation, a shorter time
     * covers only later messages, and shows as `new_ttl_ms`.
     * @param {string} conversation @param {Retention} retention
     */
    setRetention(conversation: string, retention: Retention): Promise<void>;
    /** Gives a member other rights; a new owner takes the place of the old one. @param {string} conversation @param {string} user @param {Member['role']} role */
    setRole(conversation: string, user: string, role: Member['role']): Promise<void>;
    /** Keeps a member from writing, until a time or until it is taken back. @param {string} conversation @param {string} user @param {{ until_ms?: number, on?: boolean }} [how] */
    mute(conversation: string, user: string, { until_ms, on }?: {
        until_ms?: number;
        on?: boolean;
    }): Promise<void>;
    /** Removes a user for good, or lets them be added again. @param {string} conversation @param {string} user @param {boolean} [on] */
    ban(conversation: string, user: string, on?: boolean): Promise<void>;
    /** Replaces the user's profile; `picture` may be an uploaded file. @param {Omit<Profile, 'picture'> & { picture?: string | FileRef }} profile */
    setProfile({ kind: _, ...profile }: Omit<Profile, 'picture'> & {
        picture?: string | FileRef;
    }): Promise<void>;
    /** Fetches users' profiles, omitting those who have none. @param {string[]} users @returns {Promise<Record<string, Profile>>} */
    profiles(users: string[]): Promise<Record<string, Profile>>;
    /** A user's profile, live. Until a node has answered, it has the stored name and picture, if any. @param {string} user @returns {Live<Profile>} */
    profile(user: string): Live<Profile>;
    /**
     * Changes the relation to another user: contact, remark or block. Omitted fields stay.
     * @param {string} user
     * @param {{ contact?: boolean, text?: string, remark?: string, blocked?: boolean }} change `contact` asks to be contacts or says
     *   yes, or with `false` ends it; `text` goes with the question
     */
    setRelation(user: string, change: {
        contact?: boolean;
        text?: string;
        remark?: string;
        blocked?: boolean;
    }): Promise<void>;
    /** The user's contacts, remarks and blocks. @returns {Promise<Relation[]>} */
    relations(): Promise<Relation[]>;
    /** Says that the user types. Call it at each key: it is passed on every few seconds. @param {string} conversation */
    typing(conversation: string): void;
    /**
     * Registers this device's push token, or removes it with `null`. `service` names the sender that delivers to it.
     * @param {string | null} token
     * @param {string} [service]
     */
    setPush(token: string | null, service?: string): Promise<void>;
    /**
     * Subscribes this browser to a Web Push sender. Call it from a click, since it asks for permission; and again at each
     * start once that is granted, since browsers replace subscriptions.
     * @param {string} sender its name in `roost push set`
     * @param {import('./push.js').PushOptions} [options]
     */
    subscribePush(sender: string, options?: import('./push.js').PushOptions): Promise<void>;
    /** Ends this browser's Web Push subscription at once, and resolves when the cluster has removed it too. */
    unsubscribePush(): Promise<void>;
    /**
     * Turns the notifications of a conversation off or on, for all devices of the user, through the outbox.
     * @param {string} conversation
     * @param {boolean} on
     * @param {{ mentions?: boolean }} [except] while they are off, `mentions` lets those through that mention the user
     */
    setNotifications(conversation: string, on: boolean, { mentions }?: {
        mentions?: boolean;
    }): Promise<void>;
    /** Whether a message is to notify the user now, by the rule that push notifications follow. @param {Place} message @returns {Promise<boolean>} */
    notification({ conversation, seq }: Place): Promise<boolean>;
    /** The hours in which the user is not notified, if any. @returns {Promise<import('./types.js').QuietHours | undefined>} */
    quietHours(): Promise<import('./types.js').QuietHours | undefined>;
    /** Sets those hours for all devices of the user, or removes them. @param {import('./types.js').QuietHours} [hours] */
    setQuietHours(hours?: import('./types.js').QuietHours): Promise<void>;
    /** Watches these users' presence in `online`. @param {string[]} users */
    watch(users: string[]): Promise<void>;
    /**
     * Calls `listener` for each event from now on, until the function that it returns is called.
     * @template {keyof Events} Name
     * @param {Name} name
     * @param {(event: Events[Name]) => void} listener
     * @param {{ onSkip?: () => void }} [options] with `onSkip`, a device that is far behind calls that instead of
     *   downloading the items that it skipped
     * @returns {() => void}
     */
    on<Name extends keyof Events>(name: Name, listener: (event: Events[Name]) => void, { onSkip }?: {
        onSkip?: () => void;
    }): () => void;
    /**
     * Catches up and sends the outbox, as a push handler or a background task needs. It fails with `timeout` at its
     * time limit, and keeps its progress.
     * @param {{ timeout_ms?: number }} [options]
     */
    sync({ timeout_ms }?: {
        timeout_ms?: number;
    }): Promise<void>;
    /** Connects at once, or checks the connection. Call it when the network changes, where the platform does not report that. */
    reconnect(): void;
    /**
     * Any operation of the protocol; its answer comes when a node gave one.
     * @param {string} operation
     * @param {object} [fields]
     * @returns {Promise<any>}
     */
    request(operation: string, fields?: object): Promise<any>;
    /** Recent events for a bug report: states, operations and error codes, but no content and no token. */
    debugLog(): string;
    /** Ends this client. What waits in the outbox is sent by another tab, or next time. */
    close(): Promise<void>;
    /**
     * Ends the client in all tabs, and deletes the user's stored data. The cluster removes the device and its push token;
     * without a network that happens later, also through another user's client. If the page leaves first, the next
     * start finishes it.
     * @param {{ clear?: (store: import('./types.js').Store) => Promise<void> }} [options] `clear` replaces the store's own
     */
    logout(options?: {
        clear?: (store: import('./types.js').Store) => Promise<void>;
    }): Promise<undefined>;
}
