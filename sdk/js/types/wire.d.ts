export type paths = Record<string, never>;
export type webhooks = Record<string, never>;
export interface components {
    schemas: {
        /** How much of a streaming message's text the node has. */
        Appended: {
            /** Its length in bytes: the next piece's `offset`. */
            offset: number;
        };
        /** A message attachment. */
        Attachment: {
            /** The file's ID. */
            id: string;
            /** Its name, as the uploader gave it. It is text, and never safe to use as a path. */
            name: string;
            /** Its media type, as the uploader gave it. */
            content_type: string;
            /** Its length in bytes. */
            size: number;
            /** The width of a picture or video, in pixels. */
            width?: number;
            /** Its height. */
            height?: number;
            /** How long a recording lasts, in milliseconds. */
            duration_ms?: number;
            /** Present, and true, if it has a thumbnail. */
            thumbnail?: boolean;
        };
        /**
         * Only `strict` is in effect. A request with `basic` was written for 0.1.5, whose defaults count as not chosen.
         * @enum {string}
         */
        BlockPolicy: "basic" | "strict";
        /** A page of listed conversations. */
        BrowsePage: {
            conversations: components["schemas"]["ListedConversation"][];
            /** Whether there are more. */
            more: boolean;
            /** The next page's `after`; null on the last page. */
            next: string | null;
            /** The log index that the node had applied. */
            applied: number;
        };
        /** A message was edited or recalled. */
        Changed: {
            /** The item in the user's own queue that reports the change. */
            seq: number;
            /** The change's time, in milliseconds since the Unix epoch. */
            at_ms: number;
            /** A node that applied this log index shows the change. */
            applied: number;
            /** The message's new version, after an edit with `version` or `streaming`. */
            version?: number;
        };
        /** Why the node closes the connection. */
        Closing: {
            /** One of [`CloseCode`]'s texts, or one of a later version. */
            code: string;
            /** A human-readable reason. */
            message: string;
            /** Whether to connect again. */
            reconnect: boolean;
            /** The reconnect delay, in milliseconds. */
            retry_after_ms?: number;
        };
        /** @enum {string} */
        Contact: "asked" | "asks" | "yes";
        /** A conversation and its members. */
        Conversation: {
            /** Its ID. */
            id: components["schemas"]["Id"];
            /** The conversation's kind. */
            kind: components["schemas"]["ConversationKind"];
            /** Its display name. */
            name: string | null;
            /** How long it keeps messages. */
            retention: components["schemas"]["Retention"];
            /** When it was created, in milliseconds since the Unix epoch. */
            created_at_ms: number;
            /** The newest message's sequence. */
            tail: number;
            /** The first 5,000 members, by ID. */
            members: components["schemas"]["Membership"][];
            /** Whether there are other members: `/v1/conversations/{id}/members` lists all. */
            more: boolean;
            /** How many members it has. */
            member_count: number;
            /** The address of its picture. */
            picture: string | null;
            /** The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more. */
            data: {
                [key: string]: string;
            };
            /** How often its name, picture, data or permissions were changed. */
            version: number;
            /** The messages that are pinned for all members, by sequence. */
            pins: number[];
            /** The permissions that were set. */
            terms: components["schemas"]["Terms"];
            /** The application's own name for it. */
            key?: string;
            /** The banned users. */
            banned: components["schemas"]["Id"][];
            /** Its label in its members' lists. */
            label?: string;
            /** The labels of single `members`, which they see in place of `label`. */
            labels?: {
                [key: string]: string;
            };
            /** The log index that the node had applied. */
            applied: number;
        };
        /** One conversation in a list. */
        ConversationEntry: {
            /** Its ID. */
            id: components["schemas"]["Id"];
            /** The conversation's kind. */
            kind: components["schemas"]["ConversationKind"];
            /** The application's own name for it. */
            key: string | null;
            /** Its display name. */
            name: string | null;
            /** The address of its picture. */
            picture: string | null;
            /** The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more. */
            data: {
                [key: string]: string;
            };
            /** The permissions that were set. */
            terms: components["schemas"]["Terms"];
            /** When it was created, in milliseconds since the Unix epoch. */
            created_at_ms: number;
            /** The newest message's sequence. */
            tail: number;
            /** How many members it has. */
            member_count: number;
        };
        /** @enum {string} */
        ConversationKind: "direct" | "group" | "channel";
        /** One conversation as the user sees it. */
        ConversationShown: {
            /** Its summary. */
            conversation: components["schemas"]["ConversationSummary"];
            /** The banned users. Only its owner and admins see them. */
            banned?: components["schemas"]["Id"][];
            /** The log index that the node had applied. */
            applied: number;
            /** On request: the resume token that covers this response, for the `cache_mark` of `connect`. */
            mark?: string;
        };
        /** One conversation in its member's list. */
        ConversationSummary: {
            id: components["schemas"]["Id"];
            kind: components["schemas"]["ConversationKind"];
            /** Its display name. */
            name: string | null;
            /** The user's role. */
            role: components["schemas"]["Role"];
            /** The newest message's sequence. */
            tail: number;
            /** The newest sequence that the user has read. */
            read: number;
            /** How many visible messages after `read` are neither silent nor the user's own. */
            unread: number;
            /** The newest message that is still shown. */
            last: components["schemas"]["Message"] | null;
            /** In a direct conversation: the other user, or the user itself in a note to self. */
            with?: components["schemas"]["Id"];
            /** How many members it has. */
            member_count: number;
            /** Present, and false, if the user turned notifications off. */
            notifications?: boolean;
            /** How many messages after `read` mention the user or all, or have the user in `alerts`; absent for none. */
            mentions?: number;
            /** Its picture's address. */
            picture?: string;
            /** The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more. */
            data?: {
                [key: string]: string;
            };
            /** How often name, picture or data were changed. */
            version?: number;
            /** Messages that are pinned for all, by their sequences. */
            pins?: number[];
            /** The permissions that were set. In `write`, `add` and `change`, `backend` is shown as `admins`; see `may`. */
            terms?: components["schemas"]["Terms"];
            /** Until when the user may not write, in milliseconds since the Unix epoch. */
            muted_until_ms?: number;
            /** Present, and true, if the user pinned it to the top of the list. */
            pinned?: boolean;
            /** Present, and true, if the user hid it until the next message. */
            hidden?: boolean;
            /** Present, and true, if the user marked it as unread. */
            marked_unread?: boolean;
            /** The newest message cleared for this user only. */
            cleared_to?: number;
            /** How long it keeps its messages; forever by default. */
            retention?: components["schemas"]["Retention"];
            /** The lifetime of messages from now on, in milliseconds: a user's shorter retention in a direct conversation. */
            new_ttl_ms?: number;
            /**
             * Present, and true, if notifications are off except for messages that mention the user.
             * @default false
             */
            mentions_only?: boolean;
            /** With `times`: its sort key in the list by activity, in milliseconds since the Unix epoch. */
            active_at_ms?: number;
            /** With `times`: when an expiry or the end of a mute next changes this summary, in milliseconds since the Unix epoch. */
            stale_at_ms?: number;
            /** With `times`: the newest message that an earlier `until_delivered` retention removed. Devices may hold the only copies up to it. */
            delivered_to?: number;
            /** The backend's label for it in this user's list. */
            label?: string;
            /** What the user may do: `write`, `attach`, `edit`, `recall`, `recall_others`, `react`, `pin`, `clear`, `delete`, `change`, `add`, `remove`, `leave`, `mute`, `set_role`, `set_terms` and `mention_all`. Nodes before 0.1.5 omit it. */
            may?: string[];
        };
        /** The result of a change to a conversation. */
        ConversationVersion: {
            /** Its version now. */
            version: number;
            /** False if the request's `version` did not match. */
            done: boolean;
            /** A node that applied this log index shows it. */
            applied: number;
        };
        /** A page of the user's conversations. */
        ConversationsPage: {
            /** In the order that was asked for. */
            conversations: components["schemas"]["ConversationSummary"][];
            /** Whether there are more. */
            more: boolean;
            /** The next page's `after`; null on the last page. */
            next: string | null;
            /** The log index that the node had applied. */
            applied: number;
            /** On request: the resume token that covers this response, for the `cache_mark` of `connect`. */
            mark?: string;
        };
        /** The conversation exists. */
        Created: {
            conversation: components["schemas"]["Id"];
            /** Whether it already existed. */
            duplicate: boolean;
            /** A node that applied this log index shows the conversation. */
            applied: number;
        };
        /**
         * What happens to a deleted user's messages: `keep` leaves them without the user's name, `remove` recalls them.
         * @enum {string}
         */
        DeletedMessages: "keep" | "remove";
        /** The progress of a user's deletion. */
        Deletion: {
            /** Whether it is complete. */
            done: boolean;
            /** What is being deleted: `conversations`, `messages`, `relations` or `queue`. */
            step: string | null;
            /** When it began, in milliseconds since the Unix epoch. */
            at_ms: number;
            /** What happens to the user's messages. */
            messages: components["schemas"]["DeletedMessages"];
            /** The ID that replaces the user's in messages that stay, and in its direct conversations. */
            successor: components["schemas"]["Id"];
        };
        /** A registered device. */
        Device: {
            /** Its ID. */
            id: components["schemas"]["Id"];
            /** The device's kind. */
            kind: components["schemas"]["DeviceKind"];
            /** The highest queue sequence that it acknowledged. */
            cursor: number;
            /** When it first connected, in milliseconds since the Unix epoch. */
            registered_at_ms: number;
            /** When it was last used, to within a day, in milliseconds since the Unix epoch. */
            used_at_ms: number;
            /** Whether a sign-out of all devices has ended it, and it has not connected since. */
            signed_out: boolean;
            /** How it is notified while it is offline. */
            push?: components["schemas"]["PushRegistration"];
        };
        /** @enum {string} */
        DeviceKind: "app" | "web" | "official_account" | "mini_program";
        /**
         * With `anyone`, each user can list all whose profiles that user may read. The default is `back_end`.
         * @enum {string}
         */
        DirectoryPolicy: "back_end" | "anyone";
        /** The operation took effect. */
        Done: {
            /** A node that applied this log index shows the effect. */
            applied: number;
        };
        /**
         * Only `writers` is in effect. A request with `senders` was written for 0.1.5, whose defaults count as not chosen.
         * @enum {string}
         */
        EditPolicy: "senders" | "writers";
        /** A response without fields. Any value decodes as one. */
        Empty: Record<string, never>;
        /** What happened, as clients see it in their queues, with an `id` instead of a sequence. A `conversation` event has `change`: `created`, `changed` or `deleted`. A `user` event has `user`, and `change`: `appeared`, `devices` or `profile`. A `relation` event has its owner in `user`. */
        Event: {
            /** Unique among all events. */
            id: string;
            /** Says which other fields it has. */
            kind: components["schemas"]["EventKind"];
            /** The conversation. */
            conversation?: components["schemas"]["Id"];
            /** The message that was sent, edited or recalled. */
            message?: components["schemas"]["Message"] | components["schemas"]["Recalled"];
            /** The user whose membership, relation or devices changed. */
            user?: components["schemas"]["Id"];
            /** How the membership, conversation or user changed. */
            change?: components["schemas"]["EventChange"];
            /** Who has read, and the newest message that was read. */
            read?: components["schemas"]["ReadMarker"];
            /** Who added or removed which reaction. */
            reaction?: components["schemas"]["Reacted"];
            /** The relation as it is now. */
            relation?: components["schemas"]["Relation"];
            /** The report that was made. */
            report?: components["schemas"]["OpenReport"];
        };
        /**
         * How a membership, a conversation or a user changed.
         * @enum {string}
         */
        EventChange: "joined" | "left" | "removed" | "created" | "changed" | "deleted" | "appeared" | "devices" | "profile";
        /**
         * What an event is about.
         * @enum {string}
         */
        EventKind: "message" | "edit" | "recall" | "read" | "member" | "reaction" | "conversation" | "relation" | "user" | "expired" | "report";
        /** A page of the feed. */
        EventsPage: {
            /** The events, oldest first. */
            events: components["schemas"]["Event"][];
            /** The cursor after them. */
            next: string;
            /** Whether there are more already. */
            more: boolean;
        };
        /** A file whose name matched. */
        FileHit: {
            /** Its position in the message's `files`, from 0. */
            index: number;
            /** What matched in its name. */
            ranges: number[][];
        };
        /**
         * A file's lifecycle state.
         * @enum {string}
         */
        FileState: "uploading" | "unsent" | "in_use";
        /** File storage usage of one user, or of all users. */
        FileUsage: {
            /** The number of files. */
            files: number;
            /** Bytes charged to the quota: the declared sizes, plus 4 KiB per file. */
            used_bytes: number;
            /** The user's quota; without a user, the default. */
            quota_bytes: number;
            /** Whether that quota was set for this user. */
            custom_quota: boolean;
        };
        /** A follower of an official account. */
        Follower: {
            /** WeChat's ID for the follower. */
            openid: string;
            /** The user whose queue the follower reads, and in whose name the follower writes. */
            user: components["schemas"]["Id"];
            /** The follower's device. */
            device: components["schemas"]["Id"];
            /** Whether that user was bound, rather than created by the bridge. */
            bound: boolean;
            /** How many replies may be sent now. */
            allowance: number;
            /** Until when, in milliseconds since the Unix epoch. */
            window_ends_at_ms: number | null;
            /** Why replies wait for the follower to write; `null` if they can be sent. */
            held: components["schemas"]["Held"] | null;
            /** Messages that were not sent yet, among the next 100 items of the queue. */
            waiting: number;
        };
        /**
         * With `members`, a non-member gets the errors for a conversation that does not exist. The default is `anyone`.
         * @enum {string}
         */
        GroupVisibility: "anyone" | "members";
        /**
         * Why no reply can be sent to a follower now.
         * @enum {string}
         */
        Held: "window_closed" | "allowance_spent" | "unreachable";
        /** A page of a conversation's messages. */
        HistoryPage: {
            /** Messages in ascending order. */
            messages: components["schemas"]["Message"][];
            /** Whether there are more in the request's direction. */
            more: boolean;
            /** The log index that the node had applied. */
            applied: number;
            /** On request: the resume token that covers this response, for the `cache_mark` of `connect`. */
            mark?: string;
        };
        /** 1 to 64 bytes of UTF-8 */
        Id: string;
        /**
         * One element of a queue. Its `kind` says which other fields it has.
         * @example {
         *       "conversation": "g-0-1",
         *       "kind": "message",
         *       "message": {
         *         "at_ms": 1760000000000,
         *         "body": "Hello",
         *         "client_id": "8d01",
         *         "sender": "alice",
         *         "seq": 3
         *       },
         *       "seq": 7
         *     }
         */
        Item: {
            /** Its sequence in the queue. */
            seq: number;
            kind: components["schemas"]["ItemKind"];
            conversation?: components["schemas"]["Id"];
            message?: components["schemas"]["Message"] | components["schemas"]["Recalled"];
            /** Who has read, and the newest message that was read. */
            read?: components["schemas"]["ReadMarker"];
            /** Who added or removed which reaction. */
            reaction?: components["schemas"]["Reacted"];
            relation?: components["schemas"]["Relation"];
            user?: components["schemas"]["Id"];
            change?: components["schemas"]["MemberChange"];
            /** How many sequences it covers, `seq` being the last. Reserved: nodes do not send it in this version. */
            count?: number;
        };
        /** @enum {string} */
        ItemKind: "message" | "edit" | "recall" | "read" | "member" | "reaction" | "conversation" | "relation" | "expired";
        /** The queue's next items. */
        ItemsPush: {
            /** Consecutive items that continue the previous push. */
            items: components["schemas"]["Item"][];
            /** The newest sequence of the queue. */
            tail: number;
            /** The log index that the node had applied. */
            applied: number;
            /** The resume token to store with the newest item's sequence. */
            mark?: string;
        };
        /**
         * Who may make a user a member: `added` (the default), only those who may add members; `anyone`, also the user itself.
         * @enum {string}
         */
        Joining: "added" | "anyone";
        /** A listed conversation, as a user who need not be a member sees it. */
        ListedConversation: {
            id: components["schemas"]["Id"];
            kind: components["schemas"]["ConversationKind"];
            /** Its display name. */
            name: string | null;
            /** Its picture's address. */
            picture?: string;
            /** The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more. */
            data?: {
                [key: string]: string;
            };
            /** How many members it has. */
            member_count: number;
            /** The permissions that were set. */
            terms: components["schemas"]["Terms"];
            /** Present, and true, if the user is a member. */
            joined?: boolean;
            /** Present, and true, if the user may read its history, search it and fetch its files. */
            readable?: boolean;
        };
        /** One member of a conversation. */
        Member: {
            user: components["schemas"]["Id"];
            /** The member's role. */
            role: components["schemas"]["Role"];
            /** The newest message that it has read. */
            read: number;
            /** Until when the member is muted, in milliseconds since the Unix epoch; absent if not muted. */
            muted_until_ms?: number;
        };
        /** @enum {string} */
        MemberChange: "joined" | "left" | "removed";
        /** The result of a membership change. */
        MembersCount: {
            /** How many members the conversation has now. */
            members: number;
            /** A node that applied this log index shows the change. */
            applied: number;
        };
        /** A page of a conversation's members. */
        MembersPage: {
            /** In the order of their ids. */
            members: components["schemas"]["Member"][];
            /** Whether there are more. */
            more: boolean;
            /** The next page's `after`; null on the last page. */
            next: string | null;
            /** The log index that the node had applied. */
            applied: number;
        };
        /** One member of a conversation. */
        Membership: {
            /** The member. */
            user: components["schemas"]["Id"];
            /** The member's role. */
            role: components["schemas"]["Role"];
            /** When the member joined, in milliseconds since the Unix epoch. */
            joined_at_ms: number;
        };
        /** A message. It has either `body` or `body_base64`. */
        Message: {
            /** Its sequence in the conversation. */
            seq: number;
            sender: components["schemas"]["Id"];
            /** When it was sent, in milliseconds since the Unix epoch. */
            at_ms: number;
            /** Text of at most 65536 bytes. */
            body?: string;
            /** Instead of `body`, for bytes that are not text. */
            body_base64?: string;
            content_type?: string;
            /** The sender's idempotency key. */
            client_id: string;
            /** When it expires, in milliseconds since the Unix epoch. */
            expires_at_ms?: number;
            /** The message of the same conversation that this one replies to. */
            reply_to?: number;
            /** The users that it mentions. */
            mentions?: components["schemas"]["Id"][];
            /** The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more. */
            data?: {
                [key: string]: string;
            };
            /** Whether it neither counts as unread nor causes a notification. */
            silent?: boolean;
            /** Like `silent`, and it is from the application rather than the sender. */
            system?: boolean;
            /** When it was last edited. */
            edited_at_ms?: number;
            reactions?: components["schemas"]["Reaction"][];
            files?: components["schemas"]["Attachment"][];
            /** For a thread reply, the root message. */
            thread?: number;
            /** The number of replies in its thread; absent for none. */
            reply_count?: number;
            /** The newest reply that was sent in that thread, even if it is gone. */
            last_reply?: number;
            /** Whether its text is still arriving, in `piece` pushes. An edit ends that. */
            streaming?: boolean;
            /** Whether its text stopped arriving before it was complete. */
            interrupted?: boolean;
            /** Whether it counts as unread and causes a notification, although it is a `system` message. */
            notify?: boolean;
            /** A number that grows with each edit, by any amount; absent before the first. */
            version?: number;
            /** Whether it mentions all members. */
            mention_all?: boolean;
            /** For a silent reply in a quiet thread: the members who take part there, whom it alerts like a mention. */
            alerts?: components["schemas"]["Id"][];
            origin?: components["schemas"]["Origin"];
        };
        /** Whether a message notifies. */
        Notify: {
            /** False also for a message that the user cannot see. */
            notify: boolean;
        };
        /** A device that is connected. */
        OnlineDevice: {
            /** The device's id. */
            device: components["schemas"]["Id"];
            kind: components["schemas"]["DeviceKind"];
            /** Since when, in milliseconds since the Unix epoch. */
            since_ms: number;
        };
        /** An open report of a message or a user. */
        OpenReport: {
            /** Its number. */
            id: number;
            /** When it was made, in milliseconds since the Unix epoch. */
            at_ms: number;
            /** Who made it. */
            reporter: components["schemas"]["Id"];
            /** The reported user, or the reported message's sender; `(unknown)` if neither the cluster nor the reporter names one. */
            user: components["schemas"]["Id"];
            /** The reporter's reason; it may be empty. */
            reason: string;
            /** The reported message's conversation. */
            conversation?: components["schemas"]["Id"];
            /** The message as it was then, without mentions and reactions. This copy outlasts an edit, a recall and expiry. Its files do not. With `expires_at_ms` 0, its content is not available. */
            message?: components["schemas"]["Message"];
            /** What has been done since. Only the routes for reports have it. */
            now?: components["schemas"]["ReportOutcome"];
        };
        /** Where a message comes from that was written at another site, or at the hub. */
        Origin: {
            /** Its ID in its conversation at every place. It begins with the place's name and a dot. */
            id: string;
            /** When it was written, in milliseconds since the Unix epoch. `at_ms` is when it arrived. */
            written_at_ms: number;
        };
        /** The text of a message so far. */
        PartialText: {
            body: string;
            /** Whether more may follow. */
            streaming: boolean;
            /** While the message streams again: its `edited_at_ms`, as in each of its pieces. */
            edited_at_ms?: number;
        };
        /** @enum {string} */
        Past: "all" | "joined";
        /** A piece of a streaming message's text. An empty one keeps the message from being marked as interrupted. */
        Piece: {
            conversation: components["schemas"]["Id"];
            /** The message. */
            seq: number;
            /** Where the piece begins in the whole text, in bytes of UTF-8. That text begins with the body that was sent. */
            offset: number;
            /** The piece. Text of at most 65536 bytes. */
            body: string;
            /** In a message that streams again: its `edited_at_ms`, which is the `at_ms` of the edit that restarted it. */
            edited_at_ms?: number;
        };
        /** What users may do. Backends are never restricted. */
        Policies: {
            /**
             * With whom a user may begin a direct conversation.
             * @default anyone
             */
            direct?: components["schemas"]["PolicyScope"];
            /**
             * Who may create groups and channels.
             * @enum {string}
             */
            groups?: "anyone" | "back_end";
            /**
             * Whom a user may add to groups and channels.
             * @default anyone
             */
            add?: components["schemas"]["PolicyScope"];
            /**
             * Whose presence a user sees. For `shared`, the other must have begun or joined the conversation, written in it, or been added by a backend.
             * @default shared
             */
            presence?: components["schemas"]["PolicyScope"];
            /**
             * Who sets a user's profile: the user as well, or the backend alone.
             * @enum {string}
             */
            profiles?: "anyone" | "back_end";
            /**
             * A user's writes per minute, at each node; a sixth of them may come at once. Read marks have a separate, larger allowance. `null` for no limit.
             * @default 600
             */
            user_rate?: number | null;
            /**
             * Like `user_rate`, but per connection.
             * @default 600
             */
            connection_rate?: number | null;
            /**
             * Always `writers`: only those who may send in a conversation edit their messages there.
             * @default writers
             */
            edits?: components["schemas"]["EditPolicy"];
            /**
             * Always `strict`: a blocked user sees neither the blocker's typing nor read marks, and causes it no notification.
             * @default strict
             */
            blocks?: components["schemas"]["BlockPolicy"];
            /**
             * Whether several users may have the same push token.
             * @default exclusive
             */
            push_tokens?: components["schemas"]["PushTokenPolicy"];
            /**
             * Whose profile a user reads. Unless it is `anyone`, a block also hides the blocker's.
             * @default anyone
             */
            profile_readers?: components["schemas"]["PolicyScope"];
            /**
             * Who can tell that a group or channel exists.
             * @default anyone
             */
            group_visibility?: components["schemas"]["GroupVisibility"];
            /**
             * Whom a user may send a contact request. Anybody may accept one.
             * @enum {string}
             */
            contact_requests?: "anyone" | "shared" | "back_end";
            /**
             * Whether a user may name somebody who does not exist yet, which creates that user.
             * @default anyone
             */
            recipients?: components["schemas"]["RecipientPolicy"];
            /**
             * A user's requests of every kind per minute, at each node, counting one more for each 16 KiB. Beyond it, connections are slowed down, and new connections and HTTP requests are refused.
             * @default 6000
             */
            user_request_rate?: number | null;
            /**
             * A user's requests per minute that begin, continue or cancel an upload, at each node.
             * @default 600
             */
            user_upload_rate?: number | null;
            /**
             * The bytes that a user's writes may store per day, at each node, including the references in members' queues. Unless it is raised above its default, at most a tenth of the disk.
             * @default 67108864
             */
            user_bytes_per_day?: number | null;
            /**
             * The bytes of files that a user may upload per day, at each node.
             * @default null
             */
            user_file_bytes_per_day?: number | null;
            /**
             * The groups, channels and direct conversations that a user may begin per day, at each node.
             * @default 200
             */
            user_conversations_per_day?: number | null;
            /**
             * The others whom a user may bring into conversations per day, at each node.
             * @default 2000
             */
            user_recipients_per_day?: number | null;
            /**
             * The contact requests that a user may send per day, at each node.
             * @default 100
             */
            user_contact_requests_per_day?: number | null;
            /**
             * The devices that a user may register per day, at each node.
             * @default 200
             */
            user_devices_per_day?: number | null;
            /**
             * Who may find users by name.
             * @default back_end
             */
            directory?: components["schemas"]["DirectoryPolicy"];
        };
        /**
         * `shared` is those who are in a conversation with the user, and contacts; `back_end` is nobody.
         * @enum {string}
         */
        PolicyScope: "anyone" | "shared" | "contacts" | "back_end";
        /** The response to `ping`. */
        Pong: {
            /** The node's clock, in milliseconds since the Unix epoch. */
            server_time_ms: number;
            /** Present if this cluster is a site. */
            site?: components["schemas"]["SiteProgress"];
        };
        /** A device connected or disconnected. */
        PresencePush: {
            user: components["schemas"]["Id"];
            device: components["schemas"]["Id"];
            kind: components["schemas"]["DeviceKind"];
            /** Whether it is connected now. */
            online: boolean;
        };
        /** A user's public profile. `set_profile` replaces all of it. */
        Profile: {
            /** The display name. */
            name?: string;
            /** The picture's address. */
            picture?: string;
            /** The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more. */
            data?: {
                [key: string]: string;
            };
            /** Only the node sets it, and it is absent for an ordinary user. */
            kind?: components["schemas"]["UserKind"];
        };
        /** A watched user's profile changed. */
        ProfilePush: {
            user: components["schemas"]["Id"];
            /** The new profile; empty if the user has none. */
            profile: components["schemas"]["Profile"];
        };
        /** Profiles by user. Users without one are left out. */
        Profiles: {
            [key: string]: components["schemas"]["Profile"];
        };
        /** An envelope that a node sends without being asked, with exactly one field. */
        Push: {
            items?: components["schemas"]["ItemsPush"];
            typing?: components["schemas"]["TypingPush"];
            presence?: components["schemas"]["PresencePush"];
            closing?: components["schemas"]["Closing"];
            signal?: components["schemas"]["SignalPush"];
            piece?: components["schemas"]["Piece"];
            profile?: components["schemas"]["ProfilePush"];
        };
        /** How a device is notified while it is offline. */
        PushRegistration: {
            /** The push service's token for the app on this device; not empty. */
            token: string;
            /** The push service, by the application's own name for it. */
            service?: string;
        };
        /**
         * With `exclusive`, the default, a push token belongs to the user who registered it last.
         * @enum {string}
         */
        PushTokenPolicy: "shared" | "exclusive";
        /** A page of the queue. */
        QueuePage: {
            /** Items in ascending order, without a gap. */
            items: components["schemas"]["Item"][];
            /** The oldest sequence that the queue still holds. */
            head: number;
            /** The newest sequence. */
            tail: number;
            /** Whether there are items above this page. */
            more: boolean;
            /** The log index that the node had applied. */
            applied: number;
            /** The resume token to store with the newest item's sequence, and to pass with it. */
            mark?: string;
        };
        /** The daily hours in which the user is not notified. Either all fields are set, or none. */
        QuietHours: {
            /** When they begin, in minutes after midnight: 0 to 1,439. */
            from_minute?: number;
            /** When they end, which may be on the next day. */
            to_minute?: number;
            /** The name of the user's time zone, such as `Europe/Berlin`. */
            time_zone?: components["schemas"]["Id"];
        };
        /** A reaction was added or removed. */
        Reacted: {
            /** The message's sequence in the conversation. */
            seq: number;
            user: components["schemas"]["Id"];
            /** An emoji, or the application's own word. */
            text: string;
            /** False if the user removed the reaction. */
            on: boolean;
            /** The reaction's new count. */
            count: number;
        };
        /** One member's reactions to a message. */
        Reacting: {
            user: components["schemas"]["Id"];
            /** The reactions. */
            texts: string[];
        };
        /** A reaction to a message. */
        Reaction: {
            /** An emoji, or the application's own word. */
            text: string;
            /** How many members added it. */
            count: number;
            /** Present, and true, if the reader is one of them. */
            mine?: boolean;
        };
        /** A page of a message's reactions, by user. */
        ReactionsPage: {
            /** In the order of their ids. */
            reactions: components["schemas"]["Reacting"][];
            /** Whether there are more. */
            more: boolean;
            /** The next page's `after`; null on the last page. */
            next: string | null;
            /** The log index that the node had applied. */
            applied: number;
        };
        /** The user's read marker. */
        ReadMark: {
            /** The newest message that the user has read. It never decreases. */
            seq: number;
            /** A node that applied this log index shows the marker. */
            applied: number;
        };
        /** How far a user has read a conversation. */
        ReadMarker: {
            /** Who read. */
            user: components["schemas"]["Id"];
            /** The newest message that was read. */
            seq: number;
        };
        /** A page of a message's readers or non-readers. Its sender and later members are neither. */
        ReadersPage: {
            /** How many members have read the message. */
            read_count: number;
            /** How many have not. */
            unread_count: number;
            /** In the order of their IDs. */
            users: string[];
            /** Whether there are more. */
            more: boolean;
            /** The next page's `after`; null on the last page. */
            next: string | null;
            /** The log index that the node had applied. */
            applied: number;
        };
        /** A recalled message: its position, without its body. */
        Recalled: {
            /** The message's sequence in the conversation. */
            seq: number;
            /** Who had sent it. */
            sender: components["schemas"]["Id"];
            /** When it had been sent, in milliseconds since the Unix epoch. */
            at_ms: number;
            /** Whether this site has recalled it because its hub refused it. */
            refused?: boolean;
        };
        /**
         * With `known`, a user can only write to, add and relate to users who exist. The default is `anyone`.
         * @enum {string}
         */
        RecipientPolicy: "anyone" | "known";
        /** The user's relation to another user. */
        Relation: {
            /** The other user. */
            user: components["schemas"]["Id"];
            /** `asked`: the user sent a contact request. `asks`: the other user did. `yes`: they are contacts. */
            contact?: components["schemas"]["Contact"];
            /** The text of the contact request. */
            text?: string;
            /** The user's own name for the other. */
            remark?: string;
            /** Present, and true, if the user blocks the other. */
            blocked?: boolean;
        };
        /** A page of the user's relations. */
        RelationsPage: {
            /** In the order of the others' ids. */
            relations: components["schemas"]["Relation"][];
            /** Whether there are more. */
            more: boolean;
            /** The next page's `after`; null on the last page. */
            next: string | null;
            /** The log index that the node had applied. */
            applied: number;
        };
        /** The present state of what was reported. */
        ReportOutcome: {
            /** Null in a report of a user. */
            message: components["schemas"]["ReportedMessage"] | null;
            user: components["schemas"]["ReportedUser"];
            /** The reported user's name. */
            user_name?: string | null;
            /** The reporter's name. */
            reporter_name?: string | null;
        };
        /**
         * What has become of a reported message. It is `gone` if it has expired, or its conversation was deleted.
         * @enum {string}
         */
        ReportedMessage: "unchanged" | "edited" | "recalled" | "gone";
        /**
         * What has become of a reported user.
         * @enum {string}
         */
        ReportedUser: "active" | "suspended" | "deleted";
        /** `until_delivered`: until all devices of all members have acknowledged a message, 30 days at most; a member without devices has acknowledged nothing. Not in conversations of more than 5,000 members. */
        Retention: ("forever" | "until_delivered") | {
            ttl_ms: number;
        };
        /** @enum {string} */
        Role: "owner" | "admin" | "member";
        /** A message that a search found. */
        SearchHit: {
            conversation: components["schemas"]["Id"];
            /** The message, as `history` shows it. */
            message: components["schemas"]["Message"];
            /** What matched in its body; empty if only file names did. */
            ranges: number[][];
            /** Its files whose names matched. */
            files?: components["schemas"]["FileHit"][];
        };
        /** A page of the messages that a search found. */
        SearchPage: {
            /** The newest first. */
            hits: components["schemas"]["SearchHit"][];
            /** Whether there may be more. */
            more: boolean;
            /** The next page's `after`; present exactly if `more` is true. */
            next?: string;
            /** False if the node's index is being built or is behind, so that matching messages may be missing. */
            complete: boolean;
            /** The log index that the node had applied. */
            applied: number;
        };
        /** The message is in every recipient's queue. */
        Sent: {
            /** The message's conversation. */
            conversation: components["schemas"]["Id"];
            /** The message's sequence in it. */
            seq: number;
            /** The message's time, in milliseconds since the Unix epoch. */
            at_ms: number;
            /** Whether an earlier attempt had stored it. */
            duplicate: boolean;
            /** A node that applied this log index shows the message. */
            applied: number;
        };
        /** A member sent a signal. */
        SignalPush: {
            conversation: components["schemas"]["Id"];
            user: components["schemas"]["Id"];
            /** From which device; absent if a backend sent it for the user. */
            device?: components["schemas"]["Id"];
            /** The application's own name for this kind of signal. */
            type: components["schemas"]["Id"];
            /** The application's own data. At most 16384 bytes, keys included. */
            data: {
                [key: string]: string;
            };
        };
        /** How far a site has sent its people's writes to its hub. */
        SiteProgress: {
            /** The site's name. */
            name: components["schemas"]["Id"];
            /** A message without `origin` has not left the site if its `at_ms` is later than this. */
            relayed_to_ms: number;
        };
        /** A file in a list. */
        StoredFile: {
            /** The file. */
            file: components["schemas"]["Attachment"];
            /** Who uploaded it; none once that user is deleted. */
            user?: components["schemas"]["Id"];
            /** The file's lifecycle state. */
            state: components["schemas"]["FileState"];
            /** When it is deleted unless it is sent, in milliseconds since the Unix epoch. */
            expires_at_ms?: number;
            /** In a conversation's list: the message that has it. */
            seq?: number;
        };
        /** A conversation's permissions. An omitted one has its default. */
        Terms: {
            /** Who writes: by default admins in a channel, and elsewhere members. */
            write?: components["schemas"]["Who"];
            /** Who adds members: by default admins in a channel, and elsewhere members. */
            add?: components["schemas"]["Who"];
            /** Who changes its name, picture and data: by default admins in a channel, and elsewhere members. */
            change?: components["schemas"]["Who"];
            /** Who leaves; members by default. */
            leave?: components["schemas"]["Who"];
            /** Who removes other members; admins by default. */
            remove?: components["schemas"]["Who"];
            /** Who recalls their own messages, or sends them with a lifetime; members by default. */
            recall?: components["schemas"]["Who"];
            /** Who edits their own messages; members by default. */
            edit?: components["schemas"]["Who"];
            /** Who reacts; members by default. */
            react?: components["schemas"]["Who"];
            /** Who pins messages; by default as `change`. */
            pin?: components["schemas"]["Who"];
            /** Who sends files; members by default. */
            attach?: components["schemas"]["Who"];
            /** Who clears the history for themselves; members by default. */
            clear?: components["schemas"]["Who"];
            /** Who deletes the history for everybody, by setting the retention; admins by default. */
            delete?: components["schemas"]["Who"];
            /** Who mentions all members: by default admins in a channel, and elsewhere members. */
            mention_all?: components["schemas"]["Who"];
            /** What new members see: all messages, or those sent after they joined. */
            history?: components["schemas"]["Past"];
            join?: components["schemas"]["Joining"];
            /** Slow mode: the minimum time between two messages of a plain member, in milliseconds. 0 turns it off. */
            slow_ms?: number;
            /** Whether it has no owner, and only the backend sets its permissions and roles. */
            managed?: boolean;
            /** Whether users find it with `browse` and read it before they join, as long as `join` is `anyone`. */
            listed?: boolean;
            /** Whether it is archived: nobody writes, edits, reacts, pins, changes its description, adds or joins. */
            archived?: boolean;
            /** Whether a change of its members, owner or name leaves a system message. */
            notices?: boolean;
            /** Whether a reply in a thread is silent, and alerts only those who take part. */
            quiet_threads?: boolean;
        };
        /** A member is typing. */
        TypingPush: {
            conversation: components["schemas"]["Id"];
            user: components["schemas"]["Id"];
        };
        /** The user's total unread count. */
        UnreadCount: {
            /** Messages, in all conversations that are not hidden. One that is marked as unread counts as at least 1. */
            unread: number;
            /** The log index that the node had applied. */
            applied: number;
        };
        /** One user in a list. */
        UserEntry: {
            /** Its ID. */
            id: components["schemas"]["Id"];
            /** Its profile, which may be empty. */
            profile: components["schemas"]["Profile"];
            /** Whether it is suspended. */
            suspended: boolean;
            /** When a guest's access ends, in milliseconds since the Unix epoch. */
            guest_until_ms?: number | null;
            /** When it was last recorded as connected, in milliseconds since the Unix epoch; none if it never was. */
            last_seen_at_ms: number | null;
        };
        /** @enum {string} */
        UserKind: "guest" | "bot";
        /** A user's own values for the policies of the same names. `null` leaves the policy's value. Where a policy sets no limit, the user has none either. */
        UserLimits: {
            /**
             * Replaces the policy `user_rate`.
             * @default null
             */
            user_rate?: number | null;
            /**
             * Replaces the policy `connection_rate`.
             * @default null
             */
            connection_rate?: number | null;
            /**
             * Replaces the policy `user_request_rate`.
             * @default null
             */
            user_request_rate?: number | null;
            /**
             * Replaces the policy `user_upload_rate`.
             * @default null
             */
            user_upload_rate?: number | null;
            /**
             * Replaces the policy `user_bytes_per_day`.
             * @default null
             */
            user_bytes_per_day?: number | null;
            /**
             * Replaces the policy `user_file_bytes_per_day`.
             * @default null
             */
            user_file_bytes_per_day?: number | null;
            /**
             * Replaces the policy `user_conversations_per_day`.
             * @default null
             */
            user_conversations_per_day?: number | null;
            /**
             * Replaces the policy `user_recipients_per_day`.
             * @default null
             */
            user_recipients_per_day?: number | null;
            /**
             * Replaces the policy `user_contact_requests_per_day`.
             * @default null
             */
            user_contact_requests_per_day?: number | null;
            /**
             * Replaces the policy `user_devices_per_day`.
             * @default null
             */
            user_devices_per_day?: number | null;
        };
        /** Whether a user is online. */
        UserPresence: {
            /** Whether an `app` or `web` device is connected. */
            online: boolean;
            /** Those devices. */
            devices: components["schemas"]["OnlineDevice"][];
            /** When any device was last connected, to within a minute, in milliseconds since the Unix epoch; now while the user is online, and none if it never was. */
            last_seen_at_ms: number | null;
        };
        /** The response that the operation names. */
        UserResponse: components["schemas"]["Sent"] | components["schemas"]["QueuePage"] | components["schemas"]["HistoryPage"] | components["schemas"]["ConversationsPage"] | components["schemas"]["MembersPage"] | components["schemas"]["Created"] | components["schemas"]["MembersCount"] | components["schemas"]["ReadMark"] | components["schemas"]["Changed"] | components["schemas"]["Empty"] | components["schemas"]["Done"] | components["schemas"]["ConversationVersion"] | components["schemas"]["Profiles"] | components["schemas"]["RelationsPage"] | components["schemas"]["ConversationShown"] | components["schemas"]["UnreadCount"] | components["schemas"]["ReactionsPage"] | components["schemas"]["Appended"] | components["schemas"]["PartialText"] | components["schemas"]["SearchPage"] | components["schemas"]["ReadersPage"] | components["schemas"]["BrowsePage"] | components["schemas"]["Notify"] | components["schemas"]["QuietHours"];
        /** A webhook without its secrets, and its progress. */
        Webhook: {
            /** Its name. */
            id: components["schemas"]["Id"];
            /** Its URL. */
            url: string;
            /** The user whose queue it gets; `null` for the feed. */
            user: components["schemas"]["Id"] | null;
            /** The kinds of events that it gets. */
            kinds: components["schemas"]["WebhookKinds"];
            /** Why delivery is paused, if it is. */
            paused: string | null;
            /** When it was created, in milliseconds since the Unix epoch. */
            created_at_ms: number;
            /** Events that were not delivered yet; `null` while the node installs a snapshot. */
            lag: number | null;
            /** This node's calls. */
            calls: components["schemas"]["WebhookCalls"];
            /** Why the last call failed, if it did. */
            last_error: string | null;
            /** When it is retried, in milliseconds since the Unix epoch. */
            next_try_ms: number | null;
            /** The length of a chain of bots' replies at which this bot's replies to other bots are dropped; 0 for no limit. */
            max_bot_chain: number;
            /** What it has dropped, if anything. */
            dropped: components["schemas"]["WebhookDrops"] | null;
        };
        /** How many calls of a webhook a node has made. */
        WebhookCalls: {
            /** Calls that were accepted. */
            taken: number;
            /** Calls that failed. */
            failed: number;
        };
        /** Events that the receiver refused as too large, responses that could not be read, and replies that were not sent. */
        WebhookDrops: {
            /** How many. */
            count: number;
            /** What was dropped last, and why. */
            last: string;
            /** When, in milliseconds since the Unix epoch. */
            at_ms: number;
        };
        /** Which events it is called with; empty for all. `push`, alone or with `preview` and `context`, asks for push notifications instead. */
        WebhookKinds: ("message" | "edit" | "recall" | "read" | "member" | "reaction" | "conversation" | "relation" | "user" | "expired" | "report" | "push" | "preview" | "context")[];
        /** @enum {string} */
        Who: "members" | "admins" | "backend";
    };
    responses: never;
    parameters: never;
    requestBodies: never;
    headers: never;
    pathItems: never;
}
export type $defs = Record<string, never>;
export type operations = Record<string, never>;
