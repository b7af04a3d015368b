// What summaries, pages and a node's time do to the store. Whatever writes here runs inside a transaction.
package im.roost

import org.json.JSONObject

private const val COUNTED = 1_000
private const val UNCOUNTED_REVIEW_MS = 60_000
private const val PURGE_PAUSE_MS_PER_MESSAGE = 10

/** A conversation as the server reported it. */
internal class Summary(val json: JSONObject, val applied: Long) {
    val value = Conversation.fromJson(json)
}

internal fun Cache.takeList(list: List<Summary>, nodeTime: Long) {
    var below: Row? = null
    for (summary in list.asReversed()) {
        val row = takeSummary(summary, nodeTime)
        val least = below?.let { it.rank + if (row.id < it.id) 0 else 1 } ?: 0
        row.rank = maxOf(least, (summary.value.last?.atMs ?: 0) * RANKS_PER_MS)
        below = row
    }
    meta.isListStale = false
}

internal fun Cache.takeSummary(summary: Summary, nodeTime: Long): Row {
    val row = change(summary.value.id)
    val old = row.summary
    val new = row.replace(summary.json)
    row.isStale = false
    row.reads.hold()
    row.applied = summary.applied
    row.peer = new.peer
    row.keptTo = if (new.retention == Retention.UntilDelivered) INFINITY else minOf(row.keptTo, new.tail)
    delete(row, 1..new.clearedTo)
    delete(row, new.tail + 1..INFINITY)
    summary.json.optJSONObject("last")?.let { put(row, it) }
    row.from = minOf(row.from, new.last?.seq ?: 0)
    if ((old?.retention ?: Retention.Forever) != new.retention) row.purgeAt = 0
    review(row, new, nodeTime)
    row.rank = maxOf(row.rank, (new.last?.atMs ?: 0) * RANKS_PER_MS)
    if (new.tail > (old?.tail ?: 0) && new.tail != new.last?.seq) meta.isListStale = true
    return row
}

/** Adds what only this device has, and finds when expiry next changes the summary. */
private fun Cache.review(row: Row, summary: Conversation, nodeTime: Long) {
    val stored = if (row.keptTo > 0 || row.purgeAt < INFINITY) messages(row).take(COUNTED) else emptySequence()
    val unread = stored.map(Message::fromJson).takeWhile { it.seq > summary.read }
        .filter { row.expiry(it) > nodeTime && it.sender != user && !it.silent && (!it.system || it.notify) }.toList()
    if (row.keptTo > 0) {
        val newest = stored.find { row.expiry(Message.fromJson(it)) > nodeTime }
        row.edit {
            put("unread", maxOf(summary.unread, unread.size.toLong()))
            put("mentions", maxOf(summary.mentions, unread.count { user in it.mentions }.toLong()))
            put("last", newest)
        }
    }
    val uncounted = (nodeTime + UNCOUNTED_REVIEW_MS).takeIf { row.ttlMs != null && summary.unread > unread.size }
    val ends = unread.map(row::expiry) + listOfNotNull(row.summary?.last?.let(row::expiry), summary.mutedUntilMs, uncounted)
    row.reviewAt = ends.filter { it > nodeTime }.minOrNull() ?: INFINITY
}

/** Notes where the device may hold the only copy. It is saved with the row's next change. */
internal fun Cache.keepDelivered(summaries: List<Summary>) {
    for (one in summaries) if (one.value.retention == Retention.UntilDelivered) rows[one.value.id]?.keptTo = INFINITY
}

/** Whether [takePage] may delete messages that are older than all of the server's. */
internal fun Cache.losesOldest(row: Row, page: JSONObject) =
    row.keptTo < INFINITY && !page.flag("more") && hasBelow(row, page.objects("messages").firstOrNull()?.getLong("seq") ?: row.from)

internal fun Cache.takePage(row: Row, page: JSONObject) {
    val messages = page.objects("messages")
    val from = messages.firstOrNull()?.takeIf { page.flag("more") }?.getLong("seq") ?: 0
    if (row.lacksUnread) row.isStale = true
    delete(row, maxOf(from, row.keptTo + 1)..<row.from)
    for (message in messages) put(row, message)
    row.from = from
}

internal fun Cache.purge(row: Row, nodeTime: Long) {
    var next = INFINITY
    var earliest = nodeTime
    for (message in messages(row).map(Message::fromJson)) {
        if (row.expiry(message) <= nodeTime) {
            delete(row, message.seq..message.seq)
            if (message.thread != null) row.from = maxOf(row.from, message.seq)
        } else {
            next = minOf(next, row.expiry(message))
            earliest += PURGE_PAUSE_MS_PER_MESSAGE
        }
    }
    row.purgeAt = maxOf(next, earliest)
}
