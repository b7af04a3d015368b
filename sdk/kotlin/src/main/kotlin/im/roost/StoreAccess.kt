package im.roost

import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.delay
import kotlinx.coroutines.sync.Mutex
import kotlinx.coroutines.sync.withLock
import kotlinx.coroutines.withTimeoutOrNull

/**
 * Lets several clients, such as the app and its push handler, take turns holding one store. A background client releases the lock when it is idle or
 * another client asks, and reacquires it when it has work. This class also retries a failing store. See "In the background" in docs/clients.md.
 */
internal class StoreAccess(private val engine: Engine, private val store: Store) {
    private val lock = store.path?.let(::StoreLock)
    private val queue = Mutex()
    private var acquired = CompletableDeferred(Unit)
    private val cache = engine.cache
    private var activeCalls = 0

    /** Whether a store that could not be opened at the start is open now. */
    private var canAdopt = false
    private val isUrgent get() = isInUse || !engine.isInBackground || engine.isLoggingOut
    val isHeld get() = acquired.isCompleted
    val isInUse get() = activeCalls > 0
    val folder get() = store.path?.absoluteFile?.parentFile

    suspend fun open() {
        eraseLoggedOut(folder)
        try {
            acquire(requestHandover = true)
            cache.open(isReopening = false)
        } catch (error: RoostException) {
            if (error.code != "storage") throw error
            cache.detach()
            runCatching { release(erase = false) }
        }
    }

    fun markLoggedOut() = store.markLoggedOut()

    /** Runs [action] while holding the store, so [action] must be brief. Actions start in call order. */
    suspend fun <T> withStore(action: suspend () -> T): T {
        activeCalls++
        engine.noteProgress()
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
                val isPolling = engine.isInBackground || !cache.durability.isDurable
                withTimeoutOrNull(if (isPolling) 250 else Long.MAX_VALUE) { engine.until { engine.version != version } }
                if (cache.durability.isRetryDue && !canAdopt) retry()
            }
            acquired = CompletableDeferred()
            engine.signal()
            engine.until { engine.connections.isIdle }
            if (canAdopt) {
                adopt()
            } else {
                runCatching { release(erase = false) }
                while (!resume(lock)) delay(500)
            }
            acquired.complete(Unit)
            engine.signal()
        }
    }

    fun release(erase: Boolean) {
        if (lock?.isHeld == false) return
        try {
            if (!erase) cache.release()
            if (erase) store.erase() else store.close(erase = false)
            if (lock == null) cache.files.erase()
        } finally {
            lock?.release()
        }
    }

    private suspend fun acquire(requestHandover: Boolean) {
        lock?.acquire(requestHandover)
        store.eraseIfLoggedOut()
    }

    private suspend fun retry() {
        try {
            if (cache.isOpen) return cache.write {}
            if (engine.isLoggingOut) return
            acquire(requestHandover = isUrgent)
            cache.probeStore()
            canAdopt = true
        } catch (_: RoostException) {
            cache.durability.fail()
            if (!cache.isOpen) runCatching { release(erase = false) }
        }
    }

    private fun adopt() {
        canAdopt = false
        orNull { cache.adoptStore() }
        if (!cache.isOpen) runCatching { release(erase = false) }
    }

    private fun mustRelease(lock: StoreLock) = try {
        if (lock.isHeld) lock.setForeground(!engine.isInBackground)
        when {
            !cache.isOpen -> canAdopt && !isInUse && !engine.isLoggingOut
            // Never release a store without a file: a custom Database may keep its records elsewhere, and lose them when closed.
            isUrgent || store.path?.exists() != true -> false
            // Releasing the store drops what is only in memory.
            !cache.durability.isDurable -> cache.outbox.values.all(cache::isCommitted) && lock.isHandoverRequested
            else -> (!engine.hasWork && engine.connections.isIdle) || lock.isHandoverRequested
        }
    } catch (_: RoostException) {
        // The process may have no free file descriptor. The next check tries again.
        false
    }

    private suspend fun resume(lock: StoreLock): Boolean {
        engine.until { isInUse || engine.hasWork }
        try {
            // Leftover background work never requests a handover, so that two clients do not keep interrupting each other.
            if (!isUrgent && lock.isHandoverRequested) return false
            acquire(requestHandover = isUrgent)
            // Another client's logout has erased the store.
            if (store.path?.exists() == false) throw closed()
            val before = engine.views.outbox.value + engine.views.pendingChanges.value
            if (cache.open(isReopening = true)) engine.onReload(before)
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
