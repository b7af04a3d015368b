// Evicts cached messages when they exceed the size limit, down to three quarters of it. Conversations are trimmed to one page and then to one
// message, least recently opened first. See "Eviction" in docs/clients.md.
package im.roost

internal fun Cache.evict() {
    var total = conversations.values.sumOf { it.bytes }
    if (total <= maxBytes) return
    val candidates = conversations.values.filter {
        !it.isStale && it.bytes > it.unevictableBytes
    }.sortedWith(compareBy(ConversationRecord::openedAt, ConversationRecord::sortKey))
    if (candidates.isEmpty()) return
    write {
        for (keep in listOf(PAGE_SIZE, 1)) {
            for (conv in candidates) {
                if (total <= maxBytes - maxBytes / 4) break
                total -= conv.bytes
                trim(conv, keep)
                total += conv.bytes
                if (keep == 1) conv.unevictableBytes = conv.bytes
            }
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
