package im.roost

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.delay
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.launch
import kotlinx.coroutines.sync.Mutex
import kotlinx.coroutines.sync.withLock
import kotlinx.coroutines.withTimeout
import okhttp3.ConnectionPool
import okhttp3.Dispatcher
import okhttp3.HttpUrl
import okhttp3.MediaType
import okhttp3.OkHttpClient
import okhttp3.Request
import okhttp3.RequestBody
import okhttp3.Response
import org.json.JSONObject
import java.io.IOException
import java.net.URLEncoder
import java.util.concurrent.TimeUnit

internal val Response.retryAfterMs get() = (header("Retry-After")?.toLongOrNull() ?: 0) * 1_000

/** A thread-safe HTTP client that caches the access token, and fails over to the next node after an error. */
internal class Http(addresses: List<String>, shared: OkHttpClient?, timeoutS: Long, private val fetchToken: (suspend () -> String)?) {
    init {
        require(addresses.isNotEmpty()) { "nodes is empty" }
    }

    val nodes = addresses.map { address ->
        val url = if ("://" in address) address.replace(Regex("^ws"), "http") else "http://$address"
        requireNotNull(HttpUrl.parse(url.removeSuffix("/v1/ws"))) { "$address is neither host:port nor a URL" }
    }

    // Lazy, since initializing TLS is too slow for the caller's thread. It has its own dispatcher, so that [close] spares the application's.
    private val base = lazy {
        (shared?.newBuilder() ?: OkHttpClient.Builder()).dispatcher(Dispatcher())
            .readTimeout(timeoutS, TimeUnit.SECONDS).writeTimeout(timeoutS, TimeUnit.SECONDS).build()
    }

    @Volatile private var pool = lazy { ConnectionPool() }
    val client: OkHttpClient get() = base.value.newBuilder().connectionPool(pool.value).build()

    /** Counts the network changes. */
    val wakes = MutableStateFlow(0)
    private val fetching = Mutex()

    @Volatile private var token: String? = null

    @Volatile private var nodeIndex = nodes.indices.random()

    /** The nodes, beginning with the one that last worked. */
    val preferred get() = nodeIndex.let { nodes.drop(it) + nodes.take(it) }

    fun prefer(node: HttpUrl) {
        nodeIndex = nodes.indexOf(node)
    }

    /** Drops idle sockets, ends backoffs, and restarts the requests that make no progress within two seconds. */
    fun wake() {
        pool.also { pool = lazy { ConnectionPool() } }.value.evictAll()
        wakes.value++
    }

    suspend fun <T> retry(action: suspend () -> T) = retrying(nodes.size, wakes, action)

    /** Makes one attempt. */
    suspend fun post(path: String, fields: JSONObject): JSONObject {
        val request = Request.Builder().post(RequestBody.create(MediaType.parse("application/json"), "$fields".toByteArray()))
        val text = requestOnce(path, request) { it.peekBody(65_536).string() }
        // A response that is not JSON may come from a captive portal, so it is retryable.
        return runCatching { JSONObject(text) }.getOrElse { throw connectionLost("the response is no JSON object") }
    }

    suspend fun token(): String = fetching.withLock {
        token?.let { return it }
        // Not a child coroutine, which cancellation would wait for: the application's callback may block, or close this client.
        val fetch = CoroutineScope(Dispatchers.IO).async { checkNotNull(fetchToken)().trim() }
        try {
            withTimeout(30_000) { fetch.await() }.also { token = it }
        } catch (error: Exception) {
            currentCoroutineContext().ensureActive()
            throw RoostException("token_failed", error.toString(), isRetryable = true, cause = error)
        } finally {
            fetch.cancel()
        }
    }

    fun dropToken() {
        token = null
    }

    /** Makes one attempt. [read] gets a response that is successful or has one of the [expected] statuses, and may block. */
    suspend fun <T> requestOnce(
        path: String,
        request: Request.Builder,
        query: Map<String, Any?> = emptyMap(),
        expected: Set<Int> = emptySet(),
        progress: () -> Long = { 0 },
        read: (Response) -> T,
    ): T = coroutineScope {
        val (index, wasCached) = nodeIndex to (token != null)
        val url = nodes[index].newBuilder().addEncodedPathSegments(path.removePrefix("/"))
        for ((name, value) in query) if (value != null) url.addQueryParameter(name, value.toString())
        if (fetchToken != null) request.header("Authorization", "Bearer ${token()}")
        val (network, used) = wakes.value to client
        val call = used.newCall(request.url(url.build()).build())
        val watch = launch {
            wakes.collect { if (it != network && progress().also { delay(2_000) } == progress()) call.cancel() }
        }
        val result = async(Dispatchers.IO) {
            runCatching { call.execute().use { if (it.isSuccessful || it.code() in expected) read(it) else throw parseError(it, wasCached) } }
        }
        try {
            result.await().getOrElse { cause ->
                val error = if (cause is IOException) connectionLost("${nodes[index]}: $cause", cause) else cause
                if (error is RoostException && error.isRetryable) nodeIndex = (index + 1) % nodes.size
                throw error
            }
        } finally {
            if (!result.isCompleted) call.cancel()
            watch.cancel()
            if (wakes.value != network) used.connectionPool().evictAll()
        }
    }

    fun close() {
        if (base.isInitialized()) base.value.dispatcher().executorService().shutdown()
        pool.value.evictAll()
    }

    private fun parseError(response: Response, wasTokenCached: Boolean): RoostException {
        val status = response.code()
        val error = runCatching { JSONObject(response.peekBody(65_536).string()).getJSONObject("error") }
            .getOrElse { json("message" to "HTTP $status", "retry" to (status >= 500 || status == 408 || status == 429)) }
        if (status == 401) {
            dropToken()
            error.put("retry", wasTokenCached)
        }
        return RoostException(error.put("retry_after_ms", error.long("retry_after_ms") ?: response.retryAfterMs))
    }
}

/** Encodes an ID as a path segment. Dot segments are rejected, since OkHttp would resolve them to another route. */
internal fun segment(id: String): String {
    require(id !in listOf("", ".", "..")) { "\"$id\" cannot be part of a URL" }
    return URLEncoder.encode(id, "UTF-8").replace("+", "%20")
}
