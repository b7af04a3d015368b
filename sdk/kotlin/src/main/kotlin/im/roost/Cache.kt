package im.roost

import kotlinx.coroutines.flow.MutableStateFlow
import org.json.JSONObject
import java.util.UUID

internal const val CORRUPT = "store_corrupt"

internal fun randomId() = UUID.randomUUID().toString()

/**
 * The client's local state, as a transactional layer over a [Store]: the sync metadata ([Meta]), one [ConversationRecord] for each conversation, the
 * outbox of pending writes, and the cached messages. Messages are read on demand; everything else is also held in memory.
 *
 * Like all internal state, it is confined to the client's thread. "The store" in docs/clients.md describes the records.
 */
internal class Cache(private val disk: Store, val user: String, device: String?, val maxBytes: Long, mediaBytes: Long) {
    private val store = Overlay(disk)

    @Volatile var meta = Meta(json("user" to user, "device" to (device ?: randomId())))
        private set
    val conversations = HashMap<String, ConversationRecord>()
    val outbox = OutboxEntries()
    val loss = MutableStateFlow<StoreLoss?>(null)
    val now get() = System.currentTimeMillis() + meta.clockOffset
    val files = StoredFiles(disk.path, mediaBytes, conversations)
    val log = DebugLog()
    val durability = Durability()
    val evictionPause = Cooldown()

    /** Whether evicted messages can be fetched again now. */
    var isOnline = false

    /** The size of the evictable messages. */
    var totalBytes = 0L
        private set

    /** Profiles by user ID; null for a user without a profile. Each conversation is saved with the profiles that it displays. */
    val profiles = HashMap<String, JSONObject?>()
    var haveProfilesChanged = true
    var watchedUsers = emptySet<String>()
    private var pruneProfilesAt = 0

    /** Called after each transaction, with the IDs of the conversations that changed, or with null if all may have. */
    var onCommit: (Set<String>?) -> Unit = {}

    /** Called before recovery reloads all conversations and outbox entries. Any task that references the old objects must stop. */
    var onFailure: (RoostException) -> Unit = {}

    private val changed = HashSet<String>()
    private var nextKey = CONVERSATIONS + 1
    private var isLoaded = false
    private var wasReloaded = false
    private val dueRows = DueRows(conversations, ::needsWork)

    /** A random ID for this period of holding the lock. Commits store it, which reveals another client's writes. */
    private var writerId = ""

    /** False while the client works without its store, which could not be opened. */
    val isOpen get() = store.isAttached

    /** The conversations that may need something from the sync loop. */
    val due get() = dueRows.at(now)

    /** Whether skipped items may have changed a retention that is not known yet. */
    val isSkipping get() = meta.hasSkipped || due.any { it.hasGap }

    /**
     * Call this after acquiring the store's lock. Loads the store, unless this is a reopening and no other client has written to it since, and
     * applies its inbox. Returns whether memory has changed.
     */
    fun open(isReopening: Boolean, sweeps: Boolean = true): Boolean {
        writerId = randomId()
        try {
            // `turn` is the stored name of `writerId`.
            val isCurrent = isReopening && isLoaded && readAll(META).firstOrNull()?.second?.text("turn") == meta.writerId
            if (!isCurrent) load()
            if (!isCurrent && sweeps) files.sweep(outbox.values)
            val hadInbox = applyInbox()
            // An empty commit creates the store, migrates an older format, or shows whether a failed store works again.
            if (meta.writerId == null || !durability.isDurable) write {}
            return !isCurrent || hadInbox
        } catch (error: RoostException) {
            if (error.code != CORRUPT) throw error
            replaceCorrupt(error, isOutboxLost = true)
            return true
        }
    }

    /** Continues with an empty store in memory, until [adoptStore]. */
    fun detach() {
        log.add("the store cannot be opened")
        startEmpty(isAttached = false)
        outbox.clear()
        durability.fail()
        write {}
    }

    /** Throws unless [adoptStore] may follow. Call this after acquiring the store's lock. */
    fun probeStore() {
        try {
            decoding { disk.read(META, 0L..0L, 1, ascending = true).firstOrNull()?.let { Meta.checked(JSONObject(it.second), user) } }
        } catch (error: RoostException) {
            if (error.code != CORRUPT) throw error
        }
    }

    /** Replaces the store in memory with the application's, and carries the outbox and the drafts over. */
    fun adoptStore() {
        val entries = outbox.values.toList()
        val drafts = conversations.mapValues { it.value.draft }.filterValues { it != null }
        val publish = onCommit
        // Publish nothing until the entries are back.
        onCommit = {}
        outbox.clear()
        startEmpty(isAttached = true)
        durability.retryNow()
        orNull { open(isReopening = false, sweeps = false) } ?: detach()
        onCommit = publish
        wasReloaded = true
        write {
            for (entry in entries) if (entry.clientId !in outbox) enqueue(entry.toJson()).earlier = entry.earlier
            for ((id, draft) in drafts) markDirty(id).draft = draft
        }
    }

    /** Call this before releasing the store's lock. What a last commit cannot store is dropped, and the next [open] loads the store. */
    fun release() {
        if (!isOpen || durability.isDurable || orNull { commit() } == true) return
        store.reset(isAttached = true)
        files.releasedCopies.clear()
        isLoaded = false
    }

    /** Runs one transaction. If its commit fails, it stays in memory for a later one: see [durability]. */
    fun <T> write(change: () -> T): T {
        var firstNewKey = INFINITY
        val result = try {
            if (!isLoaded) load()
            firstNewKey = nextKey
            change().also { persist() }
        } catch (error: Exception) {
            // Drop this transaction's new entries: recovery from corruption rewrites the outbox from memory, and would revive a failed send.
            for (entry in outbox.values.filter { it.key >= firstNewKey }) outbox.remove(entry.clientId)
            recover(error.asRoost())
            throw error
        }
        val ids = changed.toSet().takeUnless { wasReloaded }
        changed.clear()
        wasReloaded = false
        onCommit(ids)
        return result
    }

    /** Rolls back, and reloads the last transaction. If the reload fails too, the next transaction retries it. */
    fun recover(error: RoostException) {
        onFailure(error)
        log.add("transaction: ${error.code}")
        store.undo()
        files.releasedCopies.clear()
        isLoaded = false
        val failure = runCatching { load() }.exceptionOrNull()?.asRoost()
        if (error.code == CORRUPT || failure?.code == CORRUPT) runCatching { replaceCorrupt(error, isOutboxLost = false) }
    }

    /** Reads outside a transaction. After a failure, it recovers the store and returns null. */
    fun <T> read(action: () -> T): T? = try {
        action()
    } catch (error: RoostException) {
        recover(error)
        null
    }

    /** Updates the profiles of [users] from a response. The next commit saves them. */
    fun mergeProfiles(users: Collection<String>, found: JSONObject) {
        val updated = users.associateWith(found::optJSONObject).filter { (user, profile) -> user !in profiles || "$profile" != "${profiles[user]}" }
        if (updated.isEmpty()) return
        if (profiles.size > pruneProfilesAt) {
            profiles.keys.retainAll(watchedUsers + users + conversations.values.flatMap { it.namedUsers })
            pruneProfilesAt = 2 * profiles.size + 1_000
        }
        profiles += updated
        changed += conversations.filterValues { it.namedUsers.any(updated::containsKey) }.keys
        haveProfilesChanged = true
    }

    /** Returns a conversation's record, creating it if necessary, and marks it dirty so that the next commit saves it. */
    fun markDirty(id: String): ConversationRecord {
        changed += id
        return conversations.getOrPut(id) { ConversationRecord(nextKey++, json("id" to id)) }.also(dueRows::add)
    }

    /** Marks the conversations stale that were read after the position, when no node vouches for them. */
    fun doubtNewerRows() {
        for (conv in conversations.values) if (conv.applied > meta.applied) markStale(conv.id)
    }

    /** Deletes a conversation's record and messages. */
    fun drop(id: String) {
        val conv = conversations.remove(id) ?: return
        changed += id
        delete(conv, 0..INFINITY)
        totalBytes -= conv.countedBytes
        store.delete(CONVERSATIONS, conv.key..conv.key)
    }

    fun find(to: String?, conversation: String?) = if (to == null) conversations[conversation] else conversations.values.find { it.peer == to }

    /** A conversation's stored messages, newest first by default. With [thread], only that thread's replies. */
    fun messages(conv: ConversationRecord, seqs: LongRange = 0..INFINITY, thread: Long? = null, ascending: Boolean = false) =
        records(conv.key, seqs, ascending)
            .filter { thread == null || "\"thread\":$thread" in it.second }.map { JSONObject(it.second) }
            .filter { thread == null || it.long("thread") == thread }

    fun message(conv: ConversationRecord, seq: Long) = messages(conv, seq..seq).firstOrNull()

    fun keys(conv: ConversationRecord) = records(conv.key).map { it.first }

    fun has(conv: ConversationRecord, seqs: LongRange) = records(conv.key, seqs).any()

    fun put(conv: ConversationRecord, json: JSONObject, message: Message = Message.fromJson(json)) {
        val (seq, text) = message.seq to json.toString()
        if (seq <= conv.clearedTo) return
        if (seq > conv.retainedUpTo) conv.bytes += text.toByteArray().size - size(conv, seq..seq)
        if (seq <= conv.retainedUpTo) durability.uncommittedBytes += text.length
        store.put(conv.key, seq, text)
        conv.addSender(message.sender, seq)
        conv.purgeAt = minOf(conv.purgeAt, conv.expiry(message))
        if (conv.last?.long("seq") == seq) conv.edit { put("last", json) }
        for (window in conv.windows) window.put(message)
    }

    fun delete(conv: ConversationRecord, seqs: LongRange) {
        if (seqs.isEmpty()) return
        conv.bytes -= size(conv, seqs)
        store.delete(conv.key, seqs)
        conv.media.entries.removeAll { (name, messages) ->
            messages.removeAll { it in seqs }
            messages.isEmpty().also { if (it) files.releaseMedia(name) }
        }
        forgetSenders(conv, seqs)
        for (window in conv.windows) window.delete(seqs)
    }

    /** Protects the stored messages up to [seq] from eviction, since the server may have deleted them on delivery. */
    fun retainUpTo(conv: ConversationRecord, seq: Long) {
        val newest = records(conv.key, conv.retainedUpTo + 1..seq).firstOrNull()?.first ?: return
        conv.bytes -= size(conv, 0..newest)
        conv.retainedUpTo = newest
    }

    /** Whether the store belongs to a deleted user whose name was reused. */
    fun hasNewOwner(connected: JSONObject): Boolean {
        val ownerSince = meta.ownerSince ?: conversations.values.maxOfOrNull { it.last?.long("at_ms") ?: 0 } ?: 0
        return meta.after != null && connected.getLong("cursor") == 0L && (connected.long("previous_owner_deleted_at_ms") ?: 0) > ownerSince
    }

    fun enqueue(json: JSONObject) = OutboxEntry(nextKey++, json).also {
        save(it)
        outbox.add(it)
        durability.uncommittedEntries += it.clientId
    }

    fun save(entry: OutboxEntry) {
        store.put(OUTBOX, entry.key, entry.toJson().toString())
        outbox.update(entry)
    }

    fun isCommitted(entry: OutboxEntry) = entry.clientId !in durability.uncommittedEntries

    /** Removes an entry. Its files move to the media cache if it was stored as the message [sent]. */
    fun dequeue(clientId: String, sent: Pair<ConversationRecord, Message>? = null) = outbox.remove(clientId)?.also {
        store.delete(OUTBOX, it.key..it.key)
        files.releaseCopies(it, sent)
    }

    /** Ends a transaction, and commits it unless the store has just failed. */
    private fun persist() {
        stage()
        if (isOpen && (durability.isDurable || durability.isRetryDue) && !commit() && !commitAfterEviction()) durability.fail()
        store.keep()
        files.removeMedia()
    }

    private fun stage() {
        for (conv in changed.mapNotNull(conversations::get)) {
            val savedProfiles = conv.namedUsers.filter(profiles::containsKey).associateWith { profiles[it] ?: JSONObject.NULL }
            store.put(CONVERSATIONS, conv.key, conv.toJson().put("profiles", json(savedProfiles)).toString())
            count(conv)
        }
        meta.writerId = writerId
        store.put(META, 0, meta.toJson().put("records", conversations.size + outbox.size).toString())
    }

    private fun commitAfterEviction(): Boolean {
        if (!durability.isDurable && !isOnline) return false
        files.media.sweep()
        makeRoom()
        stage()
        return commit()
    }

    /** Returns whether the store has taken everything. It throws only for corruption. */
    private fun commit(): Boolean {
        try {
            store.commit()
        } catch (error: RoostException) {
            log.add("commit: ${error.code}")
            return if (error.code == CORRUPT) throw error else false
        }
        if (!durability.isDurable) log.add("durable")
        durability.reset()
        files.disposeCopies()
        return true
    }

    /** Applies what notification handlers have stored. Returns whether there was anything. */
    private fun applyInbox(): Boolean {
        val pages = readAll(INBOX).map { it.second }.ifEmpty { return false }
        val turn = meta.writerId
        log.add("inbox: ${pages.size} pages")
        runCatching {
            write {
                store.delete(INBOX, 0..INFINITY)
                for (page in pages.filter { it.text("turn") == turn }) {
                    if (!page.flag("cache_valid")) doubtNewerRows()
                    meta.replayAfter = meta.replayAfter ?: meta.after
                    applyPush(page)
                }
            }
        }.onFailure {
            // The position has not moved, so the node sends these items again.
            write { store.delete(INBOX, 0..INFINITY) }
        }
        return true
    }

    /** Removes the senders whose newest message was in [seqs], unless they have an older one nearby. */
    private fun forgetSenders(conv: ConversationRecord, seqs: LongRange) {
        val lost = conv.senders.filterValues { it in seqs }.keys.toHashSet().ifEmpty { return }
        conv.senders -= lost
        for (message in messages(conv, 0..<seqs.first).take(SENDER_SEARCH)) {
            if (lost.remove(message.getString("sender"))) conv.addSender(message.getString("sender"), message.getLong("seq"))
            if (lost.isEmpty()) return
        }
    }

    private fun count(conv: ConversationRecord) {
        totalBytes += conv.bytes - conv.countedBytes
        conv.countedBytes = conv.bytes
    }

    private fun needsWork(conv: ConversationRecord) = with(conv) {
        id in changed || isStale || hasGap || pendingReadSeq > 0 || needsBackfill || !namedUsers.all(profiles::containsKey)
    }

    /** The size of the evictable messages in a range. */
    private fun size(conv: ConversationRecord, seqs: LongRange) = if (seqs.last >
        conv.retainedUpTo
    ) {
        store.size(conv.key, maxOf(seqs.first, conv.retainedUpTo + 1)..seqs.last)
    } else {
        0
    }

    /** Reads a key range lazily. The first batch has one record, since most callers need no more. */
    private fun records(space: Long, keys: LongRange = 0..INFINITY, ascending: Boolean = false) = sequence {
        var (remaining, limit) = keys to 1
        while (!remaining.isEmpty()) {
            val batch = store.read(space, remaining, limit, ascending)
            yieldAll(batch)
            if (batch.size < limit) break
            remaining = if (ascending) batch.last().first + 1..remaining.last else remaining.first..<batch.last().first
            limit = BATCH
        }
    }

    private fun readAll(space: Long) = decoding { records(space, ascending = true).map { (key, value) -> key to JSONObject(value) }.toList() }

    private fun load() = decoding {
        val first = readAll(META).firstOrNull()?.second
        val stored = first?.let { Meta.checked(it, user) }
        val storedConversations = readAll(CONVERSATIONS).map { (key, json) ->
            profiles += json.optJSONObject("profiles")?.fields().orEmpty().mapValues { it.value as? JSONObject }
            ConversationRecord(key, json)
        }
        val entries = readAll(OUTBOX).map { (key, json) -> OutboxEntry(key, json) }
        val count = storedConversations.size + entries.size
        if (count != (first?.optInt("records", count) ?: 0)) throw RoostException(CORRUPT, "a record of the store is missing")
        haveProfilesChanged = true
        meta = stored ?: emptyMeta()
        storedConversations.associateByTo(conversations.apply { clear() }) { it.id }
        outbox.clear()
        entries.forEach(outbox::add)
        nextKey = (storedConversations.map { it.key } + entries.map { it.key } + CONVERSATIONS).max() + 1
        if (first?.long("version") == 1L) for (conv in storedConversations) markDirty(conv.id).bytes = size(conv, 0..INFINITY)
        totalBytes = 0
        storedConversations.forEach(::count)
        dueRows.reset()
        isLoaded = true
        wasReloaded = true
    }

    private fun emptyMeta() = Meta(json("user" to user, "device" to meta.device, "logout_key" to meta.logoutKey))

    /** Forgets everything but the device and the outbox in memory. */
    private fun startEmpty(isAttached: Boolean) {
        store.reset(isAttached)
        conversations.clear()
        totalBytes = 0
        durability.uncommittedBytes = 0
        meta = emptyMeta()
        isLoaded = true
        wasReloaded = true
    }

    /** Moves a corrupt store aside, and starts an empty one with the same device and the in-memory outbox. */
    private fun replaceCorrupt(cause: RoostException, isOutboxLost: Boolean) {
        val lost = (if (isOutboxLost) "unsent messages, " else "") + "unsent read positions and until_delivered messages"
        loss.value = StoreLoss(disk.setAside(), isOutboxLost, "${cause.message}; $lost may be lost")
        log.add("the store was corrupt")
        startEmpty(isAttached = true)
        files.media.sweep()
        outbox.values.forEach(::save)
        durability.uncommittedEntries += outbox.keys
        persist()
    }

    private companion object {
        const val BATCH = 64
        const val SENDER_SEARCH = 200
    }
}
