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
    val outgoing = OutboxViews(cache)
    private var lastExpiry = 0L
    private var nextExpiry = INFINITY

    /** Updates the views of the conversations with the [changed] IDs, or of all if that is null. */
    fun publish(changed: Set<String>?) {
        val amended = outgoing.update()
        val affected = changed?.plus(amended)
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
        outbox.value = outgoing.sends
        pendingChanges.value = outgoing.changes
        if (isListChanged || outbox.value !== previous) lists.forEach(ConversationList::update)
        for (history in histories) history.update(affected)
    }

    /** A listed conversation's row, which is built only after a change. */
    fun row(place: Place): ListRow {
        val conv = place.conv
        val pending = outgoing.unsent(conv.id, conv.peer)
        place.row?.let { if (it.pending == pending) return it }
        val senders = conv.senders.keys.mapNotNull { user -> profiles.value[user]?.let { user to it } }.toMap()
        return ListRow(place.shown, conv.draft, pending, senders).also { place.row = it }
    }

    /** Applies the pending edits and reactions to a message. Returns null if a recall is pending. */
    fun withChanges(conv: ConversationRecord, stored: Message): Message? {
        val changes = cache.outbox.changesOf(conv.id, stored.seq)
        return changes.fold(stored) { message, entry ->
            when (entry.operation) {
                "recall" -> return null
                "react" -> reacted(message, entry.fields.getString("reaction"), entry.fields.optBoolean("on", true))
                else -> edited(message, entry)
            }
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

    private fun displayedSummary(conv: ConversationRecord): Conversation? {
        var summary = conv.summary?.takeUnless { it.hidden } ?: return null
        if (cache.outbox.changesOf(conv.id, null).any { it.operation == "leave" }) return null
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
