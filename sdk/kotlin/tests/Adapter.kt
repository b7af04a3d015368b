// The Kotlin SDK's test adapter: runs requests from stdin, and prints results and events. See tests/sdk/README.md.
// It is compiled separately from the SDK, so it can use only the public API.
package im.roost

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withContext
import org.json.JSONObject
import java.io.File
import java.security.MessageDigest
import kotlin.io.encoding.Base64
import kotlin.time.Duration.Companion.milliseconds

private val tokens = Channel<String>(Channel.UNLIMITED)
private val clients = HashMap<String, Client>()

fun main() = runBlocking {
    val input = System.`in`.bufferedReader()
    while (true) {
        val line = JSONObject(withContext(Dispatchers.IO) { input.readLine() } ?: break)
        val id = line.remove("id")
        when (val operation = line.keys().next()) {
            "token" -> tokens.send(line.getString("token"))
            "start" -> forwardEvents(open(line.getJSONObject("start")))
            else -> launch { respond(id, operation, line.getJSONObject(operation)) }
        }
    }
    coroutineContext.cancelChildren()
    for (client in clients.values) client.roost.close()
}

private fun emit(vararg fields: Pair<String, Any?>) {
    System.out.write("${JSONObject(fields.toMap())}\n".toByteArray())
    System.out.flush()
}

private suspend fun open(fields: JSONObject): Roost = with(fields) {
    val store = string("store")?.let { SqlStore(File(it)) } ?: MemoryStore()
    val roost = Roost.open(
        list("nodes"),
        getString("user"),
        store,
        string("device"),
        optBoolean("background"),
        cacheBytes = number("cache_bytes") ?: (8L shl 20),
        mediaBytes = number("media_bytes") ?: (64L shl 20),
    ) { token(fields) }
    clients[optString("client")] = Client(roost)
    roost
}

private suspend fun token(fields: JSONObject) = fields.string("token") ?: emit("token" to true).let { tokens.receive() }

private suspend fun receive(fields: JSONObject): Any = with(fields) {
    val timeout = optLong("timeout_ms", 4_000).milliseconds
    val received = Roost.receive(list("nodes"), getString("user"), SqlStore(File(getString("store"))), timeout) { token(fields) }
    mapOf("messages" to received.map { snapshot(it.message) + ("conversation" to it.conversation) })
}

private fun CoroutineScope.forwardEvents(roost: Roost) {
    launch(Dispatchers.Unconfined) {
        roost.events.collect { event ->
            fun emitEvent(kind: String, id: String, fields: Map<String, Any?>) = emit("seen" to fields + mapOf("kind" to kind, "conversation" to id))
            when (event) {
                is Event.Received -> emitEvent("message", event.conversation, snapshot(event.message))
                is Event.Edited -> emitEvent("edit", event.conversation, snapshot(event.message))
                is Event.Recalled -> emitEvent("recall", event.conversation, mapOf("seq" to event.seq))
                is Event.Read -> emitEvent("read", event.conversation, mapOf("seq" to event.marker.seq, "user" to event.marker.user))
            }
        }
    }
    launch {
        roost.status.first { it is Status.Online }
        emit("online" to true)
    }
}

private suspend fun CoroutineScope.respond(id: Any, operation: String, fields: JSONObject) = try {
    val result = when (operation) {
        "open" -> open(fields)
        "receive" -> receive(fields)
        "finish_logouts" -> mapOf("done" to Roost.finishLogouts(File(fields.getString("folder"))))
        else -> clients.getValue(fields.optString("client")).perform(operation, fields)
    }
    if (result is Roost && fields.optBoolean("listen")) forwardEvents(result)
    emit("id" to id, "ok" to if (result is Map<*, *> || result is JSONObject) result else JSONObject())
} catch (error: RoostException) {
    emit("id" to id, "error" to error.message)
} catch (error: IllegalArgumentException) {
    emit("id" to id, "error" to "Invalid argument: ${error.message}")
}

private class Client(val roost: Roost) {
    private val histories = HashMap<String, History>()
    private val lists = HashMap<String, Pair<ConversationList, Int>>()
    private var slowListener: Channel<Long>? = null

    suspend fun perform(operation: String, fields: JSONObject): Any = with(fields) {
        val id = optString("conversation")
        val seq = optLong("seq")
        when (operation) {
            "send" -> send(fields).await().let { mapOf("conversation" to it.conversation, "seq" to it.seq) }
            "accept" -> mapOf("client_id" to send(fields).clientId)
            "retry" -> roost.retry(getString("client_id")).await()
            "discard" -> mapOf("done" to roost.discard(getString("client_id")))
            "create" -> mapOf("conversation" to roost.createConversation(list("members")))
            "edit" -> roost.edit(id, seq, getString("body"), version = number("version"))
            "recall" -> roost.recall(id, seq)
            "react" -> roost.react(id, seq, getString("reaction"))
            "stop" -> roost.stop(id, seq)
            "read" -> roost.read(id, seq)
            "add_members" -> roost.addMembers(id, list("members"))
            "remove_members" -> roost.removeMembers(id, list("members"))
            "leave" -> roost.leave(id)
            "members" -> mapOf("users" to roost.members(id).members.map { it.user })
            "thread" -> mapOf("messages" to roost.thread(id, seq).messages.map(::snapshot))
            "search" -> mapOf("messages" to roost.search(getString("text")).hits.map { snapshot(it.message) })
            "history" -> mapOf("count" to HistoryPage.fromJson(roost.call("history", mapOf("conversation" to id))).messages.size)
            "call" -> roost.call(getString("name"), map("fields"))
            "unread" -> mapOf("unread" to roost.unreadCount(string("label"), optBoolean("muted", true)))
            "set_terms" -> roost.changeConversation(id, terms = NewTerms(react = Who.ADMINS, slowMs = number("slow_ms")))
            "set_profile" -> roost.setProfile(getString("name"))
            "set_push" -> roost.setPush(getString("token"), getString("service"))
            "typing" -> roost.sendTyping(id)
            "watch" -> roost.watch(list("users").toSet())
            "upload" -> upload(fields)
            "download" -> roost.download(getString("file"), File(getString("path")), id, seq)
            "view" -> view(optInt("older"), optBoolean("timelines", true))
            "timeline" -> timeline(fields)
            "list" -> list(getString("name"), getInt("length"))
            "draft" -> roost.setDraft(id, string("body")?.let { Draft(it, number("reply_to"), number("edit")) })
            "media" -> snapshot(roost.media(id, seq, optInt("index")))
            "log" -> log()
            "take_events" -> takeEvents(getInt("count"))
            "file_url" -> mapOf("url" to roost.fileUrl(getString("file"), id, seq))
            "sync" -> roost.sync(optLong("timeout_ms", 25_000).milliseconds)
            "background" -> roost.background()
            "foreground" -> roost.foreground()
            "logout" -> mapOf("done" to roost.logout())
            "close" -> roost.close()
            else -> error("unknown operation $operation")
        }
    }

    private suspend fun send(fields: JSONObject) = with(fields) {
        roost.send(
            to = string("to"),
            conversation = string("conversation"),
            body = optString("body"),
            bytes = string("body_base64")?.let { Base64.decode(it) },
            contentType = string("content_type"),
            files = List(optJSONArray("files")?.length() ?: 0) { Attachment.fromJson(getJSONArray("files").getJSONObject(it)) },
            localFiles = list("paths").map { path -> LocalFile(File(path), thumbnail = string("thumbnail")?.let { LocalFile(File(it)) }) },
            replyTo = number("reply_to"),
            thread = number("thread"),
            mentions = list("mentions"),
            data = map("data").mapValues { it.value as String },
            silent = optBoolean("silent"),
            ttl = number("ttl_ms")?.milliseconds,
        )
    }

    private suspend fun upload(fields: JSONObject): Any {
        val file = roost.upload(File(fields.getString("path")), clientId = fields.getString("client_id")) { sent, _ ->
            emit("seen" to mapOf("kind" to "progress", "sent" to sent))
        }
        return mapOf("id" to file.id, "name" to file.name, "content_type" to file.contentType, "size" to file.size)
    }

    private suspend fun log(): Any {
        // Any call waits for the client's thread, which has then begun the earlier ones, such as a logout.
        if (roost.status.value != Status.Closed) roost.draft("")
        return mapOf("text" to roost.debugLog())
    }

    /** A listener that reads only when it is asked to. */
    private suspend fun takeEvents(count: Int): Any {
        val seqs = slowListener ?: Channel<Long>().also { channel ->
            slowListener = channel
            CoroutineScope(currentCoroutineContext()).launch(start = CoroutineStart.UNDISPATCHED) {
                roost.events.collect { if (it is Event.Received) channel.send(it.message.seq) }
            }
        }
        return mapOf("seqs" to List(count) { seqs.receive() })
    }

    private suspend fun list(name: String, length: Int): Any {
        val (list, shown) = lists[name] ?: (roost.list(length) to length)
        if (length > shown) list.more(length - shown)
        lists[name] = list to maxOf(length, shown)
        val (rows, hasMore) = list.window.value
        return mapOf("conversations" to rows.map { snapshot(it.conversation, null) + snapshot(it) }, "has_more" to hasMore)
    }

    private suspend fun timeline(fields: JSONObject) = with(fields) {
        val history = histories.getOrPut(getString("name")) {
            roost.history(null, getString("conversation"), number("around"), number("thread"), number("max_length")?.toInt())
        }
        if (has("older")) history.older(getInt("older"))
        if (has("newer")) history.newer(getInt("newer"))
        snapshot(history.timeline.value)
    }

    private suspend fun view(older: Int, timelines: Boolean): Any {
        for (one in if (timelines) roost.conversations.value else emptyList()) {
            val peer = one.peer.takeUnless { one.terms?.managed == true }
            val history = histories.getOrPut(one.id) { roost.history(peer, one.id.takeIf { peer == null }) }
            if (older > 0) history.older(older)
        }
        val rows = if (roost.status.value == Status.Closed) emptyList() else roost.list(Int.MAX_VALUE).use { it.window.value.rows }
        val details = rows.associate { it.conversation.id to snapshot(it) }
        return mapOf(
            "conversations" to roost.conversations.value.map { snapshot(it, histories[it.id]?.timeline?.value) + details[it.id].orEmpty() },
            "durable" to roost.isDurable.value,
            "outbox" to (roost.outbox.value + roost.pendingChanges.value).map(::snapshot),
            "catching_up" to roost.isCatchingUp.value,
            "status" to roost.status.value.javaClass.simpleName.lowercase(),
            "error" to (roost.status.value as? Status.Connecting)?.error?.message,
            "loss" to roost.storeLoss.value?.message,
            "typing" to roost.typing.value,
            "presence" to roost.presence.value,
            "names" to roost.profiles.value.mapValues { it.value.name },
        )
    }
}

private fun snapshot(conversation: Conversation, timeline: Timeline?) = with(conversation) {
    mapOf(
        "id" to id, "name" to name, "role" to role.name.lowercase(), "with" to peer, "tail" to tail, "read" to read, "unread" to unread,
        "mentions" to mentions, "member_count" to memberCount, "cleared_to" to clearedTo, "pinned" to pinned, "pins" to pins,
        "marked_unread" to markedUnread, "last" to last?.let(::snapshot), "label" to label, "may" to may,
        "terms" to mapOf("react" to terms?.react?.name?.lowercase(), "slow_ms" to terms?.slowMs),
    ) + snapshot(timeline)
}

private fun snapshot(row: ListRow): Map<String, Any?> = mapOf(
    "draft" to row.draft?.run { mapOf("body" to body, "reply_to" to replyTo, "edit" to edit).filterValues { it != null } },
    "unsent" to row.pending.map { it.body },
    "senders" to row.senders.mapValues { it.value.name },
)

private fun snapshot(file: File): Map<String, Any?> =
    mapOf("path" to file.path, "sha256" to MessageDigest.getInstance("SHA-256").digest(file.readBytes()).toHexString())

private fun snapshot(timeline: Timeline?): Map<String, Any?> = mapOf(
    "messages" to timeline?.messages.orEmpty().map(::snapshot),
    "pending" to timeline?.pending.orEmpty().map { it.body },
    "has_older" to timeline?.hasOlder,
    "has_newer" to timeline?.hasNewer,
    "reads" to timeline?.reads,
)

private fun snapshot(entry: Outgoing): Map<String, Any?> = with(entry) {
    mapOf(
        "client_id" to clientId,
        "body" to body,
        "error" to error?.code,
        "conflict" to isConflict,
        "limit" to limited?.limit,
        "durable" to isDurable,
        "operation" to operation,
        "paths" to localFiles.map { it.file.path },
    )
}

private fun snapshot(message: Message): Map<String, Any?> = with(message) {
    mapOf(
        "seq" to seq, "sender" to sender, "body" to body, "body_base64" to bodyBase64, "client_id" to clientId, "thread" to thread,
        "expires_at_ms" to expiresAtMs, "reply_count" to replyCount, "streaming" to streaming, "version" to version,
        "files" to files.map { mapOf("id" to it.id, "name" to it.name, "size" to it.size) },
        "reactions" to reactions.map { mapOf("text" to it.text, "count" to it.count, "mine" to it.mine) },
    )
}

private fun JSONObject.string(key: String) = opt(key) as? String

private fun JSONObject.number(key: String) = (opt(key) as? Number)?.toLong()

private fun JSONObject.list(key: String) = List(optJSONArray(key)?.length() ?: 0) { getJSONArray(key).getString(it) }

private fun JSONObject.map(key: String) = optJSONObject(key)?.run { keys().asSequence().associateWith { get(it) } }.orEmpty()
