package im.roost

import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import java.io.Closeable

/** The live messages of one conversation, at first the newest 50. Close it with its screen. */
public class History internal constructor(
    private val engine: Engine,
    private val to: String?,
    private val conversation: String?,
    internal val window: MessageWindow,
) : Closeable {
    private val state = MutableStateFlow(Timeline(conversation, emptyList(), emptyList(), hasOlder = false, hasNewer = false, emptyMap()))

    /** The retention settings under which the window's messages were filtered for expiry. A change forces a reload. */
    private var retention: Pair<Long?, Long>? = null

    public val timeline: StateFlow<Timeline> = state.asStateFlow()

    /** Shows up to [count] older messages. Offline it returns with those in the store, and the rest follows later. */
    public suspend fun older(count: Int = PAGE): Unit = extend(count, window::older)

    /** Shows up to [count] newer messages, while the timeline `hasNewer`. */
    public suspend fun newer(count: Int = PAGE): Unit = extend(count, window::newer)

    override fun close(): Unit = engine.post {
        views.histories -= this@History
        window.attach(null)
    }

    internal fun update(changed: Set<String>?) {
        val cache = engine.cache
        if (this !in engine.views.histories) return
        // Fall back to the current row: when the peer is deleted, the conversation continues under a placeholder user ID.
        val row = cache.find(to, conversation) ?: cache.rows[window.row?.id]
        val isChanged = changed == null || row !== window.row || row?.id in changed
        if (row !== window.row) window.attach(row?.let { cache.change(it.id).apply { openedAt = cache.now } })
        val messages = if (isChanged) cache.read { messages(row, checkExpiry = changed == null) }.orEmpty() else state.value.messages
        val id = row?.id ?: conversation
        val peer = to ?: row?.peer
        val own by lazy { messages.asReversed().asSequence().filter { it.sender == cache.user }.take(PAGE).map { it.clientId }.toSet() }
        val pending = engine.views.outbox.value
            .filter { !window.hasNewer && if (it.to == null) it.conversation == id else it.to == peer }
            .filter { (window.thread == null || it.thread == window.thread) && it.clientId !in own }
        state.value = Timeline(id, messages, pending, window.hasOlder, window.hasNewer, row?.reads.orEmpty())
    }

    private suspend fun extend(count: Int, side: (Long) -> Unit) {
        require(count > 0) { "count must be positive" }
        engine.run {
            turns.hold {
                side(count.toLong())
                update(null)
            }
            until { window.lacking == null || link.session == null }
        }
    }

    private fun messages(row: Row?, checkExpiry: Boolean): List<Message> {
        val views = engine.views
        val terms = row?.let { it.ttlMs to it.keptTo }
        if (terms != retention) window.clear()
        retention = terms
        if (row != null && checkExpiry) window.messages.retainAll { views.isVisible(row, it) }
        window.fit()
        if (row == null || (row.id !in views.changes && window.messages.none { it.streaming })) return window.messages.toList()
        return window.messages.mapNotNull { views.withChanges(row, if (it.streaming) engine.live.streamed(row.id, it) else it) }
    }
}
