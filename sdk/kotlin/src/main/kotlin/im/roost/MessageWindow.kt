package im.roost

/** A page of history to fetch: the messages below [seq] if [isOlder], and otherwise those from [seq] up. */
internal data class PageRequest(val row: Row, val thread: Long?, val seq: Long, val isOlder: Boolean)

private val NOTHING = LongRange(INFINITY, -1)

/**
 * A sliding window of decoded messages for one open timeline: up to [before] messages below the sequence number [pivot], and up to [after] from there
 * on. It mirrors the store from [start] to [end] and is updated incrementally, so a change does not decode the other messages again.
 */
internal class MessageWindow(private val cache: Cache, private val views: Views, around: Long?, val thread: Long?, private val maxLength: Long) {
    private val firstLength = minOf(PAGE.toLong(), maxLength)
    private var pivot = around ?: INFINITY
    private var before = if (around == null) firstLength else firstLength / 2
    private var after = if (around == null) INFINITY else firstLength - before
    private var start = 0L
    private var end = 0L

    /**
     * The range that this window has fetched below the row's `from` (where the complete, current messages begin), and the part of that range which is
     * still current.
     */
    private var covered = NOTHING
    private var current = NOTHING
    private val lowest = (thread ?: 0) + 1

    /** Whether the window reaches the newest message, and grows as messages arrive. */
    private val isFollowing get() = after == INFINITY
    private val length get() = messages.size.toLong()

    val messages = ArrayList<Message>()
    var row: Row? = null
        private set
    var hasOlder = false
    var hasNewer = false
    val oldestNeeded get() = if (indexOf(pivot) < before) lowest else minOf(pivot, messages.firstOrNull()?.seq ?: INFINITY)

    /** The next page that must be fetched to fill the window, if any. */
    val lacking: PageRequest?
        get() {
            val row = row?.takeIf { it.tail != null } ?: return null
            val known = known(row, current)
            val newestNeeded = if (length - indexOf(pivot) < after) INFINITY else messages.lastOrNull()?.seq ?: 0
            if (known.last < newestNeeded) return PageRequest(row, thread, known.last + 1, isOlder = false)
            return PageRequest(row, thread, known.first, isOlder = true).takeIf { known.first > oldestNeeded }
        }

    fun attach(new: Row?) {
        row?.windows?.remove(this)
        row?.unevictable = 0
        row = new?.also { it.windows += this }
        restart()
    }

    /** Resets the window after the stored messages were replaced. A window at the newest message stays there, however many messages were skipped. */
    fun restart() {
        covered = NOTHING
        current = NOTHING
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

    fun outdate(below: Long) {
        current = if (below >= current.last) NOTHING else maxOf(below, current.first)..current.last
    }

    /** Records that this range was fetched. */
    fun cover(page: LongRange) {
        fun join(old: LongRange) =
            if (page.first > old.last + 1 || page.last < old.first - 1) page else minOf(old.first, page.first)..maxOf(old.last, page.last)
        covered = join(covered)
        current = join(current)
    }

    /** Loads or drops messages on both sides of the pivot until each side has its target length, as far as the store allows. */
    fun fit() {
        hasOlder = false
        hasNewer = false
        val row = row ?: return
        val showable = showable(row)
        narrow(minOf(showable.first, pivot), maxOf(showable.last, pivot - 1))
        fitNewer(row, showable.last)
        if (!hasNewer && known(row, current).last == INFINITY) after = INFINITY
        if (isFollowing && before + length - indexOf(pivot) > maxLength) follow(maxLength)
        fitOlder(row, maxOf(showable.first, lowest))
    }

    /** The number of messages below [seq]. */
    private fun indexOf(seq: Long) = messages.binarySearch { it.seq.compareTo(seq) }.let { if (it < 0) it.inv() else it }

    private fun follow(count: Long) {
        pivot = INFINITY
        before = count
    }

    /** Each side loads one message too many, to learn whether there are more. */
    private fun fitNewer(row: Row, last: Long) {
        val wanted = indexOf(pivot) + after
        if (length <= wanted) {
            messages += load(row, end + 1..last, wanted - length + 1, ascending = true)
            end = maxOf(end, last)
        }
        hasNewer = length > wanted || last < INFINITY
        if (length > wanted) narrow(start, messages[wanted.toInt()].seq - 1)
    }

    private fun fitOlder(row: Row, first: Long) {
        if (indexOf(pivot) <= before) {
            messages.addAll(0, load(row, first..<start, before - indexOf(pivot) + 1, ascending = false).asReversed())
            start = minOf(start, first)
        }
        val excess = indexOf(pivot) - before
        hasOlder = excess > 0 || known(row, current).first > lowest
        if (excess > 0) narrow(messages[excess.toInt() - 1].seq + 1, end)
    }

    private fun narrow(first: Long, last: Long) {
        delete(0..<first)
        delete(last + 1..INFINITY)
        start = maxOf(start, first)
        end = minOf(end, last)
    }

    /** The range around this window that [pages] and the row's `from` cover without a hole. */
    private fun known(row: Row, pages: LongRange): LongRange {
        val origin = if (isFollowing) INFINITY else pivot
        val last = if (pages.first <= origin) maxOf(origin - 1, pages.last) else origin - 1
        val first = minOf(origin, row.from)
        return LongRange(if (first <= pages.last + 1) minOf(first, pages.first) else first, if (last + 1 >= row.from) INFINITY else last)
    }

    /** The range that may be displayed: the known range, plus adjacent stored messages that may be outdated. */
    private fun showable(row: Row): LongRange {
        val known = known(row, covered)
        val adjoins = known.last == INFINITY || cache.has(row, row.floor..known.last + 1)
        val first = if (adjoins) minOf(known.first, row.floor) else known.first
        return LongRange(if (thread != null || row.keptTo > 0) 0 else first, if (adjoins) INFINITY else maxOf(known.last, pivot, row.keptTo))
    }

    private fun load(row: Row, seqs: LongRange, count: Long, ascending: Boolean) = cache.messages(row, seqs, thread, ascending)
        .map(Message::fromJson).filter(::matches).take(minOf(count, Int.MAX_VALUE.toLong()).toInt()).toList()

    private fun matches(message: Message) = (thread == null || message.thread == thread) && views.isVisible(checkNotNull(row), message)
}
