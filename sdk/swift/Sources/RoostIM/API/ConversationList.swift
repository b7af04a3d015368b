/// What the user is writing in a conversation. After a restore of the cluster, it refers to no message.
public struct SavedDraft: Hashable, JSONConvertible {
    public var body: String
    /// The `seq` of the message that it replies to.
    public var replyTo: Int?
    /// The `seq` of the message that it edits.
    public var edit: Int?

    public init(_ body: String, replyTo: Int? = nil, edit: Int? = nil) {
        self.body = body
        self.replyTo = replyTo
        self.edit = edit
    }

    public init?(json: JSON) {
        guard let body: String = json.get("body") else { return nil }
        self.init(body, replyTo: json.get("reply_to"), edit: json.get("edit"))
    }

    public var json: JSON { ["body": body, "reply_to": replyTo, "edit": edit] }
}

/// A row of the conversation list.
public struct ListRow: Identifiable, Equatable, Sendable {
    public let conversation: Conversation
    public let draft: SavedDraft?
    /// Its waiting and failed messages, oldest first.
    public var pending: [Outgoing] { unsent.array }
    /// The profiles of its stored messages' senders.
    public let senders: [String: Profile]
    let unsent: EntryList

    public var id: String { conversation.id }
}

/// What a list screen shows.
public struct ListWindow: Equatable, Sendable {
    public internal(set) var rows: [ListRow] = []
    public internal(set) var hasMore = false

    public init() {}

    init(rows: [ListRow], hasMore: Bool) {
        self.rows = rows
        self.hasMore = hasMore
    }
}

/// The first rows of the conversation list. Iterating yields its current state and each newer one. It closes when its last reference and
/// iterator are gone.
@RoostActor public final class ConversationList {
    private let order: ListOrder
    private let opened: ListOrder.Window
    private nonisolated let live: Live<ListWindow>

    init(_ order: ListOrder, length: Int) {
        self.order = order
        opened = ListOrder.Window(length: Swift.max(0, Swift.min(length, .unbounded)))
        live = opened.live
        order.open(opened)
    }

    deinit {
        Task { @RoostActor [order, opened] in order.close(opened) }
    }

    /// The current state. Any thread may read it.
    public nonisolated var window: ListWindow { live.value }

    /// Shows up to `count` more rows.
    public func more(_ count: Int = 50) {
        opened.length += Swift.max(0, Swift.min(count, .unbounded - opened.length))
        order.publish(opened)
    }

    /// Stops updates, and ends all iterations.
    public func close() { order.close(opened) }
}

extension ConversationList: AsyncSequence {
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let owner: ConversationList
        fileprivate var values: AsyncStream<ListWindow>.Iterator

        public mutating func next() async -> ListWindow? {
            defer { withExtendedLifetime(owner) {} }
            return await values.next()
        }
    }

    public nonisolated func makeAsyncIterator() -> AsyncIterator { AsyncIterator(owner: self, values: live.makeAsyncIterator()) }
}
