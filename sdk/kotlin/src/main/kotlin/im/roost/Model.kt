// The values that the SDK adds to the wire types.
package im.roost

import org.json.JSONObject
import java.io.File
import kotlin.io.encoding.Base64

/** How long the server keeps a conversation's messages. */
public sealed class Retention {
    public data object Forever : Retention()

    /** The server deletes messages once all devices have them. After that, they exist only in the devices' stores. */
    public data object UntilDelivered : Retention()

    public data class Limited(val ttlMs: Long) : Retention()

    internal fun toJson(): Any = when (this) {
        Forever -> "forever"
        UntilDelivered -> "until_delivered"
        is Limited -> json("ttl_ms" to ttlMs)
    }

    /** Accessors for use through [MessageRetention], since a type alias does not expose nested classes. */
    public companion object {
        public val forever: Retention get() = Forever
        public val untilDelivered: Retention get() = UntilDelivered

        public fun limited(ttlMs: Long): Retention = Limited(ttlMs)

        internal fun fromJson(json: Any?): Retention =
            if (json == "until_delivered") UntilDelivered else (json as? JSONObject)?.long("ttl_ms")?.let(::Limited) ?: Forever
    }
}

/** For `import im.roost.*`, where Kotlin's own `Retention` takes precedence. */
public typealias MessageRetention = Retention

/** The permissions to set in a group or channel; see [Terms]. */
public class NewTerms @JvmOverloads constructor(
    public val write: Who? = null,
    public val add: Who? = null,
    public val change: Who? = null,
    public val history: Past? = null,
    public val join: Joining? = null,
    public val remove: Who? = null,
    public val recall: Who? = null,
    public val edit: Who? = null,
    public val react: Who? = null,
    public val pin: Who? = null,
    public val attach: Who? = null,
    public val delete: Who? = null,
    public val slowMs: Long? = null,
    public val mentionAll: Who? = null,
    public val listed: Boolean? = null,
    public val archived: Boolean? = null,
    public val notices: Boolean? = null,
    public val quietThreads: Boolean? = null,
) {
    internal fun toJson() = json(
        "write" to write?.wire,
        "add" to add?.wire,
        "change" to change?.wire,
        "history" to history?.wire,
        "join" to join?.wire,
        "remove" to remove?.wire,
        "recall" to recall?.wire,
        "edit" to edit?.wire,
        "react" to react?.wire,
        "pin" to pin?.wire,
        "attach" to attach?.wire,
        "delete" to delete?.wire,
        "slow_ms" to slowMs,
        "mention_all" to mentionAll?.wire,
        "listed" to listed,
        "archived" to archived,
        "notices" to notices,
        "quiet_threads" to quietThreads,
    )
}

/** A file on this device, to be sent through the outbox. */
public data class LocalFile(
    val file: File,
    val contentType: String = "application/octet-stream",
    val name: String = file.name,
    val width: Int? = null,
    val height: Int? = null,
    val durationMs: Long? = null,
    val thumbnail: LocalFile? = null,
)

/** A file to forward, and the message in which the user sees it. */
public data class ForwardedFile(val id: String, val conversation: String, val seq: Long)

/** The body, whether it is text or binary. */
public val Message.bytes: ByteArray get() = bodyBase64?.let { Base64.decode(it) } ?: body.orEmpty().toByteArray()

/** The state of the connection. */
public sealed interface Status {
    /** [error] ended the previous attempt. */
    public data class Connecting(val error: RoostException? = null) : Status

    public data class Online(val node: String) : Status

    /** In the background, with nothing to send. */
    public data object Suspended : Status

    /** The same device connected elsewhere. [Roost.foreground] connects again. */
    public data object Replaced : Status

    public data object Closed : Status
}

/** An event from the server. Later versions may add kinds. */
public interface Event {
    /** A new message, which may be the user's own. */
    public data class Received(val conversation: String, val message: Message) : Event

    public data class Edited(val conversation: String, val message: Message) : Event

    public data class Recalled(val conversation: String, val seq: Long) : Event

    public data class Read(val conversation: String, val marker: ReadMarker) : Event

    public data class ReactionChanged(val conversation: String, val reaction: Reacted) : Event

    public data class MemberChanged(val conversation: String, val user: String, val change: MemberChange) : Event

    public data class RelationChanged(val relation: Relation) : Event

    public data class Signaled(val signal: Signal) : Event
}

/** A message or change in the outbox. With an [error], it waits for [Roost.retry] or [Roost.discard]. */
@ConsistentCopyVisibility
public data class Outgoing internal constructor(
    val clientId: String,
    val to: String?,
    val conversation: String?,
    val body: String?,
    val contentType: String?,
    val replyTo: Long?,
    val thread: Long?,
    val data: Map<String, String>,
    val fileIds: List<String>,
    val atMs: Long,
    val error: RoostException?,
    /** `send`, `edit`, `recall`, `react` or `leave`. */
    val operation: String,
    /** The message that a change refers to. */
    val seq: Long?,
    /** The outbox's own copies, which exist as long as this entry. */
    val localFiles: List<LocalFile>,
    /** False while it is only in memory; see [Roost.isDurable]. */
    val isDurable: Boolean,
    /** Why it waits, if a node has refused it for now. It can be discarded meanwhile. */
    val limited: LimitWait?,
) {
    /** Whether this edit failed because the message had changed. [Roost.retry] then overwrites the version that the device has now. */
    val isConflict: Boolean get() = isConflict(operation, error)
}

/** A wait until [untilMs] for a [limit]: one of the user's, such as `user_bytes_per_day`, or the conversation's `slow_ms`. */
@ConsistentCopyVisibility
public data class LimitWait internal constructor(val limit: String, val untilMs: Long)

/** A message that the outbox has accepted. It is sent whether or not anybody awaits it. */
public class Delivery internal constructor(public val clientId: String, private val result: suspend () -> Sent) {
    /** Waits until the cluster has stored the message, or throws the server's error. */
    public suspend fun await(): Sent = result()
}

/** What a chat screen shows: [messages] from oldest to newest, and then the [pending] ones. */
@ConsistentCopyVisibility
public data class Timeline internal constructor(
    /** Null until a direct conversation exists. */
    val conversation: String?,
    val messages: List<Message>,
    val pending: List<Outgoing>,
    val hasOlder: Boolean,
    /** Whether the timeline ends before the conversation's newest message. If so, [pending] is empty. */
    val hasNewer: Boolean,
    /** The other members' read positions, in conversations of up to 20 members. */
    val reads: Map<String, Long>,
)

/** What the user is writing, and the `seq` of the message that it replies to or edits. After a restore of the cluster, it refers to no message. */
public data class Draft @JvmOverloads constructor(val body: String, val replyTo: Long? = null, val edit: Long? = null) {
    internal constructor(json: JSONObject) : this(json.getString("body"), json.long("reply_to"), json.long("edit"))

    internal fun toJson() = json("body" to body, "reply_to" to replyTo, "edit" to edit)
}

/** A row of the conversation list. It stays the same object until it changes. */
@ConsistentCopyVisibility
public data class ListRow internal constructor(
    val conversation: Conversation,
    val draft: Draft?,
    /** Its waiting and failed messages, oldest first. */
    val pending: List<Outgoing>,
    /** The profiles of its stored messages' senders. */
    val senders: Map<String, Profile>,
)

/** The first [rows] of the conversation list. */
@ConsistentCopyVisibility
public data class ListWindow internal constructor(val rows: List<ListRow>, val hasMore: Boolean)

/** A corrupt store was moved to [file]. [message] says what may be lost. */
@ConsistentCopyVisibility
public data class StoreLoss internal constructor(val file: File?, val isOutboxLost: Boolean, val message: String)
