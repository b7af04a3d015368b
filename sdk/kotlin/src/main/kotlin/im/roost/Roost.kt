package im.roost

import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.flow.SharedFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asSharedFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.withContext
import okhttp3.OkHttpClient
import org.json.JSONObject
import java.io.File
import kotlin.io.encoding.Base64
import kotlin.time.Duration
import kotlin.time.Duration.Companion.seconds

private const val CACHE_BYTES = 8L shl 20
private const val MEDIA_BYTES = 64L shl 20

/**
 * A chat client for one device of one user. It may be called from any thread, and never blocks the caller.
 *
 * Functions that need the server suspend until a node is reachable, so use `withTimeout` where that matters. Errors are [RoostException]s.
 */
public class Roost private constructor(internal val engine: Engine) {
    public val user: String = engine.cache.user
    public val device: String get() = engine.cache.meta.device
    public val status: StateFlow<Status> = engine.connections.status.asStateFlow()

    /** False while the store fails, as on a full disk. The client then works in memory, and loses that when it ends. */
    public val isDurable: StateFlow<Boolean> = engine.cache.durability.state.asStateFlow()

    /** Whether the conversation list may be behind the server. Always true while offline. */
    public val isCatchingUp: StateFlow<Boolean> = engine.connections.isCatchingUp.asStateFlow()

    /** Pinned conversations first, and then the most recently active. Hidden ones are omitted. */
    public val conversations: StateFlow<List<Conversation>> = engine.views.conversations.asStateFlow()

    /** The waiting and failed messages of all conversations. */
    public val outbox: StateFlow<List<Outgoing>> = engine.views.outbox.asStateFlow()

    /** The pending edits, recalls, reactions and leaves, and those that failed while no caller was waiting. */
    public val pendingChanges: StateFlow<List<Outgoing>> = engine.views.pendingChanges.asStateFlow()

    /** From 0 to 1 for each message whose local files are being uploaded, by its client ID. */
    public val uploadProgress: StateFlow<Map<String, Double>> = engine.outbox.progress.asStateFlow()

    /** The events that arrive while this is collected, in order. With a collector, the client downloads its whole backlog instead of skipping it. */
    public val events: SharedFlow<Event> = engine.events.flow.asSharedFlow()

    /** Who is typing, by conversation. */
    public val typing: StateFlow<Map<String, Set<String>>> = engine.ephemeral.typing.asStateFlow()

    /** The connected devices of each user in [watch], as last known. */
    public val presence: StateFlow<Map<String, Set<String>>> = engine.ephemeral.presence.asStateFlow()

    /** The profiles of the list's peers and of stored messages' senders, even offline, and of the users in [watch]. */
    public val profiles: StateFlow<Map<String, Profile>> = engine.views.profiles.asStateFlow()

    /** Set when a corrupt store was replaced, in [open] or later. */
    public val storeLoss: StateFlow<StoreLoss?> = engine.cache.loss.asStateFlow()

    /** Opens the first [length] rows of [conversations], each with its draft and unsent messages. */
    public suspend fun list(length: Int = PAGE_SIZE): ConversationList {
        require(length > 0) { "length must be positive" }
        val list = ConversationList(engine, length.toLong())
        try {
            engine.run {
                views.lists += list
                list.update()
            }
        } catch (error: Exception) {
            list.close()
            throw error
        }
        return list
    }

    /** The stored draft of a conversation. */
    public suspend fun draft(conversation: String): Draft? = engine.run { cache.conversations[conversation]?.draft }

    /** Stores a conversation's draft on this device, or removes it. */
    public suspend fun setDraft(conversation: String, draft: Draft?): Unit = withStore {
        require(isId(conversation)) { "conversation must have 1 to 64 bytes" }
        val fields = draft?.let { wellFormed(it.toJson()) }?.also { checkMessage(it, limits, localFiles = 0) }
        if (draft != cache.conversations[conversation]?.draft) cache.write { cache.markDirty(conversation).draft = fields?.let { Draft(it) } }
    }

    /** The recent events as text, for a bug report. It has no content, names or tokens. */
    public fun debugLog(): String = engine.cache.log.text()

    /**
     * Opens a [conversation], or the direct one with the user [to], from the store.
     *
     * @param around the `seq` to start at, instead of the newest message.
     * @param thread shows only that message's replies.
     * @param maxLength past this, extending one end shortens the other.
     */
    public suspend fun history(
        to: String? = null,
        conversation: String? = null,
        around: Long? = null,
        thread: Long? = null,
        maxLength: Int? = null,
    ): History {
        requireTarget(to, conversation)
        require(listOfNotNull(around, thread).all { it in 1..<INFINITY }) { "around and thread must be sequence numbers" }
        require(maxLength == null || maxLength >= 2) { "maxLength must be at least 2" }
        val history = History(engine, to, conversation, MessageWindow(engine.cache, engine.views, around, thread, maxLength?.toLong() ?: INFINITY))
        try {
            withStore {
                views.histories += history
                history.update(null)
            }
        } catch (error: Exception) {
            history.close()
            throw error
        }
        return history
    }

    /**
     * Sends a message to a [conversation] or the user [to]. It returns once the message is in the outbox, even offline. While the store fails,
     * it returns once a node has the message, or the store works again.
     *
     * @param bytes a binary body, instead of [body].
     * @param files what [upload] returned.
     * @param keepUnread has no effect in an upgraded cluster, where earlier messages stay unread until [read].
     * @param localFiles are copied into the outbox, which uploads them.
     * @param streaming such a message grows with [append], and ends with [edit].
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
        localFiles: List<LocalFile> = emptyList(),
        forwarded: List<ForwardedFile> = emptyList(),
        streaming: Boolean = false,
        mentionAll: Boolean = false,
    ): Delivery {
        requireTarget(to, conversation)
        require(bytes == null || body.isEmpty()) { "pass either body or bytes" }
        val forwardedRefs = forwarded.map { mapOf("id" to it.id, "conversation" to it.conversation, "seq" to it.seq) }
        val fields = mapOf(
            "to" to to,
            "conversation" to conversation,
            if (bytes == null) "body" to body else "body_base64" to Base64.encode(bytes),
            "content_type" to contentType,
            "files" to (files.map { it.id } + forwardedRefs).ifEmpty { null },
            "streaming" to streaming.takeIf { it },
            "reply_to" to replyTo,
            "thread" to thread,
            "keep_unread" to keepUnread.takeIf { thread != null },
            "mentions" to mentions.ifEmpty { null },
            "mention_all" to mentionAll.takeIf { it },
            "data" to data.ifEmpty { null },
            "silent" to silent.takeIf { it },
            "ttl_ms" to ttl?.inWholeMilliseconds,
        )
        return engine.run { outbox.send(requestFields("send", fields), localFiles.toList()) }
    }

    /** Sends a failed message again. An `unconfirmed` one may then be stored twice, and a `restored` one is refused. */
    public suspend fun retry(clientId: String): Delivery = withStore { outbox.retry(clientId) }

    /** Removes a message that failed or was never transmitted. Returns false for any other. */
    public suspend fun discard(clientId: String): Boolean = withStore { outbox.discard(clientId) }

    /** Marks a conversation as read up to [seq]. It returns once that is stored on the device, even offline. */
    public suspend fun read(conversation: String, seq: Long): Unit = withStore {
        require(isId(conversation)) { "conversation must have 1 to 64 bytes" }
        val conv = cache.conversations[conversation]
        val isNew = seq > (conv?.pendingReadSeq ?: 0) && conv?.summary?.let { seq > it.read || it.markedUnread } != false
        if (isNew) cache.write { cache.markDirty(conversation).pendingReadSeq = seq }
    }

    /** Tells the other members that the user is typing. Call it at each keystroke. */
    public fun sendTyping(conversation: String): Unit = engine.post { ephemeral.sendTyping(conversation) }

    /** Keeps [presence] and [profiles] current for up to 5,000 users, instead of the previous ones. */
    public fun watch(users: Set<String>) {
        require(users.size <= 5_000 && users.all(::isId)) { "watch takes up to 5,000 IDs of 1 to 64 bytes" }
        engine.ephemeral.watched.value = users.toSet()
    }

    /** Performs any operation of the protocol, with retries, and returns its `ok`. Only `edit`, `recall`, `react` and `leave` survive a restart. */
    public suspend fun call(operation: String, fields: Map<String, Any?> = emptyMap()): JSONObject {
        require(operation !in listOf("connect", "ack", "id")) { "$operation is reserved for the SDK" }
        return engine.run { call(operation, requestFields(operation, fields)) }
    }

    /** Sends the outbox and catches up, even in the background. After [timeout] it fails with `timeout`, and keeps its progress. */
    public suspend fun sync(timeout: Duration = 25.seconds): Unit = engine.run { sync(timeout) }

    /**
     * Enters background mode, in which new messages cause push notifications. Once nothing is left to send, or after 25 s without progress, the client
     * disconnects and releases the store.
     */
    public fun background(): Unit = engine.post {
        isInBackground = true
        noteProgress()
    }

    /** Connects at once, and stays connected. */
    public fun foreground(): Unit = engine.post {
        isInBackground = false
        connections.reclaim()
    }

    /** Call it when the network changes: dead connections and transfers are replaced at once. It also works in the background. */
    public fun reconnect(): Unit = engine.post {
        noteProgress()
        connections.wake()
    }

    /** Closes the client. The next client that opens this store sends what is left in the outbox. */
    public suspend fun close(): Unit = withContext(NonCancellable) { engine.close(erase = false) }

    /**
     * Closes the client, erases the store with its outbox, and removes the device with its push token.
     *
     * Returns whether a node removed the token within five seconds. If not, the next client in the store's folder does.
     */
    public suspend fun logout(): Boolean = withContext(NonCancellable) { engine.logout() }

    private suspend fun <T> withStore(action: Engine.() -> T) = engine.run { access.withStore { action() } }

    public companion object {
        /**
         * Sends the pending offline logouts of the stores in [folder], and returns whether none is left. Every open client does this automatically,
         * so call it only while nobody is signed in.
         */
        public suspend fun finishLogouts(folder: File, httpClient: OkHttpClient? = null): Boolean = withContext(Dispatchers.IO) {
            eraseLoggedOut(folder)
            orNull { PendingLogouts(folder, httpClient).send(emptyList()) { true } } == true
        }

        /**
         * For a notification handler: stores what has arrived, and returns the new messages from other users. It loads no list, uploads nothing and
         * suppresses no notification. See [open] for the arguments.
         *
         * It fails with `signed_out` without a store, with `store_locked` while the application is in the foreground, and with `timeout`. It returns
         * nothing if the device is far behind.
         */
        public suspend fun receive(
            nodes: List<String>,
            user: String,
            store: Store,
            timeout: Duration = 4.seconds,
            httpClient: OkHttpClient? = null,
            token: suspend () -> String,
        ): List<Event.Received> = Receiver(Http(nodes, httpClient, timeoutS = 30, token), store, user, timeout).run()

        /**
         * Opens the store, and starts to connect. It needs no network.
         *
         * @param nodes each is `host:port` or a URL, such as `https://chat.example.com`.
         * @param device the ID for a new store; random by default.
         * @param inBackground starts as after [background].
         * @param httpClient for your own certificates or proxy.
         * @param token fetches the user's token from your backend, initially and whenever a node rejects the last one.
         */
        public suspend fun open(
            nodes: List<String>,
            user: String,
            store: Store,
            device: String? = null,
            inBackground: Boolean = false,
            httpClient: OkHttpClient? = null,
            token: suspend () -> String,
        ): Roost = open(nodes, user, store, device, inBackground, httpClient, CACHE_BYTES, token)

        /** Opens a client with a custom cache size. [cacheBytes] limits the stored messages that can be fetched again; the default is 8 MiB. */
        public suspend fun open(
            nodes: List<String>,
            user: String,
            store: Store,
            device: String? = null,
            inBackground: Boolean = false,
            httpClient: OkHttpClient? = null,
            cacheBytes: Long,
            token: suspend () -> String,
        ): Roost = open(nodes, user, store, device, inBackground, httpClient, cacheBytes, MEDIA_BYTES, token)

        /** Opens a client with a custom media cache. [mediaBytes] limits the files of [media]; the default is 64 MiB. */
        public suspend fun open(
            nodes: List<String>,
            user: String,
            store: Store,
            device: String? = null,
            inBackground: Boolean = false,
            httpClient: OkHttpClient? = null,
            cacheBytes: Long = CACHE_BYTES,
            mediaBytes: Long,
            token: suspend () -> String,
        ): Roost {
            require(cacheBytes >= 0 && mediaBytes >= 0) { "cacheBytes and mediaBytes must not be negative" }
            require(listOfNotNull(user, device).all(::isId)) { "user and device must have 1 to 64 bytes" }
            val logouts = PendingLogouts(store.path?.absoluteFile?.parentFile, httpClient)
            val cache = Cache(store, user, device, cacheBytes, mediaBytes)
            val engine = Engine(Http(nodes, httpClient, timeoutS = 30, token), store, cache, logouts, inBackground)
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
