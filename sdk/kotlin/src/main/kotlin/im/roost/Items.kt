// Applies items to the cache. An item is an entry in the user's delivery queue, such as a message, edit or membership change. If its effect cannot be
// derived locally, the conversation's row is marked stale, to be fetched again.
//
// Everything here runs inside a transaction. See "Applying items" in docs/clients.md.
package im.roost

import org.json.JSONArray
import org.json.JSONObject

internal fun Cache.applyPush(push: JSONObject): List<Event> {
    var after = checkNotNull(meta.after)
    val events = push.objects("items").mapNotNull { item ->
        if (item.getLong("seq") != ++after) throw lost("the node skipped an item")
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
        if (rows[item.text("conversation")]?.let { seq <= it.keptTo && has(it, seq..seq) } == true) applyItem(item, event)
        event
    }
}

/** Jumps to the queue's tail instead of applying a long backlog, and marks all cached conversations as outdated. */
internal fun Cache.skipAhead(connected: JSONObject) {
    meta.replayAfter = meta.replayAfter ?: meta.after ?: connected.getLong("cursor").takeIf { it > 0 }
    meta.advance(connected.getLong("tail"), connected)
    meta.hasSkipped = true
    meta.isListStale = true
    for (id in rows.keys) stale(id).apply { hasGap = true }.outdate()
}

private fun eventOf(item: JSONObject): Event? {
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
        is Event.Received -> received(change(event.conversation), item.getJSONObject("message"), event.message)
        is Event.Edited -> edited(stale(event.conversation), item.getJSONObject("message"), event.message)
        is Event.Recalled -> recalled(stale(event.conversation), item.getJSONObject("message"))
        is Event.ReactionChanged -> reacted(change(event.conversation), event.reaction)
        is Event.Read if event.marker.user == user -> stale(event.conversation)
        is Event.Read if event.conversation in rows -> change(event.conversation).raiseRead(event.marker.user, event.marker.seq)
        is Event.MemberChanged -> memberChanged(stale(event.conversation), event.user, event.change)
        null if item.text("kind") == "conversation" -> stale(item.getString("conversation")).outdate()
        null if item.text("kind") == "expired" -> {
            meta.isListStale = true
            meta.listChanges++
        }
    }
}

internal fun Cache.stale(id: String) = change(id).apply { isStale = true }

private fun Cache.received(row: Row, json: JSONObject, message: Message) {
    val isOwn = message.sender == user
    put(row, json, message)
    row.from = minOf(row.from, message.seq)
    if (isOwn) dequeue(message.clientId)?.to?.let { row.peer = it }
    if (!isOwn && message.thread == null && !message.system) row.raiseRead(message.sender, message.seq)
    val root = message.thread?.let { message(row, it) }
    if (root != null && message.seq > root.optLong("last_reply")) put(row, root.put("last_reply", message.seq).addOne("reply_count"))

    row.raiseRank(message.seq, message.atMs)
    if (message.seq - 1 != row.tail || message.silent || message.system || (isOwn && message.thread != null)) {
        row.isStale = true
    } else {
        row.edit {
            put("tail", message.seq).put("last", json).put("active_at_ms", message.atMs).addOne("unread").remove("hidden")
            if (user in message.mentions) addOne("mentions")
        }
        if (isOwn) row.markRead(message.seq)
        row.reviewAt = minOf(row.reviewAt, row.expiry(message))
    }
}

private fun Cache.edited(row: Row, json: JSONObject, message: Message) {
    if (message.seq >= row.from || message(row, message.seq) != null) put(row, json, message)
}

private fun Cache.recalled(row: Row, json: JSONObject) {
    val seq = json.getLong("seq")
    if (message(row, seq)?.has("thread") != false) row.outdate(seq)
    delete(row, seq..seq)
    if (row.summary?.last?.seq == seq) row.edit { put("last", messages(row, row.floor..INFINITY).firstOrNull()) }
    row.raiseRank(seq, json.getLong("at_ms"))
}

private fun Cache.reacted(row: Row, change: Reacted) {
    message(row, change.seq)?.let { message ->
        val reactions = message.objects("reactions").associateByTo(LinkedHashMap()) { it.getString("text") }
        val reaction = reactions.getOrPut(change.text) { json("text" to change.text) }.put("count", change.count)
        if (change.user == user) reaction.put("mine", change.on)
        put(row, message.put("reactions", JSONArray(reactions.values.filter { it.getLong("count") > 0 })))
    }
    if (row.summary?.last?.seq == change.seq) row.isStale = true
}

private fun Cache.memberChanged(row: Row, member: String, change: MemberChange) {
    when {
        change != MemberChange.LEFT && change != MemberChange.REMOVED -> row.hasCurrentReads = false
        member == user -> drop(row.id)
        else -> row.reads -= member
    }
}

private fun Row.raiseRank(seq: Long, atMs: Long) {
    if (seq > (tail ?: 0)) rank = maxOf(rank, atMs * RANKS_PER_MS)
}

private fun JSONObject.addOne(key: String) = put(key, optLong(key) + 1)
