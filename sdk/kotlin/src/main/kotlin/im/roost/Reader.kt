package im.roost

import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.coroutineScope
import org.json.JSONObject

internal const val PAGE = 50
internal const val AT_A_TIME = 32

/** A restore that the client has noticed. */
internal class Restore(private val lostGroups: Set<String>) {
    /** Whether a request from before it may now mean something else. */
    fun affects(fields: JSONObject) = fields.text("conversation") in lostGroups ||
        listOf("seq", "reply_to", "thread", "cleared_to", "before").any(fields::has) ||
        fields.objects("files").any { it.has("seq") }
}

/** Asks a node for what items do not say. No item may be applied while one of its functions runs. */
internal class Reader(private val cache: Cache, private val connection: Connection) {
    private val listReads = Throttle()

    suspend fun startOver(connected: JSONObject): Restore? {
        val list = completeList()
        val listed = list.associate { it.value.id to it.value }
        val isRestored = connected.flag("restored")
        val gone = cache.rows.values.filter { row -> listed[row.id]?.let { isRestored && isAnother(row.summary, it) } ?: true }
        cache.keepDelivered(list)
        val kept = each((cache.rows.values - gone.toSet()).filter { it.keptTo > 0 }) { row ->
            val oldest = connection.about(row.id, "history", "after" to 0, "limit" to 1)?.objects("messages")?.firstOrNull()
            minOf(row.keptTo, oldest?.getLong("seq")?.minus(1) ?: listed.getValue(row.id).tail)
        }
        val restore = Restore(gone.filter { it.peer == null }.map { it.id }.toSet()).takeIf { isRestored }
        // A deletion removes the user's devices, queue and direct conversations.
        val mayBeAnotherUser = cache.meta.after != null && !isRestored && connected.getLong("cursor") == 0L &&
            cache.rows.values.none { it.peer != null && it.id in listed }
        cache.write {
            for (entry in cache.outbox.values) if (mayBeAnotherUser && entry.error == null) cache.save(entry.apply { error = unknownDevice() })
            for (row in gone) cache.drop(row.id)
            for (row in cache.rows.values) {
                cache.delete(row, (kept[row.id] ?: 0) + 1..INFINITY)
                row.from = INFINITY
                if (isRestored || mayBeAnotherUser) row.unsentRead = 0
            }
            cache.takeList(list, connected.getLong("server_time_ms"))
            for (entry in cache.outbox.values) if (restore?.affects(entry.fields) == true) cache.save(entry.apply { error = restored() })
            val cursor = connected.getLong("cursor").takeIf { it > 0 && it >= connected.getLong("head") - 1 }
            cache.meta.advance(cursor ?: connected.getLong("tail"), connected)
        }
        return restore
    }

    /** Reads the next older page of each row. */
    suspend fun pages(rows: List<Row>) {
        if (rows.isEmpty()) return
        val pages = each(rows.take(AT_A_TIME)) { row ->
            connection.about(row.id, "history", "before" to row.from.takeIf { it < INFINITY }, "limit" to PAGE)
        }
        // The server may have released them under a retention that the row does not have yet.
        cache.keepDelivered(summaries(rows.filter { row -> pages[row.id]?.let { cache.losesOldest(row, it) } == true }))
        cache.write { for ((id, page) in pages) if (page == null) cache.drop(id) else cache.takePage(cache.change(id), page) }
    }

    suspend fun sendReadPositions() {
        each(cache.rows.values.filter { it.unsentRead > 0 }) { row ->
            val seq = row.unsentRead
            try {
                connection.request("read", json("conversation" to row.id, "seq" to seq))
                row.markRead(seq)
            } catch (error: RoostException) {
                if (error.isRetryable) throw error
            }
            cache.write { if (cache.stale(row.id).unsentRead == seq) row.unsentRead = 0 }
        }
    }

    /** Reads the rows that are due, and purges. */
    suspend fun rows() {
        val now = cache.now
        val due = cache.rows.values.filter { (it.isStale || it.reviewAt <= now) && it.reads.isOpen }
        val needsList = cache.meta.isListStale || due.size > AT_A_TIME
        if (if (needsList) !listReads.isOpen else due.isEmpty() && purgeable(now).isEmpty()) return
        val asked = (if (needsList) cache.rows.values else due).map { it.id }
        val nodeTime = connection.request("ping").getLong("server_time_ms")
        val found = if (needsList) completeList().also { listReads.hold() } else summaries(due)
        val gone = asked - found.map { it.value.id }.toSet()
        cache.write {
            gone.forEach(cache::drop)
            if (needsList) cache.takeList(found, nodeTime) else found.forEach { cache.takeSummary(it, nodeTime) }
            for (row in purgeable(nodeTime)) cache.purge(cache.change(row.id), nodeTime)
        }
    }

    private fun purgeable(time: Long) = cache.rows.values.filter { !it.isStale && it.purgeAt <= time }

    /** A conversation that moves to the front between two pages is on neither. */
    private suspend fun completeList(): List<Summary> {
        val listed = LinkedHashMap<String, Summary>()
        var after: String? = null
        do {
            val page = connection.request("conversations", json("order" to "activity", "after" to after, "limit" to 200))
            page.objects("conversations").map { Summary(it, page.getLong("applied")) }.associateByTo(listed) { it.value.id }
            after = page.text("next")
        } while (page.flag("more"))
        return summaries(cache.rows.values.filter { it.id !in listed }).sortedByDescending { it.value.last?.atMs } + listed.values
    }

    private suspend fun summaries(rows: List<Row>) = each(rows) { connection.about(it.id, "conversation") }
        .values.filterNotNull().map { Summary(it.getJSONObject("conversation"), it.getLong("applied")) }

    private suspend fun <T> each(rows: List<Row>, ask: suspend (Row) -> T): Map<String, T> = coroutineScope {
        rows.chunked(AT_A_TIME).flatMap { some -> some.map { async { it.id to ask(it) } }.awaitAll() }.toMap()
    }

    private fun isAnother(old: Conversation?, new: Conversation) =
        old != null && (old.kind != new.kind || (old.version == null && new.version == null && old.name != new.name))
}
