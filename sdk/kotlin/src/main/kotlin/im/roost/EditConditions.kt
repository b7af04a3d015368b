package im.roost

import org.json.JSONObject

/** Makes an edit depend on the version of the message that the user saw, so that it cannot replace a later edit unnoticed. */
internal class EditConditions(private val cache: Cache) {
    /** This client's last stored edit of each message, whose result the cache or the caller may not know yet. */
    private val stored = LinkedHashMap<Pair<String?, Long?>, String>()

    /** Sets `version`, unless the caller has, and `follows`. [key] is that of the edit's entry, if it is in the outbox. */
    fun apply(edit: JSONObject, key: Long = INFINITY) {
        val message = cache.conversations[edit.text("conversation")]?.let { cache.message(it, edit.getLong("seq")) }
        // A message last edited before 0.1.5 has no version.
        val lacksVersion = message?.long("edited_at_ms") != null && !message.has("version")
        if (lacksVersion && edit.long("version") == 0L) edit.remove("version")
        if (!edit.has("version")) {
            if (message == null || lacksVersion || message.flag("streaming") || STREAMING_FLAGS.any(edit::flag)) return
            edit.put("version", message.long("version") ?: 0)
        }
        val previous = cache.outbox.changesOf(edit.text("conversation"), edit.long("seq")).lastOrNull { it.operation == "edit" && it.key < key }
        if (!edit.has("follows")) edit.putOpt("follows", previous?.fields?.text("client_id") ?: stored[target(edit)])
    }

    /** Makes an edit that met a conflict depend on the version that the device has now. */
    fun renew(entry: OutboxEntry) {
        val refused = entry.fields.long("version")
        CONDITIONS.forEach(entry.fields::remove)
        apply(entry.fields, entry.key)
        // If the device knows no later version, the same condition would fail again.
        if (entry.fields.long("version") == refused) CONDITIONS.forEach(entry.fields::remove)
    }

    fun recordStored(edit: JSONObject) {
        stored.remove(target(edit))
        stored[target(edit)] = edit.getString("client_id")
        if (stored.size > MAX_RECORDED) stored.remove(stored.keys.first())
    }

    private fun target(edit: JSONObject) = edit.text("conversation") to edit.long("seq")

    private companion object {
        const val MAX_RECORDED = 1_000
        val CONDITIONS = listOf("version", "follows")
        val STREAMING_FLAGS = listOf("interrupted", "final", "streaming")
    }
}

internal fun isConflict(operation: String, error: RoostException?) = operation == "edit" && error?.code == "already_exists"
