package im.roost

import kotlinx.coroutines.flow.MutableStateFlow

/** Tracks what is only in memory while the store fails, and when to try the store again. See "A failing store" in docs/clients.md. */
internal class Durability {
    private val backoff = Cooldown()
    private var failures = 0
    val state = MutableStateFlow(true)

    /** The client IDs of the outbox entries that no commit has stored. */
    val uncommittedEntries = HashSet<String>()

    /** The size of the uncommitted messages that eviction must keep. */
    var uncommittedBytes = 0L
    val isDurable get() = state.value
    val isRetryDue get() = !isDurable && backoff.hasElapsed

    fun checkMemory() {
        if (uncommittedBytes > MAX_UNCOMMITTED_BYTES) throw RoostException("storage", "the store fails, and too many messages are only in memory")
    }

    /** Records that nothing is only in memory. */
    fun reset() {
        failures = 0
        uncommittedEntries.clear()
        uncommittedBytes = 0
        state.value = true
    }

    fun retryNow() = backoff.start(0)

    fun fail() {
        backoff.start(minOf(1_000L shl minOf(failures++, 4), 15_000))
        state.value = false
    }

    private companion object {
        const val MAX_UNCOMMITTED_BYTES = 32L shl 20
    }
}
