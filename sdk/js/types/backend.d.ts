import { RoostError } from './errors.js';
export { pictureFile } from './attachments.js';
export { verifyWebhook } from './backend-webhook.js';
export { REGENERATE } from './reply.js';
export { RoostError };
export type BackendOptions = import('./backend-types.js').BackendOptions;
export type Conversation = import('./backend-types.js').Conversation;
export type ConversationEntry = import('./backend-types.js').ConversationEntry;
export type ConversationInfo = import('./backend-types.js').ConversationInfo;
export type Deletion = import('./backend-types.js').Deletion;
export type Details = import('./backend-types.js').Details;
export type Device = import('./backend-types.js').Device;
export type Event = import('./backend-types.js').Event;
export type EventsPage = import('./backend-types.js').EventsPage;
export type FileUrl = import('./backend-types.js').FileUrl;
export type FilterRequest = import('./backend-types.js').FilterRequest;
export type Follower = import('./backend-types.js').Follower;
export type MessageOptions = import('./backend-types.js').MessageOptions;
export type PageOptions = import('./backend-types.js').PageOptions;
export type Policies = import('./backend-types.js').Policies;
export type Presence = import('./backend-types.js').Presence;
export type QueuePage = import('./backend-types.js').QueuePage;
export type ReadOptions = import('./backend-types.js').ReadOptions;
export type Report = import('./backend-types.js').Report;
export type Sent = import('./backend-types.js').Sent;
export type UploadOptions = import('./backend-types.js').UploadOptions;
export type User = import('./backend-types.js').User;
export type UserLimits = import('./backend-types.js').UserLimits;
export type Webhook = import('./backend-types.js').Webhook;
export type WebhookRequest = import('./backend-types.js').WebhookRequest;
export type SearchHit = import('./search.js').SearchHit;
export type SearchPage = import('./search.js').SearchPage;
export type Attachment = import('./types.js').Attachment;
export type FileRef = import('./types.js').FileRef;
export type Member = import('./types.js').Member;
export type Message = import('./types.js').Message;
export type ReadersPage = import('./types.js').ReadersPage;
export type Retention = import('./types.js').Retention;
export type Page<Item> = import('./backend-types.js').Page<Item>;
/** Calls the HTTP API with a backend's token, at whichever node answers. */
export declare class Backend {
    #private;
    /** @param {BackendOptions} options */
    constructor(options: BackendOptions);
    /** Fails the calls that are under way, and all later ones, with `closed`. */
    close(): void;
    /**
     * Any other call of the API, such as `('GET', '/v1/cluster')`. It may be sent more than once.
     * @param {string} method @param {string} path @param {object} [body]
     * @param {Record<string, string | number | boolean | null | undefined>} [query]
     * @returns {Promise<any>}
     */
    request(method: string, path: string, body?: object, query?: Record<string, string | number | boolean | null | undefined>): Promise<any>;
    /**
     * A token for a user, valid for an hour or `ttl_s`; bound to a device if one is named.
     * @param {string} user @param {{ device?: string, ttl_s?: number }} [options]
     * @returns {Promise<{ token: string, expires_at_ms: number }>}
     */
    createToken(user: string, { device, ttl_s }?: {
        device?: string;
        ttl_s?: number;
    }): Promise<{
        token: string;
        expires_at_ms: number;
    }>;
    /**
     * Creates a conversation, or finds the one with this `key`, and resolves with its ID.
     * @param {Iterable<string>} members @param {import('./backend-types.js').NewConversation & Details} [options]
     * @returns {Promise<string>}
     */
    createConversation(members: Iterable<string>, options?: import('./backend-types.js').NewConversation & Details): Promise<string>;
    /** The conversation with this key, or `null`. @param {string} key @returns {Promise<ConversationEntry | null>} */
    findConversation(key: string): Promise<ConversationEntry | null>;
    /**
     * Iterates over all conversations, or those with an ID, key or name prefix, sorted by that field. Pages load lazily.
     * @param {{ prefix?: string, key_prefix?: string, name_prefix?: string }} [filter] at most one
     * @returns {AsyncGenerator<ConversationEntry, void, undefined>}
     */
    allConversations({ prefix, key_prefix, name_prefix }?: {
        prefix?: string;
        key_prefix?: string;
        name_prefix?: string;
    }): AsyncGenerator<ConversationEntry, void, undefined>;
    /** A conversation with its members. @param {string} conversation @returns {Promise<ConversationInfo>} */
    conversation(conversation: string): Promise<ConversationInfo>;
    /**
     * A user's conversations, as the user sees them.
     * @param {string} user @param {{ newest_first?: boolean, label?: string } & PageOptions} [options]
     * @returns {Promise<Page<Conversation>>}
     */
    conversations(user: string, { after, limit, newest_first, label }?: {
        newest_first?: boolean;
        label?: string;
    } & PageOptions): Promise<Page<Conversation>>;
    /**
     * Who belongs to a conversation, and how far each has read it.
     * @param {string} conversation @param {PageOptions} [options] @returns {Promise<Page<Member>>}
     */
    members(conversation: string, { after, limit }?: PageOptions): Promise<Page<Member>>;
    /** Deletes a conversation for all of its members. @param {string} conversation */
    deleteConversation(conversation: string): Promise<void>;
    /**
     * Updates the given fields; an empty string clears one. With `version`, the update applies only if that version is
     * current.
     * @param {string} conversation @param {Details & { version?: number }} changes
     * @returns {Promise<{ version: number, done: boolean }>}
     */
    changeConversation(conversation: string, changes: Details & {
        version?: number;
    }): Promise<{
        version: number;
        done: boolean;
    }>;
    /** Adds a member. Does nothing if the user is already a member. @param {string} conversation @param {string} user */
    addMember(conversation: string, user: string): Promise<void>;
    /** Removes a member. Does nothing if the user is not a member. @param {string} conversation @param {string} user */
    removeMember(conversation: string, user: string): Promise<void>;
    /**
     * Changes how long a conversation keeps its messages, including existing ones.
     * @param {string} conversation @param {Retention | number} retention a number is milliseconds
     */
    setRetention(conversation: string, retention: Retention | number): Promise<void>;
    /**
     * Counts the messages that `setRetention` would delete now.
     * @param {string} conversation @param {Retention | number} retention @returns {Promise<number>}
     */
    dryRunRetention(conversation: string, retention: Retention | number): Promise<number>;
    /**
     * Changes a member's role. A new owner replaces the old one.
     * @param {string} conversation @param {string} user @param {import('./backend-types.js').Role} role
     */
    setRole(conversation: string, user: string, role: import('./backend-types.js').Role): Promise<void>;
    /**
     * Keeps a member from writing, until a time or until `on: false`.
     * @param {string} conversation @param {string} user @param {{ until_ms?: number, on?: boolean }} [options]
     */
    mute(conversation: string, user: string, { until_ms, on }?: {
        until_ms?: number;
        on?: boolean;
    }): Promise<void>;
    /**
     * Removes a user, who cannot be added again until `on: false`.
     * @param {string} conversation @param {string} user @param {{ on?: boolean }} [options]
     */
    ban(conversation: string, user: string, options?: {
        on?: boolean;
    }): Promise<void>;
    /**
     * Sends on behalf of a user: `to` another user, or in a `conversation`. Resolves when a majority of the nodes has
     * stored it. After `unreachable`, repeat it with the same `client_id`: it is stored once.
     * @param {string | Uint8Array | null | undefined} body optional with `files`
     * @param {MessageOptions & { sender: string, to?: string, conversation?: string, silent?: boolean, system?: boolean, mention_all?: boolean }} options
     * @returns {Promise<Sent>}
     */
    send(body: string | Uint8Array | null | undefined, options: MessageOptions & {
        sender: string;
        to?: string;
        conversation?: string;
        silent?: boolean;
        system?: boolean;
        mention_all?: boolean;
    }): Promise<Sent>;
    /**
     * Sends a message from the application. Its `sender` need not be a member, and is `system` by default. Only with
     * `notify` does it count as unread and cause a notification.
     * @param {string} conversation @param {string | Uint8Array | null} [body]
     * @param {MessageOptions & { sender?: string, notify?: boolean }} [options]
     * @returns {Promise<Sent>}
     */
    sendSystem(conversation: string, body?: string | Uint8Array | null, options?: MessageOptions & {
        sender?: string;
        notify?: boolean;
    }): Promise<Sent>;
    /**
     * Streams a user's message, as the client's `stream` does, wherever `send` works. Repeating it with the same `client_id` completes an
     * interrupted message, and leaves a complete one as it is.
     * @param {import('./stream.js').Pieces} pieces @param {import('./backend-types.js').StreamOptions} options
     * @returns {Promise<Message>}
     */
    sendStream(pieces: import('./stream.js').Pieces, options: import('./backend-types.js').StreamOptions): Promise<Message>;
    /**
     * Streams a message again, in place. An earlier call that still writes it, in any process, ends with `forbidden`.
     * @param {string} conversation @param {number} seq @param {import('./stream.js').Pieces} pieces
     * @param {{ client_id?: string }} [options] an idempotency key, valid for a day
     * @returns {Promise<Message>}
     */
    restream(conversation: string, seq: number, pieces: import('./stream.js').Pieces, { client_id }?: {
        client_id?: string;
    }): Promise<Message>;
    /**
     * Changes a message's body, its data or both, whoever sent it. `data` is replaced as a whole. With `version` (0 for a
     * message that has none), it fails with `already_exists` if the message has changed, and resolves with the new one.
     * @param {string} conversation @param {number} seq
     * @param {{ body?: string | Uint8Array, data?: Record<string, string>, version?: number }} changes
     * @returns {Promise<number | undefined>}
     */
    editMessage(conversation: string, seq: number, { body, data, version }: {
        body?: string | Uint8Array;
        data?: Record<string, string>;
        version?: number;
    }): Promise<number | undefined>;
    /**
     * Ends a streaming message for good, with its text so far or with `body`.
     * @param {string} conversation @param {number} seq @param {{ body?: string }} [options]
     */
    stop(conversation: string, seq: number, { body }?: {
        body?: string;
    }): Promise<void>;
    /**
     * The newest messages, the newest `before` one, or the oldest `after` one, in ascending order. With `thread`, only
     * the replies to that message.
     * @param {string} conversation @param {{ before?: number, after?: number, thread?: number, limit?: number }} [options]
     * @returns {Promise<{ items: Message[], more: boolean }>}
     */
    history(conversation: string, { before, after, thread, limit }?: {
        before?: number;
        after?: number;
        thread?: number;
        limit?: number;
    }): Promise<{
        items: Message[];
        more: boolean;
    }>;
    /**
     * A page of the messages whose body or file names have all terms of `text`, newest first: those that `user` can see,
     * or with `everything: true` all. It reflects every acknowledged write, unless `local` is set.
     * @param {string} text
     * @param {Omit<import('./search.js').SearchOptions, 'listed'> & { user?: string, everything?: boolean, local?: boolean }} [options]
     * @returns {Promise<SearchPage>}
     */
    search(text: string, options?: Omit<import('./search.js').SearchOptions, 'listed'> & {
        user?: string;
        everything?: boolean;
        local?: boolean;
    }): Promise<SearchPage>;
    /**
     * A page of the members who have read a message, or with `unread` have not. With `user`, it is what that member would get.
     * @param {string} conversation @param {number} seq
     * @param {import('./types.js').ReadersOptions & { user?: string }} [options]
     * @returns {Promise<ReadersPage>}
     */
    readers(conversation: string, seq: number, { unread, user, after, limit }?: import('./types.js').ReadersOptions & {
        user?: string;
    }): Promise<ReadersPage>;
    /** Recalls a message, whoever sent it. @param {string} conversation @param {number} seq */
    recall(conversation: string, seq: number): Promise<void>;
    /**
     * Performs an operation of the client protocol for a user: `act('ann', 'set_profile', { name: 'Ann' })`.
     * @param {string} user @param {string} operation @param {Record<string, unknown>} [fields]
     * @param {{ as_backend?: boolean }} [options] `as_backend` gives it the backend's permissions
     * @returns {Promise<any>} the operation's `ok`
     */
    act(user: string, operation: string, fields?: Record<string, unknown>, { as_backend }?: {
        as_backend?: boolean;
    }): Promise<any>;
    /**
     * Reads a user's delivery queue above `after`, without moving any device's cursor.
     * @param {string} user @param {{ after?: number, limit?: number, mark?: string }} [options] @returns {Promise<QueuePage>}
     */
    queue(user: string, { after, limit, mark }?: {
        after?: number;
        limit?: number;
        mark?: string;
    }): Promise<QueuePage>;
    /**
     * Reads the cluster-wide event feed. Without `after`, `next` is the feed's current end. With `wait_s`, up to 60, it
     * long-polls until there is an event.
     * @param {string} [after]
     * @param {{ wait_s?: number, limit?: number, kinds?: Iterable<string>, conversation?: string, signal?: AbortSignal }} [options]
     * @returns {Promise<EventsPage>}
     */
    events(after?: string, { wait_s, limit, kinds, conversation, signal }?: {
        wait_s?: number;
        limit?: number;
        kinds?: Iterable<string>;
        conversation?: string;
        signal?: AbortSignal;
    }): Promise<EventsPage>;
    /** All webhooks. This and the calls that change them need an admin token. @returns {Promise<Webhook[]>} */
    webhooks(): Promise<Webhook[]>;
    /**
     * Creates or updates a webhook, for the event feed or for one `user`'s queue. Resolves with a new webhook's secret,
     * which is returned only once; `renewWebhookSecret` rotates it.
     * @param {string} webhook @param {string} url
     * @param {{ user?: string, kinds?: Iterable<string>, paused?: boolean, max_bot_chain?: number }} [options]
     * @returns {Promise<string | null>}
     */
    setWebhook(webhook: string, url: string, { user, kinds, paused, max_bot_chain }?: {
        user?: string;
        kinds?: Iterable<string>;
        paused?: boolean;
        max_bot_chain?: number;
    }): Promise<string | null>;
    /**
     * Rotates a webhook's secret. Requests are also signed with the previous secret until the next rotation.
     * @param {string} webhook @returns {Promise<string>}
     */
    renewWebhookSecret(webhook: string): Promise<string>;
    /**
     * Redelivers all retained events, or those after a feed cursor.
     * @param {string} webhook @param {{ after?: string }} [options]
     */
    replayWebhook(webhook: string, { after }?: {
        after?: string;
    }): Promise<void>;
    /** @param {string} webhook */
    removeWebhook(webhook: string): Promise<void>;
    /** The cluster-wide permissions of users. This and `setPolicies` need an admin token. @returns {Promise<Policies>} */
    policies(): Promise<Policies>;
    /** Replaces all policies: one that is left out gets its default. @param {Partial<Policies>} policies */
    setPolicies(policies: Partial<Policies>): Promise<void>;
    /**
     * Iterates over all users, or those with an ID or name prefix, sorted by that field. `search` matches words of both.
     * Pages load lazily.
     * @param {{ prefix?: string, name_prefix?: string, search?: string }} [filter] at most one
     * @returns {AsyncGenerator<User, void, undefined>}
     */
    allUsers({ prefix, name_prefix, search }?: {
        prefix?: string;
        name_prefix?: string;
        search?: string;
    }): AsyncGenerator<User, void, undefined>;
    /**
     * Whether users are online, and when they were last seen, by ID.
     * @param {Iterable<string>} users @returns {Promise<Record<string, Presence>>}
     */
    presence(users: Iterable<string>): Promise<Record<string, Presence>>;
    /** A user's devices. @param {string} user @returns {Promise<Device[]>} */
    devices(user: string): Promise<Device[]>;
    /**
     * Removes a device and closes its connection. With `revoke`, its tokens stop working.
     * @param {string} user @param {string} device @param {{ revoke?: boolean }} [options]
     */
    removeDevice(user: string, device: string, { revoke }?: {
        revoke?: boolean;
    }): Promise<void>;
    /** Closes a user's connections, removes its push tokens, and revokes its tokens so far. @param {string} user */
    signOut(user: string): Promise<void>;
    /** A user's own values for the policies' limits. @param {string} user @returns {Promise<UserLimits>} */
    userLimits(user: string): Promise<UserLimits>;
    /** Replaces them: one that is left out returns to the policy's value. @param {string} user @param {UserLimits} limits */
    setUserLimits(user: string, limits: UserLimits): Promise<void>;
    /** Revokes a name's tokens so far, and all that they have issued. It needs an admin token. @param {string} name */
    revokeName(name: string): Promise<void>;
    /**
     * Closes a user's connections and refuses new ones, until `on: false`.
     * @param {string} user @param {{ on?: boolean }} [options]
     */
    suspend(user: string, options?: {
        on?: boolean;
    }): Promise<void>;
    /** Since when a user is suspended, or `null`. @param {string} user @returns {Promise<number | null>} */
    suspendedSinceMs(user: string): Promise<number | null>;
    /**
     * Deletes a user. Its messages stay without its name, or are recalled with `keep_messages: false`.
     * @param {string} user @param {{ keep_messages?: boolean }} [options] @returns {Promise<Deletion>}
     */
    deleteUser(user: string, { keep_messages }?: {
        keep_messages?: boolean;
    }): Promise<Deletion>;
    /** The progress of a user's deletion. @param {string} user @returns {Promise<Deletion>} */
    deletion(user: string): Promise<Deletion>;
    /** Allows a deleted user's ID to be used again. None of its data comes back. @param {string} user */
    restoreUser(user: string): Promise<void>;
    /**
     * Exports all of a user's data and messages.
     * @param {string} user @returns {Promise<{ kind: string, [field: string]: any }[]>}
     */
    exportUser(user: string): Promise<{
        kind: string;
        [field: string]: any;
    }[]>;
    /**
     * The followers of a WeChat official account who have written or were bound; with `held`, those whose messages are held.
     * @param {string} account its name in `roost wechat set` @param {{ held?: boolean } & PageOptions} [options]
     * @returns {Promise<Page<Follower>>}
     */
    followers(account: string, { after, limit, held }?: {
        held?: boolean;
    } & PageOptions): Promise<Page<Follower>>;
    /** Who a follower is, and whether replies are held. @param {string} account @param {string} openid @returns {Promise<Follower>} */
    follower(account: string, openid: string): Promise<Follower>;
    /**
     * From now on the follower writes as this user, and is sent what this user receives.
     * @param {string} account @param {string} openid @param {string} user @returns {Promise<Follower>}
     */
    bindFollower(account: string, openid: string, user: string): Promise<Follower>;
    /** Undoes `bindFollower`: the follower acts as its own user again. @param {string} account @param {string} openid */
    unbindFollower(account: string, openid: string): Promise<void>;
    /** All open reports, oldest first. @returns {AsyncGenerator<Report, void, undefined>} */
    reports(): AsyncGenerator<Report, void, undefined>;
    /** An open report. @param {number} id @returns {Promise<Report>} */
    report(id: number): Promise<Report>;
    /** Deletes a report, with its copy of the message. @param {number} id */
    closeReport(id: number): Promise<void>;
    /**
     * Stores a file for a `user`. It is deleted unless it is used within a day.
     * @param {string | import('./types.js').FileData} source a path, or the content
     * @param {UploadOptions} options
     * @returns {Promise<Attachment>}
     */
    upload(source: string | import('./types.js').FileData, options: UploadOptions): Promise<Attachment>;
    /**
     * A page of all files, of those that a `user` uploaded, or of those in a `conversation`.
     * @param {{ user?: string, conversation?: string, after?: string, limit?: number }} [options] `after` is the previous page's `next`
     * @returns {Promise<{ files: import('./types.js').StoredFile[], more: boolean, next: string | null }>}
     */
    listFiles(options?: {
        user?: string;
        conversation?: string;
        after?: string;
        limit?: number;
    }): Promise<{
        files: import('./types.js').StoredFile[];
        more: boolean;
        next: string | null;
    }>;
    /** Deletes a file everywhere, including forwarded copies. @param {FileRef} file */
    removeFile(file: FileRef): Promise<void>;
    /**
     * The storage used by one user's files, or by all files.
     * @param {{ user?: string }} [options] @returns {Promise<import('./types.js').FileUsage>}
     */
    fileUsage({ user }?: {
        user?: string;
    }): Promise<import('./types.js').FileUsage>;
    /**
     * Sets one user's quota; `null` returns to the default.
     * @param {string} user @param {number | null} quota_bytes @returns {Promise<import('./types.js').FileUsage>}
     */
    setFileQuota(user: string, quota_bytes: number | null): Promise<import('./types.js').FileUsage>;
    /** Deletes a file that was never sent. @param {FileRef} file */
    deleteUpload(file: FileRef): Promise<void>;
    /**
     * Writes a file to `path`, which changes only once all bytes are there, and resolves with its size. Never make the
     * path from the file's `name`, which its sender chose.
     * @param {FileRef} file @param {string} path
     * @param {ReadOptions & { onProgress?: import('./backend-types.js').OnProgress }} [options]
     */
    download(file: FileRef, path: string, options?: ReadOptions & {
        onProgress?: import('./backend-types.js').OnProgress;
    }): Promise<number>;
    /**
     * A file's bytes in pieces, from the offset `start`, for `for await`.
     * @param {FileRef} file @param {ReadOptions & { start?: number }} [options]
     */
    stream(file: FileRef, options?: ReadOptions & {
        start?: number;
    }): AsyncGenerator<Uint8Array<ArrayBufferLike>, void, undefined>;
    /**
     * A URL that needs no token for each file, in order; `null` for one that is not visible.
     * @param {Iterable<FileRef>} files @param {ReadOptions} [options] @returns {Promise<(FileUrl | null)[]>}
     */
    fileUrls(files: Iterable<FileRef>, { thumbnail, user, signal }?: ReadOptions): Promise<(FileUrl | null)[]>;
}
