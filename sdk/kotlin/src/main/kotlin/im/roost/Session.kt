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
    private val reader = Reader(cache, connection)
    val after get() = cache.meta.after ?: 0
    private val tail = connected.getLong("tail")
    private var acknowledged = minOf(connected.getLong("cursor"), after)
    private val acks = Throttle()
    private val reads = Throttle()
    private val start = after
    private var replayLimit = REPLAY_LIMITS.first

    /** The newest item that may be acknowledged. It does not advance in the background, since an acknowledgement cancels the push notification. */
    private var seen = 0L
    private val undelivered get() = cache.rows.values.filter { it.lacksUndelivered }
    private val canAcknowledge get() = seen > acknowledged && !cache.meta.hasSkipped && undelivered.isEmpty()
    private val isWindowFull get() = after >= maxOf(start, acknowledged) + ITEM_WINDOW

    /** Runs the loop. Returns when unacknowledged items fill the flow-control window in the background, which stops all pushes on this connection. */
    suspend fun run() {
        while (true) {
            val version = engine.version
            applyItems()
            acknowledge()
            if (engine.isInBackground && isWindowFull) return
            try {
                if (reads.isOpen) read()
            } catch (error: RoostException) {
                if (!error.isRetryable) throw error
                reads.hold(maxOf(1_000, error.retryAfterMs))
            }
            engine.outbox.removePassed()
            engine.until { engine.version != version }
        }
    }

    /** Acknowledges what the user has seen, so that it causes no push notification. */
    suspend fun leave() {
        if (canAcknowledge) withTimeoutOrNull(1_000) { connection.post("ack", json("seq" to seen)).join() }
    }

    private fun applyItems() {
        if (inbox.isNotEmpty()) cache.write { inbox.flatMap(cache::applyPush) }.forEach { engine.announce(it, cache.meta.replayAfter == null) }
        inbox.clear()
        if (!engine.isInBackground) seen = cache.meta.replayAfter ?: after
        connection.isCaughtUp = after >= tail
    }

    private fun acknowledge() {
        val seq = seen
        if (!canAcknowledge || (seq - acknowledged < ACK_ITEMS && !acks.isOpen)) return
        acknowledged = seq
        acks.hold()
        scope.launch {
            try {
                connection.request("ack", json("seq" to seq))
            } catch (_: RoostException) {
                // This makes the loop retry the acknowledgement in a second.
                if (acknowledged == seq) acknowledged--
            }
        }
    }

    private suspend fun read() {
        val windows = engine.views.histories.map { it.window }
        reader.pages(windows.mapNotNull { it.lacking })
        if (connection.isCaughtUp) {
            reader.sendReadPositions()
            reader.rows()
            cache.evict()
            reader.receipts()
            reader.names(engine.views.conversations.value.take(PAGE).mapNotNull { cache.rows[it.id] } + windows.mapNotNull { it.row })
            if (!cache.meta.isListStale) engine.link.isCatchingUp.value = false
        }
        if (cache.meta.hasSkipped) return finishSkipping()
        reader.pages(undelivered.map { PageRequest(it, null, it.from, isOlder = true) })
        cache.meta.replayAfter?.let { replay(it) }
    }

    /**
     * Allows acknowledgements again after skipping a backlog, once every conversation's retention is known. A conversation that the list's pages
     * missed is discovered through its queue item, at or before `listedAt`.
     */
    private fun finishSkipping() {
        val listedAt = reader.listedAt ?: return
        if ((after >= listedAt || isWindowFull) && cache.rows.values.all { it.tail != null }) cache.write { cache.meta.hasSkipped = false }
    }

    private suspend fun replay(from: Long) {
        val slow = Throttle().apply { hold() }
        val isNeeded = from < after && (engine.events.subscriptionCount.value > 0 || cache.rows.values.any { it.keptTo > 0 })
        val page = if (isNeeded) connection.request("pull", json("after" to from, "limit" to replayLimit)) else JSONObject()
        replayLimit = (if (slow.isOpen) replayLimit / 2 else replayLimit * 2).coerceIn(REPLAY_LIMITS)
        cache.write { cache.replay(page.objects("items")) }.forEach(engine::announce)
    }

    private companion object {
        val REPLAY_LIMITS = 16..500
        const val ACK_ITEMS = 128
    }
}
