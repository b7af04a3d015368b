let pageSize = 50

/// A sliding window of decoded messages for one open timeline. It has every stored message with a `seq` from `floor` to `top`, and possibly
/// fetched messages that are not stored.
@RoostActor final class Window {
    enum Page: Equatable {
        case before(Int)
        case after(Int)
    }

    let chat: Chat
    let thread: Int?
    let timeline = Live(Timeline())
    private(set) var conversation: String?
    /// The streaming messages, by `seq`.
    private(set) var streaming: [Int: Message] = [:]
    /// The next page that must be fetched to fill the window, if any.
    private(set) var missingPage: Page?

    private let store: Store
    private let maxLength: Int
    private var messages: [Message] = []
    private var top: Int
    private(set) var floor = Int.unbounded
    /// The messages from this `seq` to `top` are complete and current. Unlike `ConversationRecord.validFrom`, eviction does not raise it.
    private var validFrom = Int.unbounded
    /// The target number of messages up to `top`, and the number still to add after `top`.
    private var targetLength: Int
    private var pendingNewer: Int
    /// A lower bound on the messages' expiry times, valid for the retention settings in `expiryRule`.
    private var firstExpiry = Int.unbounded
    private var expiryRule: [Int?] = []

    init(store: Store, chat: Chat, around: Int?, thread: Int?, maxLength: Int?) {
        self.store = store
        self.chat = chat
        self.thread = thread
        self.maxLength = max(1, maxLength ?? .unbounded)
        top = around.map { min(max($0, 1), .unbounded) - 1 } ?? .unbounded
        let length = min(pageSize, self.maxLength)
        pendingNewer = around == nil ? 0 : (length + 1) / 2
        targetLength = length - pendingNewer
        reset()
    }

    var conv: ConversationRecord? { conversation.flatMap { store.conversations[$0] } }
    var hasNewer: Bool { top < .unbounded }
    var hasOlder: Bool { conv.map { max(floor, validFrom) > lowest(in: $0) } ?? false }

    var visible: [Message] {
        let now = store.now
        guard firstExpiry <= now, let conv else { return messages }
        let unexpired = messages.filter { conv.expiry(of: $0) > now }
        if unexpired.count == messages.count { firstExpiry = messages.map(conv.expiry).min() ?? .unbounded }
        return unexpired
    }

    /// How many messages to request, so that the window does not exceed its target length.
    var pageLimit: Int {
        let unexpired = visible
        let missing = missingPage == .after(top) ? pendingNewer : max(0, targetLength - unexpired.count) + unexpired.position(of: validFrom)
        return max(1, min(missing, pageSize))
    }

    func extendOlder(by count: Int) { targetLength = max(targetLength, visible.count + max(0, min(count, maxLength, .unbounded))) }

    func extendNewer(by count: Int) { pendingNewer = max(pendingNewer, min(count, maxLength)) }

    /// Shrinks the target to one page after skipping a backlog, since the messages that the user had scrolled to are now far back.
    func resetScrollback() {
        if !hasNewer { targetLength = min(targetLength, pageSize) }
    }

    func committed(_ commit: Commit) {
        if commit.isReload { return reset() }
        guard let changes = conversation.flatMap({ commit.messages[$0] }) else { return }
        for change in changes { apply(change) }
    }

    /// Loads messages from the store, and updates `missingPage`.
    func refresh() throws {
        // Keep the current conversation if the lookup fails: deleting a user changes the conversation's `peer`.
        if let id = store.conversation(of: chat), id != conversation {
            conversation = id
            reset()
        }
        missingPage = nil
        guard let conv else { return reset() }
        if expiryRule != [conv.ttlMs, conv.retainedUpTo] { (expiryRule, firstExpiry) = ([conv.ttlMs, conv.retainedUpTo], 0) }
        if store.isOpen {
            try loadOlder(conv)
            try loadNewer(conv)
        }
        if conv.validFrom <= validFrom { validFrom = min(validFrom, max(conv.validFrom, floor)) }
        trim()
        let unexpired = visible
        if validFrom > lowest(in: conv), unexpired.count < targetLength || unexpired.first?.seq ?? .unbounded < validFrom {
            missingPage = .before(validFrom)
        } else {
            targetLength = min(targetLength, max(unexpired.count, pageSize), maxLength)
            if hasNewer, pendingNewer > 0 { missingPage = .after(top) }
        }
    }

    /// Adds a fetched page to the window without storing it.
    func merge(_ page: HistoryPage, for request: Page) {
        guard request == missingPage, let conv else { return }
        switch request {
        case .before(let end):
            remove(from: max(page.start, conv.retainedUpTo + 1), to: end - 1)
            for message in page.messages.reversed() { insert(message) }
            validFrom = max(page.start, floor)
        case .after:
            append(page.messages, hasMore: page.more)
        }
    }

    /// Removes the expired messages that are only in memory, which the store's purge does not reach.
    func purge(nodeTime: Int) {
        guard firstExpiry <= nodeTime, let conv, !conv.isStale else { return }
        for message in messages where message.seq < conv.validFrom && conv.expiry(of: message) <= nodeTime {
            apply(.delete(from: message.seq, to: message.seq))
        }
    }

    private var end: Int { min(top + 1, .unbounded) }

    private func lowest(in conv: ConversationRecord) -> Int { min(max(thread ?? 0, conv.clearedTo), .unbounded) + 1 }

    private func reset() {
        targetLength = max(targetLength, messages.count)
        (messages, streaming, floor, validFrom) = ([], [:], end, end)
    }

    private func apply(_ change: MessageChange) {
        switch change {
        case .put(let message): insert(message)
        case .modify(let seq, let modify):
            guard var message = messages.index(ofSeq: seq).map({ messages[$0] }) else { return }
            modify(&message)
            insert(message)
        case .delete(let first, let last):
            if let reply = remove(from: first, to: last).last(where: { $0.thread != thread }) {
                validFrom = max(validFrom, reply.seq)
            }
        case .invalidate(let seq): validFrom = min(max(validFrom, seq), end)
        }
    }

    private func insert(_ message: Message) {
        let seq = message.seq
        guard seq >= floor, seq <= top, thread == nil || message.thread == thread else { return }
        messages.replaceSubrange(messages.position(of: seq)..<messages.position(of: seq + 1), with: [message])
        firstExpiry = min(firstExpiry, conv?.expiry(of: message) ?? 0)
        streaming[seq] = message.streaming ? message : nil
    }

    @discardableResult private func remove(from first: Int, to last: Int) -> [Message] {
        let (start, end) = (messages.position(of: first), messages.position(of: last + 1))
        guard start < end else { return [] }
        defer { messages.removeSubrange(start..<end) }
        streaming = streaming.filter { $0.key < first || $0.key > last }
        return Array(messages[start..<end])
    }

    private func append(_ newer: [Message], hasMore: Bool) {
        let count = messages.count
        top = hasMore ? newer.last?.seq ?? .unbounded : .unbounded
        for message in newer { insert(message) }
        pendingNewer = hasNewer ? pendingNewer - (messages.count - count) : 0
    }

    private func loadOlder(_ conv: ConversationRecord) throws {
        while floor > 0, case let missing = targetLength - visible.count, missing > 0 {
            let limit = min(missing, 500)
            let found = try store.messages(in: conv, from: lowest(in: conv), to: floor - 1, limit: limit)
            floor = found.count < limit ? 0 : found[0].seq
            for message in found { insert(message) }
        }
    }

    private func loadNewer(_ conv: ConversationRecord) throws {
        while hasNewer, pendingNewer > 0 {
            let limit = min(pendingNewer, 500)
            var found = try store.messages(in: conv, from: top + 1, limit: limit, newest: false)
            let isCurrent = conv.validFrom <= top + 1
            // Outdated messages are shown too, as long as they leave no hole.
            if !isCurrent { found = found.enumerated().prefix { $1.seq == top + 1 + $0 || $1.seq <= conv.retainedUpTo }.map(\.element) }
            if !isCurrent, found.isEmpty { return }
            append(found, hasMore: (found.count == limit || !isCurrent) && found.last?.seq != conv.tail)
            if !isCurrent { validFrom = end }
        }
    }

    /// Shortens the end that is not being extended.
    private func trim() {
        let excess = min(messages.count, targetLength) - maxLength
        if excess > 0 {
            top = messages[messages.count - excess - 1].seq
            remove(from: top + 1, to: .unbounded)
            (targetLength, validFrom, pendingNewer) = (targetLength - excess, min(validFrom, end), 0)
        }
        guard messages.count > maxLength else { return }
        floor = messages[messages.count - maxLength].seq
        remove(from: 0, to: floor - 1)
        validFrom = max(validFrom, floor)
    }
}

extension [Message] {
    /// The index of the first message at or after `seq`.
    fileprivate func position(of seq: Int) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle].seq < seq { low = middle + 1 } else { high = middle }
        }
        return low
    }

    func index(ofSeq seq: Int) -> Int? {
        let index = position(of: seq)
        return index < count && self[index].seq == seq ? index : nil
    }
}
