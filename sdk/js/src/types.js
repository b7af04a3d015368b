// The SDK's types: the generated ones of `wire.ts` with the fields that the SDK adds, and its own.

/** @typedef {import('./wire.js').components['schemas']} Wire */

/** @typedef {Wire['ReadersPage']} ReadersPage */
/** @typedef {{ unread?: boolean, after?: string | null, limit?: number }} ReadersOptions */

/**
 * `Base` with further fields, which replace those of the same name.
 * @template Base, Fields
 * @typedef {Omit<Base, keyof Fields> & Fields} With
 */

/**
 * @template Fields
 * @typedef {{ [Name in keyof Fields]?: Fields[Name] | undefined }} Optional
 */

/**
 * A message. It has what `edit`, `recall`, `read` and `history` ask for, so it can be given to them.
 * @typedef {With<Wire['Message'], LocalMessageFields>} Message
 */

/**
 * @typedef {object} LocalMessageFields
 * @property {string} conversation empty while the first message to somebody is on its way
 * @property {number} seq its place in the conversation; 0 until the cluster has it
 * @property {string} [client_id]
 * @property {boolean} [streaming] `body` is the text so far, and still grows
 * @property {Attachment[]} [files]
 * @property {string} [error] the code of why the cluster refused it for good
 * @property {string} [error_message] the cause in words, such as a filter's
 * @property {string} [error_reason] the error's `reason`, if it has one
 * @property {{ limit: string, until_ms: number }} [limited] while it waits for one of its user's limits or for slow mode:
 *   the policy's name or `slow_ms`, and when it will be sent
 * @property {number} [place] its turn in the outbox, while it is there
 * @property {false} [durable] there, and false, while a pending message is only in memory
 */

/**
 * A file of a message, or one that was uploaded. It can be given to `send` and to the methods of `files` as it is.
 * @typedef {With<Wire['Attachment'], LocalAttachmentFields>} Attachment
 */

/**
 * @typedef {object} LocalAttachmentFields
 * @property {string} name as the uploader gave it: text, and never safe to use as a path
 * @property {string} [conversation] of the message in which this user sees it
 * @property {number} [seq] of that message
 * @property {string} [client_id] for the SDK: the idempotency key of a local file's upload
 * @property {string} [thumbnail_type] for the SDK: the media type of a local file's thumbnail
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
 * A file for `send` that is not uploaded yet: its content alone, or with options.
 * @typedef {FileData | ({ content: FileData } & Omit<UploadOptions, 'signal' | 'onProgress'>)} NewFile
 */

/** @typedef {Map<string, import('./platform.js').Content>} Copies an outbox entry's local files, by name */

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
 * @property {FileData | false | undefined} [thumbnail] a small picture of it, or none; a browser makes one of a picture by default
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
 * @property {boolean | undefined} [thumbnail] the file's thumbnail instead of the file
 * @property {AbortSignal} [signal]
 */

/**
 * How many react to a message so, and whether this user does.
 * @typedef {Wire['Reaction']} Reaction
 */

/**
 * A conversation as this user sees it.
 * @typedef {With<Wire['ConversationSummary'], LocalConversationFields>} Conversation
 */

/**
 * @typedef {object} LocalConversationFields
 * @property {string} title its name; for a direct one, the other user's name or else ID
 * @property {number} [member_count]
 * @property {number} mentions how many of the unread messages mention this user
 * @property {number} seen up to where all others have read, as far as that is told
 * @property {Message | null} last the newest message
 * @property {false} [notifications] there, and false, if this user turned them off
 * @property {true} [mentions_only] there, and true, if messages that mention this user still notify
 * @property {string} [picture] where its picture is; for a direct one, the other user's
 * @property {string[]} typing who types now
 * @property {Draft} [draft] what the user has written there, and not sent
 * @property {Draft} [thread_draft] the same for one of its threads
 * @property {true} [refused] the outbox holds a refused write to it
 * @property {true} [preview] the user is no member, and has asked for its `preview`
 * @property {boolean} [readable] whether a preview has messages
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
 * @property {number} [bytes] for the SDK: at least the size of the stored messages that may be evicted
 * @property {number} [purge_ms] for the SDK: no stored message is to be deleted before this time
 * @property {[string, Profile][]} [profiles] for the SDK: the last known names and pictures of the users whom it shows
 * @property {[string, number][]} [senders] for the SDK: the senders of the stored messages, each with the newest `seq`
 * @property {number} [kept_to] for the SDK: up to this `seq` the device may hold the only copy
 */

/**
 * @typedef {object} Draft
 * @property {string} [body]
 * @property {number} [reply_to] the `seq` of the message that it answers
 * @property {number} [edit] the `seq` of the message whose body it replaces
 * @property {number} [thread] in a row's `thread_draft`, the thread's root
 */

/** @typedef {Wire['Member']} Member */

/**
 * A listed conversation, as members and others see it.
 * @typedef {Pick<Conversation, 'id' | 'kind' | 'name' | 'picture' | 'data' | 'terms'> & { member_count: number, joined?: boolean, readable?: boolean }} Listing
 */

/**
 * @typedef {object} BrowseOptions
 * @property {string} [text] only those in whose name or topic words begin with it
 * @property {string} [conversation] only this one, also if it is archived
 * @property {boolean} [archived] archived ones too
 * @property {string} [after] the previous page's `next`
 * @property {number} [limit]
 */

/**
 * When the user is not notified: from and to so many minutes after midnight, in an IANA time zone.
 * @typedef {{ from_minute: number, to_minute: number, time_zone: string }} QuietHours
 */

/**
 * How long a conversation keeps its messages; `until_delivered`: until all devices of all members have them, 30 days at most.
 * @typedef {Wire['Retention']} Retention
 */

/**
 * Who may do what in a conversation: all `members`, its owner and `admins`, or only the `backend`.
 * @typedef {Wire['Terms']} Terms
 */

/**
 * A user's profile: `picture` is a URL or an uploaded file, and `data` is the application's own.
 * @typedef {Wire['Profile']} Profile
 */

/**
 * What a member tells the connected devices of the others. It is not stored.
 * @typedef {Wire['SignalPush']} Signal
 */

/**
 * The relation to another user: contact, remark and block.
 * @typedef {Wire['Relation']} Relation
 */

/**
 * Whether a node serves this device now, which one, and what went wrong last.
 * @typedef {object} Status
 * @property {'connecting' | 'online' | 'closed'} state
 * @property {number} [node] its number in the cluster
 * @property {string} [address] as it was given in `nodes`
 * @property {{ code?: string, message: string, reason?: string }} [error]
 * @property {boolean} [durable] false while something is only in memory, since the store fails or there is none
 */

/**
 * How far a site had sent its people's writes to its hub at `checked_at_ms`, which is a node's time.
 * @typedef {Wire['SiteProgress'] & { checked_at_ms: number }} Site
 */

/**
 * @typedef {object} Damage
 * @property {boolean} outbox whether messages that were not sent yet may be lost
 */

/**
 * An outbox entry: a message, or with `operation` another write. Its `seq` is positive once the cluster has it.
 * @typedef {Message & OutgoingFields} Outgoing
 */

/**
 * @typedef {object} OutgoingFields
 * @property {number} place
 * @property {string} [to]
 * @property {string} [conversation_name] as it was then: the user may lose the conversation before this is sent
 * @property {number} [ttl_ms]
 * @property {boolean} [keep_unread]
 * @property {number} [restores] the position's when it was written
 * @property {'edit' | 'recall' | 'react' | 'pin' | 'mark_unread' | 'set_notifications' | 'join' | 'leave'} [operation] `seq` is then the queue position that shows its effect
 * @property {Pick<Message, 'body' | 'data' | 'mentions' | 'mention_all'> & { seq?: number, version?: number, follows?: string, reaction?: string, on?: boolean, mentions_only?: boolean }} [fields] of the operation
 * @property {Attachment[]} [uploaded] `files`, once the local ones are uploaded
 * @property {boolean} [reuploaded] an upload expired, and was started again
 */

/**
 * How far this device is: the queue's last item that was taken over, and what the nodes want to
 * hear with it. With `review`, items were passed whose conversations are not known. `restores` counts the
 * cluster's restores that the device has seen; the last of them gave the conversation IDs in `reused` to other groups.
 * @typedef {{ after: number, mark?: string, applied?: number, review?: boolean, restores?: number, reused?: string[], emptied?: boolean, replay?: number, logout_key?: string, owner_since?: number, has_labels?: boolean, skips?: boolean, cache_mark?: string, cache_applied?: number }} Position
 *   `emptied`: the conversations must be read again. `replay`: items after this one were skipped.
 *   `owner_since`: when the name's previous owner was deleted, or 0. `has_labels`: `label` and `may` are kept current.
 *   `skips`: it is `emptied` only to skip ahead. `cache_mark` covers the summaries and pages, up to `cache_applied`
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
 * @property {Item[]} [items] the items that caused these changes
 * @property {Item[]} [replayed] skipped items, for listeners
 * @property {boolean} [evicted] the messages in `recalled` only leave the cache
 * @property {[string, unknown][]} [drafts] by key; `undefined` deletes one
 * @property {boolean} [clearsDrafts]
 * @property {false} [durable] for tabs: the store has not taken these changes
 * @property {[number, Map<string, ArrayBuffer>][]} [copies] for tabs: the files of such outbox entries, by place
 * @property {boolean} [flushed] for tabs: the store has taken all earlier conversations and messages
 */

/**
 * What the nodes push of a queue.
 * @typedef {With<Wire['Item'], { kind: string, message?: Omit<Message, 'conversation'> & Pick<Wire['Recalled'], 'refused'> }>} Item
 */

/**
 * A device's persistent state. Each `commit` is atomic.
 * @typedef {object} Store
 * @property {() => Promise<Stored>} load
 * @property {(conversation: string, before: number, limit: number) => Promise<Message[]>} page the
 *   newest messages below `before`, in ascending order
 * @property {(changes: Changes, term?: number) => Promise<void>} commit with `term`, fails if
 *   another tab leads since
 * @property {(message: Omit<Outgoing, 'place'>, copies?: Copies) => Promise<Outgoing>} enqueue keeps the copies until the entry is settled
 * @property {(place: number, name: string) => Promise<FileData | undefined>} [file] one of those copies; a store without it takes none
 * @property {boolean} [takesPlaces] `enqueue` keeps the `place` of a message that has one, which is no integer
 * @property {(after: number) => Promise<Outgoing[]>} [entries] the outbox after a place, in a store with `lead`
 * @property {(rows: Conversation[], term?: number) => Promise<void>} [shed] deletes the evictable messages below each
 *   row's `from`, without needing space
 * @property {Folder} [media] the files of the media cache
 * @property {(key: string) => Promise<unknown>} [draft]
 * @property {(key: string, draft: unknown) => Promise<void>} [setDraft]
 * @property {() => Promise<void>} [clearDrafts]
 * @property {() => Promise<number>} [lead] the next term; a store without it belongs to one client
 * @property {() => unknown} close may return a promise, which is awaited
 * @property {(term?: number) => Promise<void>} clear with `term`, fails if another tab leads since, or
 *   the outbox has an unsent message
 */

/**
 * @typedef {object} Stored
 * @property {string} device
 * @property {Position | undefined} [position]
 * @property {Conversation[]} conversations
 * @property {Outgoing[]} outbox
 * @property {[string, unknown][]} [drafts] by key
 */

/**
 * Files by name.
 * @typedef {object} Folder
 * @property {(name: string, content: import('./platform.js').Content) => Promise<unknown>} write
 * @property {(name: string) => Promise<FileData>} open
 * @property {() => Promise<string[]>} list
 * @property {(name: string) => Promise<unknown>} remove
 */

export {}

/** @typedef {Wire['StoredFile']} StoredFile */
/** @typedef {Wire['FileUsage']} FileUsage */
