package im.roost

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.launch
import kotlinx.coroutines.withTimeoutOrNull
import org.json.JSONObject

internal const val ITEM_WINDOW = 1_024

/**
 * The sync loop of one connection: applies the items pushed from the user's delivery queue, acknowledges them, and fetches whatever is stale or
 * missing. [scope] ends with the connection. See "The loop" in docs/clients.md.
 */
internal class Session(
    private val engine: Engine,
    val connection: Connection,
    val scope: CoroutineScope,
    private val inbox: MutableList<JSONObject>,
    connected: JSONObject,
) {
    private val cache = engine.cache
    private val fetcher = Fetcher(cache, connection)
    val after get() = cache.meta.after ?: 0
    private val tail = connected.getLong("tail")
    private var acknowledged = minOf(connected.getLong("cursor"), after)
    private val ackCooldown = Cooldown()
    private val fetchBackoff = Cooldown()
    private val start = after
    private var replayLimit = REPLAY_LIMITS.first
    private val refreshesList = engine.listProfilesPause.hasElapsed

    /** The newest item that may be acknowledged. It does not advance in the background, since an acknowledgement cancels the push notification. */
    private var displayedSeq = 0L
    private val toBackfill get() = cache.due.filter { it.needsBackfill }
    private val canAcknowledge get() = displayedSeq > acknowledged && cache.durability.isDurable && !cache.isSkipping && toBackfill.isEmpty()
    private val isWindowFull get() = after >= maxOf(start, acknowledged) + ITEM_WINDOW

    /** Runs the loop. Returns when items that cannot be acknowledged soon fill the flow-control window, which stops all pushes. */
    suspend fun run() {
        while (true) {
            val version = engine.version
            applyItems()
            acknowledge()
            if (isWindowFull && (engine.isInBackground || !cache.durability.isDurable || engine.events.isBehind)) return
            cache.durability.checkMemory()
            try {
                if (fetchBackoff.hasElapsed) fetchMissing()
            } catch (error: RoostException) {
                if (!error.isRetryable) throw error
                fetchBackoff.start(maxOf(1_000, error.retryAfterMs))
            }
            engine.outbox.removeConfirmed()
            engine.until { engine.version != version }
        }
    }

    /** Acknowledges what the user has seen, so that it causes no push notification. */
    suspend fun flushAck() {
        if (canAcknowledge) withTimeoutOrNull(1_000) { connection.post("ack", json("seq" to displayedSeq)).join() }
    }

    private fun applyItems() {
        if (inbox.isNotEmpty()) {
            val events = cache.write {
                if (engine.events.isBehind) cache.meta.replayAfter = cache.meta.replayAfter ?: after
                inbox.flatMap(cache::applyPush)
            }
            for (event in events) engine.dispatchEvent(event, cache.meta.replayAfter == null)
        }
        inbox.clear()
        if (!engine.isInBackground) displayedSeq = cache.meta.replayAfter ?: after
        connection.isCaughtUp = after >= tail
    }

    private fun acknowledge() {
        val seq = displayedSeq
        if (!canAcknowledge || (seq - acknowledged < ACK_ITEMS && !ackCooldown.hasElapsed)) return
        // A device that has acknowledged nothing counts as new when it comes back, so its first must not wait.
        val isLazy = acknowledged > 0
        acknowledged = seq
        ackCooldown.start()
        scope.launch {
            try {
                connection.request("ack", json("seq" to seq, "lazy" to isLazy))
            } catch (_: RoostException) {
                // This makes the loop retry the acknowledgement in a second.
                if (acknowledged == seq) acknowledged--
            }
        }
    }

    private suspend fun fetchMissing() {
        val windows = engine.views.histories.map { it.window }
        fetcher.fetchPages(windows.mapNotNull { it.missingPage })
        if (connection.isCaughtUp) {
            fetcher.sendReadPositions(engine::noteProgress)
            fetcher.refreshConversations()
            cache.evict()
            val open = windows.mapNotNullTo(HashSet()) { it.conv }
            fetcher.fetchReceipts(open)
            refreshProfiles(open)
            if (!cache.meta.isListStale) engine.connections.isCatchingUp.value = false
        }
        if (cache.meta.hasSkipped) return finishSkipping()
        if (cache.isSkipping) return
        fetcher.fetchPages(toBackfill.map { PageRequest(it, null, it.validFrom, isOlder = true) })
        if (!engine.events.isBehind) cache.meta.replayAfter?.let { replay(it) }
    }

    private suspend fun refreshProfiles(open: Set<ConversationRecord>) {
        if (engine.isInBackground) return fetcher.refreshProfiles(emptyList())
        val listed = if (refreshesList) engine.views.order.places.take(PAGE_SIZE) else emptyList()
        fetcher.refreshProfiles(listed.flatMap { it.conv.displayedUsers } + open.flatMap { it.namedUsers })
        if (refreshesList && engine.listProfilesPause.hasElapsed) engine.listProfilesPause.start(LIST_PROFILES_MS)
    }

    /**
     * Allows acknowledgements again after skipping a backlog, once every conversation's retention is known. A conversation that the list's pages
     * missed is discovered through its queue item, at or before `listedAt`.
     */
    private fun finishSkipping() {
        val listedAt = fetcher.listedAt ?: return
        if ((after >= listedAt || isWindowFull) && cache.conversations.values.all { it.tail != null }) cache.write { cache.meta.hasSkipped = false }
    }

    private suspend fun replay(from: Long) {
        val slowThreshold = Cooldown().apply { start() }
        val isNeeded = from < after && (engine.events.hasListener || cache.conversations.values.any { it.retainedUpTo > 0 })
        val page = if (isNeeded) connection.request("pull", json("after" to from, "limit" to replayLimit)) else JSONObject()
        replayLimit = (if (slowThreshold.hasElapsed) replayLimit / 2 else replayLimit * 2).coerceIn(REPLAY_LIMITS)
        cache.write { cache.replay(page.objects("items")) }.forEach(engine::dispatchEvent)
    }

    private companion object {
        val REPLAY_LIMITS = 16..500
        const val ACK_ITEMS = 128
        const val LIST_PROFILES_MS = 600_000L
    }
}
