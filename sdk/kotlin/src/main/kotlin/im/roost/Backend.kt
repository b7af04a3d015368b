package im.roost

import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.runInterruptible
import kotlinx.coroutines.withTimeoutOrNull
import okhttp3.MediaType
import okhttp3.OkHttpClient
import okhttp3.Request
import okhttp3.RequestBody
import org.json.JSONObject
import java.io.Closeable
import java.security.MessageDigest
import java.util.concurrent.Callable
import javax.crypto.Mac
import javax.crypto.spec.SecretKeySpec
import kotlin.io.encoding.Base64

/**
 * The HTTP API for an application's server. It blocks, and is thread-safe.
 *
 * A request is retried at the other nodes for [timeoutMs]. `options` are further fields of the request, by their names in the API.
 *
 * @param token returns a token from `roost token NAME --backend`, initially and whenever a node rejects the last one.
 */
public class Backend @JvmOverloads constructor(
    nodes: List<String>,
    token: Callable<String>,
    private val timeoutMs: Long = 30_000,
    httpClient: OkHttpClient? = null,
) : Closeable {
    public constructor(nodes: List<String>, token: String) : this(nodes, Callable { token })

    private val http = Http(nodes, httpClient, timeoutS = 10) { runInterruptible { token.call() } }

    /** A token for a user's client, valid for an hour by default. */
    @JvmOverloads
    public fun createToken(user: String, device: String? = null, ttlSeconds: Long? = null): Token =
        Token.fromJson(request("POST", "/v1/tokens", mapOf("user" to user, "device" to device, "ttl_s" to ttlSeconds)))

    /** Creates a group, and returns its ID. With the option `key`, it returns the existing group of that key. */
    @JvmOverloads
    public fun createConversation(name: String?, members: List<String>, options: Map<String, Any?> = emptyMap()): String {
        val fields = mapOf("kind" to "group", "name" to name, "members" to members, "client_id" to randomId())
        return request("POST", "/v1/conversations", fields + options).getString("conversation")
    }

    /** A conversation's details and members. */
    public fun conversation(id: String): ConversationInfo = ConversationInfo.fromJson(request("GET", path(id)))

    /** Deletes a conversation with its messages. */
    public fun deleteConversation(id: String) {
        request("DELETE", path(id))
    }

    public fun addMember(conversation: String, user: String) {
        request("PUT", "${path(conversation)}/members/${segment(user)}")
    }

    public fun removeMember(conversation: String, user: String) {
        request("DELETE", "${path(conversation)}/members/${segment(user)}")
    }

    /** The newest messages, or those below [before]. */
    @JvmOverloads
    public fun history(conversation: String, before: Long? = null): HistoryPage =
        HistoryPage.fromJson(request("GET", "${path(conversation)}/messages", query = mapOf("before" to before)))

    /** Sends a message to a conversation. Pass the option `client_id` to make your own retries safe too. */
    @JvmOverloads
    public fun send(sender: String, conversation: String, body: String, options: Map<String, Any?> = emptyMap()): Sent {
        val fields = checkedFields("send", mapOf("sender" to sender, "body" to body) + options)
        return Sent.fromJson(request("POST", "${path(conversation)}/messages", fields.fields()))
    }

    /** Sends a direct message. */
    @JvmOverloads
    public fun sendTo(sender: String, user: String, body: String, options: Map<String, Any?> = emptyMap()): Sent =
        Sent.fromJson(call(sender, "send", mapOf("to" to user, "body" to body) + options))

    /** Performs any operation of the client protocol as [user], and returns its `ok`. */
    public fun call(user: String, operation: String, fields: Map<String, Any?>): JSONObject =
        request("POST", "/v1/users/${segment(user)}/requests", mapOf(operation to checkedFields(operation, fields)))

    /** Any other route that responds with JSON within ten seconds. [path] is percent-encoded. */
    @JvmOverloads
    public fun request(method: String, path: String, body: Map<String, Any?>? = null, query: Map<String, Any?> = emptyMap()): JSONObject {
        val text = body?.let { json(it).toString() } ?: "".takeIf { method in listOf("POST", "PUT", "PATCH") }
        val request = Request.Builder().method(method, text?.let { RequestBody.create(MediaType.parse("application/json"), it) })
        var lastError: RoostException? = null
        val response = runBlocking {
            withTimeoutOrNull(timeoutMs) {
                retrying(http.nodes.size) {
                    try {
                        http.requestOnce(path, request, query) { JSONObject(it.body()?.string().orEmpty().ifEmpty { "{}" }) }
                    } catch (error: RoostException) {
                        lastError = error
                        throw error
                    }
                }
            }
        }
        return response ?: throw RoostException("deadline_exceeded", "no result within $timeoutMs ms", isRetryable = true, cause = lastError)
    }

    override fun close(): Unit = http.close()

    /** Rejects an oversized request locally. A node would close the connection midway, which looks like an outage. */
    private fun checkedFields(operation: String, fields: Map<String, Any?>) =
        requestFields(operation, fields).also { checkFrame(it, Limits.fromJson(JSONObject())) }

    private fun path(conversation: String) = "/v1/conversations/${segment(conversation)}"

    /** Looks up a request's header by its lower-case name, such as `request::getHeader`. */
    public fun interface Headers {
        public fun get(name: String): String?
    }

    public companion object {
        /**
         * Checks the signature and age of a webhook's or filter's request, and returns its JSON. Throws `unauthorized` otherwise.
         *
         * @param secret as shown when the webhook was created: `whsec_…`.
         * @param body as it arrived, before any parsing.
         */
        @JvmStatic
        @JvmOverloads
        public fun verifyWebhook(secret: String, body: ByteArray, headers: Headers, toleranceSeconds: Long = 300): JSONObject {
            fun reject(reason: String): Nothing = throw RoostException("unauthorized", reason)
            val key = Base64.withPadding(Base64.PaddingOption.PRESENT_OPTIONAL).decode(secret.trim().removePrefix("whsec_"))
            val (id, time, signatures) = listOf("id", "timestamp", "signature").map {
                headers.get("webhook-$it") ?: reject("the request has no webhook-$it header")
            }
            val now = System.currentTimeMillis() / 1_000
            if (time.toLongOrNull() !in now - toleranceSeconds..now + toleranceSeconds) reject("the webhook timestamp is too far from now")
            val mac = Mac.getInstance("HmacSHA256").apply { init(SecretKeySpec(key, algorithm)) }
            val expected = "v1,${Base64.encode(mac.doFinal("$id.$time.".toByteArray() + body))}".toByteArray()
            // After a secret rotation, the header has one signature for each secret.
            if (signatures.split(' ').none { MessageDigest.isEqual(it.toByteArray(), expected) }) reject("the webhook signature does not match")
            return JSONObject(body.decodeToString())
        }
    }
}
