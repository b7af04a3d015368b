package im.roost

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.job
import kotlinx.coroutines.launch
import kotlinx.coroutines.withTimeoutOrNull
import okhttp3.HttpUrl
import org.json.JSONObject

/** "Connecting" in docs/clients.md: keeps a session with some node for as long as one is needed. */
internal class Link(private val engine: Engine, private val http: Http) {
    val status = MutableStateFlow<Status>(Status.Connecting())
    val restores = ArrayList<Restore>()
    var session: Session? = null
        private set

    private val cache = engine.cache
    private val allowance = Allowance()
    private var turn = http.nodes.indices.random()
    private var failures = 0
    private val round get() = failures / http.nodes.size
    private var abandonedConnects = 0
    private var attempt: Job? = null
    private var interruption: RoostException? = null

    suspend fun run(): Nothing {
        while (true) {
            engine.until { status.value != Status.Replaced }
            if (!engine.needsConnection) report(Status.Suspended)
            engine.until { engine.needsConnection }
            if (status.value !is Status.Connecting) report(Status.Connecting())
            try {
                interruption = null
                connect(http.nodes[turn % http.nodes.size])
            } catch (error: Exception) {
                currentCoroutineContext().ensureActive()
                pause(interruption ?: error.asRoost())
            }
        }
    }

    /** Ends the connection, and all work on it. */
    fun interrupt(error: RoostException) {
        interruption = error
        attempt?.cancel()
    }

    /** Checks the connection, or ends the backoff. */
    fun wake() {
        failures = 0
        session?.connection?.post("ping")
        if (status.value == Status.Replaced) report(Status.Connecting())
    }

    private suspend fun pause(error: RoostException) {
        if (error.code == "replaced") {
            if (abandonedConnects == 0) return report(Status.Replaced)
            abandonedConnects--
        }
        if (error.code == "unauthorized") http.dropToken()
        report(Status.Connecting(error))
        val pause = backoffMs(round, error)
        turn++
        failures++
        withTimeoutOrNull(pause) { engine.until { failures == 0 || !engine.needsConnection } }
    }

    private suspend fun connect(node: HttpUrl) {
        val token = http.token()
        val connection = Connection(http.client, node, allowance) { cache.meta.clockOffset = it - System.currentTimeMillis() }
        val inbox = ArrayList<JSONObject>()
        val stable = Throttle()
        try {
            coroutineScope {
                attempt = coroutineContext.job
                launch {
                    connection.receive { push ->
                        val items = push.optJSONObject("items") ?: return@receive engine.live.pushed(push)
                        inbox += items
                        engine.signal()
                    }
                }
                val connected = handshake(connection, token)
                stable.hold(5_000)
                launch { connection.watch() }
                if (cache.meta.after != null && connected.flag("resumed")) {
                    serve(node, Session(engine, connection, this, inbox, connected), connected)
                } else {
                    Reader(cache, connection).startOver(connected)?.let(restores::add)
                }
                coroutineContext.cancelChildren()
            }
        } finally {
            if (session != null && stable.isOpen) failures = 0
            session = null
            connection.close()
        }
    }

    private suspend fun handshake(connection: Connection, token: String): JSONObject {
        val meta = cache.meta
        val fields = json(
            "token" to token,
            "device" to json("id" to meta.device, "kind" to "app"),
            "after" to meta.after,
            "mark" to meta.mark,
            "applied" to meta.applied,
            "window" to if (meta.after == null) 0 else WINDOW,
        )
        val response = connection.post("connect", fields)
        try {
            val connected = withTimeoutOrNull(3_000L shl minOf(round, 3)) { response.await() } ?: throw lost("the node does not respond")
            val user = connected.getString("user")
            if (user != meta.user) throw RoostException("unauthorized", "the token belongs to $user, not ${meta.user}")
            return connected
        } finally {
            if (connection.wasOpened && !response.isCompleted) abandonedConnects++
        }
    }

    private suspend fun CoroutineScope.serve(node: HttpUrl, started: Session, connected: JSONObject) {
        cache.write {
            for (row in cache.rows.values) if (row.applied > cache.meta.applied) cache.stale(row.id)
            cache.meta.advance(checkNotNull(cache.meta.after), connected)
            cache.meta.limits = connected.getJSONObject("limits")
        }
        session = started
        report(Status.Online(node.toString()))
        launch { started.run() }
        launch { engine.outbox.run(started) }
        engine.live.start(started)
        engine.until { !engine.needsConnection }
        started.leave()
    }

    private fun report(new: Status) {
        status.value = new
        engine.signal()
    }

    private companion object {
        const val WINDOW = 1_024
    }
}
