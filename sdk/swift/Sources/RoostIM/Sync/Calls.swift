/// Runs the requests that bypass the outbox and are not persisted. Each is retried across connections while its caller waits. Writes with
/// the same ordering key (lane), which is their conversation or else their operation, run in order.
@RoostActor final class Calls {
    private static let idempotent: Set = ["send", "edit", "recall", "create_conversation"]
    private static let queries: Set = [
        "conversation", "conversations", "history", "members", "partial", "ping", "presence", "profiles", "pull", "reactions", "readers",
        "relations", "search", "unread",
    ]

    private let store: Store
    private let connections: ConnectionManager
    private let access: StoreAccess
    private let lanes = KeyedMutex()
    private var waiting: [String: (fields: JSON, earlierEntries: Set<String>, isInvalidated: Bool)] = [:]

    init(store: Store, connections: ConnectionManager, access: StoreAccess) {
        self.store = store
        self.connections = connections
        self.access = access
    }

    var count: Int { waiting.count }

    func call(_ operation: String, _ request: JSON, prepare: @RoostActor () async -> Void = {}) async throws -> JSON {
        guard !["connect", "ack", "id"].contains(operation) else {
            throw RoostError(.badRequest, "`\(operation)` is reserved for the client")
        }
        let id = randomID()
        var fields = request
        if Self.idempotent.contains(operation), !fields.has("client_id") { fields["client_id"] = id.json }
        try store.header.limits.checkFrame(operation, fields)
        try store.monitor.check()
        // Reacquire the store before queueing, since an earlier call in this lane may be waiting for it.
        _ = try access.tryAcquire()
        store.monitor.signal()
        let leaves = store.entries[.changes].filter { $0.operation == .leave && $0.fields["conversation"] == fields["conversation"] }.map(
            \.id)
        waiting[id] = (fields, Set(store.entries[.changes].map(\.id)), false)
        defer {
            waiting[id] = nil
            store.monitor.signal()
        }
        return try await lanes.run(Self.queries.contains(operation) ? id : fields.get("conversation") ?? operation) {
            try await access.acquire()
            try await store.monitor.wait { [store, connections] in
                connections.isReplaced || !store.entries[.changes].contains { $0.error == nil && leaves.contains($0.id) }
            }
            return try await connections.withConnection { connection in
                await prepare()
                if waiting[id]?.isInvalidated == true { throw RoostError.restored }
                return try await connection.retrying(operation, fields)
            }
        }
    }

    /// Whether an outbox entry must wait for an earlier call in its conversation, such as a `leave` after a `set_role`.
    func mustPrecede(_ entry: Outgoing) -> Bool {
        entry.operation != .send
            && waiting.values.contains {
                $0.fields["conversation"] == entry.fields["conversation"] && !$0.earlierEntries.contains(entry.id)
            }
    }

    func failAfterRestore(where isAffected: (JSON) -> Bool) {
        for (id, call) in waiting where isAffected(call.fields) { waiting[id]?.isInvalidated = true }
    }
}
