package im.roost

import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.collectLatest
import kotlinx.coroutines.launch
import org.json.JSONObject

/**
 * Ephemeral state that is never stored: typing indicators, presence, signals and the partial text of streamed replies. This class also subscribes to
 * profile changes.
 */
internal class EphemeralState(private val engine: Engine) {
    /** One run of a streaming message. Regenerating it starts another, with a new [editedAtMs]. */
    private data class Run(val conversation: String, val seq: Long, val editedAtMs: Long?) {
        constructor(conversation: String, message: Message) : this(conversation, message.seq, message.editedAtMs)
    }

    private class Stream(var text: ByteArray) {
        val fetchCooldown = Cooldown()
        var isFetching = false
    }

    val typing = MutableStateFlow<Map<String, Set<String>>>(emptyMap())
    val presence = MutableStateFlow<Map<String, Set<String>>>(emptyMap())
    val watched = MutableStateFlow<Set<String>>(emptySet())
    private val typingUsers = HashMap<Pair<String, String>, Cooldown>()
    private val ownTyping = HashMap<String, Cooldown>()
    private val streams = HashMap<Run, Stream>()

    /** Pushes received while a watch request is in flight. They are applied again afterwards, since the response may be older. */
    private var pushesDuringWatch: MutableList<JSONObject>? = null

    fun start(session: Session) = session.scope.launch {
        var isWatching = false
        watched.collectLatest { users ->
            isWatching = isWatching || users.isNotEmpty() || presence.value.isNotEmpty()
            if (isWatching) retrying { watch(session.connection, users) }
        }
    }

    fun handlePush(push: JSONObject) {
        if (push.has("presence") || push.has("profile")) pushesDuringWatch?.add(push)
        push.optJSONObject("typing")?.let {
            typingUsers.getOrPut(it.getString("conversation") to it.getString("user"), ::Cooldown).start(5_000)
            publishTyping()
        }
        push.optJSONObject("presence")?.let {
            val (user, device) = it.getString("user") to it.getString("device")
            val devices = presence.value[user].orEmpty()
            presence.value += user to if (it.flag("online")) devices + device else devices - device
        }
        push.optJSONObject("profile")?.let {
            val user = it.getString("user")
            engine.cache.write { engine.cache.mergeProfiles(listOf(user), json(user to it.getJSONObject("profile"))) }
        }
        push.optJSONObject("signal")?.let { engine.dispatchEvent(Event.Signaled(Signal.fromJson(it))) }
        push.optJSONObject("piece")?.let { piece ->
            val run = Run(piece.getString("conversation"), piece.getLong("seq"), piece.long("edited_at_ms"))
            streams[run]?.let { append(it, piece.getInt("offset"), piece) }
        }
    }

    fun sendTyping(conversation: String) {
        val connection = engine.connections.session?.connection ?: return
        ownTyping.getOrPut(conversation, ::Cooldown).takeIf { it.hasElapsed }?.start(3_000) ?: return
        connection.post("typing", json("conversation" to conversation))
    }

    fun stopTyping(conversation: String, user: String) {
        if (typingUsers.remove(conversation to user) != null) publishTyping()
    }

    /** A streaming message with its text so far. */
    fun streamed(conversation: String, message: Message) =
        message.copy(body = streams.getOrPut(Run(conversation, message)) { Stream(message.bytes) }.text.decodeToString())

    fun tick() {
        if (typingUsers.values.removeAll { it.hasElapsed }) publishTyping()
        ownTyping.values.removeAll { it.hasElapsed }
        val views = engine.views.histories.map { it.timeline.value }
        streams.keys.retainAll { run ->
            views.any { view -> view.conversation == run.conversation && view.messages.any { it.streaming && Run(run.conversation, it) == run } }
        }
        val session = engine.connections.session ?: return
        for ((run, stream) in streams.filterValues { it.fetchCooldown.hasElapsed && !it.isFetching }) {
            session.scope.launch {
                stream.isFetching = true
                try {
                    val partial = session.connection.request("partial", json("conversation" to run.conversation, "seq" to run.seq))
                    val isSameRun = partial.flag("streaming") && partial.long("edited_at_ms") == run.editedAtMs
                    if (isSameRun) append(stream, 0, partial) else stream.fetchCooldown.start(STREAM_QUIET_MS)
                } catch (_: RoostException) {
                    stream.fetchCooldown.start(STREAM_QUIET_MS)
                } finally {
                    stream.isFetching = false
                }
            }
        }
    }

    fun clear() {
        typing.value = emptyMap()
        presence.value = emptyMap()
    }

    private fun append(stream: Stream, offset: Int, piece: JSONObject) {
        val bytes = piece.getString("body").toByteArray()
        val overlap = stream.text.size - offset
        stream.fetchCooldown.start(if (overlap < 0) 0 else STREAM_QUIET_MS)
        if (overlap !in bytes.indices) return
        stream.text += bytes.copyOfRange(overlap, bytes.size)
        for (history in engine.views.histories) history.update(streams.keys.mapTo(HashSet()) { it.conversation })
    }

    private fun publishTyping() {
        typing.value = typingUsers.keys.groupBy({ it.first }, { it.second }).mapValues { it.value.toSet() }
    }

    private suspend fun watch(connection: Connection, users: Set<String>) {
        val pushes = ArrayList<JSONObject>().also { pushesDuringWatch = it }
        val devices = HashMap<String, Set<String>>()
        val found = JSONObject()
        try {
            // An empty list cancels the previous subscriptions.
            for (batch in listOf(emptyList<String>()) + users.chunked(BATCH_SIZE)) {
                val online = connection.request("presence", json("users" to batch))
                val fetchedProfiles = connection.request("profiles", json("users" to batch, "watch" to true))
                for (user in batch) {
                    devices[user] = online.objects(user).map { it.getString("device") }.toSet()
                    found.put(user, fetchedProfiles.optJSONObject(user))
                }
            }
        } finally {
            pushesDuringWatch = null
        }
        presence.value = devices
        with(engine.cache) {
            watchedUsers = users
            write { mergeProfiles(users, found) }
        }
        pushes.forEach(::handlePush)
    }

    private companion object {
        const val STREAM_QUIET_MS = 3_000L
    }
}
