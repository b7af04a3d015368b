package im.roost

import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.flow.SharedFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asSharedFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.withContext
import kotlinx.coroutines.withTimeoutOrNull
import okhttp3.OkHttpClient
import org.json.JSONObject
import kotlin.io.encoding.Base64
import kotlin.time.Duration

/**
 * One device of one user. It may be used from any thread, and never blocks it.
 *
 * Functions that need a node wait for one, so use `withTimeout` where that matters. Refusals are [RoostException]s.
 */
public class Roost private constructor(internal val engine: Engine) {
    public val user: String = engine.cache.user
    public val device: String = engine.cache.meta.device
    public val status: StateFlow<Status> = engine.link.status.asStateFlow()

    /** Pinned conversations first, and then the most recently active. Hidden ones are omitted. */
    public val conversations: StateFlow<List<Conversation>> = engine.views.conversations.asStateFlow()

    /** The waiting and failed messages of all conversations. */
    public val outbox: StateFlow<List<Outgoing>> = engine.views.outbox.asStateFlow()

    /** What arrives while this is collected, once it is stored. Nothing is replayed. */
    public val events: SharedFlow<Event> = engine.events.asSharedFlow()

    /** Who is typing, by conversation. */
    public val typing: StateFlow<Map<String, Set<String>>> = engine.live.typing.asStateFlow()

    /** The connected devices of each user in [watch], as last known. */
    public val presence: StateFlow<Map<String, Set<String>>> = engine.live.presence.asStateFlow()

    /** The profiles of the users in [watch]. */
    public val profiles: StateFlow<Map<String, Profile>> = engine.live.profiles.asStateFlow()

    /** Set when a corrupt store was replaced, in [open] or later. */
    public val storeLoss: StateFlow<StoreLoss?> = engine.cache.loss.asStateFlow()

    /** Opens a [conversation], or the direct one with the user [to], from the store. */
    public suspend fun history(to: String? = null, conversation: String? = null): History {
        requireTarget(to, conversation)
        val history = History(engine, to, conversation)
        try {
            engine.run {
                views.histories += history
                history.update(null)
                signal()
            }
        } catch (error: Exception) {
            history.close()
            throw error
        }
        return history
    }

    /**
     * Sends a message to a [conversation] or the user [to]. It returns once the message is in the outbox, also offline.
     *
     * @param bytes a binary body, instead of [body].
     * @param files what [upload] returned.
     * @param keepUnread whether a reply in a [thread] leaves earlier messages unread.
     */
    public suspend fun send(
        to: String? = null,
        conversation: String? = null,
        body: String = "",
        bytes: ByteArray? = null,
        contentType: String? = null,
        files: List<Attachment> = emptyList(),
        replyTo: Long? = null,
        thread: Long? = null,
        keepUnread: Boolean = true,
        mentions: List<String> = emptyList(),
        data: Map<String, String> = emptyMap(),
        silent: Boolean = false,
        ttl: Duration? = null,
    ): Delivery {
        requireTarget(to, conversation)
        require(bytes == null || body.isEmpty()) { "pass either body or bytes" }
        val fields = mapOf(
            "to" to to,
            "conversation" to conversation,
            if (bytes == null) "body" to body else "body_base64" to Base64.encode(bytes),
            "content_type" to contentType,
            "files" to files.map { it.id }.ifEmpty { null },
            "reply_to" to replyTo,
            "thread" to thread,
            "keep_unread" to keepUnread.takeIf { thread != null },
            "mentions" to mentions.ifEmpty { null },
            "data" to data.ifEmpty { null },
            "silent" to silent.takeIf { it },
            "ttl_ms" to ttl?.inWholeMilliseconds,
        )
        return engine.run { outbox.accept(requestFields("send", fields)) }
    }

    /** Sends a failed message again. An `unconfirmed` one may then be stored twice, and a `restored` one is refused. */
    public suspend fun retry(clientId: String): Delivery = engine.run { outbox.retry(clientId) }

    /** Removes a message that failed or was never transmitted. Returns false for any other. */
    public suspend fun discard(clientId: String): Boolean = engine.run { outbox.discard(clientId) }

    /** Marks a conversation as read up to [seq]. It returns once that is stored on the device, also offline. */
    public suspend fun read(conversation: String, seq: Long): Unit = engine.run {
        require(isId(conversation)) { "conversation must have 1 to 64 bytes" }
        val row = cache.rows[conversation]
        val isNew = seq > (row?.unsentRead ?: 0) && row?.summary?.let { seq > it.read || it.markedUnread } != false
        if (isNew) cache.write { cache.change(conversation).unsentRead = seq }
    }

    /** Tells the other members that the user is typing. Call it at each keystroke. */
    public fun sendTyping(conversation: String): Unit = engine.post { live.sendTyping(conversation) }

    /** Keeps [presence] and [profiles] current for up to 1,000 users, instead of the previous ones. */
    public fun watch(users: Set<String>) {
        require(users.size <= 1_000 && users.all(::isId)) { "watch takes up to 1,000 IDs of 1 to 64 bytes" }
        engine.live.watched.value = users.toSet()
    }

    /** Performs any operation of the protocol, with retries, and returns its `ok`. It does not outlast the process. */
    public suspend fun call(operation: String, fields: Map<String, Any?> = emptyMap()): JSONObject {
        require(operation !in listOf("connect", "ack", "id")) { "$operation is reserved for the SDK" }
        return engine.run { call(operation, requestFields(operation, fields)) }
    }

    /** Waits until the store has all that happened before this call. It also connects in the background. */
    public suspend fun sync(): Unit = engine.run { sync() }

    /** Disconnects once nothing waits to be sent, so that the device gets push notifications. */
    public fun background(): Unit = engine.post { isInBackground = true }

    /** Connects at once, and stays connected. Also call it when the network returns. */
    public fun foreground(): Unit = engine.post {
        isInBackground = false
        link.wake()
    }

    /** Ends the client. The next one on this store sends what is in the outbox. */
    public suspend fun close(): Unit = withContext(NonCancellable) { engine.close(erase = false) }

    /** Ends the client, and erases the store with its outbox. Returns whether a node removed the push token within five seconds. */
    public suspend fun logout(): Boolean = withContext(NonCancellable) {
        engine.post { link.wake() }
        val isUnregistered = try {
            withTimeoutOrNull(5_000) { setPush(null) } != null
        } catch (_: RoostException) {
            false
        }
        engine.close(erase = true)
        isUnregistered
    }

    public companion object {
        /**
         * Opens the store, and starts to connect. It needs no network.
         *
         * @param nodes each is `host:port` or a URL, such as `https://chat.example.com`.
         * @param device the ID for a new store; random by default.
         * @param inBackground starts as after [background].
         * @param httpClient for your own certificates or proxy.
         * @param token fetches the user's token from your backend, at first and whenever a node refuses the last one.
         */
        public suspend fun open(
            nodes: List<String>,
            user: String,
            store: Store,
            device: String? = null,
            inBackground: Boolean = false,
            httpClient: OkHttpClient? = null,
            token: suspend () -> String,
        ): Roost {
            require(listOfNotNull(user, device).all(::isId)) { "user and device must have 1 to 64 bytes" }
            val engine = Engine(Http(nodes, httpClient, timeoutS = 30, token), store, user, device, inBackground)
            try {
                return engine.run {
                    start()
                    Roost(engine)
                }
            } catch (error: Exception) {
                withContext(NonCancellable) { engine.close(erase = false) }
                throw error
            }
        }
    }
}

private fun requireTarget(to: String?, conversation: String?) = require((to == null) != (conversation == null)) { "pass either to or conversation" }
