package im.roost

/** A page of history to fetch: the messages below [seq] if [isOlder], and otherwise those from [seq] up. */
internal data class PageRequest(val conv: ConversationRecord, val thread: Long?, val seq: Long, val isOlder: Boolean)

private val EMPTY_RANGE = LongRange(INFINITY, -1)

/**
 * A sliding window of decoded messages for one open timeline: up to [before] messages below the sequence number [pivot], and up to [after] from there
 * on. It mirrors the store from [start] to [end] and is updated incrementally, so a change does not decode the other messages again.
 */
internal class MessageWindow(private val cache: Cache, private val views: Views, around: Long?, val thread: Long?, private val maxLength: Long) {
    private val firstLength = minOf(PAGE_SIZE.toLong(), maxLength)
    private var pivot = around ?: INFINITY
    private var before = if (around == null) firstLength else firstLength / 2
    private var after = if (around == null) INFINITY else firstLength - before
    private var start = 0L
    private var end = 0L

    /**
     * The range that this window has fetched below the conversation's `validFrom` (where the complete, current messages begin), and the part of that
     * range which is still current.
     */
    private var fetched = EMPTY_RANGE
    private var fresh = EMPTY_RANGE
    private val minSeq = (thread ?: 0) + 1

    /** Whether the window reaches the newest message, and grows as messages arrive. */
    private val isFollowing get() = after == INFINITY
    private val length get() = messages.size.toLong()

    val messages = ArrayList<Message>()
    var conv: ConversationRecord? = null
        private set
    var hasOlder = false
    var hasNewer = false
    val oldestNeeded get() = if (indexOf(pivot) < before) minSeq else minOf(pivot, messages.firstOrNull()?.seq ?: INFINITY)

    /** The next page that must be fetched to fill the window, if any. */
    val missingPage: PageRequest?
        get() {
            val conv = conv?.takeIf { it.tail != null } ?: return null
            val contiguousRange = contiguousRange(conv, fresh)
            val newestNeeded = if (length - indexOf(pivot) < after) INFINITY else messages.lastOrNull()?.seq ?: 0
            if (contiguousRange.last < newestNeeded) return PageRequest(conv, thread, contiguousRange.last + 1, isOlder = false)
            return PageRequest(conv, thread, contiguousRange.first, isOlder = true).takeIf { contiguousRange.first > oldestNeeded }
        }

    fun attach(new: ConversationRecord?) {
        conv?.windows?.remove(this)
        conv?.unevictableBytes = 0
        conv = new?.also { it.windows += this }
        restart()
    }

    /** Resets the window after the stored messages were replaced. A window at the newest message stays there, however many messages were skipped. */
    fun restart() {
        fetched = EMPTY_RANGE
        fresh = EMPTY_RANGE
        if (isFollowing && pivot < INFINITY) follow(firstLength)
        clear()
    }

    /** Drops the decoded messages, so that [fit] reloads them. */
    fun clear() {
        messages.clear()
        start = pivot
        end = pivot - 1
    }

    fun older(count: Long) {
        pivot = messages.firstOrNull()?.seq ?: pivot
        before = if (hasOlder || messages.isEmpty()) minOf(count, maxLength) else 0
        if (pivot < INFINITY && (!isFollowing || length + before > maxLength)) {
            after = maxOf(1, minOf(length, maxLength - before))
            before = minOf(before, maxLength - after)
        }
    }

    fun newer(count: Long) {
        if (isFollowing) return
        messages.lastOrNull()?.let { pivot = it.seq + 1 }
        after = minOf(count, maxLength - 1)
        before = minOf(length, maxLength - after)
    }

    fun put(message: Message) {
        if (message.seq !in start..end) return
        delete(message.seq..message.seq)
        if (matches(message)) messages.add(indexOf(message.seq), message)
    }

    fun delete(seqs: LongRange) = messages.subList(indexOf(seqs.first), indexOf(seqs.last + 1)).clear()

    fun invalidate(below: Long) {
        fresh = if (below >= fresh.last) EMPTY_RANGE else maxOf(below, fresh.first)..fresh.last
    }

    /** Records that this range was fetched. */
    fun markFetched(page: LongRange) {
        fun join(old: LongRange) =
            if (page.first > old.last + 1 || page.last < old.first - 1) page else minOf(old.first, page.first)..maxOf(old.last, page.last)
        fetched = join(fetched)
        fresh = join(fresh)
    }

    /** Loads or drops messages on both sides of the pivot until each side has its target length, as far as the store allows. */
    fun fit() {
        hasOlder = false
        hasNewer = false
        val conv = conv ?: return
        val displayableRange = displayableRange(conv)
        trimTo(minOf(displayableRange.first, pivot), maxOf(displayableRange.last, pivot - 1))
        fitNewer(conv, displayableRange.last)
        if (!hasNewer && contiguousRange(conv, fresh).last == INFINITY) after = INFINITY
        if (isFollowing && before + length - indexOf(pivot) > maxLength) follow(maxLength)
        fitOlder(conv, maxOf(displayableRange.first, minSeq))
    }

    /** The number of messages below [seq]. */
    private fun indexOf(seq: Long) = messages.binarySearch { it.seq.compareTo(seq) }.let { if (it < 0) it.inv() else it }

    private fun follow(count: Long) {
        pivot = INFINITY
        before = count
    }

    /** Each side loads one message too many, to learn whether there are more. */
    private fun fitNewer(conv: ConversationRecord, last: Long) {
        val targetLength = indexOf(pivot) + after
        if (length <= targetLength) {
            messages += load(conv, end + 1..last, targetLength - length + 1, ascending = true)
            end = maxOf(end, last)
        }
        hasNewer = length > targetLength || last < INFINITY
        if (length > targetLength) trimTo(start, messages[targetLength.toInt()].seq - 1)
    }

    private fun fitOlder(conv: ConversationRecord, first: Long) {
        if (indexOf(pivot) <= before) {
            messages.addAll(0, load(conv, first..<start, before - indexOf(pivot) + 1, ascending = false).asReversed())
            start = minOf(start, first)
        }
        val excess = indexOf(pivot) - before
        hasOlder = excess > 0 || contiguousRange(conv, fresh).first > minSeq
        if (excess > 0) trimTo(messages[excess.toInt() - 1].seq + 1, end)
    }

    private fun trimTo(first: Long, last: Long) {
        delete(0..<first)
        delete(last + 1..INFINITY)
        start = maxOf(start, first)
        end = minOf(end, last)
    }

    /** The range around this window that [pages] and the conversation's `validFrom` cover without a gap. */
    private fun contiguousRange(conv: ConversationRecord, pages: LongRange): LongRange {
        val origin = if (isFollowing) INFINITY else pivot
        val last = if (pages.first <= origin) maxOf(origin - 1, pages.last) else origin - 1
        val first = minOf(origin, conv.validFrom)
        return LongRange(if (first <= pages.last + 1) minOf(first, pages.first) else first, if (last + 1 >= conv.validFrom) INFINITY else last)
    }

    /** The range that may be displayed: the contiguous range, plus adjacent stored messages that may be outdated. */
    private fun displayableRange(conv: ConversationRecord): LongRange {
        val contiguousRange = contiguousRange(conv, fetched)
        val isContiguous = contiguousRange.last == INFINITY || cache.has(conv, conv.floor..contiguousRange.last + 1)
        val first = if (isContiguous) minOf(contiguousRange.first, conv.floor) else contiguousRange.first
        return LongRange(
            if (thread != null ||
                conv.retainedUpTo > 0
            ) {
                0
            } else {
                first
            },
            if (isContiguous) INFINITY else maxOf(contiguousRange.last, pivot, conv.retainedUpTo),
        )
    }

    private fun load(conv: ConversationRecord, seqs: LongRange, count: Long, ascending: Boolean) = cache.messages(conv, seqs, thread, ascending)
        .map(Message::fromJson).filter(::matches).take(minOf(count, Int.MAX_VALUE.toLong()).toInt()).toList()

    private fun matches(message: Message) = (thread == null || message.thread == thread) && views.isVisible(checkNotNull(conv), message)
}
