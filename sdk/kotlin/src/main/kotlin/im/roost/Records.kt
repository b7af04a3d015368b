// The records of the local store. "The store" in docs/clients.md explains every field.
package im.roost

import kotlinx.coroutines.Deferred
import kotlinx.coroutines.Job
import org.json.JSONArray
import org.json.JSONException
import org.json.JSONObject

internal const val INFINITY = (1L shl 53) - 1
internal const val META = 0L
internal const val OUTBOX = 1L
internal const val CONVERSATIONS = 2L
internal const val INBOX = INFINITY
internal const val SORT_KEYS_PER_MS = 1_024
private const val MAX_RECEIPT_MEMBERS = 20
private const val MAX_SENDERS = 64
private const val UNDELIVERED_MS = 30 * 86_400_000L

/** Reports an unreadable record as corruption. */
internal inline fun <T> decoding(read: () -> T): T = try {
    read()
} catch (error: JSONException) {
    throw RoostException(CORRUPT, "the store has an unreadable record", cause = error)
}

/**
 * A cached conversation (a "row" in docs/clients.md): the server's summary, and the state of its cached messages.
 *
 * Messages from [validFrom] up are complete and current. Those below [floor] may be separated from newer ones by a gap. Those up to [retainedUpTo]
 * may exist only on this device, since `until_delivered` retention deletes the server's copy. [sortKey] orders the list. [refreshAt] and [purgeAt]
 * are when expiry next changes the summary and the stored messages.
 * [validFrom], [retainedUpTo], [sortKey] and [refreshAt] are stored as `from`, `kept_to`, `rank` and `review_at`.
 */
internal class ConversationRecord(val key: Long, json: JSONObject) {
    val id: String = json.getString("id")
    private var source: JSONObject? = json.optJSONObject("summary")
    private var parsed: Conversation? = source?.let(Conversation::fromJson)

    /** The user whose own direct conversation this is, where a send to that user goes. A pair's keyed conversations have none. */
    var peer = json.text("peer").takeUnless { parsed?.terms?.managed == true }
    var isStale = json.optBoolean("stale", true)
    var applied = json.long("applied") ?: 0
    var validFrom = json.long("from") ?: INFINITY
    var retainedUpTo = json.long("kept_to") ?: 0
    var sortKey = json.long("rank") ?: 0
    var pendingReadSeq = json.long("unsent_read") ?: 0
    var refreshAt = json.long("review_at") ?: INFINITY
    var purgeAt = json.long("purge_at") ?: INFINITY
    var hasGap = json.flag("gap")
    var reads = json.longs("reads")
    var bytes = json.long("bytes") ?: 0
    var openedAt = json.long("opened_at") ?: 0
    var floor = json.long("floor") ?: 0
    var draft = json.optJSONObject("draft")?.let { Draft(it) }

    /** The most recent senders of the stored messages, each with its newest `seq`. */
    val senders = json.longs("senders").toMutableMap()

    /** The names in the media cache, each with the messages that it was cached for. */
    val media = json.optJSONObject("media")?.fields().orEmpty()
        .mapValuesTo(HashMap()) { (_, seqs) -> (seqs as JSONArray).elements().mapTo(HashSet()) { (it as Number).toLong() } }
    val refresh = Cooldown()
    val windows = ArrayList<MessageWindow>()

    /** The size of the messages that the last eviction could not delete. */
    var unevictableBytes = 0L

    /** How much of [bytes] the cache's total includes. */
    var countedBytes = 0L

    /** Whether the members' read positions in [reads] were fetched on this connection. */
    var hasFreshReceipts = false

    /** The server's summary, parsed lazily. The properties below read the JSON directly, to avoid parsing for every queue item. */
    val summary get() = parsed ?: source?.let(Conversation::fromJson).also { parsed = it }
    val tail get() = source?.long("tail")
    val clearedTo get() = source?.long("cleared_to") ?: 0
    val ttlMs get() = source?.optJSONObject("retention")?.long("ttl_ms")
    val last get() = source?.optJSONObject("last")
    val hasReceipts get() = (source?.long("member_count") ?: 0) <= MAX_RECEIPT_MEMBERS

    /** The users whose names the list shows. */
    val displayedUsers get() = listOfNotNull(peer ?: source?.text("with"), last?.text("sender"))

    /** The users whose profiles are stored with this record. */
    val namedUsers get() = displayedUsers + senders.keys

    /** Whether an acknowledgement would let the server delete `until_delivered` messages that this device has not fetched. */
    val needsBackfill get() = retainedUpTo == INFINITY && validFrom > 1

    fun retainAll() {
        retainedUpTo = INFINITY
        bytes = 0
    }

    /** Marks the messages below [seq] as outdated, so that they are fetched again. */
    fun invalidate(seq: Long = INFINITY) {
        validFrom = maxOf(validFrom, seq)
        for (window in windows) window.invalidate(seq)
    }

    fun keepMedia(name: String, seq: Long) {
        media.getOrPut(name) { HashSet() } += seq
    }

    fun addSender(user: String, seq: Long) {
        senders[user] = maxOf(seq, senders[user] ?: 0)
        if (senders.size > MAX_SENDERS) senders -= senders.minBy { it.value }.key
    }

    fun advanceReadPosition(user: String, seq: Long) {
        if (hasReceipts) reads += user to maxOf(seq, reads[user] ?: 0)
    }

    fun replace(summary: JSONObject): Conversation = Conversation.fromJson(summary).also {
        source = summary
        parsed = it
    }

    fun edit(change: JSONObject.() -> Unit) {
        source?.change()
        parsed = null
    }

    fun markRead(seq: Long) = edit {
        put("read", maxOf(seq, getLong("read"))).remove("marked_unread")
        if (seq >= getLong("tail")) put("unread", 0).remove("mentions")
    }

    fun expiry(message: Message): Long {
        val messageExpiry = message.expiresAtMs?.takeUnless { message.seq <= retainedUpTo && it == message.atMs + UNDELIVERED_MS }
        return minOf(messageExpiry ?: INFINITY, ttlMs?.plus(message.atMs) ?: INFINITY)
    }

    fun toJson() = json(
        "id" to id, "summary" to source, "peer" to peer, "stale" to isStale, "applied" to applied, "from" to validFrom,
        "kept_to" to retainedUpTo, "rank" to sortKey, "unsent_read" to pendingReadSeq, "review_at" to refreshAt, "purge_at" to purgeAt,
        "gap" to hasGap, "reads" to reads, "bytes" to bytes, "opened_at" to openedAt, "floor" to floor,
        "senders" to senders.ifEmpty { null }, "draft" to draft?.toJson(), "media" to media.ifEmpty { null },
    )
}

/** A pending write in the outbox. */
internal class OutboxEntry(val key: Long, json: JSONObject) {
    val fields: JSONObject = json.getJSONObject("fields")
    val operation = json.text("operation") ?: "send"
    val isSend = operation == "send"
    val withdraws = operation == "recall" || operation == "leave"
    val clientId: String = json.text("id") ?: fields.getString("client_id")
    val localFiles = json.objects("local_files")
    val to = fields.text("to")
    val conversation = fields.text("conversation")
    val atMs = json.getLong("at_ms")
    var firstAttemptMs = json.long("tried_ms")
    var error = json.optJSONObject("error")?.let { RoostException(it) }

    /** The response to this send on the current connection. It is not persisted. */
    var sent: Sent? = null

    /** The limit that refused the last attempt. It is not persisted. */
    var limited: LimitWait? = null

    /** The IDs of [localFiles] at the server. */
    var uploaded = json.texts("uploaded")
    var transmission: Job? = null

    /** The uploads that are running, or whose result no connection has taken yet. */
    var upload: Deferred<List<String>>? = null

    /** The earlier calls in the same conversation, which must finish first. */
    var earlier = emptyList<Job>()
    val needsUpload get() = uploaded.size < localFiles.size
    val request get() = if (uploaded.isEmpty()) fields else json(fields.fields() + ("files" to files + uploaded))
    private val files get() = fields.optJSONArray("files")?.elements().orEmpty()

    fun toOutgoing(stagedFiles: StagedFiles, isDurable: Boolean) = Outgoing(
        clientId, to, conversation, fields.text("body"), fields.text("content_type"), fields.long("reply_to"), fields.long("thread"),
        fields.optJSONObject("data")?.strings().orEmpty(), files.map { (it as? JSONObject)?.text("id") ?: "$it" }, atMs, error,
        operation, fields.long("seq"), localFiles.map(stagedFiles::describe), isDurable, limited.takeIf { error == null },
    )

    fun toJson() = json(
        "operation" to operation.takeUnless { isSend },
        "id" to clientId.takeUnless { isSend },
        "fields" to fields,
        "at_ms" to atMs,
        "local_files" to localFiles.ifEmpty { null },
        "uploaded" to uploaded.ifEmpty { null },
        "tried_ms" to firstAttemptMs,
        "error" to error?.toJson(),
    )
}

/** The device's identity and sync state. [after] is the last applied item of the user's delivery queue. */
internal class Meta(json: JSONObject) {
    val user: String = json.getString("user")
    val device: String = json.getString("device")
    var limits: JSONObject = json.optJSONObject("limits") ?: JSONObject()
    var clockOffset = json.long("clock_offset") ?: 0
    var isListStale = json.flag("list_stale")
    var after = json.long("after")
    var mark = json.text("mark")
    var applied = json.long("applied") ?: 0
    var hasSkipped = json.flag("skipped")
    var replayAfter = json.long("replay_after")
    var logoutKey = json.text("logout_key")
    var ownerSince = json.long("owner_since")
    var writerId = json.text("turn")
    private var cacheMark = json.text("cache_mark")
    private var cacheApplied = json.long("cache_applied") ?: 0

    /** Counts invalidations of the conversation list, to detect one that happens while the list is being fetched. */
    var listChanges = 0

    /** Sets the queue position to [seq], with the resume fields of the push or response [source]. */
    fun advance(seq: Long, source: JSONObject) {
        after = seq
        mark = source.text("mark")
        applied = source.getLong("applied")
        // A node omits the logout key while it cannot issue one.
        if (source.has("logout_key")) ownerSince = maxOf(ownerSince ?: 0, source.long("previous_owner_deleted_at_ms") ?: 0)
    }

    /** Takes the [mark] of a response whose rows or messages enter the cache, so that a restore that loses them is noticed. Null clears it. */
    fun cover(mark: String?, applied: Long) {
        if (mark != null && applied < cacheApplied) return
        cacheMark = mark
        cacheApplied = if (mark == null) 0 else applied
    }

    /** The fields of `connect` that identify the device and what it has. */
    fun connectFields(token: String) = mapOf(
        "token" to token,
        "device" to json("id" to device, "kind" to "app"),
        "after" to after,
        "mark" to mark,
        "cache_mark" to cacheMark,
        "applied" to applied,
    )

    fun toJson() = json(
        "version" to VERSION, "user" to user, "device" to device, "limits" to limits, "clock_offset" to clockOffset,
        "list_stale" to isListStale, "after" to after, "mark" to mark, "applied" to applied,
        "skipped" to hasSkipped, "replay_after" to replayAfter, "logout_key" to logoutKey, "owner_since" to ownerSince, "turn" to writerId,
        "cache_mark" to cacheMark, "cache_applied" to cacheApplied.takeIf { cacheMark != null },
    )

    companion object {
        const val VERSION = 2

        /** Reads a store's header, and refuses a newer store or another user's. */
        fun checked(json: JSONObject, user: String): Meta {
            val version = json.getLong("version")
            if (version > VERSION) throw RoostException("store_too_new", "the store has version $version, and this SDK reads $VERSION")
            return Meta(json).also { if (it.user != user) throw RoostException("store_wrong_user", "the store belongs to ${it.user}, not $user") }
        }
    }
}
