package im.roost

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.delay
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.job
import kotlinx.coroutines.launch
import kotlinx.coroutines.withTimeoutOrNull
import okhttp3.HttpUrl
import org.json.JSONObject

/** The reconnect loop: keeps a session with some node while one is needed, with failover and backoff. See "Connecting" in docs/clients.md. */
internal class ConnectionManager(private val engine: Engine, private val http: Http) {
    val status = MutableStateFlow<Status>(Status.Connecting())
    val isCatchingUp = MutableStateFlow(true)
    val restores = ArrayList<Restore>()
    var session: Session? = null
        private set

    private val cache = engine.cache
    private val timeoutExtension = TimeoutExtension()
    private var nodeIndex = http.nodes.indices.random()
    private var failures = 0
    private val round get() = failures / http.nodes.size
    private var abandonedConnects = 0
    private var attempt: Job? = null
    private var interruption: RoostException? = null
    private var established: Connection? = null
    val isIdle get() = attempt == null

    suspend fun run(): Nothing {
        while (true) {
            engine.until { status.value != Status.Replaced }
            if (!engine.needsConnection) report(Status.Suspended)
            engine.until { engine.needsConnection }
            if (status.value !is Status.Connecting) report(Status.Connecting())
            val error = try {
                coroutineScope { attempt() }
                null
            } catch (error: Exception) {
                currentCoroutineContext().ensureActive()
                interruption ?: error.asRoost()
            }
            attempt = null
            engine.signal()
            if (error != null && error !== FINISHED) backOff(error)
        }
    }

    /** Ends the connection, and all work on it. */
    fun interrupt(error: RoostException) {
        interruption = error
        attempt?.cancel()
    }

    /** Handles a possible network change: resets the backoff, and probes the open connection. See "When the network returns" in docs/clients.md. */
    fun wake() {
        failures = 0
        timeoutExtension.ms = 0
        http.wake()
        established?.probe()
    }

    /** Like [wake], but also reconnects after another connection of this device has replaced ours. */
    fun reclaim() {
        if (status.value == Status.Replaced) report(Status.Connecting())
        wake()
    }

    /** Tolerates one `replaced` error: a `connect` that the store's previous holder abandoned may arrive late and displace ours. */
    fun expectLateConnect() {
        abandonedConnects = maxOf(1, abandonedConnects)
    }

    private suspend fun CoroutineScope.attempt() {
        interruption = null
        attempt = coroutineContext.job
        val wakes = http.wakes.value
        launch {
            delay(1_000)
            engine.until { http.wakes.value != wakes }
            if (established == null) interrupt(connectionLost("the network has changed"))
        }
        launch {
            engine.until { !engine.needsConnection }
            session?.flushAck()
            interrupt(FINISHED)
        }
        // Send any pending logout of this device first. Sent later, it would end the new login.
        if (!engine.isLoggingOut) engine.logouts.send(http.preferred, isLastAttempt = true, engine::isOwnLogout)
        connect(http.nodes[nodeIndex % http.nodes.size])
        coroutineContext.cancelChildren()
    }

    private suspend fun backOff(error: RoostException) {
        if (error.code == "replaced") {
            if (abandonedConnects == 0) return report(Status.Replaced)
            abandonedConnects--
        }
        if (error.code == "unauthorized") http.dropToken()
        report(Status.Connecting(error))
        val pause = backoffMs(round, error)
        nodeIndex++
        failures++
        withTimeoutOrNull(pause) { engine.until { failures == 0 || !engine.needsConnection } }
    }

    private suspend fun connect(node: HttpUrl) {
        cache.durability.checkMemory()
        val token = http.token()
        val connection = Connection(http.client, node, timeoutExtension, cache.log) { cache.meta.clockOffset = it - System.currentTimeMillis() }
        val inbox = ArrayList<JSONObject>()
        val stable = Cooldown()
        try {
            coroutineScope {
                launch {
                    connection.receive { push ->
                        val items = push.optJSONObject("items") ?: return@receive engine.ephemeral.handlePush(push)
                        inbox += items
                        engine.signal()
                    }
                }
                val isInBackground = engine.isInBackground
                val connected = handshake(connection, token, isInBackground)
                stable.start(5_000)
                launch { connection.heartbeat() }
                launch { reportBackground(connection, isInBackground) }
                established = connection
                http.prefer(node)
                if (resume(connection, connected)) serve(node, Session(engine, connection, this, inbox, connected))
                coroutineContext.cancelChildren()
            }
        } finally {
            if (session != null && stable.hasElapsed) failures = 0
            session = null
            cache.isOnline = false
            established = null
            isCatchingUp.value = true
            connection.close()
        }
    }

    /** Tells the node whenever the application enters or leaves the background. */
    private suspend fun reportBackground(connection: Connection, initial: Boolean): Nothing {
        var reported = initial
        while (true) {
            engine.until { engine.isInBackground != reported }
            reported = engine.isInBackground
            // A refused ping ends the connection.
            connection.post("ping", json("background" to reported)).join()
        }
    }

    private suspend fun handshake(connection: Connection, token: String, isInBackground: Boolean): JSONObject {
        val meta = cache.meta
        val fields = meta.connectFields(token) + mapOf(
            "window" to if (meta.after == null) 0 else ITEM_WINDOW,
            "max_backlog" to MAX_BACKLOG,
            "changes" to (meta.after != null),
            "background" to isInBackground,
            "logout_key" to true,
        )
        val response = connection.post("connect", json(fields))
        try {
            val connected = withTimeoutOrNull(3_000L shl minOf(round, 3)) { response.await() } ?: throw connectionLost("the node does not respond")
            val user = connected.getString("user")
            if (user != meta.user) throw RoostException("unauthorized", "the token belongs to $user, not ${meta.user}")
            return connected
        } finally {
            if (connection.wasOpened && !response.isCompleted) abandonedConnects++
        }
    }

    /** Resumes the queue at the stored position. Returns false if it had to resync or skip ahead instead, which needs a new connection. */
    private suspend fun resume(connection: Connection, connected: JSONObject): Boolean {
        val meta = cache.meta
        meta.limits = connected.getJSONObject("limits")
        meta.logoutKey = connected.text("logout_key") ?: meta.logoutKey
        val (after, isResumed) = meta.after to connected.flag("resumed")
        val isOnlyTrimmed = connected.getLong("cursor") > 0 && !connected.flag("restored")
        val canSkip = isOnlyTrimmed && cache.conversations.values.none { it.retainedUpTo > 0 }
        if (cache.hasNewOwner(connected) || (after != null && !isResumed && !canSkip)) {
            Fetcher(cache, connection).fullResync(connected)?.let(restores::add)
            return false
        }
        val skips = after == null || !isResumed || meta.limits.long("window") == 0L
        cache.write {
            if (!connected.flag("cache_valid")) cache.doubtNewerRows()
            for (conv in cache.conversations.values) conv.hasFreshReceipts = false
            if (skips) cache.skipAhead(connected) else cache.meta.advance(checkNotNull(cache.meta.after), connected)
        }
        return !skips
    }

    private suspend fun CoroutineScope.serve(node: HttpUrl, started: Session) {
        session = started
        cache.isOnline = true
        report(Status.Online(node.toString()))
        cache.log.add("node ${node.host()}:${node.port()}")
        launch { engine.outbox.run(started) }
        launch { retrying { engine.sendLogouts() } }
        engine.ephemeral.start(started)
        started.run()
    }

    fun report(new: Status) {
        status.value = new
        cache.log.add(
            when (new) {
                is Status.Connecting -> "connecting ${new.error?.code.orEmpty()}".trim()
                is Status.Online -> "online"
                else -> "$new".lowercase()
            },
        )
        engine.signal()
    }

    private companion object {
        const val MAX_BACKLOG = 1_000
        val FINISHED = connectionLost("the client ended the connection")
    }
}
