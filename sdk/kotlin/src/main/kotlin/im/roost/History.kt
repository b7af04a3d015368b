package im.roost

import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import java.io.Closeable

/** The live messages of one conversation, initially the newest 50. Close it with its screen. */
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
    public suspend fun older(count: Int = PAGE_SIZE): Unit = extend(count, window::older)

    /** Shows up to [count] newer messages, while the timeline `hasNewer`. */
    public suspend fun newer(count: Int = PAGE_SIZE): Unit = extend(count, window::newer)

    override fun close(): Unit = engine.post {
        views.histories -= this@History
        window.attach(null)
    }

    internal fun update(changed: Set<String>?) {
        val cache = engine.cache
        if (this !in engine.views.histories) return
        val found = if (to == null || changed == null) cache.find(to, conversation) else changed.map(cache.conversations::get).find { it?.peer == to }
        // Fall back to the current conversation: when the peer is deleted, the conversation continues under a placeholder user ID.
        val conv = found ?: cache.conversations[window.conv?.id]
        val isChanged = changed == null || conv !== window.conv || conv?.id in changed
        if (conv !== window.conv) window.attach(conv?.let { cache.markDirty(it.id).apply { openedAt = cache.now } })
        val messages = if (isChanged) cache.read { messages(conv, checkExpiry = changed == null) }.orEmpty() else state.value.messages
        val id = conv?.id ?: conversation
        val peer = to ?: conv?.peer

        fun sentIds() = messages.asReversed().asSequence().filter { it.sender == cache.user }.take(PAGE_SIZE).map { it.clientId }.toSet()
        val pending = if (window.hasNewer) emptyList() else engine.views.outgoing.unsent(id, peer, window.thread, except = ::sentIds)
        state.value = Timeline(id, messages, pending, window.hasOlder, window.hasNewer, conv?.reads.orEmpty())
    }

    private suspend fun extend(count: Int, grow: (Long) -> Unit) {
        require(count > 0) { "count must be positive" }
        engine.run {
            access.withStore {
                grow(count.toLong())
                update(null)
            }
            until { window.missingPage == null || connections.session == null }
        }
    }

    private fun messages(conv: ConversationRecord?, checkExpiry: Boolean): List<Message> {
        val views = engine.views
        val currentRetention = conv?.let { it.ttlMs to it.retainedUpTo }
        if (currentRetention != retention) window.clear()
        retention = currentRetention
        if (conv != null && checkExpiry) window.messages.retainAll { views.isVisible(conv, it) }
        window.fit()
        if (conv == null || (!engine.cache.outbox.hasChanges(conv.id) && window.messages.none { it.streaming })) return window.messages.toList()
        return window.messages.mapNotNull { views.withChanges(conv, if (it.streaming) engine.ephemeral.streamed(conv.id, it) else it) }
    }
}
