/// Fetches history pages and members' read positions for the sync loop in `Session`.
@RoostActor final class PageReader {
    private let store: Store
    private let connection: Connection
    private let rows: RowReader
    /// The keys of the rows whose `reads` this connection has fetched.
    private var withReads: Set<Int> = []

    init(store: Store, connection: Connection, rows: RowReader) {
        self.store = store
        self.connection = connection
        self.rows = rows
    }

    /// Fetches a page of missing `until_delivered` messages, which the server may delete once this device acknowledges them.
    func readKept() async throws {
        if let row = store.rows.values.first(where: \.lacksKeptMessages) { try await extend(row, limit: 200) }
    }

    /// Reads a page for each timeline that lacks one.
    func read(for views: Views) async throws {
        for window in views.windows {
            if let row = window.row, row.hasGap {
                window.forgetScrolling()
                try await rows.read([row.id])
            }
            if let row = window.row, let request = window.lacking {
                if request == .before(row.from), window.thread == nil {
                    try await extend(row, limit: window.pageLimit)
                } else if let page = try await fetch(request, of: row, thread: window.thread, limit: window.pageLimit) {
                    window.take(page, for: request)
                    views.publish(window)
                    store.monitor.signal()
                }
            }
            if let row = window.row, !withReads.contains(row.key), row.summary != nil, row.hasReads { try await readMembers(of: row) }
        }
    }

    private func extend(_ row: Row, limit: Int) async throws {
        guard let page = try await fetch(.before(row.from), of: row, thread: nil, limit: limit) else { return }
        let replaced = try store.messages(in: row, from: max(page.start, row.keptTo + 1), to: row.from - 1, limit: limit + 1)
        var keptTo = 0
        // Before deleting messages that the page lacks, check the retention: under `until_delivered`, these are the only copies.
        if replaced.contains(where: { page.messages.index(ofSeq: $0.seq) == nil }) {
            let response = try await connection.finishUnlessRefused(
                connection.start("conversation", ["conversation": row.id, "times": true]))
            if let summary = response?.get("conversation", as: Conversation.self) { keptTo = try store.keptTo(in: row, by: summary) }
        }
        try store.transaction {
            try store.update(row.id) { row in
                row.keptTo = max(row.keptTo, keptTo)
                try store.take(page, in: &row)
            }
        }
    }

    /// Returns `nil` if the conversation is gone.
    private func fetch(_ page: Window.Page, of row: Row, thread: Int?, limit: Int) async throws -> HistoryPage? {
        var fields: JSON = ["conversation": row.id, "thread": thread, "limit": limit]
        switch page {
        case .before(let seq): fields["before"] = seq < .unbounded ? seq.json : .null
        case .after(let seq): fields["after"] = seq.json
        }
        do {
            return try await connection.request("history", fields).decoded() as HistoryPage
        } catch let error as RoostError where thread != nil && !error.isRetryable && error.code != .badFrame {
            // The user sees no such thread.
            return HistoryPage(unchecked: [:])
        } catch let error as RoostError where error.isGone {
            try store.transaction { try store.deleteRow(row.id) }
            return nil
        }
    }

    private func readMembers(of row: Row) async throws {
        let response = try await connection.finishUnlessRefused(connection.start("members", ["conversation": row.id]))
        withReads.insert(row.key)
        guard let page = response.flatMap(MembersPage.init(json:)) else { return }
        let reads = Dictionary(page.members.filter { !store.user.isSame(as: $0.user) }.map { ($0.user, $0.read) }) { $1 }
        if reads != row.reads { try store.transaction { store.update(row.id) { $0.reads = reads } } }
    }
}
