package im.roost

import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.delay
import kotlinx.coroutines.sync.Mutex
import kotlinx.coroutines.sync.withLock
import kotlinx.coroutines.withTimeoutOrNull

/**
 * Lets several clients, such as the app and its push handler, take turns holding one store. A background client releases the lock when it is idle or
 * another client asks, and reacquires it when it has work. See "In the background" in docs/clients.md.
 */
internal class StoreAccess(private val engine: Engine, private val store: Store) {
    private val lock = store.path?.let(::StoreLock)
    private val queue = Mutex()
    private var acquired = CompletableDeferred(Unit)
    private var activeCalls = 0
    private val isUrgent get() = isInUse || !engine.isInBackground || engine.isLoggingOut
    val isHeld get() = acquired.isCompleted
    val isInUse get() = activeCalls > 0

    suspend fun open() {
        lock?.acquire(requestHandover = true)
        engine.cache.open(isReopening = false)
    }

    /** Runs [action] while holding the store, so [action] must be brief. Actions start in call order. */
    suspend fun <T> withStore(action: suspend () -> T): T {
        activeCalls++
        engine.signal()
        try {
            acquired.let { queue.withLock { it.await() } }
            return action()
        } finally {
            activeCalls--
            engine.signal()
        }
    }

    suspend fun run() {
        while (lock != null) {
            if (lock.wasContended) engine.connections.expectLateConnect()
            while (!mustRelease(lock)) {
                val version = engine.version
                withTimeoutOrNull(if (engine.isInBackground) 250 else Long.MAX_VALUE) { engine.until { engine.version != version } }
            }
            acquired = CompletableDeferred()
            engine.signal()
            engine.until { engine.connections.isIdle }
            runCatching { release(erase = false) }
            while (!resume(lock)) delay(500)
            acquired.complete(Unit)
            engine.signal()
        }
    }

    fun release(erase: Boolean) {
        if (lock?.isHeld == false) return
        try {
            store.close(erase)
            if (erase || lock == null) engine.cache.stagedFiles.erase()
        } finally {
            lock?.release()
        }
    }

    private fun mustRelease(lock: StoreLock) = try {
        lock.setForeground(!engine.isInBackground)
        // Never release a store without a file: a custom Database may keep its records elsewhere, and lose them when closed.
        !isUrgent && store.path?.exists() == true && ((!engine.hasWork && engine.connections.isIdle) || lock.isHandoverRequested)
    } catch (_: RoostException) {
        // The process may have no free file descriptor. The next check tries again.
        false
    }

    private suspend fun resume(lock: StoreLock): Boolean {
        engine.until { isInUse || engine.hasWork }
        try {
            // Leftover background work never requests a handover, so that two clients do not keep interrupting each other.
            if (!isUrgent && lock.isHandoverRequested) return false
            lock.acquire(requestHandover = isUrgent)
            // Another client's logout has erased the store.
            if (store.path?.exists() == false) throw closed()
            if (engine.cache.open(isReopening = true)) engine.onReload()
            return true
        } catch (error: RoostException) {
            runCatching { release(erase = false) }
            if (error.code == "closed" || error.code == "store_wrong_user") engine.abandon()
            if (!engine.isInBackground) engine.connections.report(Status.Connecting(error))
            acquired.completeExceptionally(error)
            acquired = CompletableDeferred()
            return false
        }
    }
}
