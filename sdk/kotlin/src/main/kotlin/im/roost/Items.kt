// "Applying items" in docs/clients.md. Everything here runs inside a transaction.
package im.roost

import org.json.JSONArray
import org.json.JSONObject

internal fun Cache.applyPush(push: JSONObject): List<Event> {
    var after = checkNotNull(meta.after)
    val events = push.objects("items").mapNotNull { item ->
        if (item.getLong("seq") != ++after) throw lost("the node skipped an item")
        applyItem(item)
    }
    meta.advance(after, push)
    return events
}

private fun Cache.applyItem(item: JSONObject): Event? {
    val kind = item.text("kind")
    if (kind == "expired") meta.isListStale = true
    if (kind == "relation") return Event.RelationChanged(Relation.fromJson(item.getJSONObject("relation")))
    val id = item.text("conversation") ?: return null
    when (kind) {
        "message" -> return received(change(id), item.getJSONObject("message"))
        "edit" -> return edited(stale(id), item.getJSONObject("message"))
        "recall" -> return recalled(stale(id), item.getJSONObject("message"))
        "reaction" -> return reacted(change(id), Reacted.fromJson(item.getJSONObject("reaction")))
        "read" -> return Event.Read(id, ReadMarker.fromJson(item.getJSONObject("read"))).also { if (it.marker.user == user) stale(id) }
        "member" -> return memberChanged(stale(id), item.getString("user"), MemberChange.fromJson(item.get("change")))
        "conversation" -> stale(id).from = INFINITY
    }
    return null
}

internal fun Cache.stale(id: String) = change(id).apply { isStale = true }

private fun Cache.received(row: Row, json: JSONObject): Event {
    val message = Message.fromJson(json)
    val isOwn = message.sender == user
    put(row, json, message)
    row.from = minOf(row.from, message.seq)
    if (isOwn) dequeue(message.clientId)?.to?.let { row.peer = it }
    val root = message.thread?.let { message(row, it) }
    if (root != null && message.seq > root.optLong("last_reply")) put(row, root.put("last_reply", message.seq).addOne("reply_count"))

    row.raiseRank(message.seq, message.atMs)
    if (message.seq == row.tail && rows.values.any { it !== row && it.rank / RANKS_PER_MS == message.atMs }) meta.isListStale = true
    if (message.seq - 1 != row.tail || message.silent || message.system || (isOwn && message.thread != null)) {
        row.isStale = true
    } else {
        row.edit {
            put("tail", message.seq).put("last", json).addOne("unread").remove("hidden")
            if (user in message.mentions) addOne("mentions")
        }
        if (isOwn) row.markRead(message.seq)
        row.reviewAt = minOf(row.reviewAt, row.expiry(message))
    }
    return Event.Received(row.id, message)
}

private fun Cache.edited(row: Row, json: JSONObject): Event {
    val message = Message.fromJson(json)
    if (message.seq >= row.from || message(row, message.seq) != null) put(row, json, message)
    return Event.Edited(row.id, message)
}

private fun Cache.recalled(row: Row, json: JSONObject): Event {
    val seq = json.getLong("seq")
    if (message(row, seq)?.has("thread") != false) row.from = maxOf(row.from, seq)
    delete(row, seq..seq)
    if (row.summary?.last?.seq == seq) row.edit { put("last", messages(row).firstOrNull()) }
    row.raiseRank(seq, json.getLong("at_ms"))
    return Event.Recalled(row.id, seq)
}

private fun Cache.reacted(row: Row, change: Reacted): Event {
    message(row, change.seq)?.let { message ->
        val reactions = message.objects("reactions").associateByTo(LinkedHashMap()) { it.getString("text") }
        val reaction = reactions.getOrPut(change.text) { json("text" to change.text) }.put("count", change.count)
        if (change.user == user) reaction.put("mine", change.on)
        put(row, message.put("reactions", JSONArray(reactions.values.filter { it.getLong("count") > 0 })))
    }
    if (row.summary?.last?.seq == change.seq) row.isStale = true
    return Event.ReactionChanged(row.id, change)
}

private fun Cache.memberChanged(row: Row, member: String, change: MemberChange): Event {
    if (member == user) {
        if (change == MemberChange.LEFT || change == MemberChange.REMOVED) drop(row.id) else meta.isListStale = true
    }
    return Event.MemberChanged(row.id, member, change)
}

private fun Row.raiseRank(seq: Long, atMs: Long) {
    if (seq > (tail ?: 0)) rank = maxOf(rank, atMs * RANKS_PER_MS)
}

private fun JSONObject.addOne(key: String) = put(key, optLong(key) + 1)
