/// Decides how to continue the user's delivery queue after `connect`: resume at the stored position, skip a long backlog, or resync fully.
/// See "Skipping ahead" and "Starting over" in docs/clients.md.
@RoostActor struct Resumption {
    let engine: Engine
    let connection: Connection
    /// The response to `connect`.
    let connected: JSON

    private var store: Store { engine.store }
    private var cursor: Int { connected.get("cursor") ?? 0 }
    private var isRestored: Bool { connected.flag("restored") }
    private var ownerSince: Int { connected.get("previous_owner_deleted_at_ms") ?? 0 }

    /// Whether the store belongs to a deleted user whose name was reused.
    private var hasNewOwner: Bool {
        let storedOwnerSince = store.header.ownerSince ?? store.conversations.values.compactMap { $0.summary?.last?.atMs }.max() ?? 0
        return cursor == 0 && ownerSince > storedOwnerSince
    }

    /// Returns whether this connection continues at the stored position.
    func resume() async throws -> Bool {
        let hasPosition = store.header.after != nil
        if hasPosition, !connected.flag("resumed") || hasNewOwner, cursor == 0 || isRestored || store.retainsMessages {
            try await fullResync()
            return false
        }
        let isBehind = connected["limits"].get("window") == 0
        let isResumed = hasPosition && connected.flag("resumed") && !isBehind
        try store.transaction {
            if !isResumed { try skipAhead() }
            if !connected.flag("cache_valid") { store.doubtNewerRows() }
            updateHeader()
        }
        return isResumed
    }

    private func updateHeader() {
        store.header.updateResumeToken(from: connected)
        store.header.logoutKey = connected.get("logout_key") ?? store.header.logoutKey
        store.header.limits = connected.get("limits") ?? store.header.limits
        // A node omits the logout key while it cannot issue one.
        if connected.has("logout_key") { store.header.ownerSince = max(store.header.ownerSince ?? 0, ownerSince) }
    }

    private func skipAhead() throws {
        store.header.replayAfter = store.header.replayAfter ?? store.header.after ?? (cursor > 0 ? cursor : nil)
        store.header.after = try connected.require("tail", as: Int.self)
        let changes = connected.flag("resumed") ? connected["changes"] : .null
        store.log.add("skipping ahead, \(changes == .null ? "without" : "with") changes")
        if changes == .null { (store.header.isListStale, store.header.hasSkipped) = (true, true) }
        let withGap = changes == .null ? Set(store.conversations.keys) : Set(changes.get("messages", as: [String].self) ?? [])
        for id in withGap.union(changes.get("details", as: [String].self) ?? []) {
            store.update(id) { conv in
                (conv.isStale, conv.hasGap) = (true, conv.hasGap || withGap.contains(id))
                store.invalidate(&conv)
            }
        }
    }

    private func fullResync() async throws {
        store.log.add("starting over, restored: \(isRestored)")
        let (listed, lastPage) = try await fetchFullList()
        let retained = try await findRetained(in: listed)
        let (head, tail): (Int, Int) = try (connected.require("head"), connected.require("tail"))
        let stored = store.conversations
        let isLost = { (id: String) in Self.isLost(stored[id]?.summary, listed[id]) }
        let isInvalidated = { (fields: JSON) in fields.refersToMessage || fields.get("conversation").map(isLost) == true }
        let hasNewOwner = hasNewOwner
        let mayBeAnotherUser = hasNewOwner || cursor == 0 && !isRestored && !stored.keys.contains { listed[$0]?.kind == .direct }
        let error = isRestored ? .restored : RoostError(.unknownDevice, "this device was removed, so its user's name may have a new owner")
        let failed = store.entries.all.filter { isRestored && isInvalidated($0.fields) || mayBeAnotherUser && $0.error == nil }.map(\.id)
        try store.transaction {
            for response in [.null, lastPage] { store.header.cover(response) }
            for id in failed {
                if engine.outbox.isAwaitedChange(id) { try store.removeEntry(id) } else { try store.updateEntry(id) { $0.error = error } }
            }
            for id in stored.keys where hasNewOwner || listed[id] == nil || isRestored && isLost(id) { try store.deleteConversation(id) }
            for summary in listed.values {
                try store.update(summary.id) { conv in
                    try store.deleteMessages(in: &conv, from: (retained[conv.id] ?? 0) + 1, to: .unbounded)
                    store.invalidate(&conv)
                    if isRestored || mayBeAnotherUser { (conv.pendingReadSeq, conv.reads, conv.sortKey) = (0, [:], 0) }
                    if isRestored { conv.draft = conv.draft.map { SavedDraft($0.body) } }
                }
                try store.merge(summary, applied: lastPage.get("applied") ?? 0)
            }
            updateHeader()
            store.header.replayAfter = isRestored || cursor == 0 ? nil : store.header.replayAfter ?? store.after
            store.header.after = cursor > 0 && cursor >= head - 1 ? cursor : tail
            // Scan the list again, which also fetches the profiles that it shows.
            (store.header.isListStale, store.header.hasSkipped) = (true, false)
        }
        for id in failed { engine.outbox.reject(id, error) }
        if isRestored { engine.calls.failAfterRestore(where: isInvalidated) }
        engine.displayedSeq = 0
    }

    /// Fetches all conversations in ID order. Paging by activity could miss one that moves to the front.
    private func fetchFullList() async throws -> ([String: Conversation], lastPage: JSON) {
        var (listed, page) = ([String: Conversation](), JSON.null)
        repeat {
            page = try await connection.retrying("conversations", ["after": page["next"], "limit": 200, "times": true, "mark": true])
            for summary in try page.require("conversations", as: [Conversation].self) { listed[summary.id] = summary }
        } while page.flag("more")
        return (listed, page)
    }

    /// For each conversation, the `seq` up to which only this device may have the messages.
    private func findRetained(in listed: [String: Conversation]) async throws -> [String: Int] {
        var retained: [String: Int] = [:]
        for conv in store.conversations.values {
            guard let summary = listed[conv.id] else { continue }
            let retainedUpTo = try max(conv.retainedUpTo, store.retainedUpTo(in: conv, by: summary))
            guard retainedUpTo > 0 else { continue }
            let page: HistoryPage = try await connection.retrying("history", ["conversation": conv.id, "after": 0, "limit": 1]).decoded()
            let deletedUpTo = page.messages.first.map { $0.seq - 1 } ?? summary.tail
            retained[conv.id] = min(deletedUpTo, retainedUpTo)
        }
        return retained
    }

    /// Whether a restore from backup removed a group, whose ID may now belong to another.
    private nonisolated static func isLost(_ old: Conversation?, _ new: Conversation?) -> Bool {
        guard let new else { return old?.kind != .direct }
        guard let old else { return false }
        return old.kind != new.kind || old.name != new.name && old.version == nil && new.version == nil
    }
}

extension JSON {
    fileprivate var refersToMessage: Bool {
        ["seq", "reply_to", "thread", "cleared_to", "before"].contains(where: has)
            || (get("files", as: [JSON].self) ?? []).contains { $0.has("seq") }
    }
}
