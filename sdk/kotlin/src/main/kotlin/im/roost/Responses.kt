// Merges server responses (conversation summaries and history pages) into the cache, and purges expired messages. All writes here run inside a
// transaction. See "Reading rows" and "Reading pages" in docs/clients.md.
package im.roost

import org.json.JSONObject

private const val UNCOUNTED_REVIEW_MS = 60_000
private const val PURGE_PAUSE_MS_PER_MESSAGE = 10

/** A conversation as the server reported it. */
internal class Summary(val json: JSONObject, val applied: Long) {
    val value = Conversation.fromJson(json)

    /** Older nodes report neither `active_at_ms` nor `stale_at_ms`. */
    val hasTimes = json.long("active_at_ms") != null
    val rank = (json.long("active_at_ms") ?: value.last?.atMs ?: 0) * RANKS_PER_MS
}

/** A response of `history`. */
internal class MessagePage(val request: PageRequest, json: JSONObject) {
    val messages = json.objects("messages")
    val seqs = messages.map { it.getLong("seq") }

    /** The `seq` range that this page covers completely. */
    val span = seqs.takeIf { json.flag("more") }.let {
        if (request.isOlder) (it?.firstOrNull() ?: 0)..<request.seq else request.seq..(it?.lastOrNull() ?: INFINITY)
    }
}

internal fun Cache.takeList(list: List<Summary>, nodeTime: Long) {
    var below: Row? = null
    for (summary in list.asReversed()) {
        val row = takeSummary(summary, nodeTime)
        val least = below?.let { it.rank + if (row.id < it.id) 0 else 1 } ?: 0
        if (!summary.hasTimes) row.rank = maxOf(least, summary.rank)
        below = row
    }
}

internal fun Cache.takeSummary(summary: Summary, nodeTime: Long): Row {
    val row = change(summary.value.id)
    val old = row.summary
    val new = row.replace(summary.json)
    row.isStale = false
    row.refresh.hold()
    row.applied = summary.applied
    row.peer = new.peer
    delete(row, 1..new.clearedTo)
    delete(row, new.tail + 1..INFINITY)
    row.keptTo = minOf(row.keptTo, new.tail)
    keepDelivered(listOf(summary))
    // The server has deleted the messages after its last visible one, and no history page would cover that range.
    val gone = maxOf(row.keptTo, new.last?.seq ?: 0) + 1..new.tail
    if (messages(row, gone).any { it.has("thread") }) row.outdate()
    delete(row, gone)
    if (row.hasGap) closeGap(row, new.last?.seq ?: new.tail)
    if (!row.hasReceipts) row.reads = emptyMap()
    summary.json.optJSONObject("last")?.let { put(row, it) }
    row.from = minOf(row.from, new.last?.seq ?: 0)
    if ((old?.retention ?: Retention.Forever) != new.retention) row.purgeAt = 0
    review(row, summary, nodeTime)
    row.rank = if (summary.hasTimes) summary.rank else maxOf(row.rank, if (old == null) nodeTime * RANKS_PER_MS else summary.rank)
    return row
}

/** Drops the outdated messages after skipping a backlog, since a skipped item may have recalled any of them. */
private fun Cache.closeGap(row: Row, newest: Long) {
    delete(row, row.keptTo + 1..<row.from)
    row.hasGap = false
    row.floor = minOf(row.from, newest)
    for (window in row.windows) window.restart()
}

/**
 * Corrects the summary's counts and last message for the messages that only this device has, and schedules a refresh for when expiry next changes the
 * summary.
 */
private fun Cache.review(row: Row, reported: Summary, nodeTime: Long) {
    val summary = reported.value
    val stored = if (row.keptTo > 0 || (!reported.hasTimes && row.purgeAt < INFINITY)) messages(row) else emptySequence()
    val unread = stored.map(Message::fromJson).takeWhile { it.seq > summary.read }
        .filter { row.expiry(it) > nodeTime && it.sender != user && !it.silent && (!it.system || it.notify) }
        .map { row.expiry(it) to (user in it.mentions) }.toList()
    if (row.keptTo > 0) {
        val newest = stored.find { row.expiry(Message.fromJson(it)) > nodeTime }
        row.edit {
            put("unread", maxOf(summary.unread, unread.size.toLong()))
            put("mentions", maxOf(summary.mentions, unread.count { (_, isMention) -> isMention }.toLong()))
            put("last", newest)
        }
    }
    val uncounted = (nodeTime + UNCOUNTED_REVIEW_MS).takeIf { !reported.hasTimes && row.ttlMs != null && summary.unread > unread.size }
    val staleAt = reported.json.long("stale_at_ms")?.coerceAtLeast(nodeTime + 1)
    val ends = unread.map { (expiry) -> expiry } + listOfNotNull(row.summary?.last?.let(row::expiry), summary.mutedUntilMs, uncounted, staleAt)
    row.reviewAt = ends.filter { it > nodeTime }.minOrNull() ?: INFINITY
}

/** Protects the messages that the server deletes on delivery, by raising `keptTo`. This is saved with the row's next change. */
internal fun Cache.keepDelivered(summaries: List<Summary>) {
    for (one in summaries) {
        val row = rows[one.value.id] ?: continue
        if (one.value.retention == Retention.UntilDelivered) row.keepAll() else keep(row, one.json.long("delivered_to") ?: 0)
    }
}

/** The stored messages that [takePage] would delete. */
internal fun Cache.missingFrom(page: MessagePage) = with(page.request) {
    messages(row, maxOf(page.span.first, row.keptTo + 1)..page.span.last, thread).map { it.getLong("seq") }.toList() - page.seqs.toSet()
}

internal fun Cache.takePage(page: MessagePage) {
    val row = change(page.request.row.id)
    val readers = row.windows.filter { it.lacking == page.request }
    val adjoins = page.request.thread == null && page.span.last + 1 >= row.from
    for (seq in missingFrom(page)) delete(row, seq..seq)
    for ((seq, message) in page.seqs.zip(page.messages)) {
        if (!adjoins && seq < row.from && !has(row, seq..seq)) row.floor = maxOf(row.floor, seq + 1)
        put(row, message)
    }
    for (window in readers) window.cover(page.span)
    if (!adjoins) return
    // The unread messages that only this device has must be counted again.
    if (row.lacksUndelivered && page.span.first <= 1 && (row.summary?.unread ?: 0) > 0) row.isStale = true
    row.from = minOf(row.from, page.span.first)
    row.floor = minOf(row.floor, row.from)
}

internal fun Cache.purge(row: Row, nodeTime: Long) {
    var next = INFINITY
    var earliest = nodeTime
    for (message in messages(row).map(Message::fromJson)) {
        if (row.expiry(message) <= nodeTime) {
            delete(row, message.seq..message.seq)
            if (message.thread != null) row.outdate(message.seq)
        } else {
            next = minOf(next, row.expiry(message))
            earliest += PURGE_PAUSE_MS_PER_MESSAGE
        }
    }
    row.purgeAt = maxOf(next, earliest)
}
