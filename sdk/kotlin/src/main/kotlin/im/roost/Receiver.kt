package im.roost

import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.launch
import kotlinx.coroutines.withContext
import kotlinx.coroutines.withTimeoutOrNull
import okhttp3.HttpUrl
import org.json.JSONException
import org.json.JSONObject
import kotlin.time.Duration

/**
 * One run of a notification handler. It adds a page of items to the store's inbox, where they wait until a client applies them. See "Notification
 * handlers" in docs/clients.md.
 */
internal class Receiver(private val http: Http, private val store: Store, private val user: String, private val timeout: Duration) {
    /** What the store has: its header with the position [start], and the inbox's [last] page, which ends at the item [after]. */
    private class Position(val meta: Meta, val start: Long, val after: Long, val last: JSONObject?)

    suspend fun run(): List<Event.Received> = newThread().use { thread ->
        withContext(thread) {
            val lock = StoreLock(store.path?.takeIf { it.exists() } ?: throw signedOut())
            try {
                withTimeoutOrNull(timeout) {
                    lock.acquire(requestHandover = true)
                    receive()
                } ?: throw RoostException("timeout", "receive did not finish in time")
            } finally {
                http.close()
                if (lock.isHeld) orNull { store.close(erase = false) }
                lock.release()
            }
        }
    }

    private suspend fun receive(): List<Event.Received> {
        val position = decoding { readPosition() } ?: return emptyList()
        val nodes = http.preferred
        var attempt = 0
        return http.retry {
            try {
                val items = pull(nodes[attempt++ % nodes.size], position)?.let { save(it, position) }.orEmpty()
                items.mapNotNull(::eventOf).filterIsInstance<Event.Received>().filter { it.message.sender != user }
            } catch (error: JSONException) {
                throw error.asRoost()
            }
        }
    }

    private fun readPosition(): Position? {
        store.eraseIfLoggedOut()
        if (store.path?.exists() != true) throw signedOut()
        val (_, header) = store.read(META, 0L..0L, 1, ascending = true).firstOrNull() ?: throw signedOut()
        val meta = Meta.checked(JSONObject(header), user)
        val start = meta.after?.takeIf { meta.writerId != null } ?: return null
        val (seq, text) = store.read(INBOX, 0..INFINITY, 1, ascending = false).firstOrNull() ?: return Position(meta, start, start, null)
        val page = JSONObject(text).takeIf { it.text("turn") == meta.writerId }
        return Position(meta, start, if (page == null) start else seq, page)
    }

    /** Returns null if only the full client can continue the queue. */
    private suspend fun pull(node: HttpUrl, position: Position): JSONObject? = with(position) {
        val resumed = last?.let { mapOf("after" to after, "mark" to it.text("mark"), "applied" to it.long("applied")) }.orEmpty()
        val fields = json(meta.connectFields(http.token()) + resumed + mapOf("background" to true, "window" to 0))
        val connection = Connection(http.client, node, TimeoutExtension(), DebugLog()) {}
        try {
            coroutineScope {
                launch { connection.receive {} }
                // A silent node leaves time for another.
                val connected = withTimeoutOrNull(timeout / minOf(http.nodes.size, 2)) { connection.request("connect", fields) }
                    ?: throw connectionLost("the node does not respond")
                if (connected.text("user") != user) throw RoostException("unauthorized", "the token belongs to another user")
                pullNext(connection, connected, position).also { coroutineContext.cancelChildren() }
            }
        } finally {
            connection.close()
        }
    }

    private suspend fun pullNext(connection: Connection, connected: JSONObject, position: Position): JSONObject? = with(position) {
        val room = start + MAX_ITEMS - after
        val mayHaveNewOwner = connected.getLong("cursor") == 0L && (connected.long("previous_owner_deleted_at_ms") ?: 0) > (meta.ownerSince ?: 0)
        if (!connected.flag("resumed") || mayHaveNewOwner || room < 1 || connected.getLong("tail") - after > room) return null
        val page = connection.request("pull", json("after" to after, "limit" to minOf(PAGE_ITEMS, room), "linearizable" to true))
        if (page.objects("items").withIndex().any { (index, item) -> item.long("seq") != after + 1 + index }) return null
        page.put("applied", page.long("applied") ?: connected.getLong("applied")).put("cache_valid", connected.flag("cache_valid"))
    }

    /** Commits the first items of a page, as far as the inbox has room, and returns them even if the commit fails. */
    private fun save(page: JSONObject, position: Position): List<JSONObject> {
        val used = position.last?.long("bytes") ?: 0
        var bytes = 0L
        val items = page.objects("items").takeWhile { item ->
            val total = bytes + "$item".toByteArray().size
            (used + total <= MAX_BYTES && (bytes == 0L || total <= PAGE_BYTES)).also { if (it) bytes = total }
        }
        val seq = items.lastOrNull()?.getLong("seq") ?: return items
        val record = listOf("mark", "applied", "cache_valid").associateWith(page::value) +
            mapOf("items" to items, "turn" to position.meta.writerId, "bytes" to used + bytes)
        orNull {
            // Any other pages are from before an older version's writes.
            if (position.last == null) store.delete(INBOX, 0..INFINITY)
            store.put(INBOX, seq, "${json(record)}")
            store.commit()
        }
        return items
    }

    private fun signedOut() = RoostException("signed_out", "nobody is signed in with this store")

    private companion object {
        const val PAGE_ITEMS = 200L
        const val PAGE_BYTES = 256L shl 10
        const val MAX_ITEMS = 1_000
        const val MAX_BYTES = 1L shl 20
    }
}
