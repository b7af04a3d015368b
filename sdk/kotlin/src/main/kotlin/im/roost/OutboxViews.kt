package im.roost

import java.util.TreeMap

/** The outbox as the application sees it: immutable lists, in which only the entries that changed are replaced. */
internal class OutboxViews(private val cache: Cache) {
    private data class Shown(val key: Long, val outgoing: Outgoing)

    private sealed interface Group {
        data object Sends : Group

        data object Changes : Group

        /** The sends to a user or a conversation: those in one [thread], or with null all. */
        data class Address(val to: String?, val conversation: String?, val thread: Long?) : Group
    }

    private val shown = HashMap<String, Shown>()
    private val lists = HashMap<Group, KeyedList<Outgoing>>()

    /** The client IDs of the entries that are shown as not durable, by key. */
    private val uncommitted = TreeMap<Long, String>()
    val sends get() = list(Group.Sends)
    val changes get() = list(Group.Changes)

    /** The unsent messages to a [conversation] or its [peer], except those with the client IDs [except]. */
    fun unsent(conversation: String?, peer: String?, thread: Long? = null, except: () -> Set<String> = ::emptySet): List<Outgoing> {
        val all = list(Group.Address(null, conversation, thread)).merged(list(Group.Address(peer, null, thread)))
        return if (all.isEmpty()) all else except().mapNotNull(shown::get).fold(all) { rest, entry -> rest.without(entry.key) }
    }

    /** Catches up with the cache. Returns the conversations whose pending changes differ now. */
    fun update(): Set<String> {
        val ids = cache.outbox.unpublished
        // Entries are committed in order.
        ids += uncommitted.values.takeWhile { id -> cache.outbox[id]?.let(cache::isCommitted) != false }
        val current = ids.associateWith { id -> cache.outbox[id]?.let(::describe) }
        ids.clear()
        // A reload may give a key to another entry, so all removals come first.
        val removed = current.keys.mapNotNull(shown::get).onEach(::remove)
        val added = current.values.filterNotNull().onEach(::add)
        return (removed + added).filter { it.outgoing.operation != "send" }.mapTo(HashSet()) { it.outgoing.conversation.orEmpty() }
    }

    private fun describe(entry: OutboxEntry) = Shown(entry.key, entry.toOutgoing(cache.files.staged, cache.isCommitted(entry)))

    private fun add(entry: Shown) {
        shown[entry.outgoing.clientId] = entry
        if (!entry.outgoing.isDurable) uncommitted[entry.key] = entry.outgoing.clientId
        for (group in groupsOf(entry.outgoing)) lists[group] = list(group).merged(KeyedList(entry.key, entry.outgoing))
    }

    private fun remove(entry: Shown) {
        shown -= entry.outgoing.clientId
        uncommitted -= entry.key
        for (group in groupsOf(entry.outgoing)) {
            val rest = list(group).without(entry.key)
            if (rest.isEmpty()) lists -= group else lists[group] = rest
        }
    }

    private fun list(group: Group) = lists[group] ?: KeyedList()

    private fun groupsOf(entry: Outgoing): Set<Group> = with(entry) {
        if (operation != "send") return setOf(Group.Changes)
        setOf(Group.Sends, Group.Address(to, conversation, null), Group.Address(to, conversation, thread))
    }
}
