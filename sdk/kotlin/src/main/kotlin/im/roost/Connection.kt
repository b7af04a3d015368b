package im.roost

import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.delay
import okhttp3.HttpUrl
import okhttp3.OkHttpClient
import okhttp3.Request
import okhttp3.Response
import okhttp3.WebSocket
import okhttp3.WebSocketListener
import org.json.JSONObject

/** Extra time added to the ping timeout on a slow link. It grows after each timeout, and carries over to the next connection. */
internal class TimeoutExtension {
    var ms = 0
    val reset = Cooldown()

    fun grow() {
        ms = listOf(6_000, 40_000, 400_000).find { it > ms } ?: ms
    }
}

/** One WebSocket: matches responses to requests, and notices a silent node. */
internal class Connection(
    http: OkHttpClient,
    node: HttpUrl,
    private val timeoutExtension: TimeoutExtension,
    private val log: DebugLog,
    private val onTime: (Long) -> Unit,
) {
    private class Pending(val operation: String, val bytes: Int, val response: CompletableDeferred<JSONObject>)

    private val frames = Channel<String>(Channel.UNLIMITED)
    private val pending = HashMap<Long, Pending>()
    private var nextId = 1L
    private var silentMs = 0
    private var sincePingMs = -1
    private var sinceProbeMs = -1
    private var unavailableCount = 0
    var isCaughtUp = false
    var isClosed = false
        private set

    @Volatile var wasOpened = false
        private set

    private val socket = http.newWebSocket(
        Request.Builder().url(node.newBuilder().addPathSegments("v1/ws").build()).header("Sec-WebSocket-Protocol", "roost.v1.json").build(),
        object : WebSocketListener() {
            override fun onOpen(webSocket: WebSocket, response: Response) {
                wasOpened = true
            }

            override fun onMessage(webSocket: WebSocket, text: String) {
                if (text.length > MAX_FRAME) frames.close(connectionLost("a frame exceeds 4 MiB")) else frames.trySend(text)
            }

            override fun onClosing(webSocket: WebSocket, code: Int, reason: String) {
                frames.close(connectionLost("$node closed the connection with $code"))
                // OkHttp keeps its writer thread until both sides have closed.
                webSocket.close(1000, null)
            }

            override fun onFailure(webSocket: WebSocket, error: Throwable, response: Response?) {
                frames.close(RoostException("connection_lost", "$node: $error", true, response?.retryAfterMs ?: 0, error))
            }
        },
    )

    /** Sends a request, whose response need not be awaited. */
    fun post(operation: String, fields: JSONObject = JSONObject()): CompletableDeferred<JSONObject> {
        val response = CompletableDeferred<JSONObject>()
        if (isClosed) return response.apply { completeExceptionally(connectionLost("the connection ended")) }
        val frame = json("id" to nextId, operation to fields).toString()
        pending[nextId++] = Pending(operation, frame.toByteArray().size, response)
        socket.send(frame)
        return response
    }

    suspend fun request(operation: String, fields: JSONObject = JSONObject()) = post(operation, fields).await()

    /** Sends a request about a conversation. Returns null on `not_a_member` or `not_found`. */
    suspend fun requestForConversation(conversation: String, operation: String, vararg fields: Pair<String, Any?>) = try {
        request(operation, json("conversation" to conversation, *fields))
    } catch (error: RoostException) {
        if (error.code == "not_a_member" || error.code == "not_found") null else throw error
    }

    /** The sequence number of the newest item in the user's delivery queue, by a linearizable read. */
    suspend fun tail() = request("pull", json("after" to INFINITY, "limit" to 1, "linearizable" to true)).getLong("tail")

    /** Ends the connection unless a frame arrives soon. */
    fun probe() {
        if (sinceProbeMs >= 0) return
        sinceProbeMs = 0
        post("ping")
    }

    /** Reads frames, and throws when the connection ends. */
    suspend fun receive(onPush: (JSONObject) -> Unit) {
        for (text in frames) {
            if (sincePingMs >= PING_TIMEOUT_MS) timeoutExtension.reset.start(60_000)
            silentMs = 0
            sinceProbeMs = -1
            sincePingMs = -1
            val frame = JSONObject(text)
            frame.optJSONObject("closing")?.let { throw RoostException(it) }
            if (frame.has("id")) pending.remove(frame.long("id"))?.let { handleResponse(it, frame) } else onPush(frame)
            resetExtensionIfIdle()
        }
    }

    /** Throws when the node has been silent for too long. */
    suspend fun heartbeat() {
        if (timeoutExtension.reset.hasElapsed) timeoutExtension.reset.start(2_000)
        while (true) {
            delay(TICK_MS.toLong())
            resetExtensionIfIdle()
            silentMs += TICK_MS
            if (sinceProbeMs >= PING_TIMEOUT_MS) throw connectionLost("the network has changed")
            if (sinceProbeMs >= 0) sinceProbeMs += TICK_MS
            if (sincePingMs < 0 && silentMs < (if (pending.isEmpty()) IDLE_MS else QUIET_MS)) continue
            sincePingMs = if (sincePingMs < 0) 0 else sincePingMs + TICK_MS
            if (sincePingMs >= PING_TIMEOUT_MS + timeoutExtension.ms + pending.values.sumOf { it.bytes } / MIN_BYTES_PER_MS) break
            if (sincePingMs % IDLE_MS == 0) post("ping")
        }
        if (sinceProbeMs < 0) timeoutExtension.grow()
        throw connectionLost("the node does not respond")
    }

    fun close() {
        isClosed = true
        socket.cancel()
        for (request in pending.values) request.response.completeExceptionally(connectionLost("the connection ended"))
        pending.clear()
    }

    private fun resetExtensionIfIdle() {
        if (isCaughtUp && pending.isEmpty() && timeoutExtension.reset.hasElapsed) timeoutExtension.ms = 0
    }

    private fun handleResponse(request: Pending, frame: JSONObject) {
        val error = frame.optJSONObject("error")?.let { RoostException(it) }
        if (error != null || (request.operation != "ping" && request.operation != "ack")) log.add("${request.operation}: ${error?.code ?: "ok"}")
        if (error == null) {
            val ok = frame.optJSONObject("ok") ?: JSONObject()
            if (request.operation != "ping") unavailableCount = 0
            ok.long("server_time_ms")?.let(onTime)
            request.response.complete(ok)
            return
        }
        val isUnavailable = error.code == "not_available" || error.code == "deadline_exceeded"
        val isFatal = error.code == "unauthorized" || request.operation == "ping" || (isUnavailable && ++unavailableCount >= 3)
        request.response.completeExceptionally(if (isFatal) connectionLost("the connection ended", error) else error)
        if (isFatal) throw error
    }

    private companion object {
        const val MAX_FRAME = 4 shl 20
        const val TICK_MS = 500
        const val QUIET_MS = 1_000
        const val IDLE_MS = 10_000
        const val PING_TIMEOUT_MS = 2_000
        const val MIN_BYTES_PER_MS = 3
    }
}
