package im.roost

import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import java.io.Closeable

/** The live messages of one conversation, at first the newest 50. Close it with its screen. */
public class History internal constructor(private val engine: Engine, private val to: String?, private val conversation: String?) : Closeable {
    private val state = MutableStateFlow(Timeline(conversation, emptyList(), emptyList(), hasOlder = false))
    private var row: Row? = null
    private var stored = emptyList<Message>()
    private var hasMoreStored = false
    private var wanted = PAGE

    /** Once the user has scrolled back, new messages no longer push out those from here up. */
    private var anchor = INFINITY

    public val timeline: StateFlow<Timeline> = state.asStateFlow()

    /** The row, if a page must be read for it. */
    internal val lacking: Row?
        get() = row?.takeIf { it.tail != null && it.from > 1 && (stored.size < wanted || stored.first().seq < it.from) }

    /** Shows up to [count] older messages. Offline it returns with those in the store, and the rest follows later. */
    public suspend fun older(count: Int = PAGE) {
        require(count > 0) { "count must be positive" }
        engine.run {
            wanted = stored.size + minOf(count, Int.MAX_VALUE - stored.size)
            update(null)
            signal()
            until { lacking == null || link.session == null || this@History !in views.histories }
            anchor = stored.firstOrNull()?.seq ?: INFINITY
        }
    }

    override fun close(): Unit = engine.post { views.histories -= this@History }

    internal fun update(changed: Set<String>?) {
        // A deleted user's conversation continues under a placeholder.
        val current = engine.cache.find(to, conversation) ?: engine.cache.rows[row?.id]
        if (changed == null || current !== row || current?.id in changed) {
            row = current
            try {
                load(current)
            } catch (error: RoostException) {
                engine.cache.recover(error)
            }
        }
        val id = current?.id ?: conversation
        val peer = to ?: current?.peer
        val own = stored.filter { it.sender == engine.cache.user }.mapTo(HashSet()) { it.clientId }
        val pending = engine.views.outbox.value.filter { (if (it.to == null) it.conversation == id else it.to == peer) && it.clientId !in own }
        val messages = stored.map { if (it.streaming && id != null) engine.live.streamed(id, it) else it }
        state.value = Timeline(id, messages, pending, hasMoreStored || (current?.from ?: 0) > 1)
    }

    private fun load(row: Row?) {
        val found = ArrayList<Message>()
        hasMoreStored = false
        if (row != null) {
            for (message in engine.cache.messages(row).map(Message::fromJson).filter { engine.views.isVisible(row, it) }) {
                hasMoreStored = found.size >= wanted && message.seq < anchor
                if (hasMoreStored) break
                found += message
            }
        }
        stored = found.asReversed()
    }
}
