package im.roost

import kotlinx.coroutines.flow.MutableStateFlow
import org.json.JSONException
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
internal class Cache(private val store: Store, val user: String, device: String?, val maxBytes: Long) {
    @Volatile var meta = Meta(json("user" to user, "device" to (device ?: randomId())))
        private set
    val conversations = HashMap<String, ConversationRecord>()
    val outbox = LinkedHashMap<String, OutboxEntry>()
    val loss = MutableStateFlow<StoreLoss?>(null)
    val now get() = System.currentTimeMillis() + meta.clockOffset
    val stagedFiles = StagedFiles(store.path)

    /** Profiles by user ID; null for a user without a profile. Each conversation is saved with the profiles that it displays. */
    val profiles = HashMap<String, JSONObject?>()
    var haveProfilesChanged = true

    /** Called after each commit, with the IDs of the conversations that changed. */
    var onCommit: (Set<String>) -> Unit = {}

    /** Called before recovery reloads all conversations and outbox entries. Any task that references the old objects must stop. */
    var onFailure: (RoostException) -> Unit = {}

    private val changed = HashSet<String>()
    private var nextKey = CONVERSATIONS + 1
    private var isLoaded = false
    private val unusedFiles = ArrayList<JSONObject>()

    /** A random ID for this period of holding the lock. Commits store it, which reveals another client's writes. */
    private var writerId = ""

    /**
     * Call this after acquiring the store's lock. Loads the store, unless this is a reopening and no other client has written to it since. Returns
     * whether it was loaded.
     */
    fun open(isReopening: Boolean): Boolean {
        writerId = randomId()
        try {
            // `turn` is the stored name of `writerId`.
            if (isReopening && isLoaded && readAll(META).firstOrNull()?.second?.text("turn") == meta.writerId) return false
            load()
            stagedFiles.sweep(outbox.values.flatMap { it.localFiles })
        } catch (error: RoostException) {
            if (error.code != CORRUPT) throw error
            replaceCorrupt(error, isOutboxLost = true)
        }
        // An empty commit migrates an older format. If the disk is full, a later commit does.
        if (meta.writerId == null) orNull { write {} }
        return true
    }

    /** Runs one transaction. */
    fun <T> write(change: () -> T): T {
        var firstNewKey = INFINITY
        val result = try {
            if (!isLoaded) load()
            firstNewKey = nextKey
            change().also { commit() }
        } catch (error: Exception) {
            // Drop this transaction's new entries: recovery from corruption rewrites the outbox from memory, and would revive a failed send.
            outbox.values.removeAll { it.key >= firstNewKey }
            recover(error.asRoost())
            throw error
        }
        onCommit(changed.toSet().also { changed.clear() })
        return result
    }

    /** Rolls back, and reloads the last commit. If the reload fails too, the next transaction retries it. */
    fun recover(error: RoostException) {
        onFailure(error)
        store.rollback()
        unusedFiles.clear()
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
        profiles += updated
        changed += conversations.filterValues { it.displayedUsers.any(updated::containsKey) }.keys
        haveProfilesChanged = true
    }

    /** Returns a conversation's record, creating it if necessary, and marks it dirty so that the next commit saves it. */
    fun markDirty(id: String): ConversationRecord {
        changed += id
        return conversations.getOrPut(id) { ConversationRecord(nextKey++, json("id" to id)) }
    }

    /** Deletes a conversation's record and messages. */
    fun drop(id: String) {
        val conv = conversations.remove(id) ?: return
        changed += id
        delete(conv, 0..INFINITY)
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
        store.put(conv.key, seq, text)
        conv.purgeAt = minOf(conv.purgeAt, conv.expiry(message))
        if (conv.last?.long("seq") == seq) conv.edit { put("last", json) }
        for (window in conv.windows) window.put(message)
    }

    fun delete(conv: ConversationRecord, seqs: LongRange) {
        if (seqs.isEmpty()) return
        conv.bytes -= size(conv, seqs)
        store.delete(conv.key, seqs)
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
        outbox[it.clientId] = it
    }

    fun save(entry: OutboxEntry) = store.put(OUTBOX, entry.key, entry.toJson().toString())

    fun dequeue(clientId: String) = outbox.remove(clientId)?.also {
        store.delete(OUTBOX, it.key..it.key)
        unusedFiles += it.localFiles
    }

    private fun commit() {
        for (conv in changed.mapNotNull(conversations::get)) {
            val savedProfiles = conv.displayedUsers.filter(profiles::containsKey).associateWith { profiles[it] ?: JSONObject.NULL }
            store.put(CONVERSATIONS, conv.key, conv.toJson().put("profiles", json(savedProfiles)).toString())
        }
        meta.writerId = writerId
        store.put(META, 0, meta.toJson().put("records", conversations.size + outbox.size).toString())
        store.commit()
        stagedFiles.remove(unusedFiles)
        unusedFiles.clear()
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

    private fun readAll(space: Long) = records(space, ascending = true).map { (key, value) -> key to JSONObject(value) }.toList()

    private fun load() = try {
        val first = readAll(META).firstOrNull()?.second
        val stored = first?.let(::parseMeta)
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
        entries.associateByTo(outbox.apply { clear() }) { it.clientId }
        nextKey = (storedConversations.map { it.key } + entries.map { it.key } + CONVERSATIONS).max() + 1
        if (first?.long("version") == 1L) for (conv in storedConversations) markDirty(conv.id).bytes = size(conv, 0..INFINITY)
        if (stored == null) commit()
        isLoaded = true
    } catch (error: JSONException) {
        throw RoostException(CORRUPT, "the store has an unreadable record", cause = error)
    }

    private fun parseMeta(json: JSONObject): Meta {
        val version = json.getLong("version")
        if (version > Meta.VERSION) throw RoostException("store_too_new", "the store has version $version, and this SDK reads ${Meta.VERSION}")
        return Meta(json).also { if (it.user != user) throw RoostException("store_wrong_user", "the store belongs to ${it.user}, not $user") }
    }

    private fun emptyMeta() = Meta(json("user" to user, "device" to meta.device, "logout_key" to meta.logoutKey))

    /** Moves a corrupt store aside, and starts an empty one with the same device and the in-memory outbox. */
    private fun replaceCorrupt(cause: RoostException, isOutboxLost: Boolean) {
        val lost = (if (isOutboxLost) "unsent messages, " else "") + "unsent read positions and until_delivered messages"
        loss.value = StoreLoss(store.setAside(), isOutboxLost, "${cause.message}; $lost may be lost")
        changed += conversations.keys
        conversations.clear()
        meta = emptyMeta()
        outbox.values.forEach(::save)
        commit()
        isLoaded = true
    }

    private companion object {
        const val META = 0L
        const val OUTBOX = 1L
        const val CONVERSATIONS = 2L
        const val BATCH = 64
    }
}
