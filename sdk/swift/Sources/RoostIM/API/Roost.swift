import Foundation

/// A chat client for one signed-in user. It runs until `close()` or `logout()`.
///
/// Methods throw `RoostError`, or `CancellationError` if their task is cancelled.
@RoostActor public final class Roost {
    public nonisolated let user: String
    /// Pinned conversations first, and then the most recently active.
    public nonisolated let conversations: Live<[Conversation]>
    public nonisolated let status: Live<Status>
    /// False while the store fails, as on a full disk. The client then works in memory, and loses that when it ends.
    public nonisolated let isDurable: Live<Bool>
    /// Whether the conversation list may be behind the server.
    public nonisolated let isCatchingUp: Live<Bool>
    /// The messages that are waiting or have failed.
    public nonisolated let outbox: Live<[Outgoing]>
    /// The edits, recalls, reactions and leaves that are pending or have failed.
    public nonisolated let pendingChanges: Live<[Outgoing]>
    /// From 0 to 1, by the ID of an outbox entry whose files are being uploaded.
    public nonisolated let uploadProgress: Live<[String: Double]>
    /// The profiles of the list's peers and of stored messages' senders, even offline, and of watched users.
    public nonisolated let profiles: Live<[String: Profile]>
    /// The connected devices of each watched user. It is empty while this client is offline.
    public nonisolated let presence: Live<[String: Set<String>]>
    /// The users who are typing, by conversation.
    public nonisolated let typing: Live<[String: Set<String>]>
    /// Set if a corrupt store was replaced. It says what may be lost.
    public nonisolated let storeLoss: Live<RoostError?>

    let engine: Engine

    private init(_ engine: Engine) {
        self.engine = engine
        user = engine.store.user
        conversations = engine.views.list.all
        status = engine.status
        isDurable = engine.isDurable
        isCatchingUp = engine.isCatchingUp
        outbox = engine.views.outbox
        pendingChanges = engine.views.pendingChanges
        uploadProgress = engine.sender.uploadProgress
        profiles = engine.ephemeral.profiles
        presence = engine.ephemeral.presence
        typing = engine.ephemeral.typing
        storeLoss = engine.store.loss
    }

    /// Opens the store, and returns without waiting for the network.
    ///
    /// - Parameters:
    ///   - nodes: Addresses such as `https://chat.example.com`, or `localhost:7070` without TLS.
    ///   - user: The user ID that the tokens are issued for.
    ///   - store: This user's database file. With `nil`, messages and the outbox stay in memory.
    ///   - options: Further settings.
    ///   - token: Gets a token from your backend. It is called again when one has expired or is refused.
    public static func open(
        nodes: [String], user: String, store: URL?, options: Options = Options(), token: @escaping @Sendable () async throws -> String
    ) async throws -> Roost {
        let (nodes, store) = try prepare(nodes: nodes, user: user, store: store, options: options)
        let engine = Engine(nodes: nodes, store: store, tokens: Tokens(token), options: options)
        try await engine.start()
        return Roost(engine)
    }

    /// Checks the arguments of `open` and `receive`.
    static func prepare(nodes: [String], user: String, store: URL?, options: Options) throws -> ([URL], Store) {
        guard !nodes.isEmpty else { throw RoostError(.badRequest, "`nodes` is empty") }
        guard store?.isFileURL != false else { throw RoostError(.badRequest, "`store` must be a file URL") }
        let device = options.device ?? randomID()
        try checkID(user)
        try checkID(device)
        return (try nodes.map(parseNode), Store(file: store, user: user, device: device, mediaBytes: options.mediaBytes))
    }

    /// This device's ID, which the store keeps.
    public var device: String { engine.store.header.device }

    /// The recent events as text, for a bug report. It has no content, names or tokens.
    public func debugLog() -> String { engine.store.log.text }

    // MARK: Lifecycle

    /// Connects at once. Call it when the app becomes visible.
    public func foreground() { engine.setBackground(false) }

    /// Replaces dead connections at once. Call it when the network changes.
    public func reconnect() { engine.reconnect() }

    /// Sends the pending writes, and then disconnects and releases the store. On iOS, it requests background time for that.
    public func background() { engine.setBackground(true) }

    /// Sends the outbox, and catches up with everything that happened before this call. In the background, it cancels no push notification.
    /// After `timeout` it throws, but keeps its progress.
    public func sync(timeout: Duration = .seconds(25)) async throws { try await engine.sync(timeoutMs: timeout.ms) }

    /// Closes the client. The next one on this store sends what is left in the outbox.
    public func close() async { await engine.close() }

    /// Erases the store, and removes the device with its push token. Cancellation does not interrupt it.
    ///
    /// - Returns: Whether its notifications have ended. Otherwise the next client with a store in the same folder completes it, as does
    ///   `finishLogouts`.
    @discardableResult public func logout() async throws -> Bool {
        // The app may end at the first wait.
        if !engine.store.monitor.isClosed, try engine.access.tryAcquire() { engine.recordLogout() }
        return try await Task { try await engine.logout() }.value
    }

    /// Registers an APNs device token with the push sender named `service`.
    public func setPush(deviceToken: Data, service: String) async throws {
        try await setPush(token: deviceToken.map { String(format: "%02x", $0) }.joined(), service: service)
    }

    /// Registers any push token, or with `nil` removes it.
    public func setPush(token: String?, service: String? = nil) async throws {
        _ = try await engine.calls.call("set_push", ["token": token, "service": service]) {
            _ = try? await withTimeout(ms: 5_000) { await self.engine.logouts.flush() }
        }
    }

    // MARK: Reading

    /// Opens the first rows of `conversations`, each with its draft and unsent messages.
    public func list(length: Int = 50) -> ConversationList {
        let list = ConversationList(engine.views.list, length: length)
        if engine.store.monitor.isClosed { list.close() }
        return list
    }

    /// The stored draft of a conversation.
    public func draft(in conversation: String) -> SavedDraft? { engine.store.conversations[conversation]?.draft }

    /// Stores a conversation's draft on this device, or with `nil` removes it.
    public func setDraft(_ draft: SavedDraft?, in conversation: String) async throws {
        let store = engine.store
        try checkID(conversation)
        try checkSize("body", draft?.body.utf8.count, store.header.limits.maxBodyBytes)
        try await engine.access.withStore {
            if draft != self.draft(in: conversation) { try store.transaction { store.setDraft(draft, in: conversation) } }
        }
    }

    /// Opens a timeline at the newest message or `around` another, of the whole conversation or one `thread`.
    /// At `maxLength`, extending one end shortens the other.
    public func history(_ chat: Chat, around: Int? = nil, thread: Int? = nil, maxLength: Int? = nil) async throws -> History {
        try checkID(chat.fields.get("to") ?? chat.fields.require("conversation"))
        return try await engine.access.withStore {
            History(engine: engine, window: Window(store: engine.store, chat: chat, around: around, thread: thread, maxLength: maxLength))
        }
    }

    /// Each event from now on, once and in order. While the sequence exists, the client downloads its whole backlog instead of skipping it.
    public func events() -> Events { Events(listener: engine.listeners.add()) }

    /// Marks a conversation as read up to a message, even offline.
    public func read(_ seq: Int, in conversation: String) async throws {
        try checkID(conversation)
        let store = engine.store
        try await engine.access.withStore {
            let conv = store.conversations[conversation]
            guard seq > conv?.pendingReadSeq ?? 0, seq > conv?.summary?.read ?? 0 || conv?.summary?.markedUnread == true else { return }
            try store.transaction { store.update(conversation) { $0.pendingReadSeq = seq } }
        }
    }

    /// Sets the users whose `presence` and `profiles` stay current.
    public func watch(_ users: Set<String>) throws { try engine.ephemeral.watch(users) }

    /// Tells the other members that the user is typing. Call it at each keystroke.
    public func sendTyping(in conversation: String) { engine.ephemeral.sendTyping(in: conversation) }
}
