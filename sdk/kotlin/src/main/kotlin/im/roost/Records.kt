// The store's records; docs/clients.md explains their fields.
package im.roost

import org.json.JSONObject

internal const val INFINITY = (1L shl 53) - 1
internal const val RANKS_PER_MS = 1_024
private const val UNDELIVERED_MS = 30 * 86_400_000L

internal class Row(val key: Long, json: JSONObject) {
    val id: String = json.getString("id")
    private var source: JSONObject? = json.optJSONObject("summary")
    private var parsed: Conversation? = source?.let(Conversation::fromJson)
    var peer = json.text("peer")
    var isStale = json.optBoolean("stale", true)
    var applied = json.long("applied") ?: 0
    var from = json.long("from") ?: INFINITY
    var keptTo = json.long("kept_to") ?: 0
    var rank = json.long("rank") ?: 0
    var unsentRead = json.long("unsent_read") ?: 0
    var reviewAt = json.long("review_at") ?: INFINITY
    var purgeAt = json.long("purge_at") ?: INFINITY
    val reads = Throttle()

    /** Parsed on demand. The properties below it are for code that runs for each item. */
    val summary get() = parsed ?: source?.let(Conversation::fromJson).also { parsed = it }
    val tail get() = source?.long("tail")
    val clearedTo get() = source?.long("cleared_to") ?: 0
    val ttlMs get() = source?.optJSONObject("retention")?.long("ttl_ms")

    val lacksUnread get() = summary?.let { it.unread > 0 && from > it.read + 1 } == true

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
        val own = message.expiresAtMs?.takeUnless { message.seq <= keptTo && it == message.atMs + UNDELIVERED_MS }
        return minOf(own ?: INFINITY, ttlMs?.plus(message.atMs) ?: INFINITY)
    }

    fun toJson() = json(
        "id" to id, "summary" to source, "peer" to peer, "stale" to isStale, "applied" to applied, "from" to from,
        "kept_to" to keptTo, "rank" to rank, "unsent_read" to unsentRead, "review_at" to reviewAt, "purge_at" to purgeAt,
    )
}

internal class Entry(val key: Long, json: JSONObject) {
    val fields: JSONObject = json.getJSONObject("fields")
    val clientId: String = fields.getString("client_id")
    val to = fields.text("to")
    val conversation = fields.text("conversation")
    private val atMs = json.getLong("at_ms")
    var triedMs = json.long("tried_ms")
    var error = json.optJSONObject("error")?.let { RoostException(it) }

    /** The response on this connection. It is not stored. */
    var sent: Sent? = null

    fun toOutgoing() = Outgoing(
        clientId, to, conversation, fields.text("body"), fields.text("content_type"), fields.long("reply_to"), fields.long("thread"),
        fields.optJSONObject("data")?.strings().orEmpty(), fields.optJSONArray("files")?.elements().orEmpty().map { "$it" }, atMs, error,
    )

    fun toJson() = json("fields" to fields, "at_ms" to atMs, "tried_ms" to triedMs, "error" to error?.toJson())
}

internal class Meta(json: JSONObject) {
    val user: String = json.getString("user")
    val device: String = json.getString("device")
    var limits: JSONObject = json.optJSONObject("limits") ?: JSONObject()
    var clockOffset = json.long("clock_offset") ?: 0
    var isListStale = json.flag("list_stale")
    var after = json.long("after")
    var mark = json.text("mark")
    var applied = json.long("applied") ?: 0

    /** Sets the position, with the push or response that it comes from. */
    fun advance(seq: Long, source: JSONObject) {
        after = seq
        mark = source.text("mark")
        applied = source.getLong("applied")
    }

    fun toJson() = json(
        "version" to VERSION, "user" to user, "device" to device, "limits" to limits, "clock_offset" to clockOffset,
        "list_stale" to isListStale, "after" to after, "mark" to mark, "applied" to applied,
    )

    companion object {
        const val VERSION = 1
    }
}
