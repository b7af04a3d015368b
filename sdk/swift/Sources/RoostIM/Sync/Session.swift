/// The sync loop of one connection: applies the items pushed from the user's delivery queue, acknowledges them, and fetches whatever is
/// stale or missing. It awaits each read, so no item is applied while one is in flight. See "The loop" in docs/clients.md.
@RoostActor final class Session {
    let connection: Connection
    let summaries: SummaryFetcher

    private let engine: Engine
    private let store: Store
    private let pages: HistoryFetcher
    private let start: Int
    private let window: Int
    private let firstTail: Int
    private var tail: Int
    private var acknowledged = 0
    private var acknowledgeAtMs = Int.min
    private var isAcknowledging = false
    private var isAcknowledgingLazily = false
    /// After skipping a backlog: the queue's tail at the time when the whole conversation list had been fetched.
    private var listedTail: Int?
    private var replayLimit = 16
    private var nextFetchMs = Int.min
    private var nextReadMarkerMs = Int.min
    private var mayRefreshListProfiles: Bool

    init(engine: Engine, connection: Connection, connected: JSON) throws {
        self.engine = engine
        self.connection = connection
        store = engine.store
        summaries = SummaryFetcher(store: store, connection: connection)
        pages = HistoryFetcher(store: store, connection: connection, summaries: summaries)
        start = store.after
        window = store.header.limits.window
        firstTail = try connected.require("tail")
        tail = firstTail
        mayRefreshListProfiles = monotonicMs() >= engine.listProfilesUntilMs
    }

    var hasBacklog: Bool { store.after < tail || !connection.inbox.isEmpty }
    var hasPendingAck: Bool { connection.ended == nil && acknowledgeable > acknowledged }

    /// Runs the loop. Returns, to reconnect, when the flow-control window is full of items that must not be acknowledged yet.
    func run() async throws {
        while true {
            try connection.check()
            try store.checkMemory()
            let signals = store.monitor.signals
            try applyItems()
            acknowledge()
            do {
                if monotonicMs() >= nextFetchMs { try await refresh() }
            } catch let error as RoostError where error.isRetryable {
                nextFetchMs = monotonicMs() + max(1_000, error.retryAfterMs)
            }
            if store.after >= max(start, acknowledgeable) + window, areAcksDeferred { return }
            try await store.monitor.wait { self.store.monitor.signals != signals }
        }
    }

    /// Whether acknowledgements may be withheld for long. False while fetching the list after a skip, which reconnecting would only
    /// restart.
    private var areAcksDeferred: Bool {
        if store.header.hasSkipped { return store.after < listedTail ?? 0 }
        return engine.isInBackground || store.header.replayAfter != nil || !store.isDurable
    }

    private func applyItems() throws {
        guard let last = connection.inbox.last else { return }
        let items = try connection.inbox.flatMap { try $0.require("items", as: [JSON].self) }
        connection.inbox = []
        var events: [Event] = []
        try store.transaction {
            if engine.listeners.isCongested, store.header.replayAfter == nil { store.header.replayAfter = store.after }
            events = try store.apply(items: items) { summaries.invalidateList() }
            store.header.updateResumeToken(from: last)
        }
        tail = last.get("tail") ?? tail
        for case .received(let id, let message) in events { engine.ephemeral.stopTyping(message.sender, in: id) }
        if store.header.replayAfter == nil { engine.listeners.emit(events) }
    }

    private var acknowledgeable: Int {
        let seq = min(store.header.replayAfter ?? store.after, engine.displayedSeq)
        return seq > acknowledged && store.isDurable && !store.isSkipping && !store.due.contains(where: \.needsBackfill)
            ? seq : acknowledged
    }

    private func acknowledge() {
        if !engine.access.isInBackground { engine.displayedSeq = store.after }
        let seq = acknowledgeable
        let isUrgent = seq - acknowledged >= 128 || engine.access.isInBackground
        // A device that has acknowledged nothing counts as new when it comes back, so its first must not wait.
        let isLazy = !isUrgent && acknowledged > 0
        // An urgent one ends the wait of a lazy one, since closing waits for its response.
        guard !isAcknowledging, !(isLazy && isAcknowledgingLazily), seq > acknowledged else { return }
        guard isUrgent || monotonicMs() >= acknowledgeAtMs else { return }
        if isLazy { isAcknowledgingLazily = true } else { isAcknowledging = true }
        acknowledgeAtMs = monotonicMs() + 1_000
        let request = connection.start("ack", ["seq": seq, "lazy": isLazy])
        Task {
            if (try? await request.value()) != nil { acknowledged = max(acknowledged, seq) } else { try? await sleep(ms: 1_000) }
            if isLazy { isAcknowledgingLazily = false } else { isAcknowledging = false }
            store.monitor.signal()
        }
    }

    private func refresh() async throws {
        try await pages.refresh(for: engine.views)
        guard store.after >= firstTail else { return }
        try await sendReadPositions()
        try await summaries.refresh()
        try await refreshProfiles()
        try await cleanUp()
        guard summaries.hasListed, try await knowsAllConversations(), !store.isSkipping else { return }
        if !engine.connections.isCurrent {
            engine.connections.isCurrent = true
            store.monitor.signal()
        }
        try await pages.backfill()
        try await replay()
    }

    /// Fetches the missing profiles. In the foreground it also refreshes those on screen, since no queue item reports a profile change.
    private func refreshProfiles() async throws {
        guard !summaries.isScanning else { return }
        var users = store.due.filter(\.needsProfiles).prefix(200).flatMap { conv in conv.namedUsers.filter { conv.profiles[$0] == nil } }
        let refreshesList = mayRefreshListProfiles && !engine.isInBackground
        if refreshesList { users += engine.views.list.all.value.prefix(pageSize).flatMap(\.displayedUsers) }
        for conv in engine.views.windows.compactMap(\.conv) where !engine.isInBackground {
            users += store.hasOutdatedProfiles(conv) ? conv.namedUsers : conv.profiles.keys.filter { store.freshProfiles[$0] == nil }
        }
        if !users.isEmpty {
            try await summaries.fetchProfiles(of: users)
            try store.saveProfiles()
        }
        if refreshesList { (mayRefreshListProfiles, engine.listProfilesUntilMs) = (false, monotonicMs() + 600_000) }
    }

    /// Whether all conversations are known after a skip. One that moved to the front between two list pages appears only through its item.
    private func knowsAllConversations() async throws -> Bool {
        guard store.header.hasSkipped else { return true }
        if listedTail == nil { listedTail = try await connection.tail() }
        guard store.after >= listedTail ?? 0, store.due.allSatisfy({ $0.summary != nil }) else { return false }
        try store.transaction { store.header.hasSkipped = false }
        return true
    }

    private func sendReadPositions() async throws {
        guard monotonicMs() >= nextReadMarkerMs else { return }
        let due = store.due.filter { $0.pendingReadSeq > 0 }.prefix(32)
        for (conv, request) in due.map({ ($0, connection.start("read", ["conversation": $0.id, "seq": $0.pendingReadSeq])) }) {
            var isAccepted = true
            do {
                _ = try await connection.finish(request)
            } catch let error as RoostError where connection.ended == nil {
                isAccepted = false
                // Reads go on while the server refuses writes.
                if error.isRetryable {
                    nextReadMarkerMs = monotonicMs() + max(1_000, error.retryAfterMs)
                    return
                }
            }
            try store.transaction {
                store.update(conv.id) { current in
                    if isAccepted { current.summary?.markRead(to: conv.pendingReadSeq) }
                    if current.pendingReadSeq == conv.pendingReadSeq { current.pendingReadSeq = 0 }
                    current.isStale = true
                }
            }
        }
    }

    private func cleanUp() async throws {
        let now = store.now
        if now > connection.nodeTime + 1_000, store.due.contains(where: { $0.purgeAt <= now }) {
            _ = try await connection.request("ping")
        }
        try store.purge(nodeTime: connection.nodeTime)
        for window in engine.views.windows { window.purge(nodeTime: connection.nodeTime) }
        let limit = engine.options.cacheBytes
        try store.evict(above: limit, downTo: limit / 4 * 3, onScreen: engine.views.onScreen)
    }

    private func replay() async throws {
        guard let from = store.header.replayAfter, !engine.listeners.isCongested else { return }
        var items: [JSON] = []
        if from < store.after, !engine.listeners.isEmpty || store.retainsMessages {
            let startedMs = monotonicMs()
            items = try await connection.request("pull", ["after": from, "limit": min(replayLimit, store.after - from)]).require("items")
            replayLimit = monotonicMs() - startedMs < 1_000 ? min(replayLimit * 2, 500) : max(replayLimit / 2, 16)
            items = try items.filter { try $0.require("seq") <= store.after }
        }
        let events = try items.compactMap(Event.init(item:))
        let reached = items.last?.get("seq") ?? store.after
        try store.transaction {
            for event in events { try store.replay(event) }
            store.header.replayAfter = reached < store.after ? reached : nil
        }
        engine.listeners.emit(events)
    }
}
