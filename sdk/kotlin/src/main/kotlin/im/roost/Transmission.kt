package im.roost

import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import kotlinx.coroutines.cancel
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.delay
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.flow.update
import kotlinx.coroutines.joinAll
import kotlinx.coroutines.launch
import kotlinx.coroutines.withContext
import org.json.JSONObject

/** The longest wait between two attempts at a limit, since a backend may raise it. */
internal const val LONGEST_WAIT_MS = 60_000L

/** Transmits one outbox entry on one connection: uploads its files, sends its request, and records the outcome. */
internal class Transmission(private val engine: Engine, private val session: Session, private val entry: OutboxEntry) {
    private val cache = engine.cache
    private val connection = session.connection
    private var isRetry = entry.firstAttemptMs != null
    private var hasUploaded = false
    private val isQueued get() = cache.outbox[entry.clientId] === entry

    suspend fun run() {
        entry.earlier.joinAll()
        val ok = try {
            requestWithinLimits() ?: return
        } catch (error: RoostException) {
            currentCoroutineContext().ensureActive()
            // A rejected token fails the connection, not the message.
            if (error.code == "unauthorized") throw error
            if (isQueued) cache.write { cache.save(entry.also { it.error = error }) }
            return
        }
        engine.noteProgress()
        cache.outbox.update(entry.apply { limited = null })
        if (entry.isSend) {
            val sent = Sent.fromJson(ok)
            if (sent.conversation !in cache.conversations) cache.write { cache.markDirty(sent.conversation).peer = entry.to }
            entry.sent = sent
            cache.outbox.update(entry)
            return engine.outbox.confirm(entry.clientId, ok)
        }
        if (entry.operation == "edit") engine.outbox.conditions.recordStored(entry.fields)
        // Keep the entry until its queue item is applied, so that views keep showing its effect. Remove it if the connection ends first, or it would
        // be sent again.
        try {
            orNull { connection.tail() }?.let { engine.until { session.after >= it } }
        } finally {
            orNull { cache.write { cache.dequeue(entry.clientId) } }
            engine.outbox.confirm(entry.clientId, ok)
        }
    }

    private suspend fun requestWithinLimits(): JSONObject? {
        while (true) {
            try {
                return retrying { request() }
            } catch (reached: LimitReached) {
                if (!isQueued) return null
                entry.limited = LimitWait(reached.limit, cache.now + reached.waitMs)
                // A refused attempt stored nothing.
                entry.firstAttemptMs = null
                cache.write { cache.save(entry) }
                delay(reached.waitMs.coerceIn(100, LONGEST_WAIT_MS))
            }
        }
    }

    private class LimitReached(val limit: String, val waitMs: Long) : Exception()

    private suspend fun request(): JSONObject? {
        // A failing store may have lost the time of an earlier attempt.
        if (entry.firstAttemptMs == null && isTooOld(entry.atMs)) findInHistory(entry.atMs)?.let { return it }
        val uploaded = if (isQueued && entry.needsUpload) awaitUpload() else null
        if (!isQueued) return null
        if (uploaded != null || entry.firstAttemptMs == null) {
            entry.uploaded = uploaded ?: entry.uploaded
            entry.firstAttemptMs = cache.now
            cache.write { cache.save(entry) }
        }
        entry.firstAttemptMs?.let { if (isTooOld(it)) return findInHistory(it) ?: throw unconfirmed() }
        try {
            return connection.request(entry.operation, entry.request)
        } catch (error: RoostException) {
            error.limit?.let { throw LimitReached(it, error.retryAfterMs) }
            if (isRetry && error.code == ALREADY_DONE[entry.operation]) return JSONObject()
            isRetry = true
            if (error.code != "not_found" || entry.localFiles.isEmpty() || hasUploaded) throw error
            // The uploads may have expired.
            entry.uploaded = emptyList()
            return request()
        }
    }

    private fun isTooOld(attemptMs: Long) = entry.isSend && cache.now - attemptMs >= engine.limits.dedupWindowMs * 0.95

    /** Starts the entry's uploads, which outlast this connection, or joins those that an earlier connection started. */
    private suspend fun awaitUpload(): List<String> {
        hasUploaded = true
        engine.until { engine.needsConnection }
        val upload = entry.upload?.takeUnless { it.isCancelled } ?: engine.scope.async {
            val watch = launch {
                engine.until { !engine.needsConnection || !isQueued }
                this@async.cancel()
            }
            upload().also { watch.cancel() }
        }
        entry.upload = upload
        engine.outbox.uploading += entry
        engine.noteProgress()
        return upload.await().also { entry.upload = null }
    }

    private suspend fun upload(): List<String> {
        val (progress, total) = engine.outbox.progress to maxOf(1.0, sizeOf(entry.localFiles).toDouble())
        var done = 0L

        suspend fun uploadRecord(record: JSONObject): String {
            val thumbnail = record.optJSONObject("thumbnail")?.let { "thumbnail" to uploadRecord(it) }
            val metadata = record.fields() - setOf("size", "extension") + listOfNotNull(thumbnail)
            val (id, size) = uploadFile(engine.http, cache.files.staged.fileOf(record), metadata) { sent, _ ->
                engine.post { noteProgress() }
                progress.update { it + (entry.clientId to (done + sent) / total) }
            }
            if (size != record.getLong("size")) throw RoostException("storage", "the copy of a local file is damaged")
            done += size
            return id
        }
        try {
            return withContext(Dispatchers.IO) { entry.localFiles.map { uploadRecord(it) } }
        } finally {
            progress.update { it - entry.clientId }
        }
    }

    /** Looks for the message in the history instead of resending it, since the server's deduplication window may have passed. */
    private suspend fun findInHistory(sinceMs: Long): JSONObject? {
        engine.until { connection.isCaughtUp && !cache.isSkipping }
        val id = entry.conversation ?: cache.find(entry.to, null)?.id
        var before: Long? = null
        while (id != null) {
            val page = HistoryPage.fromJson(connection.requestForConversation(id, "history", "before" to before) ?: break)
            page.messages.find { it.clientId == entry.clientId && it.sender == cache.user }?.let { return sendResponse(id, it, duplicate = true) }
            before = page.messages.firstOrNull()?.takeIf { page.more && it.atMs >= sinceMs - CLOCK_SKEW_MS }?.seq ?: break
        }
        return null
    }

    private fun unconfirmed() = RoostException("unconfirmed", "the message may have been stored, and it is too late to repeat it safely")

    private companion object {
        const val CLOCK_SKEW_MS = 3_600_000

        /** For each operation, the error which on a retry means that an earlier attempt succeeded. */
        val ALREADY_DONE = mapOf("recall" to "not_found", "leave" to "not_a_member")
    }
}
