// swift-format-ignore-file
// Generated from docs/reference/openapi.json by `just sdk-types`. Do not edit.

/// One conversation in its member's list.
public struct Conversation: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    public var id: String { json.get("id") ?? "" }
    public var kind: ConversationKind { json.get("kind") ?? .unknown }
    /// Its display name.
    public var name: String? { json.get("name") }
    /// The user's role.
    public var role: Role { json.get("role") ?? .unknown }
    /// The newest message's sequence.
    public var tail: Int { json.get("tail") ?? 0 }
    /// The newest sequence that the user has read.
    public var read: Int { json.get("read") ?? 0 }
    /// How many visible messages after `read` are neither silent nor the user's own.
    public var unread: Int { json.get("unread") ?? 0 }
    /// The newest message that is still shown.
    public var last: Message? { json.get("last") }
    /// In a direct conversation: the other user, or the user itself in a note to self.
    public var peer: String? { json.get("with") }
    /// How many members it has.
    public var memberCount: Int { json.get("member_count") ?? 0 }
    /// Present, and false, if the user turned notifications off.
    public var notifications: Bool { json.get("notifications") ?? true }
    /// How many messages after `read` mention the user or all, or have the user in `alerts`; absent for none.
    public var mentions: Int { json.get("mentions") ?? 0 }
    /// Its picture's address.
    public var picture: String? { json.get("picture") }
    /// The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more.
    public var data: [String: String] { json.get("data") ?? [:] }
    /// How often name, picture or data were changed.
    public var version: Int? { json.get("version") }
    /// Messages that are pinned for all, by their sequences.
    public var pins: [Int] { json.get("pins") ?? [] }
    /// The permissions that were set. In `write`, `add` and `change`, `backend` is shown as `admins`; see `may`.
    public var terms: Terms? { json.get("terms") }
    /// Until when the user may not write, in milliseconds since the Unix epoch.
    public var mutedUntilMs: Int? { json.get("muted_until_ms") }
    /// Present, and true, if the user pinned it to the top of the list.
    public var pinned: Bool { json.get("pinned") ?? false }
    /// Present, and true, if the user hid it until the next message.
    public var hidden: Bool { json.get("hidden") ?? false }
    /// Present, and true, if the user marked it as unread.
    public var markedUnread: Bool { json.get("marked_unread") ?? false }
    /// The newest message cleared for this user only.
    public var clearedTo: Int { json.get("cleared_to") ?? 0 }
    /// How long it keeps its messages; forever by default.
    public var retention: Retention { json.get("retention") ?? .forever }
    /// The lifetime of messages from now on, in milliseconds: a user's shorter retention in a direct conversation.
    public var newTtlMs: Int? { json.get("new_ttl_ms") }
    /// Present, and true, if notifications are off except for messages that mention the user.
    public var mentionsOnly: Bool { json.get("mentions_only") ?? false }
    /// With `times`: its sort key in the list by activity, in milliseconds since the Unix epoch.
    public var activeAtMs: Int? { json.get("active_at_ms") }
    /// With `times`: when an expiry or the end of a mute next changes this summary, in milliseconds since the Unix epoch.
    public var staleAtMs: Int? { json.get("stale_at_ms") }
    /// With `times`: the newest message that an earlier `until_delivered` retention removed. Devices may hold the only copies
    /// up to it.
    public var deliveredTo: Int? { json.get("delivered_to") }
    /// The backend's label for it in this user's list.
    public var label: String? { json.get("label") }
    /// What the user may do: `write`, `attach`, `edit`, `recall`, `recall_others`, `react`, `pin`, `clear`, `delete`, `change`,
    /// `add`, `remove`, `leave`, `mute`, `set_role`, `set_terms` and `mention_all`. Nodes before 0.1.5 omit it.
    public var may: [String]? { json.get("may") }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard String(json: json["id"]) != nil else { return nil }
        guard ConversationKind(json: json["kind"]) != nil else { return nil }
        guard Role(json: json["role"]) != nil else { return nil }
        guard Int(json: json["tail"]) != nil else { return nil }
        guard Int(json: json["read"]) != nil else { return nil }
        guard Int(json: json["unread"]) != nil else { return nil }
        self.json = json
    }
}

/// The result of a change to a conversation.
public struct ConversationVersion: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// Its version now.
    public var version: Int { json.get("version") ?? 0 }
    /// False if the request's `version` did not match.
    public var done: Bool { json.get("done") ?? false }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard Int(json: json["version"]) != nil else { return nil }
        guard Bool(json: json["done"]) != nil else { return nil }
        self.json = json
    }
}

/// A page of a conversation's messages.
public struct HistoryPage: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// Messages in ascending order.
    public var messages: [Message] { json.get("messages") ?? [] }
    /// Whether there are more in the request's direction.
    public var more: Bool { json.get("more") ?? false }
    /// On request: the resume token that covers this response, for the `cache_mark` of `connect`.
    public var mark: String? { json.get("mark") }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard [Message](json: json["messages"]) != nil else { return nil }
        guard Bool(json: json["more"]) != nil else { return nil }
        self.json = json
    }
}

/// A connection's limits, as returned by `connect`.
public struct Limits: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// Longest envelope, in bytes.
    public var maxFrameBytes: Int { json.get("max_frame_bytes") ?? 1048576 }
    /// Longest message body, in bytes.
    public var maxBodyBytes: Int { json.get("max_body_bytes") ?? 65536 }
    /// Longest id, in bytes.
    public var maxIdBytes: Int { json.get("max_id_bytes") ?? 64 }
    /// Longest content type, in bytes.
    public var maxContentTypeBytes: Int { json.get("max_content_type_bytes") ?? 128 }
    /// Longest conversation name, in bytes.
    public var maxNameBytes: Int { json.get("max_name_bytes") ?? 256 }
    /// Most users in one request.
    public var maxUsersPerRequest: Int { json.get("max_users_per_request") ?? 1000 }
    /// Most requests that may wait for a reply.
    public var maxInFlight: Int { json.get("max_in_flight") ?? 1024 }
    /// Most elements in one page.
    public var maxPage: Int { json.get("max_page") ?? 500 }
    /// The window of this connection: how many items may be pushed ahead of the acknowledged one.
    public var window: Int { json.get("window") ?? 256 }
    /// The deduplication window for client IDs, in milliseconds.
    public var dedupWindowMs: Int { json.get("dedup_window_ms") ?? 86400000 }
    /// Silence after which the connection is closed, in milliseconds.
    public var idleTimeoutMs: Int { json.get("idle_timeout_ms") ?? 60000 }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        self.json = json
    }
}

public enum MemberChange: String, WireEnum {
    case joined = "joined"
    case left = "left"
    case removed = "removed"
    /// A value from a later version.
    case unknown
}

/// A page of a conversation's members.
public struct MembersPage: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// In the order of their ids.
    public var members: [Member] { json.get("members") ?? [] }
    /// Whether there are more.
    public var more: Bool { json.get("more") ?? false }
    /// The next page's `after`; null on the last page.
    public var next: String? { json.get("next") }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard [Member](json: json["members"]) != nil else { return nil }
        guard Bool(json: json["more"]) != nil else { return nil }
        self.json = json
    }
}

/// A user's public profile. `set_profile` replaces all of it.
public struct Profile: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// The display name.
    public var name: String? { json.get("name") }
    /// The picture's address.
    public var picture: String? { json.get("picture") }
    /// The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more.
    public var data: [String: String] { json.get("data") ?? [:] }
    /// Only the node sets it, and it is absent for an ordinary user.
    public var kind: UserKind? { json.get("kind") }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        self.json = json
    }
}

/// A reaction was added or removed.
public struct Reacted: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// The message's sequence in the conversation.
    public var seq: Int { json.get("seq") ?? 0 }
    public var user: String { json.get("user") ?? "" }
    /// An emoji, or the application's own word.
    public var text: String { json.get("text") ?? "" }
    /// False if the user removed the reaction.
    public var on: Bool { json.get("on") ?? false }
    /// The reaction's new count.
    public var count: Int { json.get("count") ?? 0 }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard Int(json: json["seq"]) != nil else { return nil }
        guard String(json: json["user"]) != nil else { return nil }
        guard String(json: json["text"]) != nil else { return nil }
        guard Bool(json: json["on"]) != nil else { return nil }
        guard Int(json: json["count"]) != nil else { return nil }
        self.json = json
    }
}

/// A page of a message's reactions, by user.
public struct ReactionsPage: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// In the order of their ids.
    public var reactions: [Reacting] { json.get("reactions") ?? [] }
    /// Whether there are more.
    public var more: Bool { json.get("more") ?? false }
    /// The next page's `after`; null on the last page.
    public var next: String? { json.get("next") }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard [Reacting](json: json["reactions"]) != nil else { return nil }
        guard Bool(json: json["more"]) != nil else { return nil }
        self.json = json
    }
}

/// A page of a message's readers or non-readers. Its sender and later members are neither.
public struct ReadersPage: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// How many members have read the message.
    public var readCount: Int { json.get("read_count") ?? 0 }
    /// How many have not.
    public var unreadCount: Int { json.get("unread_count") ?? 0 }
    /// In the order of their IDs.
    public var users: [String] { json.get("users") ?? [] }
    /// Whether there are more.
    public var more: Bool { json.get("more") ?? false }
    /// The next page's `after`; null on the last page.
    public var next: String? { json.get("next") }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard Int(json: json["read_count"]) != nil else { return nil }
        guard Int(json: json["unread_count"]) != nil else { return nil }
        guard [String](json: json["users"]) != nil else { return nil }
        guard Bool(json: json["more"]) != nil else { return nil }
        self.json = json
    }
}

/// How far a user has read a conversation.
public struct ReadMarker: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// Who read.
    public var user: String { json.get("user") ?? "" }
    /// The newest message that was read.
    public var seq: Int { json.get("seq") ?? 0 }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard String(json: json["user"]) != nil else { return nil }
        guard Int(json: json["seq"]) != nil else { return nil }
        self.json = json
    }
}

/// A page of the user's relations.
public struct RelationsPage: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// In the order of the others' ids.
    public var relations: [Relation] { json.get("relations") ?? [] }
    /// Whether there are more.
    public var more: Bool { json.get("more") ?? false }
    /// The next page's `after`; null on the last page.
    public var next: String? { json.get("next") }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard [Relation](json: json["relations"]) != nil else { return nil }
        guard Bool(json: json["more"]) != nil else { return nil }
        self.json = json
    }
}

/// A page of the messages that a search found.
public struct SearchPage: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// The newest first.
    public var hits: [SearchHit] { json.get("hits") ?? [] }
    /// Whether there may be more.
    public var more: Bool { json.get("more") ?? false }
    /// The next page's `after`; present exactly if `more` is true.
    public var next: String? { json.get("next") }
    /// False if the node's index is being built or is behind, so that matching messages may be missing.
    public var complete: Bool { json.get("complete") ?? false }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard [SearchHit](json: json["hits"]) != nil else { return nil }
        guard Bool(json: json["more"]) != nil else { return nil }
        guard Bool(json: json["complete"]) != nil else { return nil }
        self.json = json
    }
}

/// The message is in every recipient's queue.
public struct Sent: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// The message's conversation.
    public var conversation: String { json.get("conversation") ?? "" }
    /// The message's sequence in it.
    public var seq: Int { json.get("seq") ?? 0 }
    /// The message's time, in milliseconds since the Unix epoch.
    public var atMs: Int { json.get("at_ms") ?? 0 }
    /// Whether an earlier attempt had stored it.
    public var duplicate: Bool { json.get("duplicate") ?? false }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard String(json: json["conversation"]) != nil else { return nil }
        guard Int(json: json["seq"]) != nil else { return nil }
        guard Int(json: json["at_ms"]) != nil else { return nil }
        guard Bool(json: json["duplicate"]) != nil else { return nil }
        self.json = json
    }
}

/// A member sent a signal.
public struct Signal: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    public var conversation: String { json.get("conversation") ?? "" }
    public var user: String { json.get("user") ?? "" }
    /// From which device; absent if a backend sent it for the user.
    public var device: String? { json.get("device") }
    /// The application's own name for this kind of signal.
    public var type: String { json.get("type") ?? "" }
    /// The application's own data. At most 16384 bytes, keys included.
    public var data: [String: String] { json.get("data") ?? [:] }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard String(json: json["conversation"]) != nil else { return nil }
        guard String(json: json["user"]) != nil else { return nil }
        guard String(json: json["type"]) != nil else { return nil }
        guard [String: String](json: json["data"]) != nil else { return nil }
        self.json = json
    }
}

public enum ConversationKind: String, WireEnum {
    case direct = "direct"
    case group = "group"
    case channel = "channel"
    /// A value from a later version.
    case unknown
}

public enum Role: String, WireEnum {
    case owner = "owner"
    case admin = "admin"
    case member = "member"
    /// A value from a later version.
    case unknown
}

/// A message. It has either `body` or `body_base64`.
public struct Message: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// Its sequence in the conversation.
    public var seq: Int { json.get("seq") ?? 0 }
    public var sender: String { json.get("sender") ?? "" }
    /// When it was sent, in milliseconds since the Unix epoch.
    public var atMs: Int { json.get("at_ms") ?? 0 }
    /// Text of at most 65536 bytes.
    public var body: String? { json.get("body") }
    /// Instead of `body`, for bytes that are not text.
    public var bodyBase64: String? { json.get("body_base64") }
    public var contentType: String? { json.get("content_type") }
    /// The sender's idempotency key.
    public var clientId: String { json.get("client_id") ?? "" }
    /// When it expires, in milliseconds since the Unix epoch.
    public var expiresAtMs: Int? { json.get("expires_at_ms") }
    /// The message of the same conversation that this one replies to.
    public var replyTo: Int? { json.get("reply_to") }
    /// The users that it mentions.
    public var mentions: [String] { json.get("mentions") ?? [] }
    /// The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more.
    public var data: [String: String] { json.get("data") ?? [:] }
    /// Whether it neither counts as unread nor causes a notification.
    public var silent: Bool { json.get("silent") ?? false }
    /// Like `silent`, and it is from the application rather than the sender.
    public var system: Bool { json.get("system") ?? false }
    /// When it was last edited.
    public var editedAtMs: Int? { json.get("edited_at_ms") }
    public var reactions: [Reaction] { json.get("reactions") ?? [] }
    public var files: [Attachment] { json.get("files") ?? [] }
    /// For a thread reply, the root message.
    public var thread: Int? { json.get("thread") }
    /// The number of replies in its thread; absent for none.
    public var replyCount: Int { json.get("reply_count") ?? 0 }
    /// The newest reply that was sent in that thread, even if it is gone.
    public var lastReply: Int? { json.get("last_reply") }
    /// Whether its text is still arriving, in `piece` pushes. An edit ends that.
    public var streaming: Bool { json.get("streaming") ?? false }
    /// Whether its text stopped arriving before it was complete.
    public var interrupted: Bool { json.get("interrupted") ?? false }
    /// Whether it counts as unread and causes a notification, although it is a `system` message.
    public var notify: Bool { json.get("notify") ?? false }
    /// A number that grows with each edit, by any amount; absent before the first.
    public var version: Int { json.get("version") ?? 0 }
    /// Whether it mentions all members.
    public var mentionAll: Bool { json.get("mention_all") ?? false }
    /// For a silent reply in a quiet thread: the members who take part there, whom it alerts like a mention.
    public var alerts: [String] { json.get("alerts") ?? [] }
    public var origin: Origin? { json.get("origin") }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard Int(json: json["seq"]) != nil else { return nil }
        guard String(json: json["sender"]) != nil else { return nil }
        guard Int(json: json["at_ms"]) != nil else { return nil }
        self.json = json
    }
}

/// A conversation's permissions. An omitted one has its default.
public struct Terms: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// Who writes: by default admins in a channel, and elsewhere members.
    public var write: Who? { json.get("write") }
    /// Who adds members: by default admins in a channel, and elsewhere members.
    public var add: Who? { json.get("add") }
    /// Who changes its name, picture and data: by default admins in a channel, and elsewhere members.
    public var change: Who? { json.get("change") }
    /// What new members see: all messages, or those sent after they joined.
    public var history: Past? { json.get("history") }
    public var join: Joining? { json.get("join") }
    /// Who leaves; members by default.
    public var leave: Allowed? { json.get("leave") }
    /// Who removes other members; admins by default.
    public var remove: Allowed? { json.get("remove") }
    /// Who recalls their own messages, or sends them with a lifetime; members by default.
    public var recall: Allowed? { json.get("recall") }
    /// Who edits their own messages; members by default.
    public var edit: Allowed? { json.get("edit") }
    /// Who reacts; members by default.
    public var react: Allowed? { json.get("react") }
    /// Who pins messages; by default as `change`.
    public var pin: Allowed? { json.get("pin") }
    /// Who sends files; members by default.
    public var attach: Allowed? { json.get("attach") }
    /// Who clears the history for themselves; members by default.
    public var clear: Allowed? { json.get("clear") }
    /// Who deletes the history for everybody, by setting the retention; admins by default.
    public var delete: Allowed? { json.get("delete") }
    /// Who mentions all members: by default admins in a channel, and elsewhere members.
    public var mentionAll: Allowed? { json.get("mention_all") }
    /// Slow mode: the minimum time between two messages of a plain member, in milliseconds. 0 turns it off.
    public var slowMs: Int? { json.get("slow_ms") }
    /// Whether it has no owner, and only the backend sets its permissions and roles.
    public var managed: Bool { json.get("managed") ?? false }
    /// Whether users find it with `browse` and read it before they join, as long as `join` is `anyone`.
    public var listed: Bool { json.get("listed") ?? false }
    /// Whether it is archived: nobody writes, edits, reacts, pins, changes its description, adds or joins.
    public var archived: Bool { json.get("archived") ?? false }
    /// Whether a change of its members, owner or name leaves a system message.
    public var notices: Bool { json.get("notices") ?? false }
    /// Whether a reply in a thread is silent, and alerts only those who take part.
    public var quietThreads: Bool { json.get("quiet_threads") ?? false }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        self.json = json
    }
}

/// One member of a conversation.
public struct Member: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    public var user: String { json.get("user") ?? "" }
    /// The member's role.
    public var role: Role { json.get("role") ?? .unknown }
    /// The newest message that it has read.
    public var read: Int { json.get("read") ?? 0 }
    /// Until when the member is muted, in milliseconds since the Unix epoch; absent if not muted.
    public var mutedUntilMs: Int? { json.get("muted_until_ms") }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard String(json: json["user"]) != nil else { return nil }
        guard Role(json: json["role"]) != nil else { return nil }
        guard Int(json: json["read"]) != nil else { return nil }
        self.json = json
    }
}

public enum UserKind: String, WireEnum {
    case guest = "guest"
    case bot = "bot"
    /// A value from a later version.
    case unknown
}

/// One member's reactions to a message.
public struct Reacting: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    public var user: String { json.get("user") ?? "" }
    /// The reactions.
    public var texts: [String] { json.get("texts") ?? [] }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard String(json: json["user"]) != nil else { return nil }
        guard [String](json: json["texts"]) != nil else { return nil }
        self.json = json
    }
}

/// The user's relation to another user.
public struct Relation: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// The other user.
    public var user: String { json.get("user") ?? "" }
    /// `asked`: the user sent a contact request. `asks`: the other user did. `yes`: they are contacts.
    public var contact: Contact? { json.get("contact") }
    /// The text of the contact request.
    public var text: String? { json.get("text") }
    /// The user's own name for the other.
    public var remark: String? { json.get("remark") }
    /// Present, and true, if the user blocks the other.
    public var blocked: Bool { json.get("blocked") ?? false }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard String(json: json["user"]) != nil else { return nil }
        self.json = json
    }
}

/// A message that a search found.
public struct SearchHit: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    public var conversation: String { json.get("conversation") ?? "" }
    /// The message, as `history` shows it.
    public var message: Message { json.get("message") ?? .init(unchecked: [:]) }
    /// What matched in its body; empty if only file names did.
    public var ranges: [[Int]] { json.get("ranges") ?? [] }
    /// Its files whose names matched.
    public var files: [FileHit] { json.get("files") ?? [] }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard String(json: json["conversation"]) != nil else { return nil }
        guard Message(json: json["message"]) != nil else { return nil }
        guard [[Int]](json: json["ranges"]) != nil else { return nil }
        self.json = json
    }
}

/// A reaction to a message.
public struct Reaction: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// An emoji, or the application's own word.
    public var text: String { json.get("text") ?? "" }
    /// How many members added it.
    public var count: Int { json.get("count") ?? 0 }
    /// Present, and true, if the reader is one of them.
    public var mine: Bool { json.get("mine") ?? false }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard String(json: json["text"]) != nil else { return nil }
        guard Int(json: json["count"]) != nil else { return nil }
        self.json = json
    }
}

/// A message attachment.
public struct Attachment: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// The file's ID.
    public var id: String { json.get("id") ?? "" }
    /// Its name, as the uploader gave it. It is text, and never safe to use as a path.
    public var name: String { json.get("name") ?? "" }
    /// Its media type, as the uploader gave it.
    public var contentType: String { json.get("content_type") ?? "" }
    /// Its length in bytes.
    public var size: Int { json.get("size") ?? 0 }
    /// The width of a picture or video, in pixels.
    public var width: Int? { json.get("width") }
    /// Its height.
    public var height: Int? { json.get("height") }
    /// How long a recording lasts, in milliseconds.
    public var durationMs: Int? { json.get("duration_ms") }
    /// Present, and true, if it has a thumbnail.
    public var thumbnail: Bool { json.get("thumbnail") ?? false }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard String(json: json["id"]) != nil else { return nil }
        guard String(json: json["name"]) != nil else { return nil }
        guard String(json: json["content_type"]) != nil else { return nil }
        guard Int(json: json["size"]) != nil else { return nil }
        self.json = json
    }
}

/// Where a message comes from that was written at another site, or at the hub.
public struct Origin: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// Its ID in its conversation at every place. It begins with the place's name and a dot.
    public var id: String { json.get("id") ?? "" }
    /// When it was written, in milliseconds since the Unix epoch. `at_ms` is when it arrived.
    public var writtenAtMs: Int { json.get("written_at_ms") ?? 0 }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard String(json: json["id"]) != nil else { return nil }
        guard Int(json: json["written_at_ms"]) != nil else { return nil }
        self.json = json
    }
}

/// Who has a permission. `admins` includes the owner.
public enum Who: String, WireEnum {
    case members = "members"
    case admins = "admins"
    /// A value from a later version.
    case unknown
}

public enum Past: String, WireEnum {
    case all = "all"
    case joined = "joined"
    /// A value from a later version.
    case unknown
}

/// Who may make a user a member: `added` (the default), only those who may add members; `anyone`, also the user itself.
public enum Joining: String, WireEnum {
    case added = "added"
    case anyone = "anyone"
    /// A value from a later version.
    case unknown
}

public enum Allowed: String, WireEnum {
    case members = "members"
    case admins = "admins"
    case backend = "backend"
    /// A value from a later version.
    case unknown
}

public enum Contact: String, WireEnum {
    case asked = "asked"
    case asks = "asks"
    case yes = "yes"
    /// A value from a later version.
    case unknown
}

/// A file whose name matched.
public struct FileHit: JSONConvertible, Hashable {
    /// All fields, including those from later versions.
    public internal(set) var json: JSON
    /// Its position in the message's `files`, from 0.
    public var index: Int { json.get("index") ?? 0 }
    /// What matched in its name.
    public var ranges: [[Int]] { json.get("ranges") ?? [] }

    init(unchecked json: JSON) { self.json = json }

    /// Fails if a required field is missing or has another type.
    public init?(json: JSON) {
        guard case .object = json else { return nil }
        guard Int(json: json["index"]) != nil else { return nil }
        guard [[Int]](json: json["ranges"]) != nil else { return nil }
        self.json = json
    }
}
