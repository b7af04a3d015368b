package im.roost

import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.coroutineScope
import org.json.JSONObject

internal const val PAGE = 50
internal const val AT_A_TIME = 32

/** Records that the cluster was restored from a backup, after which sequence numbers and lost groups' IDs may be reused. */
internal class Restore(private val lostGroups: Set<String>) {
    /** Whether a request made before the restore may now refer to a different message or group. */
    fun affects(fields: JSONObject) = fields.text("conversation") in lostGroups ||
        listOf("seq", "reply_to", "thread", "cleared_to", "before").any(fields::has) ||
        fields.objects("files").any { it.has("seq") }
}

/**
 * Fetches what the delivery queue's items do not carry: conversation summaries, history pages, read receipts and profiles. No item may be applied
 * while one of these functions runs, so that a response is never older than the store.
 */
internal class Reader(private val cache: Cache, private val connection: Connection) {
    /** The progress of paging through the conversation list. */
    private class Listing(val changes: Int) {
        val seen = HashSet<String>()
        var next: String? = null
    }

    private val listReads = Throttle()
    private val writes = Throttle()
    private var listing: Listing? = null

    /** The users whose profiles were read on this connection. */
    private val fetchedProfiles = HashSet<String>()

    /** After skipping a backlog: the queue's tail at the time when the whole conversation list had been fetched. */
    var listedAt: Long? = null
        private set

    /** Resyncs fully when the queue cannot be resumed. See "Starting over" in docs/clients.md. */
    suspend fun startOver(connected: JSONObject): Restore? {
        val list = completeList()
        val listed = list.associate { it.value.id to it.value }
        val isRestored = connected.flag("restored")
        val hasNewOwner = cache.hasNewOwner(connected)
        val gone = cache.rows.values.filter { row -> hasNewOwner || listed[row.id]?.let { isRestored && isAnother(row.summary, it) } ?: true }
        keepDelivered(list)
        val kept = each((cache.rows.values - gone.toSet()).filter { it.keptTo > 0 }) { row ->
            val oldest = connection.about(row.id, "history", "after" to 0, "limit" to 1)?.objects("messages")?.firstOrNull()
            minOf(row.keptTo, oldest?.getLong("seq")?.minus(1) ?: listed.getValue(row.id).tail)
        }
        val restore = Restore(gone.filter { it.peer == null }.map { it.id }.toSet()).takeIf { isRestored }
        // Deleting a user removes their devices, queue and direct conversations. If all of those are gone, the user ID may now belong to someone
        // else.
        val mayBeAnotherUser = hasNewOwner ||
            (!isRestored && connected.getLong("cursor") == 0L && cache.rows.values.none { it.peer != null && it.id in listed })
        cache.write {
            for (entry in cache.outbox.values) if (mayBeAnotherUser && entry.error == null) cache.save(entry.apply { error = unknownDevice() })
            for (row in gone) cache.drop(row.id)
            for (row in cache.rows.values) {
                cache.delete(row, (kept[row.id] ?: 0) + 1..INFINITY)
                row.outdate()
                row.hasGap = true
                row.reads = emptyMap()
                if (isRestored || mayBeAnotherUser) row.unsentRead = 0
            }
            cache.takeList(list, connected.getLong("server_time_ms"))
            for (entry in cache.outbox.values) if (restore?.affects(entry.fields) == true) cache.save(entry.apply { error = restored() })
            val cursor = connected.getLong("cursor").takeIf { it > 0 && it >= connected.getLong("head") - 1 }
            cache.meta.isListStale = false
            cache.meta.hasSkipped = false
            cache.meta.replayAfter = (cache.meta.replayAfter ?: cache.meta.after).takeIf { !isRestored && connected.getLong("cursor") > 0 }
            cache.meta.advance(cursor ?: connected.getLong("tail"), connected)
        }
        return restore
    }

    /** Fetches at most one history page for each conversation. */
    suspend fun pages(requests: List<PageRequest>) {
        val chosen = requests.associateBy { it.row }
        val rows = chosen.keys.take(AT_A_TIME)
        if (rows.isEmpty()) return
        if (rows.any { it.hasGap }) return refresh(rows.filter { it.hasGap })
        val pages = each(rows) { page(chosen.getValue(it)) }
        // Before deleting messages that a page lacks, check the retention: it may have changed to `until_delivered`, which would make these the only
        // copies.
        val losing = cache.read { pages.values.filterNotNull().filter { cache.missingFrom(it).isNotEmpty() } } ?: throw lost("the store failed")
        keepDelivered(summaries(losing.map { it.request.row }))
        cache.write { for ((id, page) in pages) if (page == null) cache.drop(id) else cache.takePage(page) }
    }

    /** Fetches the members' read positions for the open conversations. */
    suspend fun receipts() {
        val rows = cache.rows.values.filter { it.windows.isNotEmpty() && !it.hasCurrentReads && it.tail != null && it.hasReceipts }
        if (rows.isEmpty()) return
        val pages = each(rows.take(AT_A_TIME)) { connection.about(it.id, "members")?.let(MembersPage::fromJson) }
        cache.write {
            for ((id, page) in pages) {
                cache.change(id).apply { hasCurrentReads = true }.reads = page?.members.orEmpty().associate { it.user to it.read } - cache.user
            }
        }
    }

    /** Fetches a batch of missing profiles, and refreshes those of the conversations [onScreen]. */
    suspend fun names(onScreen: List<Row>) {
        name(onScreen.flatMap { it.people } + cache.rows.values.flatMap { it.people }.filter { it !in cache.profiles }.take(200))
        if (cache.haveProfilesChanged) cache.write {}
    }

    suspend fun sendReadPositions() {
        each(cache.rows.values.filter { it.unsentRead > 0 && writes.isOpen }) { row ->
            val seq = row.unsentRead
            try {
                connection.request("read", json("conversation" to row.id, "seq" to seq))
                row.markRead(seq)
            } catch (error: RoostException) {
                // A cluster that refuses writes may still answer reads.
                if (error.isRetryable) return@each writes.hold(maxOf(1_000, error.retryAfterMs))
            }
            cache.write { if (cache.stale(row.id).unsentRead == seq) row.unsentRead = 0 }
        }
    }

    /** Refreshes stale conversations, individually or with one page of the list, and purges expired messages. */
    suspend fun rows() {
        val now = cache.now
        var due = cache.rows.values.asSequence().filter { (it.isStale || it.reviewAt <= now) && it.refresh.isOpen }
        val needsList = cache.meta.isListStale || (cache.meta.hasSkipped && listedAt == null) || due.count() > AT_A_TIME
        listing = if (needsList) listing ?: Listing(cache.meta.listChanges).takeIf { listReads.isOpen } else null
        listing?.let { progress ->
            continueList(progress)
            due = due.filter { it.tail == null || it.id in progress.seen }
        }
        if (due.any() || purgeable(now).isNotEmpty()) refresh(due.take(AT_A_TIME).toList())
    }

    private suspend fun continueList(progress: Listing) {
        val nodeTime = nodeTime()
        val (list, next) = listPage(progress.next)
        name(people(list))
        cache.write { cache.takeList(list, nodeTime) }
        list.mapTo(progress.seen) { it.value.id }
        progress.next = next ?: progress.next
        if (next != null) return
        val unlisted = cache.rows.values.filter { it.id !in progress.seen }
        if (unlisted.isNotEmpty()) refresh(unlisted)
        if (cache.meta.hasSkipped) listedAt = listedAt ?: connection.tail()
        listing = null
        listReads.hold()
        cache.write { cache.meta.isListStale = cache.meta.listChanges != progress.changes }
    }

    private suspend fun refresh(rows: List<Row>) {
        val nodeTime = nodeTime()
        val found = summaries(rows)
        name(people(found))
        cache.write {
            (rows.map { it.id } - found.map { it.value.id }.toSet()).forEach(cache::drop)
            for (summary in found) cache.takeSummary(summary, nodeTime)
            for (row in purgeable(nodeTime)) cache.purge(cache.change(row.id), nodeTime)
        }
    }

    private suspend fun page(request: PageRequest) = with(request) {
        val start = if (isOlder) "before" to seq.takeIf { it < INFINITY } else "after" to seq - 1
        val page = connection.about(row.id, "history", start, "thread" to thread, "limit" to PAGE)
        // A missing thread does not mean that the conversation is gone, so treat it as an empty page.
        if (page == null && thread == null) null else MessagePage(request, page ?: JSONObject())
    }

    private suspend fun listPage(after: String?): Pair<List<Summary>, String?> {
        val fields = json("order" to "activity", "times" to true, "after" to after, "limit" to if (after == null) PAGE else 200)
        val page = connection.request("conversations", fields)
        return page.objects("conversations").map { Summary(it, page.getLong("applied")) } to page.text("next").takeIf { page.flag("more") }
    }

    private suspend fun name(users: List<String>) {
        val batches = users.filter { it !in fetchedProfiles || it !in cache.profiles }.distinct().chunked(AT_A_TIME)
        for ((some, response) in batches.map { it to connection.post("profiles", json("users" to it)) }) {
            cache.takeProfiles(some, response.await())
            fetchedProfiles += some
        }
    }

    private fun keepDelivered(list: List<Summary>) = cache.read { cache.keepDelivered(list) } ?: throw lost("the store failed")

    private fun people(list: List<Summary>) = list.flatMap { listOfNotNull(it.value.peer, it.value.last?.sender) }

    private suspend fun nodeTime() = connection.request("ping").getLong("server_time_ms")

    private fun purgeable(time: Long) = cache.rows.values.filter { !it.isStale && it.purgeAt <= time }

    /**
     * Fetches the whole list, and then each stored conversation that it lacked: one that moves to the front between two page requests is on neither
     * page.
     */
    private suspend fun completeList(): List<Summary> {
        val listed = LinkedHashMap<String, Summary>()
        var after: String? = null
        do {
            val (list, next) = listPage(after)
            list.associateByTo(listed) { it.value.id }
            after = next
        } while (after != null)
        return summaries(cache.rows.values.filter { it.id !in listed }).sortedByDescending { it.value.last?.atMs } + listed.values
    }

    private suspend fun summaries(rows: List<Row>) = each(rows) { connection.about(it.id, "conversation", "times" to true) }
        .values.filterNotNull().map { Summary(it.getJSONObject("conversation"), it.getLong("applied")) }

    private suspend fun <T> each(rows: List<Row>, ask: suspend (Row) -> T): Map<String, T> = coroutineScope {
        rows.chunked(AT_A_TIME).flatMap { some -> some.map { async { it.id to ask(it) } }.awaitAll() }.toMap()
    }

    /** Whether a conversation ID belongs to a different group since a restore. */
    private fun isAnother(old: Conversation?, new: Conversation) =
        old != null && (old.kind != new.kind || (old.version == null && new.version == null && old.name != new.name))
}
