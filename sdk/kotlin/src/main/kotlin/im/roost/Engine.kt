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

/** How long background work may make no progress. One chunk of an upload can take longer than a request. */
private const val STALL_MS = 25_000L
private const val UPLOAD_STALL_MS = 60_000L

internal fun newThread() = Executors.newSingleThreadExecutor { Thread(it, "roost").apply { isDaemon = true } }.asCoroutineDispatcher()

/** The implementation behind [Roost]. It owns the cache, connection, outbox and views, and runs them all on one thread. */
internal class Engine(val http: Http, store: Store, val cache: Cache, val logouts: PendingLogouts, var isInBackground: Boolean) {
    private val thread = newThread()
    private val job = SupervisorJob()
    val scope = CoroutineScope(thread + job)
    private val changes = MutableStateFlow(0L)

    /** The unfinished calls, each with its ordering key (lane): its conversation, or else its operation. Calls in one lane run in order. */
    private val lanes = LinkedHashMap<Job, String>()
    private val ended = CompletableDeferred<Unit>()
    private var activeCalls = 0
    private var activeSyncs = 0
    private val stall = Cooldown()

    /** Runs after the list's profiles were refreshed, so that a return to the application need not read them again. */
    val listProfilesPause = Cooldown()

    @Volatile var isLoggingOut = false
    val isClosing = AtomicBoolean()
    val access = StoreAccess(this, store)
    val fileUrls = FileUrls(http)
    val events = EventQueue(::signal)
    val outbox = Outbox(this)
    val views = Views(cache)
    val ephemeral = EphemeralState(this)
    val connections = ConnectionManager(this, http)
    val limits get() = Limits.fromJson(cache.meta.limits)

    /** A change counter. It increases on every [signal], and every second while a connection is needed. */
    val version get() = changes.value

    val needsConnection get() = access.isHeld && hasWork
    val hasWork get() = !isInBackground || activeSyncs > 0 || (!stall.hasElapsed && hasRequests)
    private val hasRequests get() = activeCalls > 0 || cache.outbox.values.any { it.error == null } || cache.due.any { it.pendingReadSeq > 0 }

    /** Gives work in the background more time. */
    fun noteProgress() = stall.start(if (outbox.isUploading()) UPLOAD_STALL_MS else STALL_MS)

    suspend fun start() {
        access.open()
        noteProgress()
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
                // Work in the background may have stalled.
                if (!needsConnection) signal()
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
        if (shouldEmit) events.add(event)
    }

    /** Updates the views and the waiting callers after the cache was reloaded from the store. [before] is the outbox until then. */
    fun onReload(before: List<Outgoing>) {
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
        activeSyncs++
        try {
            connected {
                val watch = launch {
                    until { !access.isHeld && cache.isOpen }
                    throw locked()
                }
                val earlier = outbox.queuedIds()
                retrying { catchUp(session(), earlier) }
                watch.cancel()
            }
        } finally {
            activeSyncs--
            signal()
        }
    } ?: throw RoostException("timeout", "sync did not finish in time")

    fun isOwnLogout(logout: JSONObject) = logout.text("user") == cache.user && logout.text("device") == cache.meta.device

    suspend fun sendLogouts() = logouts.send(http.preferred) { !isOwnLogout(it) }

    /** Logs out. Unless another client has the store, the logout is recorded in the next turn of the client's thread. */
    suspend fun logout(): Boolean {
        val (name, deadline) = "${System.currentTimeMillis()}-${randomId()}.json" to monotonicMs() + LOGOUT_MS
        val isUnregistered = this.run {
            access.withStore { isLoggingOut = if (isLoggingOut) throw closed() else true }
            access.markLoggedOut()
            logouts.save(name, cache.meta, http.nodes)
            // Also remove the push token directly: there may be no logout key yet, and a proxy may not forward `/v1/logout`.
            connections.reclaim()
            withTimeoutOrNull(if (cache.meta.logoutKey == null) LOGOUT_MS else LOGOUT_MS / 2) { orNull { call("set_push", JSONObject()) } } != null
        }
        return withContext(Dispatchers.IO) { finishLogout(name, deadline) } || isUnregistered
    }

    /** Erases the store, and returns whether a node has removed the device. This continues after the client's thread has stopped. */
    private suspend fun finishLogout(name: String, deadline: Long): Boolean {
        close(erase = true)
        // A client whose store could not be opened does not hold it.
        if (!cache.isOpen) eraseLoggedOut(access.folder)
        if (cache.meta.logoutKey == null) return false
        // Save again: the logout key may have just arrived, or erasing the store may have freed space on a full disk.
        logouts.save(name, cache.meta, http.nodes)
        val remainingMs = maxOf(1_000, deadline - monotonicMs())
        return withTimeoutOrNull(remainingMs) { retrying { logouts.send(http.preferred, shouldSend = ::isOwnLogout) } } == true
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
        events.close()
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
        waitFor { session.after >= tail && !cache.isSkipping && cache.meta.replayAfter == null }
        waitFor { !cache.meta.isListStale }
        // Wait until each conversation has been current once. On a busy account, they may never all be current together.
        val waiting = (cache.due + views.histories.mapNotNull { it.window.conv }).mapTo(HashSet()) { it.id }
        waitFor { waiting.apply { retainAll { cache.conversations[it]?.let(::isBehind) == true } }.isEmpty() }
    }

    private fun isBehind(conv: ConversationRecord) = with(conv) {
        isStale || pendingReadSeq > 0 || needsBackfill || !namedUsers.all(cache.profiles::containsKey) || windows.any { it.missingPage != null }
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
            noteProgress()
            signal()
        }
    }
}
