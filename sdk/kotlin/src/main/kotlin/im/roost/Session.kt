package im.roost

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.launch
import kotlinx.coroutines.withTimeoutOrNull
import org.json.JSONObject

/** "The loop" of docs/clients.md, on one connection. [scope] ends with it. */
internal class Session(
    private val engine: Engine,
    val connection: Connection,
    val scope: CoroutineScope,
    private val inbox: MutableList<JSONObject>,
    connected: JSONObject,
) {
    private val cache = engine.cache
    private val reader = Reader(cache, connection)
    private val after get() = cache.meta.after ?: 0
    private val tail = connected.getLong("tail")
    private var acknowledged = minOf(connected.getLong("cursor"), after)
    private val acks = Throttle()
    private val reads = Throttle()

    /** Rows with messages that an acknowledgement would release before the device has them. */
    private val undelivered get() = cache.rows.values.filter { it.keptTo == INFINITY && it.from > 1 }

    suspend fun run(): Nothing {
        while (true) {
            val version = engine.version
            applyItems()
            try {
                while (reads.isOpen && undelivered.isNotEmpty()) reader.pages(undelivered)
                acknowledge()
                if (reads.isOpen) read()
            } catch (error: RoostException) {
                if (!error.isRetryable) throw error
                reads.hold(maxOf(1_000, error.retryAfterMs))
            }
            engine.outbox.removePassed()
            engine.until { engine.version != version }
        }
    }

    /** Acknowledges what is stored, so that it causes no push notification. */
    suspend fun leave() {
        if (after > acknowledged && undelivered.isEmpty()) withTimeoutOrNull(1_000) { connection.post("ack", json("seq" to after)).join() }
    }

    private fun applyItems() {
        if (inbox.isNotEmpty()) cache.write { inbox.flatMap(cache::applyPush) }.forEach(engine::announce)
        inbox.clear()
        connection.isCaughtUp = after >= tail
    }

    private fun acknowledge() {
        val seq = after
        if (seq <= acknowledged || (seq - acknowledged < ACK_ITEMS && !acks.isOpen) || undelivered.isNotEmpty()) return
        acknowledged = seq
        acks.hold()
        scope.launch {
            try {
                connection.request("ack", json("seq" to seq))
            } catch (_: RoostException) {
                // It is repeated in a second.
                if (acknowledged == seq) acknowledged--
            }
        }
    }

    private suspend fun read() {
        reader.pages(engine.views.histories.mapNotNull { it.lacking }.distinct())
        if (!connection.isCaughtUp) return
        reader.sendReadPositions()
        reader.pages(cache.rows.values.filter { it.lacksUnread && (it.tail ?: 0) - it.from < 2 * PAGE })
        reader.rows()
    }

    private companion object {
        const val ACK_ITEMS = 128
    }
}
