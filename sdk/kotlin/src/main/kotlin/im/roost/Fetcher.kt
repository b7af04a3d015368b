package im.roost

import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.coroutineScope
import org.json.JSONObject

internal const val PAGE_SIZE = 50
internal const val BATCH_SIZE = 32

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
internal class Fetcher(private val cache: Cache, private val connection: Connection) {
    /** The progress of paging through the conversation list. */
    private class ListScan(val changes: Int) {
        val seen = HashSet<String>()
        var next: String? = null
    }

    private val listCooldown = Cooldown()
    private val writeBackoff = Cooldown()
    private var scan: ListScan? = null

    /** The users whose profiles were read on this connection. */
    private val fetchedProfiles = HashSet<String>()

    /** The `mark` and `applied` of the responses that the next transaction merges. */
    private val marks = ArrayList<Pair<String?, Long>>()

    /** After skipping a backlog: the queue's tail at the time when the whole conversation list had been fetched. */
    var listedAt: Long? = null
        private set

    /** Resyncs fully when the queue cannot be resumed. See "Starting over" in docs/clients.md. */
    suspend fun fullResync(connected: JSONObject): Restore? {
        cache.log.add("starting over, restored: ${connected.flag("restored")}")
        val list = fetchFullList()
        val listed = list.associate { it.value.id to it.value }
        val isRestored = connected.flag("restored")
        val hasNewOwner = cache.hasNewOwner(connected)
        val removed = cache.conversations.values.filter { conv ->
            hasNewOwner ||
                listed[conv.id]?.let { isRestored && isDifferentGroup(conv.summary, it) } ?: true
        }
        retainDelivered(list)
        val retained = mapConcurrently((cache.conversations.values - removed.toSet()).filter { it.retainedUpTo > 0 }) { conv ->
            val oldest = connection.requestForConversation(conv.id, "history", "after" to 0, "limit" to 1)?.objects("messages")?.firstOrNull()
            minOf(conv.retainedUpTo, oldest?.getLong("seq")?.minus(1) ?: listed.getValue(conv.id).tail)
        }
        val restore = Restore(removed.filter { it.peer == null }.map { it.id }.toSet()).takeIf { isRestored }
        // Deleting a user removes their devices, queue and direct conversations. If all of those are gone, the user ID may now belong to someone
        // else.
        val mayBeAnotherUser = hasNewOwner ||
            (!isRestored && connected.getLong("cursor") == 0L && cache.conversations.values.none { it.peer != null && it.id in listed })
        // Clear the stored mark first, since its `applied` may be from before a restore.
        marks.add(0, null to 0L)
        merge {
            for (entry in cache.outbox.values) if (mayBeAnotherUser && entry.error == null) cache.save(entry.apply { error = unknownDevice() })
            for (conv in removed) cache.drop(conv.id)
            for (conv in cache.conversations.values) {
                cache.delete(conv, (retained[conv.id] ?: 0) + 1..INFINITY)
                conv.invalidate()
                conv.hasGap = true
                conv.reads = emptyMap()
                if (isRestored || mayBeAnotherUser) conv.pendingReadSeq = 0
                if (isRestored) conv.draft = conv.draft?.let { Draft(it.body) }
            }
            cache.mergeList(list, connected.getLong("server_time_ms"))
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
    suspend fun fetchPages(requests: List<PageRequest>) {
        val byConversation = requests.associateBy { it.conv }
        val conversations = byConversation.keys.take(BATCH_SIZE)
        if (conversations.isEmpty()) return
        if (conversations.any { it.hasGap }) return refresh(conversations.filter { it.hasGap })
        val pages = mapConcurrently(conversations) { fetchPage(byConversation.getValue(it)) }
        // Before deleting messages that a page lacks, check the retention: it may have changed to `until_delivered`, which would make these the only
        // copies.
        val withDeletions =
            cache.read { pages.values.filterNotNull().filter { cache.missingFrom(it).isNotEmpty() } } ?: throw connectionLost("the store failed")
        retainDelivered(fetchSummaries(withDeletions.map { it.request.conv }))
        merge { for ((id, page) in pages) if (page == null) cache.drop(id) else cache.mergePage(page) }
    }

    /** Fetches the members' read positions for the open conversations. */
    suspend fun fetchReceipts(open: Set<ConversationRecord>) {
        val conversations = open.filter { !it.hasFreshReceipts && it.tail != null && it.hasReceipts }
        if (conversations.isEmpty()) return
        val pages =
            mapConcurrently(conversations.take(BATCH_SIZE)) { connection.requestForConversation(it.id, "members")?.let(MembersPage::fromJson) }
        cache.write {
            for ((id, page) in pages) {
                cache.markDirty(id).apply { hasFreshReceipts = true }.reads = page?.members.orEmpty().associate { it.user to it.read } - cache.user
            }
        }
    }

    /** Fetches a batch of missing profiles, and refreshes those of the users [onScreen]. */
    suspend fun refreshProfiles(onScreen: List<String>) {
        fetchProfiles(onScreen + cache.due.asSequence().flatMap { it.namedUsers }.filter { it !in cache.profiles }.take(200))
        if (cache.haveProfilesChanged) cache.write {}
    }

    suspend fun sendReadPositions(onProgress: () -> Unit) {
        mapConcurrently(cache.due.filter { it.pendingReadSeq > 0 && writeBackoff.hasElapsed }) { conv ->
            val seq = conv.pendingReadSeq
            try {
                connection.request("read", json("conversation" to conv.id, "seq" to seq))
                conv.markRead(seq)
            } catch (error: RoostException) {
                // A cluster that refuses writes may still answer reads.
                if (error.isRetryable) return@mapConcurrently writeBackoff.start(maxOf(1_000, error.retryAfterMs))
            }
            onProgress()
            cache.write { if (cache.markStale(conv.id).pendingReadSeq == seq) conv.pendingReadSeq = 0 }
        }
    }

    /** Refreshes stale conversations, individually or with one page of the list, and purges expired messages. */
    suspend fun refreshConversations() {
        val now = cache.now
        var due = cache.due.asSequence().filter { (it.isStale || it.refreshAt <= now) && it.refresh.hasElapsed }
        val needsList = cache.meta.isListStale || (cache.meta.hasSkipped && listedAt == null) || due.count() > BATCH_SIZE
        scan = if (needsList) scan ?: ListScan(cache.meta.listChanges).takeIf { listCooldown.hasElapsed } else null
        scan?.let { progress ->
            continueList(progress)
            due = due.filter { it.tail == null || it.id in progress.seen }
        }
        if (due.any() || purgeable(now).isNotEmpty()) refresh(due.take(BATCH_SIZE).toList())
    }

    private suspend fun continueList(progress: ListScan) {
        val nodeTime = nodeTime()
        val (list, next) = fetchListPage(progress.next)
        fetchProfiles(displayedUsers(list))
        merge { cache.mergeList(list, nodeTime) }
        list.mapTo(progress.seen) { it.value.id }
        progress.next = next ?: progress.next
        if (next != null) return
        val unlisted = cache.conversations.values.filter { it.id !in progress.seen }
        if (unlisted.isNotEmpty()) refresh(unlisted)
        if (cache.meta.hasSkipped) listedAt = listedAt ?: connection.tail()
        scan = null
        listCooldown.start()
        cache.write { cache.meta.isListStale = cache.meta.listChanges != progress.changes }
    }

    private suspend fun refresh(conversations: List<ConversationRecord>) {
        val nodeTime = nodeTime()
        val summaries = fetchSummaries(conversations)
        fetchProfiles(displayedUsers(summaries))
        merge {
            (conversations.map { it.id } - summaries.map { it.value.id }.toSet()).forEach(cache::drop)
            for (summary in summaries) cache.mergeSummary(summary, nodeTime)
            for (conv in purgeable(nodeTime)) cache.purge(cache.markDirty(conv.id), nodeTime)
        }
    }

    private suspend fun fetchPage(request: PageRequest) = with(request) {
        val start = if (isOlder) "before" to seq.takeIf { it < INFINITY } else "after" to seq - 1
        val page = connection.requestForConversation(conv.id, "history", start, "thread" to thread, "limit" to PAGE_SIZE, "mark" to true)
        page?.let(::noteMark)
        // A missing thread does not mean that the conversation is gone, so treat it as an empty page.
        if (page == null && thread == null) null else MessagePage(request, page ?: JSONObject())
    }

    private suspend fun fetchListPage(after: String?): Pair<List<Summary>, String?> {
        val fields = json("order" to "activity", "times" to true, "after" to after, "limit" to if (after == null) PAGE_SIZE else 200)
        val page = connection.request("conversations", fields.put("mark", true)).also(::noteMark)
        return page.objects("conversations").map { Summary(it, page.getLong("applied")) } to page.text("next").takeIf { page.flag("more") }
    }

    private suspend fun fetchProfiles(users: List<String>) {
        val batches = users.filter { it !in fetchedProfiles || it !in cache.profiles }.distinct().chunked(BATCH_SIZE)
        for ((batch, response) in batches.map { it to connection.post("profiles", json("users" to it)) }) {
            cache.mergeProfiles(batch, response.await())
            fetchedProfiles += batch
        }
    }

    private fun retainDelivered(list: List<Summary>) = cache.read { cache.retainDelivered(list) } ?: throw connectionLost("the store failed")

    private fun displayedUsers(list: List<Summary>) = list.flatMap { listOfNotNull(it.value.peer, it.value.last?.sender) }

    private suspend fun nodeTime() = connection.request("ping").getLong("server_time_ms")

    private fun purgeable(time: Long) = cache.due.filter { !it.isStale && it.purgeAt <= time }

    private fun noteMark(response: JSONObject) {
        marks += response.text("mark") to response.optLong("applied")
    }

    /** Commits responses together with their marks. */
    private fun merge(change: () -> Unit) {
        cache.write {
            for ((mark, applied) in marks) cache.meta.cover(mark, applied)
            change()
        }
        marks.clear()
    }

    /**
     * Fetches the whole list, and then each stored conversation that it lacked: one that moves to the front between two page requests is on neither
     * page.
     */
    private suspend fun fetchFullList(): List<Summary> {
        val listed = LinkedHashMap<String, Summary>()
        var after: String? = null
        do {
            val (list, next) = fetchListPage(after)
            list.associateByTo(listed) { it.value.id }
            after = next
        } while (after != null)
        return fetchSummaries(cache.conversations.values.filter { it.id !in listed }) + listed.values
    }

    private suspend fun fetchSummaries(conversations: List<ConversationRecord>) = mapConcurrently(conversations) {
        connection.requestForConversation(it.id, "conversation", "times" to true, "mark" to true)?.also(::noteMark)
    }.values.filterNotNull().map { Summary(it.getJSONObject("conversation"), it.getLong("applied")) }

    private suspend fun <T> mapConcurrently(conversations: List<ConversationRecord>, fetch: suspend (ConversationRecord) -> T): Map<String, T> =
        coroutineScope {
            conversations.chunked(BATCH_SIZE).flatMap { batch -> batch.map { async { it.id to fetch(it) } }.awaitAll() }.toMap()
        }

    /** Whether a conversation ID belongs to a different group since a restore. */
    private fun isDifferentGroup(old: Conversation?, new: Conversation) =
        old != null && (old.kind != new.kind || (old.version == null && new.version == null && old.name != new.name))
}
