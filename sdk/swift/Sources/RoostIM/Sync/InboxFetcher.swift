import Foundation

/// One run of `Roost.receive`: appends the new items to the store's inbox, where they wait for a client. It reads only the header and the
/// inbox's last page. See "Notification handlers" in docs/clients.md.
@RoostActor final class InboxFetcher {
    private static let pageLimit = (items: 200, bytes: 256 << 10)
    private static let inboxLimit = (items: 1_000, bytes: 1 << 20)

    private let nodes: [URL]
    /// It is never opened, and only has the header.
    private let store: Store
    private let tokens: Tokens
    private let options: Roost.Options
    private let timeoutMs: Int
    private let lock: StoreLock
    /// The inbox's last page, and the `seq` of its last item.
    private var last: (key: Int, value: JSON)?

    init(nodes: [URL], store: Store, tokens: Tokens, options: Roost.Options, timeoutMs: Int) {
        self.nodes = nodes
        self.store = store
        self.tokens = tokens
        self.options = options
        self.timeoutMs = timeoutMs
        lock = StoreLock(store: store.files.database)
    }

    func run() async throws -> [ReceivedMessage] {
        let (deadline, outcome) = (monotonicMs() + timeoutMs, Promise<JSON?>())
        try checkSignedIn()
        let time = BackgroundTime(options.expiringActivity) { outcome.fail(RoostError.backgroundTimeEnded) }
        defer { withExtendedLifetime(time) { lock.release() } }
        try await takeLock(before: deadline, unless: outcome)
        try Database.finishCompaction(of: store.files.database)
        try checkSignedIn()
        let database = try Database(store.files.database)
        defer { database.close() }
        store.header = try Header(in: database, user: store.user)
        guard store.header.after != nil else { return [] }
        last = try database.read(Space.inbox, limit: 1, descending: true).first
        if last?.value.get("turn") != store.header.commit { last = nil }

        let work = Task {
            do { outcome.succeed(try await fetch()) } catch { outcome.fail(error) }
        }
        let watcher = Task {
            repeat { try await sleep(ms: tickMs) } while !lock.isRequested
            outcome.fail(RoostError(.storeLocked, "another client took over the store"))
        }
        defer {
            work.cancel()
            watcher.cancel()
        }
        guard let page = try await withTimeout(ms: deadline - monotonicMs(), { try await outcome.value() }) else { return [] }
        return try save(page, in: database).compactMap { item in
            guard case .received(let id, let message) = try Event(item: item), !store.user.isSame(as: message.sender) else { return nil }
            return ReceivedMessage(conversation: id, message: message)
        }
    }

    private func checkSignedIn() throws {
        guard Disk.isMissing(store.files.database) || store.files.isLoggedOut else { return }
        throw RoostError(.signedOut, "nobody is signed in with this store")
    }

    private func takeLock(before deadline: Int, unless outcome: Promise<JSON?>) async throws {
        do {
            while try !lock.tryLock(requestHandover: true) {
                guard monotonicMs() < deadline else { throw RoostError(.storeLocked, "another client does not release the store") }
                try await sleep(ms: min(50, deadline - monotonicMs()))
                _ = try outcome.result?.get()
            }
        } catch {
            lock.withdrawRequest()
            throw error
        }
    }

    /// Tries the nodes in turn. Returns `nil` if only a client can continue the queue.
    private func fetch() async throws -> JSON? {
        var (index, failures) = (Int.random(in: nodes.indices), 0)
        while true {
            var token = ""
            do {
                token = try await tokens.get()
                return try await fetch(from: nodes[index], token: token)
            } catch let error as RoostError where error.isRetryable || [.unauthorized, .replaced].contains(error.code) {
                if error.code == .unauthorized { tokens.reject(token) }
                (index, failures) = ((index + 1) % nodes.count, failures + 1)
                try await sleep(ms: max(error.retryAfterMs, failures % nodes.count == 0 ? backoffMs(failures / nodes.count) : 0))
            }
        }
    }

    private func fetch(from node: URL, token: String) async throws -> JSON? {
        try Task.checkCancellation()
        let connection = try Connection(node: node, options: options, store: store)
        defer { connection.end(RoostError.closed) }
        let after = last?.key ?? store.after
        var fields = store.header.connectFields(token: token)
        if let page = last?.value { fields.merge(["after": after, "mark": page["mark"], "applied": page["applied"]]) }
        fields.merge(["background": true, "window": 0])
        do {
            // A silent node leaves time for another.
            let request = connection.start("connect", fields)
            let connected = try await withTimeout(ms: max(1_000, timeoutMs / min(nodes.count, 2)), code: .connectionLost) {
                try await request.value()
            }
            try store.checkUser(of: connected)
            let mayHaveNewOwner =
                connected.get("cursor") ?? 0 == 0 && connected.get("previous_owner_deleted_at_ms") ?? 0 > store.header.ownerSince ?? 0
            let room = store.after + Self.inboxLimit.items - after
            guard connected.flag("resumed"), !mayHaveNewOwner, room > 0, try connected.require("tail") - after <= room else { return nil }
            var page = try await connection.request(
                "pull", ["after": after, "limit": min(Self.pageLimit.items, room), "linearizable": true])
            let items: [JSON] = try page.require("items")
            guard items.enumerated().allSatisfy({ $1.get("seq") == after + 1 + $0 }) else { return nil }
            page.merge(["applied": page.has("applied") ? page["applied"] : connected["applied"], "cache_valid": connected["cache_valid"]])
            return page
        } catch {
            throw connection.ended ?? error
        }
    }

    /// Commits the first items of a page, as far as the inbox has room, and returns them even if the disk is full.
    private func save(_ page: JSON, in database: Database) throws -> [JSON] {
        let used: Int = last?.value.get("bytes") ?? 0
        var (items, bytes) = ([JSON](), 0)
        for item in try page.require("items", as: [JSON].self) {
            let total = bytes + item.encoded.count
            guard used + total <= Self.inboxLimit.bytes, items.isEmpty || total <= Self.pageLimit.bytes else { break }
            items.append(item)
            bytes = total
        }
        guard let seq: Int = items.last?.get("seq") else { return [] }
        let record: JSON = [
            "items": items, "mark": page["mark"], "applied": page["applied"], "cache_valid": page["cache_valid"],
            "turn": store.header.commit, "bytes": used + bytes,
        ]
        try database.transaction {
            // Any pages that remain are outdated: an older version has written since.
            if last == nil { try database.delete(Space.inbox, from: 0, to: .unbounded) }
            try database.put(Space.inbox, seq, record)
        }
        return items
    }
}
