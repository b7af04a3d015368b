package im.roost

import kotlinx.coroutines.flow.MutableStateFlow

/** Publishes what is committed. */
internal class Views(private val cache: Cache) {
    val conversations = MutableStateFlow<List<Conversation>>(emptyList())
    val outbox = MutableStateFlow<List<Outgoing>>(emptyList())
    val histories = LinkedHashSet<History>()
    private var lastExpiry = 0L
    private var nextExpiry = INFINITY

    /** [changed] has the IDs of conversations, or is null for all. */
    fun publish(changed: Set<String>?) {
        if (changed?.isEmpty() != true) conversations.value = cache.rows.values.sortedWith(ORDER).mapNotNull(::shown)
        outbox.value = cache.outbox.values.map { it.toOutgoing() }
        for (history in histories) history.update(changed)
    }

    /** Also shows again what a wrong clock has hidden. */
    fun expire() {
        if (cache.now in lastExpiry..<nextExpiry) return
        lastExpiry = 0
        nextExpiry = INFINITY
        publish(null)
    }

    /** Also notes when that ends. */
    fun isVisible(row: Row, message: Message): Boolean {
        val expiry = row.expiry(message)
        val isVisible = expiry > cache.now
        if (isVisible) nextExpiry = minOf(nextExpiry, expiry) else lastExpiry = maxOf(lastExpiry, expiry)
        return isVisible
    }

    private fun shown(row: Row): Conversation? {
        var shown = row.summary?.takeUnless { it.hidden } ?: return null
        if (shown.last?.let { isVisible(row, it) } == false) shown = shown.copy(last = null)
        if (row.unsentRead == 0L) return shown
        if (row.unsentRead >= shown.tail) shown = shown.copy(unread = 0, mentions = 0)
        return shown.copy(read = maxOf(shown.read, row.unsentRead), markedUnread = false)
    }

    private companion object {
        val ORDER = compareByDescending<Row> { it.summary?.pinned }.thenByDescending { it.rank }.thenBy { it.id }
    }
}
