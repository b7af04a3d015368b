package im.roost

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.flow.MutableSharedFlow
import kotlinx.coroutines.launch
import java.util.concurrent.atomic.AtomicInteger

/** Passes events to the application's collectors, and notices when one falls behind. [onCaughtUp] may be called on any thread. */
internal class EventQueue(private val onCaughtUp: () -> Unit) {
    val flow = MutableSharedFlow<Event>(extraBufferCapacity = MAX_BEHIND)

    /** The rest of the commit whose events filled the buffer of [flow]. */
    private val overflow = Channel<Event>(Channel.UNLIMITED)
    private val overflowCount = AtomicInteger()
    val hasListener get() = flow.subscriptionCount.value > 0

    /** Whether further items must wait on the server, for the replay. */
    val isBehind get() = overflowCount.get() > 0

    init {
        // Outside the client's scope, so that a collector also gets these events after the client is closed.
        CoroutineScope(Dispatchers.Unconfined).launch {
            for (event in overflow) {
                flow.emit(event)
                if (overflowCount.decrementAndGet() == 0) onCaughtUp()
            }
        }
    }

    fun add(event: Event) {
        if ((!isBehind && flow.tryEmit(event)) || event is Event.Signaled) return
        overflowCount.incrementAndGet()
        overflow.trySend(event)
    }

    fun close() {
        overflow.close()
    }

    private companion object {
        const val MAX_BEHIND = 1_000
    }
}
