// Evicts cached messages when they exceed the size limit, down to three quarters of it. Conversations (rows) are trimmed to one page and then to one
// message, least recently opened first. See "Eviction" in docs/clients.md.
package im.roost

internal fun Cache.evict() {
    var total = rows.values.sumOf { it.bytes }
    if (total <= maxBytes) return
    val candidates = rows.values.filter { !it.isStale && it.bytes > it.unevictable }.sortedWith(compareBy(Row::openedAt, Row::rank))
    if (candidates.isEmpty()) return
    write {
        for (keep in listOf(PAGE, 1)) {
            for (row in candidates) {
                if (total <= maxBytes - maxBytes / 4) break
                total -= row.bytes
                shorten(row, keep)
                total += row.bytes
                if (keep == 1) row.unevictable = row.bytes
            }
        }
    }
}

/** Deletes all but the newest [keep] messages. Spares those that an open timeline needs or only this device may have. */
private fun Cache.shorten(row: Row, keep: Int) {
    val cut = (row.windows.map { it.oldestNeeded } + (keys(row).take(keep).lastOrNull() ?: 0)).min()
    if (!has(row, row.keptTo + 1..<cut)) return
    delete(change(row.id), row.keptTo + 1..<cut)
    row.outdate(cut)
    row.floor = maxOf(row.floor, cut)
}
