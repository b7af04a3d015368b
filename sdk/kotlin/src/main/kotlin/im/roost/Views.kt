package im.roost

import kotlinx.coroutines.flow.MutableStateFlow

/** Derives the application's observable state (conversation list, outbox, profiles, timelines) from the cache, with pending changes applied. */
internal class Views(private val cache: Cache) {
    val conversations = MutableStateFlow<List<Conversation>>(emptyList())
    val outbox = MutableStateFlow<List<Outgoing>>(emptyList())
    val pendingChanges = MutableStateFlow<List<Outgoing>>(emptyList())
    val profiles = MutableStateFlow<Map<String, Profile>>(emptyMap())
    val histories = LinkedHashSet<History>()
    val lists = LinkedHashSet<ConversationList>()
    val order = ListOrder(cache.conversations, ::displayedSummary)
    private var lastExpiry = 0L
    private var nextExpiry = INFINITY

    /** The unsent messages, by their conversation or recipient. */
    private var unsent = emptyMap<Pair<String?, String?>, List<Outgoing>>()

    /** The pending edits, recalls, reactions and leaves, by conversation. */
    var changes = emptyMap<String, List<OutboxEntry>>()
        private set

    /** Updates the views of the conversations with the [changed] IDs, or of all if that is null. */
    fun publish(changed: Set<String>?) {
        val before = changes.keys
        val (sends, others) = cache.outbox.values.partition { it.isSend }
        changes = others.filter { it.error == null }.groupBy { it.conversation.orEmpty() }
        val affected = changed?.plus(before + changes.keys)
        if (cache.haveProfilesChanged) {
            profiles.value = buildMap { for ((user, json) in cache.profiles) if (json != null) put(user, Profile.fromJson(json)) }
            cache.haveProfilesChanged = false
        }
        val isListChanged = affected?.isEmpty() != true
        if (isListChanged) {
            order.update(affected)
            conversations.value = ArrayList(order.summaries)
        }
        val previous = outbox.value
        outbox.value = sends.map(::outgoing)
        pendingChanges.value = others.map(::outgoing)
        unsent = outbox.value.groupBy { it.conversation to it.to }
        if (isListChanged || outbox.value !== previous) lists.forEach(ConversationList::update)
        for (history in histories) history.update(affected)
    }

    /** A listed conversation's row, which is built only after a change. */
    fun row(place: Place): ListRow {
        val conv = place.conv
        val (byId, byPeer) = unsent[conv.id to null].orEmpty() to unsent[null to conv.peer].orEmpty()
        val pending = if (byId.isEmpty() || byPeer.isEmpty()) byId + byPeer else outbox.value.filter((byId + byPeer).toSet()::contains)
        place.row?.let { if (it.pending == pending) return it }
        val senders = conv.senders.keys.mapNotNull { user -> profiles.value[user]?.let { user to it } }.toMap()
        return ListRow(place.shown, conv.draft, pending, senders).also { place.row = it }
    }

    /** Applies the pending edits and reactions to a message. Returns null if a recall is pending. */
    fun withChanges(conv: ConversationRecord, stored: Message): Message? = changes[conv.id].orEmpty().fold(stored) { message, entry ->
        val fields = entry.fields
        when {
            fields.long("seq") != message.seq -> message
            entry.operation == "recall" -> return null
            entry.operation == "react" -> reacted(message, fields.getString("reaction"), fields.optBoolean("on", true))
            else -> edited(message, entry)
        }
    }

    /** Hides newly expired messages. If the clock was corrected backwards, restores those that were hidden too early. */
    fun expire() {
        if (cache.now in lastExpiry..<nextExpiry) return
        if (cache.now < lastExpiry) {
            for (history in histories) history.window.clear()
            lastExpiry = 0
        }
        nextExpiry = INFINITY
        publish(null)
    }

    /** Whether a message has not expired. Also records its expiry time for [expire]. */
    fun isVisible(conv: ConversationRecord, message: Message): Boolean {
        val expiry = conv.expiry(message)
        val isVisible = expiry > cache.now
        if (isVisible) nextExpiry = minOf(nextExpiry, expiry) else lastExpiry = maxOf(lastExpiry, expiry)
        return isVisible
    }

    private fun outgoing(entry: OutboxEntry) = entry.toOutgoing(cache.files.staged, cache.isCommitted(entry))

    private fun displayedSummary(conv: ConversationRecord): Conversation? {
        var summary = conv.summary?.takeUnless { it.hidden } ?: return null
        if (changes[conv.id]?.any { it.operation == "leave" } == true) return null
        val last = summary.last?.takeIf { isVisible(conv, it) }?.let { withChanges(conv, it) ?: newestVisible(conv) }
        if (last !== summary.last) summary = summary.copy(last = last)
        if (conv.pendingReadSeq == 0L) return summary
        if (conv.pendingReadSeq >= summary.tail) summary = summary.copy(unread = 0, mentions = 0)
        return summary.copy(read = maxOf(summary.read, conv.pendingReadSeq), markedUnread = false)
    }

    private fun newestVisible(conv: ConversationRecord) = cache.read {
        cache.messages(conv, conv.floor..INFINITY).map(Message::fromJson).filter {
            isVisible(conv, it)
        }.firstNotNullOfOrNull { withChanges(conv, it) }
    }

    private fun edited(message: Message, entry: OutboxEntry) = with(entry.fields) {
        val base = message.copy(data = optJSONObject("data")?.strings() ?: message.data)
        if (has("body") || has("body_base64")) base.copy(body = text("body"), bodyBase64 = text("body_base64"), editedAtMs = entry.atMs) else base
    }

    private fun reacted(message: Message, text: String, isOn: Boolean): Message {
        val reactions = message.reactions.associateByTo(LinkedHashMap()) { it.text }
        if ((reactions[text]?.mine == true) == isOn) return message
        reactions[text] = Reaction(text, (reactions[text]?.count ?: 0) + if (isOn) 1 else -1, isOn)
        return message.copy(reactions = reactions.values.filter { it.count > 0 })
    }
}
