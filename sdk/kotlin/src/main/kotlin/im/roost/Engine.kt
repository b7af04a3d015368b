package im.roost

import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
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
import kotlinx.coroutines.launch
import kotlinx.coroutines.sync.Mutex
import kotlinx.coroutines.sync.withLock
import org.json.JSONObject
import java.util.concurrent.Executors
import java.util.concurrent.atomic.AtomicBoolean

/** Joins the parts of a client, and runs them on one thread. */
internal class Engine(val http: Http, private val store: Store, user: String, device: String?, var isInBackground: Boolean) {
    private val thread = Executors.newSingleThreadExecutor { Thread(it, "roost").apply { isDaemon = true } }.asCoroutineDispatcher()
    private val job = SupervisorJob()
    private val scope = CoroutineScope(thread + job)
    private val changes = MutableStateFlow(0L)
    private val lanes = HashMap<String, Mutex>()
    private val isClosing = AtomicBoolean()
    private val ended = CompletableDeferred<Unit>()
    private var isOpen = false
    private var calls = 0

    val cache = Cache(store, user, device)
    val events = MutableSharedFlow<Event>(extraBufferCapacity = Int.MAX_VALUE)
    val outbox = Outbox(this)
    val views = Views(cache)
    val live = Live(this)
    val link = Link(this, http)
    val limits get() = Limits.fromJson(cache.meta.limits)

    /** Grows whenever something happens, and every second while a connection is needed. */
    val version get() = changes.value

    val needsConnection
        get() = !isInBackground || calls > 0 || cache.outbox.values.any { it.error == null } || cache.rows.values.any { it.unsentRead > 0 }

    fun start() {
        cache.open()
        isOpen = true
        cache.onFailure = link::interrupt
        cache.onCommit = { changed ->
            views.publish(changed)
            outbox.reportFailures()
            signal()
        }
        views.publish(cache.rows.keys)
        scope.launch { link.run() }
        scope.launch {
            while (true) {
                until { needsConnection }
                views.expire()
                live.tick()
                signal()
                delay(1_000)
            }
        }
    }

    fun signal() {
        changes.value++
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

    fun announce(event: Event) {
        if (event is Event.Received) {
            val (id, message) = event
            if (message.sender == cache.user) outbox.confirm(message.clientId, Sent(id, message.seq, message.atMs, false))
            live.stopTyping(id, message.sender)
        }
        events.tryEmit(event)
    }

    suspend fun call(operation: String, fields: JSONObject): JSONObject = connected {
        checkFrame(fields, limits)
        val restores = link.restores.size
        val earlier = if (operation == "leave") outbox.waitingIn(fields.text("conversation")) else emptySet()
        lanes.getOrPut(fields.text("conversation") ?: operation) { Mutex() }.withLock {
            until { earlier.none(outbox::isWaiting) || link.status.value == Status.Replaced }
            retrying {
                val connection = session().connection
                if (link.restores.drop(restores).any { it.affects(fields) }) throw restored()
                connection.request(operation, fields)
            }
        }
    }

    suspend fun sync() = connected {
        retrying {
            val connection = session().connection
            val tail = connection.request("pull", json("after" to cache.meta.after, "limit" to 1, "linearizable" to true)).getLong("tail")
            until { connection.isClosed || (cache.meta.after ?: 0) >= tail }
            until { connection.isClosed || !cache.meta.isListStale }
            // Row by row, since a busy account may always have some stale one.
            val waiting = cache.rows.keys.toMutableSet()
            until {
                waiting.retainAll { id -> cache.rows[id]?.let { it.isStale || it.unsentRead > 0 } == true }
                connection.isClosed || waiting.isEmpty()
            }
            if (connection.isClosed) throw lost("the connection ended")
        }
    }

    /** Goes on if the caller is cancelled. */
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
        link.session?.leave()
        job.cancelAndJoin()
        outbox.close()
        http.close()
        if (erase) {
            cache.rows.clear()
            cache.outbox.clear()
            views.publish(null)
            live.clear()
        }
        link.status.value = Status.Closed
        if (isOpen) store.close(erase)
    }

    private suspend fun session(): Session {
        until { link.session != null || link.status.value == Status.Replaced }
        return link.session ?: throw RoostException("replaced", "this device has connected elsewhere")
    }

    /** Keeps a connection during [action], even in the background. */
    private suspend fun <T> connected(action: suspend () -> T): T {
        calls++
        signal()
        try {
            return action()
        } finally {
            if (--calls == 0) lanes.clear()
            signal()
        }
    }
}
