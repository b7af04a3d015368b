package im.roost

/** The few conversations that may need something from the sync loop, so that it does not scan all at each turn. */
internal class DueRows(private val all: Map<String, ConversationRecord>, private val needsWork: (ConversationRecord) -> Boolean) {
    private val rows = LinkedHashSet<ConversationRecord>()

    /** When expiry next affects a conversation that is not in [rows]. */
    private var nextAt = 0L

    fun add(conv: ConversationRecord) {
        rows += conv
    }

    /** Looks at every conversation again. */
    fun reset() {
        nextAt = 0
    }

    fun at(now: Long): List<ConversationRecord> {
        if (now >= nextAt) {
            rows += all.values
            nextAt = INFINITY
        }
        rows.retainAll { conv ->
            val dueAt = minOf(conv.refreshAt, conv.purgeAt)
            if (dueAt > now) nextAt = minOf(nextAt, dueAt)
            all[conv.id] === conv && (dueAt <= now || needsWork(conv))
        }
        return rows.toList()
    }
}
