// Merges server responses (conversation summaries and history pages) into the cache, and purges expired messages. All writes here run inside a
// transaction. See "Reading rows" and "Reading pages" in docs/clients.md.
package im.roost

import org.json.JSONObject

private const val PURGE_PAUSE_MS_PER_MESSAGE = 10

/** A conversation as the server reported it. */
internal class Summary(val json: JSONObject, val applied: Long) {
    val value = Conversation.fromJson(json)
    val sortKey = (json.long("active_at_ms") ?: 0) * SORT_KEYS_PER_MS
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

internal fun Cache.mergeList(list: List<Summary>, nodeTime: Long) {
    for (summary in list) mergeSummary(summary, nodeTime)
}

internal fun Cache.mergeSummary(summary: Summary, nodeTime: Long) {
    val conv = markDirty(summary.value.id)
    val old = conv.summary
    val new = conv.replace(summary.json)
    conv.isStale = false
    conv.refresh.start()
    conv.applied = summary.applied
    conv.peer = new.peer.takeUnless { new.terms?.managed == true }
    delete(conv, 1..new.clearedTo)
    delete(conv, new.tail + 1..INFINITY)
    conv.retainedUpTo = minOf(conv.retainedUpTo, new.tail)
    retainDelivered(listOf(summary))
    // The server has deleted the messages after its last visible one, and no history page would cover that range.
    val deleted = maxOf(conv.retainedUpTo, new.last?.seq ?: 0) + 1..new.tail
    if (messages(conv, deleted).any { it.has("thread") }) conv.invalidate()
    delete(conv, deleted)
    if (conv.hasGap) closeGap(conv, new.last?.seq ?: new.tail)
    if (!conv.hasReceipts) conv.reads = emptyMap()
    summary.json.optJSONObject("last")?.let { put(conv, it) }
    conv.validFrom = minOf(conv.validFrom, new.last?.seq ?: 0)
    if ((old?.retention ?: Retention.Forever) != new.retention) conv.purgeAt = 0
    recountUnread(conv, summary, nodeTime)
    conv.sortKey = summary.sortKey
}

/** Drops the outdated messages after skipping a backlog, since a skipped item may have recalled any of them. */
private fun Cache.closeGap(conv: ConversationRecord, newest: Long) {
    delete(conv, conv.retainedUpTo + 1..<conv.validFrom)
    conv.hasGap = false
    conv.floor = minOf(conv.validFrom, newest)
    for (window in conv.windows) window.restart()
}

/**
 * Corrects the summary's counts and last message for the messages that only this device has, and schedules a refresh for when expiry next changes the
 * summary.
 */
private fun Cache.recountUnread(conv: ConversationRecord, reported: Summary, nodeTime: Long) {
    val summary = reported.value
    val stored = if (conv.retainedUpTo > 0) messages(conv) else emptySequence()
    val unread = stored.map(Message::fromJson).takeWhile { it.seq > summary.read }
        .filter { conv.expiry(it) > nodeTime && it.sender != user && !it.silent && (!it.system || it.notify) }
        .map { conv.expiry(it) to (it.mentionAll || user in it.mentions) }.toList()
    if (conv.retainedUpTo > 0) {
        val newest = stored.find { conv.expiry(Message.fromJson(it)) > nodeTime }
        conv.edit {
            put("unread", maxOf(summary.unread, unread.size.toLong()))
            put("mentions", maxOf(summary.mentions, unread.count { (_, isMention) -> isMention }.toLong()))
            put("last", newest)
        }
    }
    val staleAt = reported.json.long("stale_at_ms")?.coerceAtLeast(nodeTime + 1)
    val deadlines = unread.map { (expiry) -> expiry } + listOfNotNull(conv.summary?.last?.let(conv::expiry), summary.mutedUntilMs, staleAt)
    conv.refreshAt = deadlines.filter { it > nodeTime }.minOrNull() ?: INFINITY
}

/** Protects the messages that the server deletes on delivery, by raising `retainedUpTo`. The next commit saves this. */
internal fun Cache.retainDelivered(summaries: List<Summary>) {
    for (summary in summaries) {
        val conv = if (summary.value.id in conversations) markDirty(summary.value.id) else continue
        if (summary.value.retention == Retention.UntilDelivered) conv.retainAll() else retainUpTo(conv, summary.json.long("delivered_to") ?: 0)
    }
}

/** The stored messages that [mergePage] would delete. */
internal fun Cache.missingFrom(page: MessagePage) = with(page.request) {
    messages(conv, maxOf(page.span.first, conv.retainedUpTo + 1)..page.span.last, thread).map { it.getLong("seq") }.toList() - page.seqs.toSet()
}

internal fun Cache.mergePage(page: MessagePage) {
    val conv = markDirty(page.request.conv.id)
    val waitingWindows = conv.windows.filter { it.missingPage == page.request }
    val isContiguous = page.request.thread == null && page.span.last + 1 >= conv.validFrom
    for (seq in missingFrom(page)) delete(conv, seq..seq)
    for ((seq, message) in page.seqs.zip(page.messages)) {
        if (!isContiguous && seq < conv.validFrom && !has(conv, seq..seq)) conv.floor = maxOf(conv.floor, seq + 1)
        put(conv, message)
    }
    for (window in waitingWindows) window.markFetched(page.span)
    if (!isContiguous) return
    // The unread messages that only this device has must be counted again.
    if (conv.needsBackfill && page.span.first <= 1 && (conv.summary?.unread ?: 0) > 0) conv.isStale = true
    conv.validFrom = minOf(conv.validFrom, page.span.first)
    conv.floor = minOf(conv.floor, conv.validFrom)
}

internal fun Cache.purge(conv: ConversationRecord, nodeTime: Long) {
    var next = INFINITY
    var earliest = nodeTime
    for (message in messages(conv).map(Message::fromJson)) {
        if (conv.expiry(message) <= nodeTime) {
            delete(conv, message.seq..message.seq)
            if (message.thread != null) conv.invalidate(message.seq)
        } else {
            next = minOf(next, conv.expiry(message))
            earliest += PURGE_PAUSE_MS_PER_MESSAGE
        }
    }
    conv.purgeAt = maxOf(next, earliest)
}
