/// Refreshes stale conversations for the sync loop in `Session`. It fetches their summaries and profiles individually, or by
/// scanning the server's conversation list.
@RoostActor final class SummaryFetcher {
    private struct Scan {
        let invalidations: Int
        /// The stored conversations that no page of this scan has included yet.
        var unseen: Set<String>
        var next = JSON.null
        var hasMore = true
    }

    private static let batchSize = 32

    /// Whether the list has been current on this connection.
    private(set) var hasListed: Bool
    /// How many times a queue item invalidated the list, and that count at the start of the last complete scan.
    private(set) var invalidations = 0
    private(set) var scannedInvalidations = 0

    private let store: Store
    private let connection: Connection
    private var scan: Scan?
    private var scanAtMs = Int.min
    /// When each conversation that was read in the last second may be read again.
    private var throttled: [String: Int] = [:]

    init(store: Store, connection: Connection) {
        self.store = store
        self.connection = connection
        hasListed = !store.header.isListStale
    }

    var isScanning: Bool { scan != nil }

    func invalidateList() {
        store.header.isListStale = true
        invalidations += 1
    }

    /// Refreshes the stale conversations, or fetches one page of the list.
    func refresh() async throws {
        let (now, clock) = (store.now, monotonicMs())
        throttled = throttled.filter { $0.value > clock }
        let due = store.due.filter { ($0.isStale || $0.refreshAt <= now) && throttled[$0.id] == nil }.map(\.id)
        let needsList = store.header.isListStale || due.count > Self.batchSize
        if scan == nil, needsList, clock >= scanAtMs {
            (scan, scanAtMs) = (Scan(invalidations: invalidations, unseen: Set(store.conversations.keys)), clock + 1_000)
        }
        if let scan { return try await advance(scan) }
        if !needsList { try await refresh(due) }
    }

    func refresh(_ ids: [String]) async throws {
        guard !ids.isEmpty else { return }
        var (summaries, removed, responses) = ([Conversation](), [String](), [JSON]())
        for (id, request) in ids.map({ ($0, connection.start("conversation", ["conversation": $0, "times": true, "mark": true])) }) {
            throttled[id] = monotonicMs() + 1_000
            do {
                let response = try await connection.finish(request)
                summaries.append(try response.require("conversation"))
                responses.append(response)
            } catch let error as RoostError where error.isNotFound {
                removed.append(id)
            }
        }
        try await fetchProfiles(of: summaries.flatMap(\.displayedUsers))
        try store.transaction {
            for (summary, response) in zip(summaries, responses) {
                store.header.cover(response)
                try store.merge(summary, applied: response.get("applied") ?? 0)
            }
            for id in removed { try store.deleteConversation(id) }
        }
    }

    private func advance(_ current: Scan) async throws {
        var next = current
        if current.hasMore {
            let limit = current.next == .null ? 50 : 200
            let fields: JSON = ["order": "activity", "after": current.next, "limit": limit, "times": true, "mark": true]
            let page = try await connection.request("conversations", fields)
            let summaries: [Conversation] = try page.require("conversations")
            try await fetchProfiles(of: summaries.flatMap(\.displayedUsers))
            try store.transaction {
                store.header.cover(page)
                for summary in summaries { try store.merge(summary, applied: page.get("applied") ?? 0) }
            }
            next.unseen.subtract(summaries.map(\.id))
            (next.next, next.hasMore) = (page["next"], page.flag("more"))
        } else {
            let ids = Array(current.unseen.prefix(Self.batchSize))
            try await refresh(ids)
            next.unseen.subtract(ids)
        }
        scan = next
        guard !next.hasMore, next.unseen.isEmpty else { return }
        try store.transaction { store.header.isListStale = invalidations != current.invalidations }
        (scan, hasListed, scannedInvalidations) = (nil, true, current.invalidations)
    }

    /// Reads the profiles that this connection has not reported yet.
    func fetchProfiles(of all: [String]) async throws {
        let users = Array(Set(all)).filter { store.freshProfiles[$0] == nil }
        for (users, request) in users.chunks(of: Self.batchSize).map({ ($0, connection.start("profiles", ["users": $0])) }) {
            let found = try await connection.optionalResponse(request)
            for user in users where store.freshProfiles[user] == nil { store.freshProfiles[user] = found?.get(user) ?? .empty }
        }
    }
}
