package im.roost

import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.collectLatest
import kotlinx.coroutines.launch
import org.json.JSONObject

/**
 * Ephemeral state that is never stored: typing indicators, presence, signals and the partial text of streamed replies. This class also subscribes to
 * profile changes.
 */
internal class Live(private val engine: Engine) {
    private class Stream(var text: ByteArray) {
        val asks = Throttle()
        var isAsking = false
    }

    val typing = MutableStateFlow<Map<String, Set<String>>>(emptyMap())
    val presence = MutableStateFlow<Map<String, Set<String>>>(emptyMap())
    val watched = MutableStateFlow<Set<String>>(emptySet())
    private val typists = HashMap<Pair<String, String>, Throttle>()
    private val ownTyping = HashMap<String, Throttle>()
    private val streams = HashMap<Pair<String, Long>, Stream>()

    /** Pushes received while a watch request is in flight. They are applied again afterwards, since the response may be older. */
    private var pushesDuringWatch: MutableList<JSONObject>? = null

    fun start(session: Session) = session.scope.launch {
        var isWatching = false
        watched.collectLatest { users ->
            isWatching = isWatching || users.isNotEmpty() || presence.value.isNotEmpty()
            if (isWatching) retrying { watch(session.connection, users) }
        }
    }

    fun pushed(push: JSONObject) {
        if (push.has("presence") || push.has("profile")) pushesDuringWatch?.add(push)
        push.optJSONObject("typing")?.let {
            typists.getOrPut(it.getString("conversation") to it.getString("user"), ::Throttle).hold(5_000)
            publishTyping()
        }
        push.optJSONObject("presence")?.let {
            val (user, device) = it.getString("user") to it.getString("device")
            val devices = presence.value[user].orEmpty()
            presence.value += user to if (it.flag("online")) devices + device else devices - device
        }
        push.optJSONObject("profile")?.let {
            val user = it.getString("user")
            engine.cache.write { engine.cache.takeProfiles(listOf(user), json(user to it.getJSONObject("profile"))) }
        }
        push.optJSONObject("signal")?.let { engine.announce(Event.Signaled(Signal.fromJson(it))) }
        push.optJSONObject("piece")?.let { piece ->
            streams[piece.getString("conversation") to piece.getLong("seq")]?.let { append(it, piece.getInt("offset"), piece) }
        }
    }

    fun sendTyping(conversation: String) {
        val connection = engine.link.session?.connection ?: return
        ownTyping.getOrPut(conversation, ::Throttle).takeIf { it.isOpen }?.hold(3_000) ?: return
        connection.post("typing", json("conversation" to conversation))
    }

    fun stopTyping(conversation: String, user: String) {
        if (typists.remove(conversation to user) != null) publishTyping()
    }

    /** A streaming message with its text so far. */
    fun streamed(conversation: String, message: Message) =
        message.copy(body = streams.getOrPut(conversation to message.seq) { Stream(message.bytes) }.text.decodeToString())

    fun tick() {
        if (typists.values.removeAll { it.isOpen }) publishTyping()
        ownTyping.values.removeAll { it.isOpen }
        val shown = engine.views.histories.map { it.timeline.value }
        streams.keys.retainAll { (id, seq) -> shown.any { one -> one.conversation == id && one.messages.any { it.seq == seq && it.streaming } } }
        val session = engine.link.session ?: return
        for ((key, stream) in streams.filterValues { it.asks.isOpen && !it.isAsking }) {
            session.scope.launch {
                stream.isAsking = true
                try {
                    append(stream, 0, session.connection.request("partial", json("conversation" to key.first, "seq" to key.second)))
                } catch (_: RoostException) {
                    stream.asks.hold(STREAM_QUIET_MS)
                } finally {
                    stream.isAsking = false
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
        val known = stream.text.size - offset
        stream.asks.hold(if (known < 0) 0 else STREAM_QUIET_MS)
        if (known !in bytes.indices) return
        stream.text += bytes.copyOfRange(known, bytes.size)
        for (history in engine.views.histories) history.update(streams.keys.mapTo(HashSet()) { it.first })
    }

    private fun publishTyping() {
        typing.value = typists.keys.groupBy({ it.first }, { it.second }).mapValues { it.value.toSet() }
    }

    private suspend fun watch(connection: Connection, users: Set<String>) {
        val pushes = ArrayList<JSONObject>().also { pushesDuringWatch = it }
        val devices = HashMap<String, Set<String>>()
        val found = JSONObject()
        try {
            // An empty list ends the earlier watches.
            for (some in listOf(emptyList<String>()) + users.chunked(AT_A_TIME)) {
                val online = connection.request("presence", json("users" to some))
                val named = connection.request("profiles", json("users" to some, "watch" to true))
                for (user in some) {
                    devices[user] = online.objects(user).map { it.getString("device") }.toSet()
                    found.put(user, named.optJSONObject(user))
                }
            }
        } finally {
            pushesDuringWatch = null
        }
        presence.value = devices
        with(engine.cache) {
            profiles.keys.retainAll(users + rows.values.flatMap { it.people })
            haveProfilesChanged = true
            write { takeProfiles(users, found) }
        }
        pushes.forEach(::pushed)
    }

    private companion object {
        const val STREAM_QUIET_MS = 3_000L
    }
}
