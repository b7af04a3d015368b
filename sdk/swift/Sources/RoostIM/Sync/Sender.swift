/// Transmits the outbox: one entry of each conversation at a time, after its uploads.
@RoostActor final class Sender {
    /// The longest wait between two attempts at a limit, since a backend may raise it.
    private static let longestWaitMs = 60_000

    let uploadProgress = Live<[String: Double]>([:])

    private let store: Store
    private let connections: ConnectionManager
    private let outbox: Outbox
    private let calls: Calls
    private let transfers: Transfers
    private var uploads: [String: Task<Void, Never>] = [:]
    // The following state is reset for each connection.
    private var connection: Connection?
    private var reuploaded: Set<String> = []
    private var inFlight: Set<String> = []
    /// The responses to entries that are still in the outbox. For a send, `seq` is the message's. For another write, it is the position in
    /// the delivery queue at which its effect is visible.
    private var responses: [String: (conversation: String?, seq: Int)] = [:]

    init(store: Store, connections: ConnectionManager, outbox: Outbox, calls: Calls, transfers: Transfers) {
        self.calls = calls
        self.store = store
        self.connections = connections
        self.outbox = outbox
        self.transfers = transfers
    }

    var isUploading: Bool { !uploads.isEmpty }

    func advance() throws {
        for id in uploads.keys where store.entry(id).map({ $0.error != nil }) ?? true { endUpload(id) }
        if connection !== connections.online { switchConnection(to: connections.online) }
        guard let connection else { return }
        try removeConfirmed()
        let ready = nextEntries()
        try recordFirstAttempt(of: ready.filter { $0.firstAttemptMs == nil && !isPastDedupWindow($0) })
        for entry in ready {
            inFlight.insert(entry.id)
            Task {
                do { try await transmit(entry, on: connection) } catch { connection.end(error) }
                if connection === self.connection { inFlight.remove(entry.id) }
                store.monitor.signal()
            }
        }
    }

    func stop() {
        for id in uploads.keys { endUpload(id) }
        switchConnection(to: nil)
    }

    /// Switches connections. Confirmed changes are removed first, since a repeated `leave` would undo a later `join`.
    private func switchConnection(to new: Connection?) {
        try? remove(responses.filter { $0.value.conversation == nil }.map(\.key))
        for id in responses.keys { setResponse(id, nil) }
        (connection, inFlight, reuploaded) = (new, [], [])
    }

    private func setResponse(_ id: String, _ response: (conversation: String?, seq: Int)?) {
        responses[id] = response
        store.entries.setAnswered(id, response != nil)
    }

    /// The entries that can be transmitted now. Also starts the uploads of entries that are next in their conversation.
    private func nextEntries() -> [Outgoing] {
        var (lanes, held, ready) = (Set<Chat>(), Set<Chat>(), [Outgoing]())
        for entry in store.entries.heads {
            guard inFlight.count + ready.count < 32 else { break }
            let lane = store.conversation(of: entry.chat).map(Chat.conversation) ?? entry.chat
            if waitsLong(entry), !lanes.contains(lane) { held.insert(lane) }
            // A recall or a leave passes the entries that a limit holds for long.
            let passes = entry.withdraws && held.remove(lane) != nil
            guard lanes.insert(lane).inserted || passes, !inFlight.contains(entry.id), !calls.mustPrecede(entry) else { continue }
            if entry.fileIDs.count < entry.localFiles.count {
                if uploads[entry.id] == nil, uploads.count < 2 { uploads[entry.id] = Task { await upload(entry) } }
            } else if connections.isCurrent || !isPastDedupWindow(entry) {
                ready.append(entry)
            }
        }
        return ready
    }

    private func recordFirstAttempt(of entries: [Outgoing]) throws {
        guard !entries.isEmpty else { return }
        try store.transaction {
            for entry in entries { try store.updateEntry(entry.id) { $0.firstAttemptMs = store.now } }
        }
    }

    private func removeConfirmed() throws {
        let applied = responses.filter { _, response in
            guard let id = response.conversation else { return store.after >= response.seq }
            return store.conversations[id].map { !$0.isStale && $0.tail >= response.seq } ?? true
        }
        try remove(Array(applied.keys))
        for id in applied.keys { setResponse(id, nil) }
    }

    private func remove(_ ids: [String]) throws {
        guard ids.contains(where: { store.entry($0) != nil }) else { return }
        try store.transaction {
            for id in ids { try store.removeEntry(id, confirmedBy: [:]) }
        }
    }

    /// An entry without an attempt counts from its own time, since a failing store may have lost that of an attempt.
    private func isPastDedupWindow(_ entry: Outgoing) -> Bool {
        entry.operation == .send && store.now - (entry.firstAttemptMs ?? entry.atMs) > store.header.limits.dedupWindowMs / 100 * 95
    }

    private func transmit(_ entry: Outgoing, on connection: Connection) async throws {
        var (fields, response, isRetry) = (entry.fields, JSON.null, entry.firstAttemptMs != nil)
        if !entry.fileIDs.isEmpty { fields["files"] = .array((fields.get("files") ?? []) + entry.fileIDs.map(\.json)) }
        do {
            if let current = store.entry(entry.id), isPastDedupWindow(current) {
                response = try await findInHistory(current, on: connection)
                if response == .null {
                    guard current.firstAttemptMs == nil else {
                        throw RoostError(.unconfirmed, "the message got no response in time, and is not in the history")
                    }
                    guard store.entry(entry.id) != nil else { return }
                    try recordFirstAttempt(of: [current])
                }
            }
            if response == .null {
                response = try await connection.retrying(entry.operation.rawValue, fields, throwsAtLimit: true) {
                    isRetry = true
                    return store.entry(entry.id).map { !isPastDedupWindow($0) } ?? false
                }
            }
        } catch let error as RoostError where error.code != .badFrame {
            if let limit = error.limit { return try await wait(entry.id, for: limit, ms: error.retryAfterMs, on: connection) }
            if error.isRetryable { return }
            // An upload may have expired, so repeat them. One that is still valid costs only a single request.
            if error.code == .notFound, !entry.fileIDs.isEmpty, reuploaded.insert(entry.id).inserted {
                return try store.transaction { try store.updateEntry(entry.id) { ($0.fileIDs, $0.firstAttemptMs) = ([], nil) } }
            }
            let isDone = entry.operation == .recall && error.code == .notFound || entry.operation == .leave && error.code == .notAMember
            guard isDone, isRetry else { return try outbox.fail(entry.id, error) }
        }
        if entry.operation == .send { return try confirm(entry, response.decoded()) }
        if entry.operation == .edit { outbox.conditions.recordStored(entry) }
        // The response to a reaction or leave has no queue position, and there may be no item. Wait for the queue's tail instead.
        setResponse(entry.id, (nil, response.get("seq") ?? .unbounded))
        guard !response.has("seq") else { return }
        let tail = try await connection.tail()
        setResponse(entry.id, (nil, tail))
    }

    /// Shows the limit, and waits for it or until the entry is discarded. The entry is then transmitted anew.
    private func wait(_ id: String, for limit: String, ms: Int, on connection: Connection) async throws {
        let wait = LimitWait(limit: limit, untilMs: store.now + ms)
        // A refused attempt stored nothing.
        try store.transaction { try store.updateEntry(id) { ($0.lastLimit, $0.firstAttemptMs) = (wait, nil) } }
        try? await withTimeout(ms: min(max(ms, 100), Self.longestWaitMs)) {
            try await self.store.monitor.wait { self.store.entry(id) == nil || connection !== self.connection }
        }
    }

    private func waitsLong(_ entry: Outgoing) -> Bool { !entry.withdraws && (entry.limited?.untilMs ?? 0) - store.now > Self.longestWaitMs }

    private func confirm(_ entry: Outgoing, _ sent: Sent) throws {
        outbox.confirm(entry.id, sent.json)
        guard store.entry(entry.id) != nil else { return }
        setResponse(entry.id, (sent.conversation, sent.seq))
        guard store.conversations[sent.conversation] == nil || store.conversation(of: entry.chat) == nil else { return }
        try store.transaction { store.update(sent.conversation) { $0.peer = entry.fields.get("to") ?? $0.peer } }
    }

    /// Looks for the message in the history instead of resending it, since the server's deduplication window may have passed.
    /// Returns `null` if it is not there.
    private func findInHistory(_ entry: Outgoing, on connection: Connection) async throws -> JSON {
        let sinceMs = (entry.firstAttemptMs ?? entry.atMs) - 3_600_000
        var before: Int?
        while let id = store.conversation(of: entry.chat) {
            let page: HistoryPage = try await connection.retrying("history", ["conversation": id, "before": before, "limit": 200]).decoded()
            if let found = page.messages.first(where: { $0.clientId == entry.id && store.user.isSame(as: $0.sender) }) {
                return found.confirmation(in: id)
            }
            guard page.more, let oldest = page.messages.first, oldest.atMs >= sinceMs else { break }
            before = oldest.seq
        }
        return .null
    }

    private func upload(_ entry: Outgoing) async {
        do {
            var (ids, done) = ([String](), 0)
            for (index, file) in entry.localFiles.enumerated() {
                let uploaded = try await transfers.upload(file, clientID: "\(entry.id)-\(index)") { sent, _ in
                    if !Task.isCancelled { uploadProgress.update { $0[entry.id] = Double(done + sent) / Double(max(1, entry.fileBytes)) } }
                }
                ids.append(uploaded.id)
                done += uploaded.size
            }
            try Task.checkCancellation()
            // The store records a failed commit as its `fault`, and the next connection repeats this step.
            try? store.transaction { try store.updateEntry(entry.id) { $0.fileIDs = ids } }
        } catch {
            if Task.isCancelled { return }
            try? outbox.fail(entry.id, RoostError(error, otherwise: .storage))
        }
        endUpload(entry.id)
        store.monitor.signal()
    }

    private func endUpload(_ id: String) {
        uploads.removeValue(forKey: id)?.cancel()
        uploadProgress.update { $0[id] = nil }
    }
}
