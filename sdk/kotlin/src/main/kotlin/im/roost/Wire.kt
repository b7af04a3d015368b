// Generated from docs/reference/openapi.json by `just sdk-types`. Do not edit.
package im.roost

import org.json.JSONArray
import org.json.JSONObject

/** One conversation in its member's list. */
@ConsistentCopyVisibility
public data class Conversation internal constructor(
    val id: String,
    val kind: ConversationKind,
    /** Its display name. */
    val name: String?,
    /** The user's role. */
    val role: Role,
    /** The newest message's sequence. */
    val tail: Long,
    /** The newest sequence that the user has read. */
    val read: Long,
    /** How many visible messages after `read` are neither silent nor the user's own. */
    val unread: Long,
    /** The newest message that is still shown. */
    val last: Message?,
    /** In a direct conversation: the other user, or the user itself in a note to self. */
    val peer: String?,
    /** How many members it has. */
    val memberCount: Long,
    /** Present, and false, if the user turned notifications off. */
    val notifications: Boolean,
    /** How many messages after `read` mention the user or all, or have the user in `alerts`; absent for none. */
    val mentions: Long,
    /** Its picture's address. */
    val picture: String?,
    /** The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more. */
    val data: Map<String, String>,
    /** How often name, picture or data were changed. */
    val version: Long?,
    /** Messages that are pinned for all, by their sequences. */
    val pins: List<Long>,
    /** The permissions that were set. In `write`, `add` and `change`, `backend` is shown as `admins`; see `may`. */
    val terms: Terms?,
    /** Until when the user may not write, in milliseconds since the Unix epoch. */
    val mutedUntilMs: Long?,
    /** Present, and true, if the user pinned it to the top of the list. */
    val pinned: Boolean,
    /** Present, and true, if the user hid it until the next message. */
    val hidden: Boolean,
    /** Present, and true, if the user marked it as unread. */
    val markedUnread: Boolean,
    /** The newest message cleared for this user only. */
    val clearedTo: Long,
    /** How long it keeps its messages; forever by default. */
    val retention: Retention,
    /** The lifetime of messages from now on, in milliseconds: a user's shorter retention in a direct conversation. */
    val newTtlMs: Long?,
    /** Present, and true, if notifications are off except for messages that mention the user. */
    val mentionsOnly: Boolean,
    /** With `times`: its sort key in the list by activity, in milliseconds since the Unix epoch. */
    val activeAtMs: Long?,
    /** With `times`: when an expiry or the end of a mute next changes this summary, in milliseconds since the Unix epoch. */
    val staleAtMs: Long?,
    /** With `times`: the newest message that an earlier `until_delivered` retention removed. Devices may hold the only copies up to it. */
    val deliveredTo: Long?,
    /** The backend's label for it in this user's list. */
    val label: String?,
    /** What the user may do: `write`, `attach`, `edit`, `recall`, `recall_others`, `react`, `pin`, `clear`, `delete`, `change`, `add`, `remove`, `leave`, `mute`, `set_role`, `set_terms` and `mention_all`. Nodes before 0.1.5 omit it. */
    val may: List<String>?,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Conversation = Conversation(
            json.get("id") as String,
            ConversationKind.fromJson(json.get("kind")),
            json.value("name")?.let { it as String },
            Role.fromJson(json.get("role")),
            (json.get("tail") as Number).toLong(),
            (json.get("read") as Number).toLong(),
            (json.get("unread") as Number).toLong(),
            json.value("last")?.let { Message.fromJson(it as JSONObject) },
            json.value("with")?.let { it as String },
            (json.get("member_count") as Number).toLong(),
            json.value("notifications")?.let { it as Boolean } ?: true,
            json.value("mentions")?.let { (it as Number).toLong() } ?: 0,
            json.value("picture")?.let { it as String },
            json.value("data")?.let { (it as JSONObject).strings() } ?: emptyMap(),
            json.value("version")?.let { (it as Number).toLong() },
            json.value("pins")?.let { (it as JSONArray).elements().map { (it as Number).toLong() } } ?: emptyList(),
            json.value("terms")?.let { Terms.fromJson(it as JSONObject) },
            json.value("muted_until_ms")?.let { (it as Number).toLong() },
            json.value("pinned")?.let { it as Boolean } ?: false,
            json.value("hidden")?.let { it as Boolean } ?: false,
            json.value("marked_unread")?.let { it as Boolean } ?: false,
            json.value("cleared_to")?.let { (it as Number).toLong() } ?: 0,
            json.value("retention")?.let { Retention.fromJson(it) } ?: Retention.Forever,
            json.value("new_ttl_ms")?.let { (it as Number).toLong() },
            json.value("mentions_only")?.let { it as Boolean } ?: false,
            json.value("active_at_ms")?.let { (it as Number).toLong() },
            json.value("stale_at_ms")?.let { (it as Number).toLong() },
            json.value("delivered_to")?.let { (it as Number).toLong() },
            json.value("label")?.let { it as String },
            json.value("may")?.let { (it as JSONArray).elements().map { it as String } },
        )
    }
}

/** A page of a conversation's messages. */
@ConsistentCopyVisibility
public data class HistoryPage internal constructor(
    /** Messages in ascending order. */
    val messages: List<Message>,
    /** Whether there are more in the request's direction. */
    val more: Boolean,
    /** On request: the resume token that covers this response, for the `cache_mark` of `connect`. */
    val mark: String?,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): HistoryPage = HistoryPage(
            (json.get("messages") as JSONArray).elements().map { Message.fromJson(it as JSONObject) },
            json.get("more") as Boolean,
            json.value("mark")?.let { it as String },
        )
    }
}

/** A connection's limits, as returned by `connect`. */
@ConsistentCopyVisibility
public data class Limits internal constructor(
    /** Longest envelope, in bytes. */
    val maxFrameBytes: Long,
    /** Longest message body, in bytes. */
    val maxBodyBytes: Long,
    /** Longest id, in bytes. */
    val maxIdBytes: Long,
    /** Longest content type, in bytes. */
    val maxContentTypeBytes: Long,
    /** Longest conversation name, in bytes. */
    val maxNameBytes: Long,
    /** Most users in one request. */
    val maxUsersPerRequest: Long,
    /** Most requests that may wait for a reply. */
    val maxInFlight: Long,
    /** Most elements in one page. */
    val maxPage: Long,
    /** The window of this connection: how many items may be pushed ahead of the acknowledged one. */
    val window: Long,
    /** The deduplication window for client IDs, in milliseconds. */
    val dedupWindowMs: Long,
    /** Silence after which the connection is closed, in milliseconds. */
    val idleTimeoutMs: Long,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Limits = Limits(
            json.value("max_frame_bytes")?.let { (it as Number).toLong() } ?: 1048576,
            json.value("max_body_bytes")?.let { (it as Number).toLong() } ?: 65536,
            json.value("max_id_bytes")?.let { (it as Number).toLong() } ?: 64,
            json.value("max_content_type_bytes")?.let { (it as Number).toLong() } ?: 128,
            json.value("max_name_bytes")?.let { (it as Number).toLong() } ?: 256,
            json.value("max_users_per_request")?.let { (it as Number).toLong() } ?: 1000,
            json.value("max_in_flight")?.let { (it as Number).toLong() } ?: 1024,
            json.value("max_page")?.let { (it as Number).toLong() } ?: 500,
            json.value("window")?.let { (it as Number).toLong() } ?: 256,
            json.value("dedup_window_ms")?.let { (it as Number).toLong() } ?: 86400000,
            json.value("idle_timeout_ms")?.let { (it as Number).toLong() } ?: 60000,
        )
    }
}

/** A page of a conversation's members. */
@ConsistentCopyVisibility
public data class MembersPage internal constructor(
    /** In the order of their ids. */
    val members: List<Member>,
    /** Whether there are more. */
    val more: Boolean,
    /** The next page's `after`; null on the last page. */
    val next: String?,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): MembersPage = MembersPage(
            (json.get("members") as JSONArray).elements().map { Member.fromJson(it as JSONObject) },
            json.get("more") as Boolean,
            json.value("next")?.let { it as String },
        )
    }
}

/** A user's public profile. `set_profile` replaces all of it. */
@ConsistentCopyVisibility
public data class Profile internal constructor(
    /** The display name. */
    val name: String?,
    /** The picture's address. */
    val picture: String?,
    /** The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more. */
    val data: Map<String, String>,
    /** Only the node sets it, and it is absent for an ordinary user. */
    val kind: UserKind?,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Profile = Profile(
            json.value("name")?.let { it as String },
            json.value("picture")?.let { it as String },
            json.value("data")?.let { (it as JSONObject).strings() } ?: emptyMap(),
            json.value("kind")?.let { UserKind.fromJson(it) },
        )
    }
}

/** A reaction was added or removed. */
@ConsistentCopyVisibility
public data class Reacted internal constructor(
    /** The message's sequence in the conversation. */
    val seq: Long,
    val user: String,
    /** An emoji, or the application's own word. */
    val text: String,
    /** False if the user removed the reaction. */
    val on: Boolean,
    /** The reaction's new count. */
    val count: Long,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Reacted = Reacted(
            (json.get("seq") as Number).toLong(),
            json.get("user") as String,
            json.get("text") as String,
            json.get("on") as Boolean,
            (json.get("count") as Number).toLong(),
        )
    }
}

public enum class MemberChange(internal val wire: String) {
    JOINED("joined"),
    LEFT("left"),
    REMOVED("removed"),

    /** A value from a later version. */
    UNKNOWN("unknown");

    internal companion object {
        fun fromJson(json: Any) = entries.find { it.wire == json } ?: UNKNOWN
    }
}

/** How far a user has read a conversation. */
@ConsistentCopyVisibility
public data class ReadMarker internal constructor(
    /** Who read. */
    val user: String,
    /** The newest message that was read. */
    val seq: Long,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): ReadMarker = ReadMarker(
            json.get("user") as String,
            (json.get("seq") as Number).toLong(),
        )
    }
}

/** The user's relation to another user. */
@ConsistentCopyVisibility
public data class Relation internal constructor(
    /** The other user. */
    val user: String,
    /** `asked`: the user sent a contact request. `asks`: the other user did. `yes`: they are contacts. */
    val contact: Contact?,
    /** The text of the contact request. */
    val text: String?,
    /** The user's own name for the other. */
    val remark: String?,
    /** Present, and true, if the user blocks the other. */
    val blocked: Boolean,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Relation = Relation(
            json.get("user") as String,
            json.value("contact")?.let { Contact.fromJson(it) },
            json.value("text")?.let { it as String },
            json.value("remark")?.let { it as String },
            json.value("blocked")?.let { it as Boolean } ?: false,
        )
    }
}

/** A page of the messages that a search found. */
@ConsistentCopyVisibility
public data class SearchPage internal constructor(
    /** The newest first. */
    val hits: List<SearchHit>,
    /** Whether there may be more. */
    val more: Boolean,
    /** The next page's `after`; present exactly if `more` is true. */
    val next: String?,
    /** False if the node's index is being built or is behind, so that matching messages may be missing. */
    val complete: Boolean,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): SearchPage = SearchPage(
            (json.get("hits") as JSONArray).elements().map { SearchHit.fromJson(it as JSONObject) },
            json.get("more") as Boolean,
            json.value("next")?.let { it as String },
            json.get("complete") as Boolean,
        )
    }
}

/** The message is in every recipient's queue. */
@ConsistentCopyVisibility
public data class Sent internal constructor(
    /** The message's conversation. */
    val conversation: String,
    /** The message's sequence in it. */
    val seq: Long,
    /** The message's time, in milliseconds since the Unix epoch. */
    val atMs: Long,
    /** Whether an earlier attempt had stored it. */
    val duplicate: Boolean,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Sent = Sent(
            json.get("conversation") as String,
            (json.get("seq") as Number).toLong(),
            (json.get("at_ms") as Number).toLong(),
            json.get("duplicate") as Boolean,
        )
    }
}

/** A member sent a signal. */
@ConsistentCopyVisibility
public data class Signal internal constructor(
    val conversation: String,
    val user: String,
    /** From which device; absent if a backend sent it for the user. */
    val device: String?,
    /** The application's own name for this kind of signal. */
    val type: String,
    /** The application's own data. At most 16384 bytes, keys included. */
    val data: Map<String, String>,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Signal = Signal(
            json.get("conversation") as String,
            json.get("user") as String,
            json.value("device")?.let { it as String },
            json.get("type") as String,
            (json.get("data") as JSONObject).strings(),
        )
    }
}

/** The result of a change to a conversation. */
@ConsistentCopyVisibility
public data class ConversationVersion internal constructor(
    /** Its version now. */
    val version: Long,
    /** False if the request's `version` did not match. */
    val done: Boolean,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): ConversationVersion = ConversationVersion(
            (json.get("version") as Number).toLong(),
            json.get("done") as Boolean,
        )
    }
}

/** A page of a message's reactions, by user. */
@ConsistentCopyVisibility
public data class ReactionsPage internal constructor(
    /** In the order of their ids. */
    val reactions: List<Reacting>,
    /** Whether there are more. */
    val more: Boolean,
    /** The next page's `after`; null on the last page. */
    val next: String?,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): ReactionsPage = ReactionsPage(
            (json.get("reactions") as JSONArray).elements().map { Reacting.fromJson(it as JSONObject) },
            json.get("more") as Boolean,
            json.value("next")?.let { it as String },
        )
    }
}

/** A page of a message's readers or non-readers. Its sender and later members are neither. */
@ConsistentCopyVisibility
public data class ReadersPage internal constructor(
    /** How many members have read the message. */
    val readCount: Long,
    /** How many have not. */
    val unreadCount: Long,
    /** In the order of their IDs. */
    val users: List<String>,
    /** Whether there are more. */
    val more: Boolean,
    /** The next page's `after`; null on the last page. */
    val next: String?,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): ReadersPage = ReadersPage(
            (json.get("read_count") as Number).toLong(),
            (json.get("unread_count") as Number).toLong(),
            (json.get("users") as JSONArray).elements().map { it as String },
            json.get("more") as Boolean,
            json.value("next")?.let { it as String },
        )
    }
}

/** A page of the user's relations. */
@ConsistentCopyVisibility
public data class RelationsPage internal constructor(
    /** In the order of the others' ids. */
    val relations: List<Relation>,
    /** Whether there are more. */
    val more: Boolean,
    /** The next page's `after`; null on the last page. */
    val next: String?,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): RelationsPage = RelationsPage(
            (json.get("relations") as JSONArray).elements().map { Relation.fromJson(it as JSONObject) },
            json.get("more") as Boolean,
            json.value("next")?.let { it as String },
        )
    }
}

/** A page of the user's conversations. */
@ConsistentCopyVisibility
public data class ConversationsPage internal constructor(
    /** In the order that was asked for. */
    val conversations: List<Conversation>,
    /** Whether there are more. */
    val more: Boolean,
    /** The next page's `after`; null on the last page. */
    val next: String?,
    /** On request: the resume token that covers this response, for the `cache_mark` of `connect`. */
    val mark: String?,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): ConversationsPage = ConversationsPage(
            (json.get("conversations") as JSONArray).elements().map { Conversation.fromJson(it as JSONObject) },
            json.get("more") as Boolean,
            json.value("next")?.let { it as String },
            json.value("mark")?.let { it as String },
        )
    }
}

/** A conversation and its members. */
@ConsistentCopyVisibility
public data class ConversationInfo internal constructor(
    /** Its ID. */
    val id: String,
    /** The conversation's kind. */
    val kind: ConversationKind,
    /** Its display name. */
    val name: String?,
    /** How long it keeps messages. */
    val retention: Retention,
    /** When it was created, in milliseconds since the Unix epoch. */
    val createdAtMs: Long,
    /** The newest message's sequence. */
    val tail: Long,
    /** The first 5,000 members, by ID. */
    val members: List<Membership>,
    /** Whether there are other members: `/v1/conversations/{id}/members` lists all. */
    val more: Boolean,
    /** How many members it has. */
    val memberCount: Long,
    /** The address of its picture. */
    val picture: String?,
    /** The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more. */
    val data: Map<String, String>,
    /** How often its name, picture, data or permissions were changed. */
    val version: Long,
    /** The messages that are pinned for all members, by sequence. */
    val pins: List<Long>,
    /** The permissions that were set. */
    val terms: Terms,
    /** The application's own name for it. */
    val key: String?,
    /** The banned users. */
    val banned: List<String>,
    /** Its label in its members' lists. */
    val label: String?,
    /** The labels of single `members`, which they see in place of `label`. */
    val labels: Map<String, String>,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): ConversationInfo = ConversationInfo(
            json.get("id") as String,
            ConversationKind.fromJson(json.get("kind")),
            json.value("name")?.let { it as String },
            Retention.fromJson(json.get("retention")),
            (json.get("created_at_ms") as Number).toLong(),
            (json.get("tail") as Number).toLong(),
            (json.get("members") as JSONArray).elements().map { Membership.fromJson(it as JSONObject) },
            json.get("more") as Boolean,
            (json.get("member_count") as Number).toLong(),
            json.value("picture")?.let { it as String },
            (json.get("data") as JSONObject).strings(),
            (json.get("version") as Number).toLong(),
            (json.get("pins") as JSONArray).elements().map { (it as Number).toLong() },
            Terms.fromJson(json.get("terms") as JSONObject),
            json.value("key")?.let { it as String },
            (json.get("banned") as JSONArray).elements().map { it as String },
            json.value("label")?.let { it as String },
            json.value("labels")?.let { (it as JSONObject).strings() } ?: emptyMap(),
        )
    }
}

/** A user's token. */
@ConsistentCopyVisibility
public data class Token internal constructor(
    /** The token, a JWT. */
    val token: String,
    /** When it expires, in milliseconds since the Unix epoch. */
    val expiresAtMs: Long,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Token = Token(
            json.get("token") as String,
            (json.get("expires_at_ms") as Number).toLong(),
        )
    }
}

public enum class ConversationKind(internal val wire: String) {
    DIRECT("direct"),
    GROUP("group"),
    CHANNEL("channel"),

    /** A value from a later version. */
    UNKNOWN("unknown");

    internal companion object {
        fun fromJson(json: Any) = entries.find { it.wire == json } ?: UNKNOWN
    }
}

public enum class Role(internal val wire: String) {
    OWNER("owner"),
    ADMIN("admin"),
    MEMBER("member"),

    /** A value from a later version. */
    UNKNOWN("unknown");

    internal companion object {
        fun fromJson(json: Any) = entries.find { it.wire == json } ?: UNKNOWN
    }
}

/** A message. It has either `body` or `body_base64`. */
@ConsistentCopyVisibility
public data class Message internal constructor(
    /** Its sequence in the conversation. */
    val seq: Long,
    val sender: String,
    /** When it was sent, in milliseconds since the Unix epoch. */
    val atMs: Long,
    /** Text of at most 65536 bytes. */
    val body: String?,
    /** Instead of `body`, for bytes that are not text. */
    val bodyBase64: String?,
    val contentType: String?,
    /** The sender's idempotency key. */
    val clientId: String,
    /** When it expires, in milliseconds since the Unix epoch. */
    val expiresAtMs: Long?,
    /** The message of the same conversation that this one replies to. */
    val replyTo: Long?,
    /** The users that it mentions. */
    val mentions: List<String>,
    /** The application's own data. At most 2048 bytes, keys included. A message's `roost.sources` may have 16384 more. */
    val data: Map<String, String>,
    /** Whether it neither counts as unread nor causes a notification. */
    val silent: Boolean,
    /** Like `silent`, and it is from the application rather than the sender. */
    val system: Boolean,
    /** When it was last edited. */
    val editedAtMs: Long?,
    val reactions: List<Reaction>,
    val files: List<Attachment>,
    /** For a thread reply, the root message. */
    val thread: Long?,
    /** The number of replies in its thread; absent for none. */
    val replyCount: Long,
    /** The newest reply that was sent in that thread, even if it is gone. */
    val lastReply: Long?,
    /** Whether its text is still arriving, in `piece` pushes. An edit ends that. */
    val streaming: Boolean,
    /** Whether its text stopped arriving before it was complete. */
    val interrupted: Boolean,
    /** Whether it counts as unread and causes a notification, although it is a `system` message. */
    val notify: Boolean,
    /** A number that grows with each edit, by any amount; absent before the first. */
    val version: Long,
    /** Whether it mentions all members. */
    val mentionAll: Boolean,
    /** For a silent reply in a quiet thread: the members who take part there, whom it alerts like a mention. */
    val alerts: List<String>,
    val origin: Origin?,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Message = Message(
            (json.get("seq") as Number).toLong(),
            json.get("sender") as String,
            (json.get("at_ms") as Number).toLong(),
            json.value("body")?.let { it as String },
            json.value("body_base64")?.let { it as String },
            json.value("content_type")?.let { it as String },
            json.get("client_id") as String,
            json.value("expires_at_ms")?.let { (it as Number).toLong() },
            json.value("reply_to")?.let { (it as Number).toLong() },
            json.value("mentions")?.let { (it as JSONArray).elements().map { it as String } } ?: emptyList(),
            json.value("data")?.let { (it as JSONObject).strings() } ?: emptyMap(),
            json.value("silent")?.let { it as Boolean } ?: false,
            json.value("system")?.let { it as Boolean } ?: false,
            json.value("edited_at_ms")?.let { (it as Number).toLong() },
            json.value("reactions")?.let { (it as JSONArray).elements().map { Reaction.fromJson(it as JSONObject) } } ?: emptyList(),
            json.value("files")?.let { (it as JSONArray).elements().map { Attachment.fromJson(it as JSONObject) } } ?: emptyList(),
            json.value("thread")?.let { (it as Number).toLong() },
            json.value("reply_count")?.let { (it as Number).toLong() } ?: 0,
            json.value("last_reply")?.let { (it as Number).toLong() },
            json.value("streaming")?.let { it as Boolean } ?: false,
            json.value("interrupted")?.let { it as Boolean } ?: false,
            json.value("notify")?.let { it as Boolean } ?: false,
            json.value("version")?.let { (it as Number).toLong() } ?: 0,
            json.value("mention_all")?.let { it as Boolean } ?: false,
            json.value("alerts")?.let { (it as JSONArray).elements().map { it as String } } ?: emptyList(),
            json.value("origin")?.let { Origin.fromJson(it as JSONObject) },
        )
    }
}

/** A conversation's permissions. An omitted one has its default. */
@ConsistentCopyVisibility
public data class Terms internal constructor(
    /** Who writes: by default admins in a channel, and elsewhere members. */
    val write: Who?,
    /** Who adds members: by default admins in a channel, and elsewhere members. */
    val add: Who?,
    /** Who changes its name, picture and data: by default admins in a channel, and elsewhere members. */
    val change: Who?,
    /** What new members see: all messages, or those sent after they joined. */
    val history: Past?,
    val join: Joining?,
    /** Who leaves; members by default. */
    val leave: Allowed?,
    /** Who removes other members; admins by default. */
    val remove: Allowed?,
    /** Who recalls their own messages, or sends them with a lifetime; members by default. */
    val recall: Allowed?,
    /** Who edits their own messages; members by default. */
    val edit: Allowed?,
    /** Who reacts; members by default. */
    val react: Allowed?,
    /** Who pins messages; by default as `change`. */
    val pin: Allowed?,
    /** Who sends files; members by default. */
    val attach: Allowed?,
    /** Who clears the history for themselves; members by default. */
    val clear: Allowed?,
    /** Who deletes the history for everybody, by setting the retention; admins by default. */
    val delete: Allowed?,
    /** Who mentions all members: by default admins in a channel, and elsewhere members. */
    val mentionAll: Allowed?,
    /** Slow mode: the minimum time between two messages of a plain member, in milliseconds. 0 turns it off. */
    val slowMs: Long?,
    /** Whether it has no owner, and only the backend sets its permissions and roles. */
    val managed: Boolean,
    /** Whether users find it with `browse` and read it before they join, as long as `join` is `anyone`. */
    val listed: Boolean,
    /** Whether it is archived: nobody writes, edits, reacts, pins, changes its description, adds or joins. */
    val archived: Boolean,
    /** Whether a change of its members, owner or name leaves a system message. */
    val notices: Boolean,
    /** Whether a reply in a thread is silent, and alerts only those who take part. */
    val quietThreads: Boolean,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Terms = Terms(
            json.value("write")?.let { Who.fromJson(it) },
            json.value("add")?.let { Who.fromJson(it) },
            json.value("change")?.let { Who.fromJson(it) },
            json.value("history")?.let { Past.fromJson(it) },
            json.value("join")?.let { Joining.fromJson(it) },
            json.value("leave")?.let { Allowed.fromJson(it) },
            json.value("remove")?.let { Allowed.fromJson(it) },
            json.value("recall")?.let { Allowed.fromJson(it) },
            json.value("edit")?.let { Allowed.fromJson(it) },
            json.value("react")?.let { Allowed.fromJson(it) },
            json.value("pin")?.let { Allowed.fromJson(it) },
            json.value("attach")?.let { Allowed.fromJson(it) },
            json.value("clear")?.let { Allowed.fromJson(it) },
            json.value("delete")?.let { Allowed.fromJson(it) },
            json.value("mention_all")?.let { Allowed.fromJson(it) },
            json.value("slow_ms")?.let { (it as Number).toLong() },
            json.value("managed")?.let { it as Boolean } ?: false,
            json.value("listed")?.let { it as Boolean } ?: false,
            json.value("archived")?.let { it as Boolean } ?: false,
            json.value("notices")?.let { it as Boolean } ?: false,
            json.value("quiet_threads")?.let { it as Boolean } ?: false,
        )
    }
}

/** One member of a conversation. */
@ConsistentCopyVisibility
public data class Member internal constructor(
    val user: String,
    /** The member's role. */
    val role: Role,
    /** The newest message that it has read. */
    val read: Long,
    /** Until when the member is muted, in milliseconds since the Unix epoch; absent if not muted. */
    val mutedUntilMs: Long?,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Member = Member(
            json.get("user") as String,
            Role.fromJson(json.get("role")),
            (json.get("read") as Number).toLong(),
            json.value("muted_until_ms")?.let { (it as Number).toLong() },
        )
    }
}

public enum class UserKind(internal val wire: String) {
    GUEST("guest"),
    BOT("bot"),

    /** A value from a later version. */
    UNKNOWN("unknown");

    internal companion object {
        fun fromJson(json: Any) = entries.find { it.wire == json } ?: UNKNOWN
    }
}

public enum class Contact(internal val wire: String) {
    ASKED("asked"),
    ASKS("asks"),
    YES("yes"),

    /** A value from a later version. */
    UNKNOWN("unknown");

    internal companion object {
        fun fromJson(json: Any) = entries.find { it.wire == json } ?: UNKNOWN
    }
}

/** A message that a search found. */
@ConsistentCopyVisibility
public data class SearchHit internal constructor(
    val conversation: String,
    /** The message, as `history` shows it. */
    val message: Message,
    /** What matched in its body; empty if only file names did. */
    val ranges: List<List<Long>>,
    /** Its files whose names matched. */
    val files: List<FileHit>,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): SearchHit = SearchHit(
            json.get("conversation") as String,
            Message.fromJson(json.get("message") as JSONObject),
            (json.get("ranges") as JSONArray).elements().map { (it as JSONArray).elements().map { (it as Number).toLong() } },
            json.value("files")?.let { (it as JSONArray).elements().map { FileHit.fromJson(it as JSONObject) } } ?: emptyList(),
        )
    }
}

/** One member's reactions to a message. */
@ConsistentCopyVisibility
public data class Reacting internal constructor(
    val user: String,
    /** The reactions. */
    val texts: List<String>,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Reacting = Reacting(
            json.get("user") as String,
            (json.get("texts") as JSONArray).elements().map { it as String },
        )
    }
}

/** One member of a conversation. */
@ConsistentCopyVisibility
public data class Membership internal constructor(
    /** The member. */
    val user: String,
    /** The member's role. */
    val role: Role,
    /** When the member joined, in milliseconds since the Unix epoch. */
    val joinedAtMs: Long,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Membership = Membership(
            json.get("user") as String,
            Role.fromJson(json.get("role")),
            (json.get("joined_at_ms") as Number).toLong(),
        )
    }
}

/** A reaction to a message. */
@ConsistentCopyVisibility
public data class Reaction internal constructor(
    /** An emoji, or the application's own word. */
    val text: String,
    /** How many members added it. */
    val count: Long,
    /** Present, and true, if the reader is one of them. */
    val mine: Boolean,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Reaction = Reaction(
            json.get("text") as String,
            (json.get("count") as Number).toLong(),
            json.value("mine")?.let { it as Boolean } ?: false,
        )
    }
}

/** A message attachment. */
@ConsistentCopyVisibility
public data class Attachment internal constructor(
    /** The file's ID. */
    val id: String,
    /** Its name, as the uploader gave it. It is text, and never safe to use as a path. */
    val name: String,
    /** Its media type, as the uploader gave it. */
    val contentType: String,
    /** Its length in bytes. */
    val size: Long,
    /** The width of a picture or video, in pixels. */
    val width: Long?,
    /** Its height. */
    val height: Long?,
    /** How long a recording lasts, in milliseconds. */
    val durationMs: Long?,
    /** Present, and true, if it has a thumbnail. */
    val thumbnail: Boolean,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Attachment = Attachment(
            json.get("id") as String,
            json.get("name") as String,
            json.get("content_type") as String,
            (json.get("size") as Number).toLong(),
            json.value("width")?.let { (it as Number).toLong() },
            json.value("height")?.let { (it as Number).toLong() },
            json.value("duration_ms")?.let { (it as Number).toLong() },
            json.value("thumbnail")?.let { it as Boolean } ?: false,
        )
    }
}

/** Where a message comes from that was written at another site, or at the hub. */
@ConsistentCopyVisibility
public data class Origin internal constructor(
    /** Its ID in its conversation at every place. It begins with the place's name and a dot. */
    val id: String,
    /** When it was written, in milliseconds since the Unix epoch. `at_ms` is when it arrived. */
    val writtenAtMs: Long,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): Origin = Origin(
            json.get("id") as String,
            (json.get("written_at_ms") as Number).toLong(),
        )
    }
}

/** Who has a permission. `admins` includes the owner. */
public enum class Who(internal val wire: String) {
    MEMBERS("members"),
    ADMINS("admins"),

    /** A value from a later version. */
    UNKNOWN("unknown");

    internal companion object {
        fun fromJson(json: Any) = entries.find { it.wire == json } ?: UNKNOWN
    }
}

public enum class Past(internal val wire: String) {
    ALL("all"),
    JOINED("joined"),

    /** A value from a later version. */
    UNKNOWN("unknown");

    internal companion object {
        fun fromJson(json: Any) = entries.find { it.wire == json } ?: UNKNOWN
    }
}

/** Who may make a user a member: `added` (the default), only those who may add members; `anyone`, also the user itself. */
public enum class Joining(internal val wire: String) {
    ADDED("added"),
    ANYONE("anyone"),

    /** A value from a later version. */
    UNKNOWN("unknown");

    internal companion object {
        fun fromJson(json: Any) = entries.find { it.wire == json } ?: UNKNOWN
    }
}

public enum class Allowed(internal val wire: String) {
    MEMBERS("members"),
    ADMINS("admins"),
    BACKEND("backend"),

    /** A value from a later version. */
    UNKNOWN("unknown");

    internal companion object {
        fun fromJson(json: Any) = entries.find { it.wire == json } ?: UNKNOWN
    }
}

/** A file whose name matched. */
@ConsistentCopyVisibility
public data class FileHit internal constructor(
    /** Its position in the message's `files`, from 0. */
    val index: Long,
    /** What matched in its name. */
    val ranges: List<List<Long>>,
) {
    public companion object {
        /** Ignores unknown fields. */
        @JvmStatic
        public fun fromJson(json: JSONObject): FileHit = FileHit(
            (json.get("index") as Number).toLong(),
            (json.get("ranges") as JSONArray).elements().map { (it as JSONArray).elements().map { (it as Number).toLong() } },
        )
    }
}
