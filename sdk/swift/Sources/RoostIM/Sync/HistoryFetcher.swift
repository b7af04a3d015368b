/// Fetches history pages and members' read positions for the sync loop in `Session`.
@RoostActor final class HistoryFetcher {
    private let store: Store
    private let connection: Connection
    private let summaries: SummaryFetcher
    /// The keys of the conversations whose read receipts this connection has fetched.
    private var fetchedReceipts: Set<Int> = []

    init(store: Store, connection: Connection, summaries: SummaryFetcher) {
        self.store = store
        self.connection = connection
        self.summaries = summaries
    }

    /// Fetches a page of missing `until_delivered` messages, which the server may delete once this device acknowledges them.
    func backfill() async throws {
        if let conv = store.due.first(where: \.needsBackfill) { try await fetchOlder(conv, limit: 200) }
    }

    /// Fetches the next missing page and the read receipts of each open timeline.
    func refresh(for views: Views) async throws {
        for window in views.windows {
            if let conv = window.conv, conv.hasGap {
                window.resetScrollback()
                try await summaries.refresh([conv.id])
            }
            if let conv = window.conv, let request = window.missingPage {
                if request == .before(conv.validFrom), window.thread == nil {
                    try await fetchOlder(conv, limit: window.pageLimit)
                } else if let page = try await fetch(request, of: conv, thread: window.thread, limit: window.pageLimit) {
                    store.header.cover(page.json)
                    window.merge(page, for: request)
                    views.publish(window)
                    store.monitor.signal()
                }
            }
            if let conv = window.conv, !fetchedReceipts.contains(conv.key), conv.summary != nil, conv.hasReceipts {
                try await fetchReceipts(of: conv)
            }
        }
    }

    private func fetchOlder(_ conv: ConversationRecord, limit: Int) async throws {
        guard let page = try await fetch(.before(conv.validFrom), of: conv, thread: nil, limit: limit) else { return }
        let replaced = try store.messages(in: conv, from: max(page.start, conv.retainedUpTo + 1), to: conv.validFrom - 1, limit: limit + 1)
        var retainedUpTo = 0
        // Before deleting messages that the page lacks, check the retention: under `until_delivered`, these are the only copies.
        if replaced.contains(where: { page.messages.index(ofSeq: $0.seq) == nil }) {
            let response = try await connection.optionalResponse(
                connection.start("conversation", ["conversation": conv.id, "times": true]))
            if let summary = response?.get("conversation", as: Conversation.self) {
                retainedUpTo = try store.retainedUpTo(in: conv, by: summary)
            }
        }
        try store.transaction {
            store.header.cover(page.json)
            try store.update(conv.id) { conv in
                conv.retainedUpTo = max(conv.retainedUpTo, retainedUpTo)
                try store.merge(page, in: &conv)
            }
        }
    }

    /// Returns `nil` if the conversation was deleted or the user is no longer a member.
    private func fetch(_ page: Window.Page, of conv: ConversationRecord, thread: Int?, limit: Int) async throws -> HistoryPage? {
        var fields: JSON = ["conversation": conv.id, "thread": thread, "limit": limit, "mark": true]
        switch page {
        case .before(let seq): fields["before"] = seq < .unbounded ? seq.json : .null
        case .after(let seq): fields["after"] = seq.json
        }
        do {
            return try await connection.request("history", fields).decoded() as HistoryPage
        } catch let error as RoostError where thread != nil && !error.isRetryable && error.code != .badFrame {
            // The thread does not exist or is not visible to the user. This page leaves the mark as it is.
            return HistoryPage(unchecked: ["mark": store.header.cacheMark, "applied": store.header.cacheApplied])
        } catch let error as RoostError where error.isNotFound {
            try store.transaction { try store.deleteConversation(conv.id) }
            return nil
        }
    }

    private func fetchReceipts(of conv: ConversationRecord) async throws {
        let response = try await connection.optionalResponse(connection.start("members", ["conversation": conv.id]))
        fetchedReceipts.insert(conv.key)
        guard let page = response.flatMap(MembersPage.init(json:)) else { return }
        let reads = Dictionary(page.members.filter { !store.user.isSame(as: $0.user) }.map { ($0.user, $0.read) }) { $1 }
        if reads != conv.reads { try store.transaction { store.update(conv.id) { $0.reads = reads } } }
    }
}
