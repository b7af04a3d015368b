// Applies items to the cache. An item is an entry in the user's delivery queue, such as a message, edit or membership change. If its effect cannot be
// derived locally, the conversation's record is marked stale, to be fetched again.
//
// Everything here runs inside a transaction. See "Applying items" in docs/clients.md.
package im.roost

import org.json.JSONArray
import org.json.JSONObject

internal fun Cache.applyPush(push: JSONObject): List<Event> {
    var after = checkNotNull(meta.after)
    val events = push.objects("items").mapNotNull { item ->
        if (item.getLong("seq") != ++after) throw connectionLost("the node skipped an item")
        eventOf(item).also { applyItem(item, it) }
    }
    meta.advance(after, push)
    return events
}

/**
 * Turns previously skipped items into events. They update only the stored messages that the server may have deleted on delivery; other messages are
 * fetched again instead.
 */
internal fun Cache.replay(items: List<JSONObject>): List<Event> {
    val after = checkNotNull(meta.after)
    meta.replayAfter = items.lastOrNull()?.getLong("seq")?.takeIf { it < after }
    return items.filter { it.getLong("seq") <= after }.mapNotNull { item ->
        val event = eventOf(item)
        val seq = when (event) {
            is Event.Edited -> event.message.seq
            is Event.Recalled -> event.seq
            is Event.ReactionChanged -> event.reaction.seq
            else -> return@mapNotNull event
        }
        if (conversations[item.text("conversation")]?.let { seq <= it.retainedUpTo && has(it, seq..seq) } == true) applyItem(item, event)
        event
    }
}

/** Jumps to the queue's tail instead of applying a long backlog, and marks the conversations that it changed as outdated, or else all. */
internal fun Cache.skipAhead(connected: JSONObject) {
    meta.replayAfter = meta.replayAfter ?: meta.after ?: connected.getLong("cursor").takeIf { it > 0 }
    meta.advance(connected.getLong("tail"), connected)
    val changes = connected.optJSONObject("changes")
    log.add("skipping ahead, ${if (changes == null) "without" else "with"} changes")
    if (changes == null) {
        meta.hasSkipped = true
        meta.isListStale = true
    }
    for (id in changes?.texts("messages") ?: conversations.keys) markStale(id).apply { hasGap = true }.invalidate()
    for (id in changes?.texts("details").orEmpty()) markStale(id).invalidate()
}

internal fun eventOf(item: JSONObject): Event? {
    fun id() = item.getString("conversation")
    return when (item.text("kind")) {
        "message" -> Event.Received(id(), Message.fromJson(item.getJSONObject("message")))
        "edit" -> Event.Edited(id(), Message.fromJson(item.getJSONObject("message")))
        "recall" -> Event.Recalled(id(), item.getJSONObject("message").getLong("seq"))
        "reaction" -> Event.ReactionChanged(id(), Reacted.fromJson(item.getJSONObject("reaction")))
        "read" -> Event.Read(id(), ReadMarker.fromJson(item.getJSONObject("read")))
        "member" -> Event.MemberChanged(id(), item.getString("user"), MemberChange.fromJson(item.get("change")))
        "relation" -> Event.RelationChanged(Relation.fromJson(item.getJSONObject("relation")))
        else -> null
    }
}

private fun Cache.applyItem(item: JSONObject, event: Event?) {
    when (event) {
        is Event.Received -> applyMessage(markDirty(event.conversation), item.getJSONObject("message"), event.message)
        is Event.Edited -> applyEdit(markStale(event.conversation), item.getJSONObject("message"), event.message)
        is Event.Recalled -> applyRecall(markStale(event.conversation), item.getJSONObject("message"))
        is Event.ReactionChanged -> applyReaction(markDirty(event.conversation), event.reaction)
        is Event.Read if event.marker.user == user -> markStale(event.conversation)
        is Event.Read if event.conversation in conversations -> markDirty(event.conversation).advanceReadPosition(event.marker.user, event.marker.seq)
        is Event.MemberChanged -> applyMemberChange(markStale(event.conversation), event.user, event.change)
        null if item.text("kind") == "conversation" -> markStale(item.getString("conversation")).invalidate()
        null if item.text("kind") == "expired" -> {
            meta.isListStale = true
            meta.listChanges++
        }
    }
}

internal fun Cache.markStale(id: String) = markDirty(id).apply { isStale = true }

private fun Cache.applyMessage(conv: ConversationRecord, json: JSONObject, message: Message) {
    val isOwn = message.sender == user
    put(conv, json, message)
    conv.validFrom = minOf(conv.validFrom, message.seq)
    if (isOwn) dequeue(message.clientId, (conv to message).takeIf { message.seq > conv.clearedTo })?.to?.let { conv.peer = it }
    if (!isOwn && !message.system && (conv.reads[message.sender] ?: 0) == message.seq - 1) conv.advanceReadPosition(message.sender, message.seq)
    val root = message.thread?.let { message(conv, it) }
    if (root != null && message.seq > root.optLong("last_reply")) put(conv, root.put("last_reply", message.seq).increment("reply_count"))

    conv.advanceSortKey(message.seq, message.atMs)
    if (message.seq - 1 != conv.tail || message.silent || message.system) {
        conv.isStale = true
    } else {
        conv.edit {
            put("tail", message.seq).put("last", json).put("active_at_ms", message.atMs).remove("hidden")
            if (!isOwn) increment("unread")
            if (!isOwn && (message.mentionAll || user in message.mentions)) increment("mentions")
        }
        val advances = isOwn && conv.summary?.let { it.read == message.seq - 1 && !it.markedUnread } == true
        if (advances) conv.markRead(message.seq)
        if (isOwn && !advances) conv.isStale = true
        conv.refreshAt = minOf(conv.refreshAt, conv.expiry(message))
    }
}

private fun Cache.applyEdit(conv: ConversationRecord, json: JSONObject, message: Message) {
    if (message.seq >= conv.validFrom || message(conv, message.seq) != null) put(conv, json, message)
}

private fun Cache.applyRecall(conv: ConversationRecord, json: JSONObject) {
    val seq = json.getLong("seq")
    if (message(conv, seq)?.has("thread") != false) conv.invalidate(seq)
    delete(conv, seq..seq)
    if (conv.summary?.last?.seq == seq) conv.edit { put("last", messages(conv, conv.floor..INFINITY).firstOrNull()) }
    conv.advanceSortKey(seq, json.getLong("at_ms"))
}

private fun Cache.applyReaction(conv: ConversationRecord, change: Reacted) {
    message(conv, change.seq)?.let { message ->
        val reactions = message.objects("reactions").associateByTo(LinkedHashMap()) { it.getString("text") }
        val reaction = reactions.getOrPut(change.text) { json("text" to change.text) }.put("count", change.count)
        if (change.user == user) reaction.put("mine", change.on)
        put(conv, message.put("reactions", JSONArray(reactions.values.filter { it.getLong("count") > 0 })))
    }
    if (conv.summary?.last?.seq == change.seq) conv.isStale = true
}

private fun Cache.applyMemberChange(conv: ConversationRecord, member: String, change: MemberChange) {
    when {
        change != MemberChange.LEFT && change != MemberChange.REMOVED -> conv.hasFreshReceipts = false
        member == user -> drop(conv.id)
        else -> conv.reads -= member
    }
}

private fun ConversationRecord.advanceSortKey(seq: Long, atMs: Long) {
    if (seq > (tail ?: 0)) sortKey = maxOf(sortKey, atMs * SORT_KEYS_PER_MS)
}

private fun JSONObject.increment(key: String) = put(key, optLong(key) + 1)
