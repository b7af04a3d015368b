package im.roost

import java.util.TreeSet

private fun entrySet() = TreeSet(compareBy(OutboxEntry::key))

/**
 * The outbox's entries in memory, with the indexes that spare each change a walk over all of them. Call [update] after changing an entry's `error`,
 * `sent` or `limited`. Each set is in the outbox's order.
 */
internal class OutboxEntries {
    private val byId = LinkedHashMap<String, OutboxEntry>()

    /** The entries with neither a response nor an error, by their address and by whether they withdraw. */
    private val queues = HashMap<Triple<String?, String?, Boolean>, TreeSet<OutboxEntry>>()

    /** The changes without an error, by conversation and then by message. A leave has no message. */
    private val changes = HashMap<String?, HashMap<Long?, TreeSet<OutboxEntry>>>()

    /** The first entry of each queue. No other can be next in its lane. */
    val heads = entrySet()
    val answered = entrySet()
    val failedChanges = entrySet()

    /** The failed entries whose callers may still wait. [Outbox] empties it. */
    val unreported = entrySet()

    /** The client IDs of the entries that were added, changed or removed. [OutboxViews] empties it. */
    val unpublished = HashSet<String>()

    /** The size of all local files. */
    var fileBytes = 0L
        private set

    val size get() = byId.size
    val keys: Set<String> get() = byId.keys
    val values: Collection<OutboxEntry> get() = byId.values

    operator fun get(clientId: String) = byId[clientId]

    operator fun contains(clientId: String) = clientId in byId

    fun hasChanges(conversation: String) = conversation in changes

    /** The pending edits, recalls and reactions of the message [seq], or with null the pending leaves. */
    fun changesOf(conversation: String?, seq: Long?): Set<OutboxEntry> = changes[conversation]?.get(seq).orEmpty()

    fun add(entry: OutboxEntry) {
        remove(entry.clientId)
        byId[entry.clientId] = entry
        fileBytes += sizeOf(entry.localFiles)
        update(entry)
    }

    fun remove(clientId: String) = byId.remove(clientId)?.also {
        fileBytes -= sizeOf(it.localFiles)
        index(it, isQueued = false)
    }

    fun clear() = keys.toList().forEach(::remove)

    fun update(entry: OutboxEntry) {
        if (byId[entry.clientId] === entry) index(entry, isQueued = true)
    }

    private fun index(entry: OutboxEntry, isQueued: Boolean) {
        val isFailed = isQueued && entry.error != null
        val isPending = isQueued && !isFailed
        unpublished += entry.clientId
        answered.include(entry, isQueued && entry.sent != null)
        unreported.include(entry, isFailed)
        queues.edit(Triple(entry.to, entry.conversation, entry.withdraws)) { queue ->
            queue.firstOrNull()?.let(heads::remove)
            queue.include(entry, isPending && entry.sent == null)
            queue.firstOrNull()?.let(heads::add)
        }
        if (entry.isSend) return
        failedChanges.include(entry, isFailed)
        val byMessage = changes.getOrPut(entry.conversation) { HashMap() }
        byMessage.edit(entry.fields.long("seq").takeIf { entry.operation != "leave" }) { it.include(entry, isPending) }
        if (byMessage.isEmpty()) changes -= entry.conversation
    }

    private fun TreeSet<OutboxEntry>.include(entry: OutboxEntry, isMember: Boolean) = if (isMember) add(entry) else remove(entry)

    /** Changes one group, and keeps no empty one. */
    private fun <K> HashMap<K, TreeSet<OutboxEntry>>.edit(key: K, change: (TreeSet<OutboxEntry>) -> Unit) {
        if (getOrPut(key, ::entrySet).also(change).isEmpty()) remove(key)
    }
}
