package im.roost

import kotlinx.coroutines.flow.MutableStateFlow
import org.json.JSONException
import org.json.JSONObject
import java.util.UUID

internal const val CORRUPT = "store_corrupt"

internal fun randomId() = UUID.randomUUID().toString()

/** The store's content, of which all but the messages is also in memory. Like all internal state, it belongs to the client's thread. */
internal class Cache(private val store: Store, val user: String, device: String?) {
    var meta = Meta(json("user" to user, "device" to (device ?: randomId())))
        private set
    val rows = HashMap<String, Row>()
    val outbox = LinkedHashMap<String, Entry>()
    val loss = MutableStateFlow<StoreLoss?>(null)
    val now get() = System.currentTimeMillis() + meta.clockOffset

    /** Gets the IDs of the conversations that a commit changed. */
    var onCommit: (Set<String>) -> Unit = {}

    /** Rows and entries are about to be loaded again, so whatever holds one must end. */
    var onFailure: (RoostException) -> Unit = {}

    private val changed = HashSet<String>()
    private var nextKey = ROWS + 1
    private var isLoaded = false

    fun open() {
        store.open()
        try {
            try {
                load()
            } catch (error: RoostException) {
                if (error.code != CORRUPT) throw error
                startAgain(error, isOutboxLost = true)
            }
        } catch (error: Exception) {
            store.close(erase = false)
            throw error
        }
    }

    /** Runs one transaction. */
    fun <T> write(change: () -> T): T {
        var firstNewKey = INFINITY
        val result = try {
            if (!isLoaded) load()
            firstNewKey = nextKey
            change().also { commit() }
        } catch (error: Exception) {
            // A corrupt store's outbox is saved from memory, and must not include a send that failed.
            outbox.values.removeAll { it.key >= firstNewKey }
            recover(error.asRoost())
            throw error
        }
        onCommit(changed.toSet().also { changed.clear() })
        return result
    }

    /** Returns to the last commit. If even that fails, the next transaction tries again. */
    fun recover(error: RoostException) {
        onFailure(error)
        store.rollback()
        isLoaded = false
        val failure = runCatching { load() }.exceptionOrNull()?.asRoost()
        if (error.code == CORRUPT || failure?.code == CORRUPT) runCatching { startAgain(error, isOutboxLost = false) }
    }

    /** The row, created if necessary, which this transaction will save. */
    fun change(id: String): Row {
        changed += id
        return rows.getOrPut(id) { Row(nextKey++, json("id" to id)) }
    }

    fun drop(id: String) {
        val row = rows.remove(id) ?: return
        changed += id
        delete(row, 0..INFINITY)
        store.delete(ROWS, row.key..row.key)
    }

    fun find(to: String?, conversation: String?) = if (to == null) rows[conversation] else rows.values.find { it.peer == to }

    /** Newest first. */
    fun messages(row: Row): Sequence<JSONObject> = records(row.key).map { it.second }

    fun message(row: Row, seq: Long) = store.read(row.key, seq + 1, 1).find { it.first == seq }?.let { JSONObject(it.second) }

    fun hasBelow(row: Row, seq: Long) = store.read(row.key, seq, 1).isNotEmpty()

    fun put(row: Row, json: JSONObject, message: Message = Message.fromJson(json)) {
        if (message.seq <= row.clearedTo) return
        store.put(row.key, message.seq, json.toString())
        row.purgeAt = minOf(row.purgeAt, row.expiry(message))
    }

    fun delete(row: Row, seqs: LongRange) {
        if (!seqs.isEmpty()) store.delete(row.key, seqs)
    }

    fun enqueue(json: JSONObject) = Entry(nextKey++, json).also {
        save(it)
        outbox[it.clientId] = it
    }

    fun save(entry: Entry) = store.put(OUTBOX, entry.key, entry.toJson().toString())

    fun dequeue(clientId: String) = outbox.remove(clientId)?.also { store.delete(OUTBOX, it.key..it.key) }

    private fun commit() {
        for (id in changed) rows[id]?.let { store.put(ROWS, it.key, it.toJson().toString()) }
        store.put(META, 0, meta.toJson().toString())
        store.commit()
    }

    private fun records(space: Long) =
        generateSequence(store.read(space, INFINITY, BATCH)) { if (it.size < BATCH) null else store.read(space, it.last().first, BATCH) }
            .flatten().map { (key, value) -> key to JSONObject(value) }

    private fun load() = try {
        val stored = records(META).firstOrNull()?.second?.let(::checked)
        val storedRows = records(ROWS).map { (key, json) -> Row(key, json) }.toList()
        val entries = records(OUTBOX).map { (key, json) -> Entry(key, json) }.toList().asReversed()
        if (stored == null && storedRows.size + entries.size > 0) throw RoostException(CORRUPT, "the store's first record is missing")
        meta = stored ?: emptyMeta()
        storedRows.associateByTo(rows.apply { clear() }) { it.id }
        entries.associateByTo(outbox.apply { clear() }) { it.clientId }
        nextKey = (storedRows.map { it.key } + entries.map { it.key } + ROWS).max() + 1
        if (stored == null) commit()
        isLoaded = true
    } catch (error: JSONException) {
        throw RoostException(CORRUPT, "the store has an unreadable record", cause = error)
    }

    private fun checked(json: JSONObject): Meta {
        val version = json.getLong("version")
        if (version > Meta.VERSION) throw RoostException("store_too_new", "the store has version $version, and this SDK reads ${Meta.VERSION}")
        return Meta(json).also { if (it.user != user) throw RoostException("store_wrong_user", "the store belongs to ${it.user}, not $user") }
    }

    private fun emptyMeta() = Meta(json("user" to user, "device" to meta.device))

    private fun startAgain(cause: RoostException, isOutboxLost: Boolean) {
        val lost = (if (isOutboxLost) "unsent messages, " else "") + "unsent read positions and until_delivered messages"
        loss.value = StoreLoss(store.setAside(), isOutboxLost, "${cause.message}; $lost may be lost")
        changed += rows.keys
        rows.clear()
        meta = emptyMeta()
        outbox.values.forEach(::save)
        commit()
        isLoaded = true
    }

    private companion object {
        const val META = 0L
        const val OUTBOX = 1L
        const val ROWS = 2L
        const val BATCH = 64
    }
}
