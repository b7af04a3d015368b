package im.roost

/**
 * An immutable list in the order of its values' keys. A changed list shares all but one path of its tree with the original, so that publishing it
 * copies nothing. See Okasaki and Gill, "Fast Mergeable Integer Maps". Keys must not be negative.
 */
internal class KeyedList<T> private constructor(private val root: Node<T>?) : AbstractList<T>() {
    constructor() : this(null)
    constructor(key: Long, value: T) : this(Leaf(key, value))

    override val size get() = root?.size ?: 0

    override fun get(index: Int): T {
        if (root == null || index !in indices) throw IndexOutOfBoundsException("index $index in a list of $size")
        return root.valueAt(index)
    }

    /** The values of both lists, which must have no key in common. */
    fun merged(other: KeyedList<T>) = KeyedList(if (root == null || other.root == null) root ?: other.root else merge(root, other.root))

    fun without(key: Long) = KeyedList(root?.without(key))

    override fun equals(other: Any?) = (other is KeyedList<*> && root == other.root) || super.equals(other)

    override fun hashCode() = super.hashCode()
}

/** A subtree whose keys equal [key] in the bits above [bit]. */
private sealed class Node<T>(open val key: Long, val bit: Long, val size: Int)

private data class Leaf<T>(override val key: Long, val value: T) : Node<T>(key, 0, 1)

private data class Branch<T>(val low: Node<T>, val high: Node<T>) : Node<T>(low.key, (low.key xor high.key).takeHighestOneBit(), low.size + high.size)

private fun <T> Node<T>.valueAt(index: Int): T = when (this) {
    is Leaf -> value
    is Branch -> if (index < low.size) low.valueAt(index) else high.valueAt(index - low.size)
}

private fun <T> Node<T>.without(removed: Long): Node<T>? = when (this) {
    is Leaf -> takeIf { key != removed }
    is Branch if removed and bit == 0L -> low.without(removed)?.let { Branch(it, high) } ?: high
    is Branch -> high.without(removed)?.let { Branch(low, it) } ?: low
}

private fun <T> merge(a: Node<T>, b: Node<T>): Node<T> = when {
    a.bit < b.bit -> merge(b, a)
    a !is Branch || (a.key xor b.key).takeHighestOneBit() > a.bit -> if (a.key < b.key) Branch(a, b) else Branch(b, a)
    b is Branch && a.bit == b.bit -> Branch(merge(a.low, b.low), merge(a.high, b.high))
    b.key and a.bit == 0L -> Branch(merge(a.low, b), a.high)
    else -> Branch(a.low, merge(a.high, b))
}
