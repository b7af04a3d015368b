package im.roost

import java.io.File
import java.util.NavigableMap
import java.util.TreeMap

internal fun NavigableMap<Long, String>.take(limit: Int, ascending: Boolean) =
    (if (ascending) this else descendingMap()).asSequence().take(limit).map { it.toPair() }.toList()

/** A client's local storage: JSON records, ordered by an integer key within a numbered key space. Give each client a new instance. */
public sealed class Store {
    internal open val path: File? get() = null

    internal abstract fun read(space: Long, keys: LongRange, limit: Int, ascending: Boolean): List<Pair<Long, String>>

    /** The bytes of these records' values. */
    internal abstract fun size(space: Long, keys: LongRange): Long

    internal abstract fun put(space: Long, key: Long, value: String)

    internal abstract fun delete(space: Long, keys: LongRange)

    internal open fun commit() {}

    internal open fun rollback() {}

    /** Called after a failed commit, so that the next one needs less free space. */
    internal open fun conserveSpace() {}

    /** Moves corrupt content aside, continues with an empty store, and returns the old content's location. */
    internal open fun setAside(): File? = null

    internal abstract fun close(erase: Boolean)
}

/** Keeps nothing across restarts, not even unsent messages. */
public class MemoryStore : Store() {
    private val spaces = HashMap<Long, TreeMap<Long, String>>()

    override fun read(space: Long, keys: LongRange, limit: Int, ascending: Boolean) = range(space, keys)?.take(limit, ascending).orEmpty()

    override fun size(space: Long, keys: LongRange) = range(space, keys).orEmpty().values.sumOf { it.toByteArray().size.toLong() }

    override fun put(space: Long, key: Long, value: String) {
        spaces.getOrPut(space) { TreeMap() }[key] = value
    }

    override fun delete(space: Long, keys: LongRange) {
        range(space, keys)?.clear()
    }

    override fun close(erase: Boolean) = spaces.clear()

    private fun range(space: Long, keys: LongRange) = spaces[space]?.subMap(keys.first, true, keys.last, true)
}
