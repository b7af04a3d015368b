// Evicts cached messages when they exceed the size limit or the store fails. Conversations are trimmed to one page and then to one message, least
// recently opened first. See "Eviction" in docs/clients.md.
package im.roost

private const val KEPT_ON_FAILURE = 256L shl 10

private val Cache.candidates get() = conversations.values.filter { !it.isStale && it.bytes > it.unevictableBytes }

internal fun Cache.evict() {
    if (totalBytes <= maxBytes || !evictionPause.hasElapsed) return
    if (candidates.isEmpty()) evictionPause.start() else write { shrinkTo(maxBytes - maxBytes / 4) }
}

/** Evicts half of the messages. It runs inside a transaction. */
internal fun Cache.makeRoom() = shrinkTo(maxOf(totalBytes / 2, KEPT_ON_FAILURE))

private fun Cache.shrinkTo(target: Long) {
    var total = totalBytes
    val ordered = candidates.sortedWith(compareBy(ConversationRecord::openedAt, ConversationRecord::sortKey))
    for (keep in listOf(PAGE_SIZE, 1)) {
        for (conv in ordered) {
            if (total <= target) return
            total -= conv.bytes
            trim(conv, keep)
            total += conv.bytes
            if (keep == 1) conv.unevictableBytes = conv.bytes
        }
    }
}

/** Deletes all but the newest [keep] messages. Spares those that an open timeline needs or only this device may have. */
private fun Cache.trim(conv: ConversationRecord, keep: Int) {
    val cutoff = (conv.windows.map { it.oldestNeeded } + (keys(conv).take(keep).lastOrNull() ?: 0)).min()
    if (!has(conv, conv.retainedUpTo + 1..<cutoff)) return
    delete(markDirty(conv.id), conv.retainedUpTo + 1..<cutoff)
    conv.invalidate(cutoff)
    conv.floor = maxOf(conv.floor, cutoff)
}
