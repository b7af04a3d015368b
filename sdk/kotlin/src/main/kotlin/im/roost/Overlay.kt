package im.roost

import java.util.TreeMap

/**
 * The changes that [store] has not taken yet, merged into its reads. They outlast a failed commit, which SQLite's own transaction does not. See "A
 * failing store" in docs/clients.md.
 */
internal class Overlay(private val store: Store) {
    /** The changes in one key space. [deleted] is ascending and disjoint, and applies before [puts]. */
    private class Changes {
        val puts = TreeMap<Long, String>()
        var deleted = emptyList<LongRange>()

        fun putsIn(keys: LongRange) = puts.subMap(keys.first, true, keys.last, true)
    }

    private val spaces = HashMap<Long, Changes>()
    private val undoSteps = ArrayList<() -> Unit>()

    /** While false, the store is neither read nor written. */
    var isAttached = true
        private set

    /** Forgets all changes. */
    fun reset(isAttached: Boolean) {
        this.isAttached = isAttached
        spaces.clear()
        undoSteps.clear()
    }

    fun read(space: Long, keys: LongRange, limit: Int, ascending: Boolean): List<Pair<Long, String>> {
        val changes = spaces[space] ?: return if (isAttached) store.read(space, keys, limit, ascending) else emptyList()
        val merged = TreeMap<Long, String>()
        for (range in storedRanges(changes, keys).let { if (ascending) it else it.asReversed() }) {
            if (merged.size < limit) merged += store.read(space, range, limit - merged.size, ascending)
        }
        merged += changes.putsIn(keys).take(limit, ascending)
        return merged.take(limit, ascending)
    }

    fun size(space: Long, keys: LongRange): Long {
        val changes = spaces[space] ?: return if (isAttached) store.size(space, keys) else 0
        val stored = storedRanges(changes, keys).sumOf { range ->
            store.size(space, range) - changes.putsIn(range).keys.sumOf { store.size(space, it..it) }
        }
        return stored + changes.putsIn(keys).values.sumOf { it.toByteArray().size.toLong() }
    }

    fun put(space: Long, key: Long, value: String) {
        val puts = spaces.getOrPut(space, ::Changes).puts
        val old = puts.put(key, value)
        undoSteps += { if (old == null) puts.remove(key) else puts[key] = old }
    }

    fun delete(space: Long, keys: LongRange) {
        val changes = spaces.getOrPut(space, ::Changes)
        val (removed, deleted) = HashMap(changes.putsIn(keys)) to changes.deleted
        changes.putsIn(keys).clear()
        val (touching, apart) = deleted.partition { it.first <= keys.last + 1 && keys.first <= it.last + 1 }
        val joined = touching.fold(keys) { all, range -> minOf(all.first, range.first)..maxOf(all.last, range.last) }
        changes.deleted = apart.plusElement(joined).sortedBy { it.first }
        undoSteps += {
            changes.puts += removed
            changes.deleted = deleted
        }
    }

    /** Ends a transaction, whose changes stay until a [commit] succeeds. */
    fun keep() = undoSteps.clear()

    /** Reverts the changes of the current transaction. */
    fun undo() {
        while (undoSteps.isNotEmpty()) undoSteps.removeAt(undoSteps.lastIndex)()
    }

    /** Writes all changes to the store, or throws and keeps them. */
    fun commit() {
        try {
            // Deletions come first, since they may free the space for the rest.
            for ((space, changes) in spaces) for (keys in changes.deleted) store.delete(space, keys)
            for ((space, changes) in spaces) for ((key, value) in changes.puts) store.put(space, key, value)
            store.commit()
        } catch (error: RoostException) {
            store.rollback()
            if (error.code != CORRUPT) store.conserveSpace()
            throw error
        }
        reset(isAttached = true)
    }

    /** The parts of [keys] in which the store's records are not deleted. */
    private fun storedRanges(changes: Changes, keys: LongRange): List<LongRange> = buildList {
        if (!isAttached) return@buildList
        var next = keys.first
        for (range in changes.deleted) {
            add(next..minOf(keys.last, range.first - 1))
            next = maxOf(next, range.last + 1)
        }
        add(next..keys.last)
    }.filterNot { it.isEmpty() }
}
