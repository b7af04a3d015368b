package im.roost

import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.Job
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.launch
import kotlinx.coroutines.sync.Mutex
import kotlinx.coroutines.sync.withLock
import kotlinx.coroutines.withContext
import org.json.JSONObject

internal fun sendResponse(conversation: String, message: Message, duplicate: Boolean = false) =
    json("conversation" to conversation, "seq" to message.seq, "at_ms" to message.atMs, "duplicate" to duplicate)

/**
 * The durable queue of pending writes: sends, and "changes" (edits, recalls, reactions and leaves). Entries survive restarts, and are transmitted in
 * order within each conversation. See "The outbox" in docs/clients.md.
 */
internal class Outbox(private val engine: Engine) {
    private val cache = engine.cache
    private val results = HashMap<String, CompletableDeferred<JSONObject>>()

    /** Keeps entries in the order of the calls, while files are copied. */
    private val enqueueLock = Mutex()
    val conditions = EditConditions(cache)
    val progress = MutableStateFlow<Map<String, Double>>(emptyMap())

    /** The entries whose uploads may be running. */
    val uploading = HashSet<OutboxEntry>()

    suspend fun send(fields: JSONObject, files: List<LocalFile>): Delivery {
        val (entry, result, delivery) = accept(json("fields" to fields), files) { Triple(it, result(it), delivery(it)) }
        if (cache.isCommitted(entry)) return delivery
        // While the store fails, only a node's response or a later commit accepts the message.
        fun isStored() = cache.isCommitted(entry) && entry.clientId in cache.outbox
        result.invokeOnCompletion { engine.signal() }
        engine.until { result.isCompleted || isStored() }
        if (!isStored()) result.await()
        return delivery
    }

    /** Queues an edit, recall, reaction or leave, to be transmitted after the [earlier] calls. Returns the node's response. */
    suspend fun change(operation: String, fields: JSONObject, earlier: List<Job>): JSONObject {
        checkChange(operation, fields)
        val id = randomId()
        val result = accept(json("operation" to operation, "id" to id, "fields" to fields), emptyList()) {
            it.earlier = earlier
            result(it)
        }
        try {
            return result.await()
        } catch (error: RoostException) {
            // A conflict stays, so that the user's text is not lost.
            if (!isConflict(operation, error)) orNull { engine.access.withStore { discard(id) } }
            throw error
        }
    }

    /** Waits until earlier calls have queued their entries, and returns the client IDs of all entries. */
    suspend fun queuedIds() = enqueueLock.withLock { cache.outbox.keys.toSet() }

    fun retry(clientId: String): Delivery {
        val entry = cache.outbox[clientId] ?: throw RoostException("not_found", "the outbox has no message $clientId")
        val error = entry.error ?: return delivery(entry)
        if (error.code == "restored") throw error
        cache.write {
            if (isConflict(entry.operation, error)) conditions.renew(entry)
            entry.error = null
            entry.limited = null
            entry.firstAttemptMs = null
            cache.save(entry)
        }
        return delivery(entry)
    }

    fun discard(clientId: String): Boolean {
        if (cache.outbox[clientId]?.let { it.error != null || it.firstAttemptMs == null } != true) return false
        cache.write { cache.dequeue(clientId) }?.transmission?.cancel()
        results.remove(clientId)?.completeExceptionally(RoostException("discarded", "the message was discarded"))
        return true
    }

    fun confirm(clientId: String, ok: JSONObject) {
        results.remove(clientId)?.complete(ok)
    }

    /**
     * After a reload, completes the calls whose entries another client of this store has sent or discarded. [before] is the outbox before the reload.
     */
    fun reconcile(before: List<Outgoing>) {
        for (entry in before.filter { it.clientId in results && it.clientId !in cache.outbox }) {
            if (entry.operation != "send") confirm(entry.clientId, JSONObject())
            cache.find(entry.to, entry.conversation)?.takeIf { entry.clientId in results }?.let { conv ->
                val stored = cache.messages(conv).take(MAX_ENTRIES).map(Message::fromJson)
                cache.read {
                    stored.find { it.clientId == entry.clientId && it.sender == cache.user }
                }?.let { confirm(entry.clientId, sendResponse(conv.id, it)) }
            }
            results.remove(entry.clientId)?.completeExceptionally(RoostException("unconfirmed", "another client has sent or discarded it"))
        }
        reportFailures()
    }

    fun reportFailures() {
        for (entry in cache.outbox.unreported) entry.error?.let { results.remove(entry.clientId)?.completeExceptionally(it) }
        cache.outbox.unreported.clear()
    }

    /**
     * Removes confirmed sends that the conversation has moved past. A message's queue item normally removes its entry, but none arrives if the
     * message was recalled or has expired.
     */
    fun removeConfirmed() {
        val confirmed = cache.outbox.answered.filter { entry ->
            val sent = entry.sent ?: return@filter false
            cache.conversations[sent.conversation]?.let { !it.isStale && (it.tail ?: 0) >= sent.seq } ?: true
        }
        if (confirmed.isNotEmpty()) cache.write { for (entry in confirmed) cache.dequeue(entry.clientId, stored(entry)) }
    }

    /** A confirmed send's message, if a summary or a page has brought it before its item. */
    private fun stored(entry: OutboxEntry): Pair<ConversationRecord, Message>? {
        val sent = entry.sent ?: return null
        val conv = cache.conversations[sent.conversation] ?: return null
        return cache.message(conv, sent.seq)?.let { cache.markDirty(conv.id) to Message.fromJson(it) }
    }

    fun isUploading(): Boolean {
        uploading.retainAll { it.upload?.isActive == true && cache.outbox[it.clientId] === it }
        return uploading.isNotEmpty()
    }

    fun close() = results.values.forEach { it.completeExceptionally(closed()) }

    suspend fun run(session: Session): Nothing {
        val inFlight = HashSet<OutboxEntry>()
        try {
            while (true) {
                val version = engine.version
                inFlight.removeAll { it.transmission?.isCompleted != false }
                val held = inFlight.filter(::waitsLong).mapTo(HashSet(), ::lane)

                // A recall or a leave passes the entries that a limit holds for long.
                fun laneOf(entry: OutboxEntry) = lane(entry).let { if (entry.withdraws && it in held) "past $it" else it }
                val lanes = inFlight.mapTo(HashSet(), ::laneOf)
                val next = cache.outbox.heads.asSequence().filter { lanes.add(laneOf(it)) }
                for (entry in next) {
                    if (inFlight.size >= BATCH_SIZE) break
                    if (entry.needsUpload && inFlight.count { it.needsUpload } >= MAX_UPLOADS) continue
                    inFlight += entry
                    entry.transmission = session.scope.launch { Transmission(engine, session, entry).run() }
                    entry.transmission?.invokeOnCompletion { engine.signal() }
                }
                engine.until { engine.version != version }
            }
        } finally {
            for (entry in cache.outbox.answered.toList()) cache.outbox.update(entry.apply { sent = null })
        }
    }

    /** Validates and stores an entry. Once the store is held, this ignores cancellation, such as the user leaving the screen during a file copy. */
    private suspend fun <T> accept(json: JSONObject, files: List<LocalFile>, then: (OutboxEntry) -> T): T = engine.access.withStore {
        checkMessage(json.getJSONObject("fields"), engine.limits, files.size)
        withContext(NonCancellable) { enqueueLock.withLock { then(enqueue(json, files)) } }
    }

    private suspend fun enqueue(record: JSONObject, files: List<LocalFile>): OutboxEntry {
        val entries = cache.outbox
        if (entries.size >= MAX_ENTRIES) {
            // Make room by dropping a failed change, since the application may never discard those.
            val failed = entries.failedChanges.firstOrNull() ?: throw RoostException("outbox_full", "the outbox has $MAX_ENTRIES entries")
            discard(failed.clientId)
        }
        val stagedBytes = entries.fileBytes
        val stagedFiles = if (files.isEmpty()) emptyList() else withContext(Dispatchers.IO) { copy(files, stagedBytes) }
        // If the message will be transmitted at once, record its first attempt now to save a second commit.
        val isNext = files.isEmpty() && !record.has("operation") && engine.connections.session != null && entries.answered.size == entries.size
        val details = mapOf("local_files" to stagedFiles, "at_ms" to cache.now, "tried_ms" to cache.now.takeIf { isNext })
        try {
            return cache.write {
                if (record.text("operation") == "edit") conditions.apply(record.getJSONObject("fields"))
                cache.enqueue(json(record.fields() + details))
            }
        } catch (error: RoostException) {
            cache.files.staged.remove(stagedFiles)
            throw error
        }
    }

    /** Copies files into the outbox, if necessary in place of the cached media. */
    private fun copy(files: List<LocalFile>, stagedBytes: Long) = try {
        cache.files.staged.add(files, stagedBytes)
    } catch (error: RoostException) {
        if (error.code != "storage" || !files.all { it.file.canRead() }) throw error
        cache.files.media.sweep()
        cache.files.staged.add(files, stagedBytes)
    }

    private fun result(entry: OutboxEntry) = results.getOrPut(entry.clientId) { CompletableDeferred() }

    private fun delivery(entry: OutboxEntry): Delivery {
        entry.sent?.let { return Delivery(entry.clientId) { it } }
        val result = result(entry)
        val changeResult = Sent(entry.conversation.orEmpty(), entry.fields.optLong("seq"), entry.atMs, false)
        return Delivery(entry.clientId) { result.await().let { if (entry.isSend) Sent.fromJson(it) else changeResult } }
    }

    private fun waitsLong(entry: OutboxEntry) = !entry.withdraws && (entry.limited?.untilMs ?: 0) - cache.now > LONGEST_WAIT_MS

    /** An entry's ordering key. A user and the direct conversation with that user share one. */
    private fun lane(entry: OutboxEntry) = (entry.to ?: cache.conversations[entry.conversation]?.peer)?.let { "to $it" } ?: "in ${entry.conversation}"

    private companion object {
        const val MAX_ENTRIES = 1_000
        const val MAX_UPLOADS = 2
    }
}
