package im.roost

import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.Job
import kotlinx.coroutines.SupervisorJob
import kotlinx.coroutines.asCoroutineDispatcher
import kotlinx.coroutines.async
import kotlinx.coroutines.cancelAndJoin
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.delay
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.flow.MutableSharedFlow
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.update
import kotlinx.coroutines.joinAll
import kotlinx.coroutines.launch
import kotlinx.coroutines.withContext
import kotlinx.coroutines.withTimeoutOrNull
import org.json.JSONObject
import java.util.concurrent.Executors
import java.util.concurrent.atomic.AtomicBoolean
import kotlin.time.Duration

private val DURABLE = setOf("edit", "recall", "react", "leave")

/** The implementation behind [Roost]. It owns the cache, connection, outbox and views, and runs them all on one thread. */
internal class Engine(val http: Http, store: Store, val cache: Cache, val logouts: PendingLogouts, var isInBackground: Boolean) {
    private val thread = Executors.newSingleThreadExecutor { Thread(it, "roost").apply { isDaemon = true } }.asCoroutineDispatcher()
    private val job = SupervisorJob()
    private val scope = CoroutineScope(thread + job)
    private val changes = MutableStateFlow(0L)

    /** The unfinished calls, each with its ordering key (lane): its conversation, or else its operation. Calls in one lane run in order. */
    private val lanes = LinkedHashMap<Job, String>()
    private val ended = CompletableDeferred<Unit>()
    private var activeCalls = 0

    @Volatile var isLoggingOut = false
    val isClosing = AtomicBoolean()
    val access = StoreAccess(this, store)
    val fileUrls = FileUrls(http)
    val events = MutableSharedFlow<Event>(extraBufferCapacity = Int.MAX_VALUE)
    val outbox = Outbox(this)
    val views = Views(cache)
    val ephemeral = EphemeralState(this)
    val connections = ConnectionManager(this, http)
    val limits get() = Limits.fromJson(cache.meta.limits)

    /** A change counter. It increases on every [signal], and every second while a connection is needed. */
    val version get() = changes.value

    val needsConnection get() = access.isHeld && hasWork
    val hasWork
        get() = !isInBackground || activeCalls > 0 || cache.outbox.values.any { it.error == null } ||
            cache.conversations.values.any { it.pendingReadSeq > 0 }

    suspend fun start() {
        access.open()
        cache.onFailure = connections::interrupt
        cache.onCommit = { changed ->
            views.publish(changed)
            outbox.reportFailures()
            signal()
        }
        views.publish(null)
        scope.launch { access.run() }
        scope.launch { orNull { sendLogouts() } }
        scope.launch { connections.run() }
        scope.launch {
            while (true) {
                until { needsConnection }
                views.expire()
                ephemeral.tick()
                signal()
                delay(1_000)
            }
        }
    }

    /** Wakes the tasks that wait in [until], so that they check their conditions again. */
    fun signal() {
        changes.update { it + 1 }
    }

    suspend fun until(condition: () -> Boolean) {
        changes.first { condition() }
    }

    /** Runs on the client's thread, until the caller is cancelled or the client is closed. */
    suspend fun <T> run(action: suspend Engine.() -> T): T {
        val result = scope.async { action() }
        try {
            return result.await()
        } catch (_: CancellationException) {
            result.cancel()
            currentCoroutineContext().ensureActive()
            throw closed()
        }
    }

    /** Runs on the client's thread, without waiting. */
    fun post(action: Engine.() -> Unit) {
        scope.launch {
            action()
            signal()
        }
    }

    /** Handles a committed event, and emits it if [shouldEmit]. Otherwise the replay of skipped items emits it later, in order. */
    fun dispatchEvent(event: Event, shouldEmit: Boolean = true) {
        if (event is Event.Received) {
            val (id, message) = event
            if (message.sender == cache.user) outbox.confirm(message.clientId, sendResponse(id, message))
            ephemeral.stopTyping(id, message.sender)
        }
        if (shouldEmit) events.tryEmit(event)
    }

    /** Updates the views and the waiting callers after the cache was reloaded from the store. */
    fun onReload() {
        val before = views.outbox.value + views.pendingChanges.value
        views.publish(null)
        outbox.reconcile(before)
    }

    suspend fun call(operation: String, fields: JSONObject): JSONObject {
        checkFrame(fields, limits)
        val (restores, lane) = connections.restores.size to (fields.text("conversation") ?: operation)
        val (earlier, done) = lanes.filterValues { it == lane }.keys.toList().asReversed() to Job()
        // A `join` must not overtake a `leave`.
        if (operation == "leave" || operation !in DURABLE) lanes[done] = lane
        try {
            if (operation in DURABLE) return outbox.change(operation, fields, earlier)
            return connected {
                earlier.joinAll()
                retrying {
                    val connection = session().connection
                    if (operation == "set_push" && fields.has("token")) sendLogouts()
                    if (connections.restores.drop(restores).any { it.affects(fields) }) throw restored()
                    connection.request(operation, fields)
                }
            }
        } finally {
            lanes -= done
            done.complete()
        }
    }

    suspend fun sync(timeout: Duration): Unit = withTimeoutOrNull(timeout) {
        if (isInBackground && activeCalls == 0 && connections.session == null) connections.wake()
        connected {
            val watch = launch {
                until { !access.isHeld }
                throw locked()
            }
            val earlier = outbox.queuedIds()
            retrying { catchUp(session(), earlier) }
            watch.cancel()
        }
    } ?: throw RoostException("timeout", "sync did not finish in time")

    fun isOwnLogout(logout: JSONObject) = logout.text("user") == cache.user && logout.text("device") == cache.meta.device

    suspend fun sendLogouts() = logouts.send(http.preferred) { !isOwnLogout(it) }

    /** Logs out. This runs on the I/O dispatcher, since it continues after the client's thread has stopped. */
    suspend fun logout(): Boolean = withContext(Dispatchers.IO) {
        val (name, deadline) = "${System.currentTimeMillis()}-${randomId()}.json" to monotonicMs() + LOGOUT_MS
        val isUnregistered = this@Engine.run {
            access.withStore { isLoggingOut = if (isLoggingOut) throw closed() else true }
            logouts.save(name, cache.meta, http.nodes)
            // Also remove the push token directly: older nodes issue no logout key, and a proxy may not forward `/v1/logout`.
            connections.reclaim()
            withTimeoutOrNull(if (cache.meta.logoutKey == null) LOGOUT_MS else LOGOUT_MS / 2) { orNull { call("set_push", JSONObject()) } } != null
        }
        close(erase = true)
        if (cache.meta.logoutKey == null) return@withContext isUnregistered
        // Save again: the logout key may have just arrived, or erasing the store may have freed space on a full disk.
        logouts.save(name, cache.meta, http.nodes)
        val remainingMs = maxOf(1_000, deadline - monotonicMs())
        withTimeoutOrNull(remainingMs) { retrying { logouts.send(http.preferred, shouldSend = ::isOwnLogout) } } == true || isUnregistered
    }

    /** Closes this client after another client of the same store has logged the device out. */
    fun abandon() {
        clearViews()
        scope.launch { close(erase = false) }
    }

    /** Shuts the client down. The shutdown continues even if the caller is cancelled. */
    suspend fun close(erase: Boolean) {
        if (isClosing.compareAndSet(false, true)) {
            CoroutineScope(thread).async { shutDown(erase) }.invokeOnCompletion { error ->
                thread.close()
                if (error == null) ended.complete(Unit) else ended.completeExceptionally(error)
            }
        } else if (erase) {
            throw closed()
        }
        ended.await()
    }

    private suspend fun shutDown(erase: Boolean) {
        // Waits first, so that writes in progress still reach the store.
        until { !access.isInUse }
        if (!erase) connections.session?.flushAck()
        job.cancelAndJoin()
        outbox.close()
        http.close()
        if (erase || isLoggingOut) clearViews()
        connections.status.value = Status.Closed
        access.release(erase || isLoggingOut)
    }

    private fun clearViews() {
        cache.conversations.clear()
        cache.outbox.clear()
        views.publish(null)
        views.profiles.value = emptyMap()
        ephemeral.clear()
    }

    private suspend fun catchUp(session: Session, earlier: Set<String>) {
        suspend fun waitFor(condition: () -> Boolean) {
            until { session.connection.isClosed || condition() }
            if (session.connection.isClosed) throw connectionLost("the connection ended")
        }
        waitFor { cache.outbox.values.none { it.error == null && it.clientId in earlier } }
        val tail = session.connection.tail()
        waitFor { session.after >= tail && !cache.meta.hasSkipped && cache.meta.replayAfter == null }
        waitFor { !cache.meta.isListStale }
        // Wait until each conversation has been current once. On a busy account, they may never all be current together.
        val waiting = cache.conversations.keys.toMutableSet()
        waitFor { waiting.apply { retainAll { cache.conversations[it]?.let(::isBehind) == true } }.isEmpty() }
    }

    private fun isBehind(conv: ConversationRecord) = with(conv) {
        isStale || pendingReadSeq > 0 || needsBackfill || !displayedUsers.all(cache.profiles::containsKey) || windows.any { it.missingPage != null }
    }

    private suspend fun session(): Session {
        until { connections.session != null || connections.status.value == Status.Replaced }
        return connections.session ?: throw RoostException("replaced", "this device has connected elsewhere")
    }

    /** Keeps a connection during [action], even in the background. */
    private suspend fun <T> connected(action: suspend () -> T): T {
        activeCalls++
        signal()
        try {
            access.withStore {}
            return action()
        } finally {
            activeCalls--
            signal()
        }
    }
}
