package im.roost

import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch
import org.json.JSONObject

/** "The outbox" in docs/clients.md. */
internal class Outbox(private val engine: Engine) {
    private val cache = engine.cache
    private val results = HashMap<String, CompletableDeferred<Sent>>()

    fun accept(fields: JSONObject): Delivery {
        checkMessage(fields, engine.limits)
        if (cache.outbox.size >= MAX_ENTRIES) throw RoostException("outbox_full", "the outbox has $MAX_ENTRIES messages")
        // This saves a second commit for a message that is transmitted at once.
        val tried = cache.now.takeIf { engine.link.session != null && cache.outbox.values.all { it.sent != null } }
        return delivery(cache.write { cache.enqueue(json("fields" to fields, "at_ms" to cache.now, "tried_ms" to tried)) })
    }

    fun retry(clientId: String): Delivery {
        val entry = cache.outbox[clientId] ?: throw RoostException("not_found", "the outbox has no message $clientId")
        val error = entry.error ?: return delivery(entry)
        if (error.code == "restored") throw error
        cache.write {
            entry.error = null
            entry.triedMs = null
            cache.save(entry)
        }
        return delivery(entry)
    }

    fun discard(clientId: String): Boolean {
        if (cache.outbox[clientId]?.let { it.error != null || it.triedMs == null } != true) return false
        cache.write { cache.dequeue(clientId) }
        results.remove(clientId)?.completeExceptionally(RoostException("discarded", "the message was discarded"))
        return true
    }

    fun isWaiting(clientId: String) = cache.outbox[clientId]?.let { it.error == null && it.sent == null } == true

    fun waitingIn(conversation: String?) = cache.outbox.filterValues { it.conversation == conversation && it.error == null }.keys

    fun confirm(clientId: String, sent: Sent) {
        results.remove(clientId)?.complete(sent)
    }

    fun reportFailures() {
        for (entry in cache.outbox.values) entry.error?.let { results.remove(entry.clientId)?.completeExceptionally(it) }
    }

    /** Removes the stored messages whose item will not come. */
    fun removePassed() {
        val passed = cache.outbox.values.filter { entry ->
            val sent = entry.sent ?: return@filter false
            cache.rows[sent.conversation]?.let { !it.isStale && (it.tail ?: 0) >= sent.seq } ?: true
        }
        if (passed.isNotEmpty()) cache.write { for (entry in passed) cache.dequeue(entry.clientId) }
    }

    fun close() = results.values.forEach { it.completeExceptionally(closed()) }

    suspend fun run(session: Session): Nothing {
        val busy = HashSet<Entry>()
        try {
            while (true) {
                val version = engine.version
                val lanes = busy.mapTo(HashSet(), ::lane)
                val next = cache.outbox.values.filter { it.error == null && it.sent == null && lanes.add(lane(it)) }
                for (entry in next.take(AT_A_TIME - busy.size)) {
                    busy += entry
                    session.scope.launch {
                        deliver(session.connection, entry)
                        busy -= entry
                        engine.signal()
                    }
                }
                engine.until { engine.version != version }
            }
        } finally {
            for (entry in cache.outbox.values) entry.sent = null
        }
    }

    private fun delivery(entry: Entry) = Delivery(
        entry.clientId,
        entry.sent?.let { CompletableDeferred(it) } ?: results.getOrPut(entry.clientId) { CompletableDeferred() },
    )

    private fun lane(entry: Entry) = (entry.to ?: cache.rows[entry.conversation]?.peer)?.let { "to $it" } ?: "in ${entry.conversation}"

    private suspend fun deliver(connection: Connection, entry: Entry) {
        var tries = 0
        while (entry.clientId in cache.outbox && entry.error == null) {
            val triedMs = entry.triedMs ?: cache.now.also { cache.write { cache.save(entry.apply { triedMs = it }) } }
            val sent = try {
                val isRemembered = cache.now - triedMs < engine.limits.dedupWindowMs * 0.95
                if (isRemembered) Sent.fromJson(connection.request("send", entry.fields)) else search(connection, entry, triedMs)
            } catch (error: RoostException) {
                if (error.isRetryable) {
                    delay(backoffMs(tries++, error))
                } else if (entry.clientId in cache.outbox) {
                    cache.write { cache.save(entry.also { it.error = error }) }
                }
                continue
            }
            if (sent.conversation !in cache.rows) cache.write { cache.change(sent.conversation).peer = entry.to }
            entry.sent = sent
            return confirm(entry.clientId, sent)
        }
    }

    /** Finds a message whose `client_id` the cluster may have forgotten. */
    private suspend fun search(connection: Connection, entry: Entry, triedMs: Long): Sent {
        engine.until { connection.isCaughtUp }
        val id = entry.conversation ?: cache.find(entry.to, null)?.id
        var before: Long? = null
        while (id != null) {
            val page = HistoryPage.fromJson(connection.about(id, "history", "before" to before) ?: break)
            page.messages.find { it.clientId == entry.clientId && it.sender == cache.user }?.let { return Sent(id, it.seq, it.atMs, true) }
            before = page.messages.firstOrNull()?.takeIf { page.more && it.atMs >= triedMs - CLOCK_SKEW_MS }?.seq ?: break
        }
        throw RoostException("unconfirmed", "the message may have been stored, and it is too late to repeat it safely")
    }

    private companion object {
        const val MAX_ENTRIES = 1_000
        const val CLOCK_SKEW_MS = 3_600_000
    }
}
