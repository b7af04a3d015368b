package im.roost

import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import java.io.Closeable

/** The live first rows of the conversation list. Close it with its screen. */
public class ConversationList internal constructor(private val engine: Engine, private var length: Long) : Closeable {
    private val state = MutableStateFlow(ListWindow(emptyList(), hasMore = false))

    public val window: StateFlow<ListWindow> = state.asStateFlow()

    /** Shows up to [count] more rows. */
    public suspend fun more(count: Int = PAGE_SIZE) {
        require(count > 0) { "count must be positive" }
        engine.run {
            length += count
            update()
        }
    }

    override fun close(): Unit = engine.post { views.lists -= this@ConversationList }

    internal fun update() {
        val places = engine.views.order.places
        state.value = ListWindow(List(minOf(length, places.size.toLong()).toInt()) { engine.views.row(places[it]) }, places.size > length)
    }
}

/** A listed conversation, with the values that gave it its place. Each change of the conversation replaces it. */
internal class Place(val conv: ConversationRecord, val shown: Conversation) : Comparable<Place> {
    private val sortKey = conv.sortKey
    var row: ListRow? = null

    override fun compareTo(other: Place) = when {
        shown.pinned != other.shown.pinned -> if (shown.pinned) -1 else 1
        sortKey != other.sortKey -> other.sortKey.compareTo(sortKey)
        else -> conv.id.compareTo(other.conv.id)
    }
}

/** Keeps the listed conversations in order, by moving only those that changed. [show] returns null for one that is not listed. */
internal class ListOrder(private val conversations: Map<String, ConversationRecord>, private val show: (ConversationRecord) -> Conversation?) {
    private val byId = HashMap<String, Place>()
    val places = ArrayList<Place>()
    val summaries = ArrayList<Conversation>()

    /** Updates the conversations with the [changed] IDs, or all if that is null. */
    fun update(changed: Set<String>?) {
        if (changed == null) {
            byId.clear()
            places.clear()
            summaries.clear()
            places += conversations.keys.toList().mapNotNull(::place).sorted()
            places.mapTo(summaries) { it.shown }
        }
        for (id in changed.orEmpty()) {
            byId.remove(id)?.let { places.binarySearch(it) }?.let { index ->
                places.removeAt(index)
                summaries.removeAt(index)
            }
            val place = place(id) ?: continue
            val index = places.binarySearch(place).inv()
            places.add(index, place)
            summaries.add(index, place.shown)
        }
    }

    private fun place(id: String) = conversations[id]?.let { conv -> show(conv)?.let { Place(conv, it) } }?.also { byId[id] = it }
}
