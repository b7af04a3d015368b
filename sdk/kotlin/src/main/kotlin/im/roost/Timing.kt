package im.roost

import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.withTimeoutOrNull
import kotlin.random.Random

internal fun monotonicMs() = System.nanoTime() / 1_000_000

internal fun backoffMs(round: Int, error: RoostException): Long {
    val longest = minOf(100L shl minOf(round, 8), 15_000)
    return maxOf(error.retryAfterMs, Random.nextLong(longest / 2, longest))
}

/** A cooldown timer: after [start], [hasElapsed] is false for the given time. */
internal class Cooldown {
    private var endsAt = Long.MIN_VALUE
    val hasElapsed get() = monotonicMs() >= endsAt

    fun start(ms: Long = 1_000) {
        endsAt = monotonicMs() + ms
    }
}

/** Retries [action] after retryable errors. The backoff doubles every [triesPerRound] attempts, and ends early when [wakeUp] changes. */
internal suspend fun <T> retrying(triesPerRound: Int = 1, wakeUp: StateFlow<Int>? = null, action: suspend () -> T): T {
    var tries = 0
    while (true) {
        val before = wakeUp?.value
        try {
            return action()
        } catch (error: RoostException) {
            if (!error.isRetryable) throw error
            val ms = backoffMs(tries++ / triesPerRound, error)
            if (wakeUp == null) delay(ms) else withTimeoutOrNull(ms) { wakeUp.first { it != before } }
        }
    }
}
