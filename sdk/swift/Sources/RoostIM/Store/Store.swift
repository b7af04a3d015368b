import Foundation

/// What a commit did to a conversation's messages, for the timelines that hold them in memory.
enum MessageChange {
    case put(Message)
    case modify(seq: Int, (inout Message) -> Void)
    case delete(from: Int, to: Int)
    case invalidate(below: Int)
}

/// What a commit changed.
struct Commit {
    var conversations: Set<String> = []
    var messages: [String: [MessageChange]] = [:]
    /// The outbox entries that succeeded, with their responses.
    var confirmed: [String: JSON] = [:]
    /// By ID, the outbox entries that were added, changed or removed, as they were before.
    var entries: [String: Outgoing?] = [:]
    /// Whether a user's direct conversation may be another now.
    var changesPeers = false
    /// By conversation, the ranges that may have had a sender's or a cached file's last message.
    var deleted: [String: [ClosedRange<Int>]] = [:]
    var releasedMedia: Set<String> = []
    var addsMedia = false
    /// Whether the store was reloaded or replaced, so that everything may have changed.
    var isReload = false
}

/// The client's local state. It mirrors the sync metadata (`header`), the outbox (`entries`) and `conversations` in memory, and
/// its transactions keep them consistent with the database. Messages are read on demand.
@RoostActor final class Store {
    private static let maxHeldBytes = 32 << 20

    /// An in-memory store gets a path in the temporary folder.
    let files: StoreFiles
    let isInMemory: Bool
    let mediaBytes: Int
    let monitor = Monitor()
    let log = DebugLog()
    let loss = Live<RoostError?>(nil)
    var header: Header
    var entries = OutboxEntries()
    private(set) var conversations: [String: ConversationRecord] = [:]
    /// The profiles that the current connection has reported.
    var freshProfiles: [String: Profile] = [:]
    /// The changes of the running transaction.
    var commit = Commit()
    var onCommit: (@RoostActor (Commit) -> Void)?
    /// A failure that the client has yet to handle.
    var fault: RoostError?
    var isLoggingOut = false
    var isOpen = false
    /// Whether the file could not be opened, so that a database in memory substitutes for it.
    var isDetached = false
    var opened: Database?
    /// While the file is closed: the changes that it lacks.
    var held: Database.Held?
    /// The file's `commit`, as this client last read or wrote it.
    var storedCommit: Int?
    /// The size of the messages that are only in memory, and that eviction must spare.
    var heldBytes = 0
    private(set) var unsavedDrafts: Set<String> = []
    private(set) var evictableBytes = 0
    private var lastConversationKey = Space.conversations
    private var peers: [[UInt8]: String]?
    /// The conversations as they were before the running transaction, if it changed them.
    private var undo: [String: ConversationRecord?]?
    /// The conversations that may be due, and when expiry next affects another.
    private var dueIDs: Set<String> = []
    private var nextDueAt = Int.min

    init(file: URL?, user: String, device: String, mediaBytes: Int) {
        let temporary = { FileManager.default.temporaryDirectory.appendingPathComponent("roost-\(randomID())") }
        files = StoreFiles(database: file?.resolvingSymlinksInPath() ?? temporary())
        isInMemory = file == nil
        self.mediaBytes = mediaBytes
        header = Header(user: user, device: device)
    }

    var user: String { header.user }
    var after: Int { header.after ?? 0 }
    var now: Int { wallClockMs() + header.clockOffset }
    var retainsMessages: Bool { conversations.values.contains { $0.retainedUpTo > 0 } }
    /// Whether the file has every transaction.
    var isDurable: Bool { opened?.held == nil && held == nil }
    /// Whether skipped items may have changed a retention that is not known yet.
    var isSkipping: Bool { header.hasSkipped || due.contains(where: \.hasGap) }

    /// The few conversations that need something from the sync loop, so that it does not scan all at each turn.
    var due: [ConversationRecord] {
        let now = now
        if now >= nextDueAt { (dueIDs, nextDueAt) = (Set(conversations.keys), .unbounded) }
        let due = dueIDs.compactMap { conversations[$0] }.filter { conv in
            let dueAt = min(conv.refreshAt, conv.purgeAt)
            if conv.needsWork || dueAt <= now { return true }
            nextDueAt = min(nextDueAt, dueAt)
            return false
        }
        if due.count < dueIDs.count { dueIDs = Set(due.map(\.id)) }
        return due
    }

    var database: Database {
        get throws {
            guard isOpen, let opened else { throw RoostError(.storeLocked, "the store was released") }
            return opened
        }
    }

    func checkUser(of connected: JSON) throws {
        guard user.isSame(as: connected.get("user")) else { throw RoostError(.unauthorized, "the token is not that of \(user)") }
    }

    func checkMemory() throws {
        guard heldBytes <= Self.maxHeldBytes else {
            throw RoostError(.storage, "the store fails, and too many messages are only in memory")
        }
    }

    /// Replaces what is in memory.
    func setContents(entries: [Outgoing], conversations list: [ConversationRecord]) {
        self.entries.replaceAll(with: entries)
        conversations = Dictionary(list.map { ($0.id, $0) }) { $1 }
        evictableBytes = list.reduce(0) { $0 + $1.evictableBytes }
        (peers, lastConversationKey, nextDueAt) = (nil, list.last?.key ?? Space.conversations, .min)
        (heldBytes, unsavedDrafts) = (0, [])
    }

    /// Runs `body` atomically. On failure, the in-memory state is rolled back too. A full disk is no failure: see `isDurable`.
    func transaction(_ body: () throws -> Void) throws {
        let database = try database
        let before = header
        undo = [:]
        do {
            try database.transaction {
                try body()
                for id in commit.conversations where conversations[id] != nil {
                    try update(id) { conv in
                        if let ranges = commit.deleted[id] { try releaseDeleted(ranges, in: &conv) }
                        mergeProfiles(in: &conv)
                        try database.put(Space.conversations, conv.key, conv.json)
                    }
                }
                header.commit = .random(in: 0 ... .unbounded)
                header.records = entries.count + conversations.count
                try database.put(Space.header, 0, header.json)
            }
        } catch {
            for (id, conv) in undo ?? [:] { set(id, conv) }
            // A new entry may have the key of a removed one, so all removals come first.
            for id in commit.entries.keys { entries[id: id] = nil }
            for (id, entry) in commit.entries { entries[id: id] = entry }
            header = before
            (undo, commit) = (nil, Commit())
            throw report(error)
        }
        undo = nil
        publishCommit()
    }

    /// Completes a transaction, or the late commit of earlier ones.
    func publishCommit() {
        if isDurable {
            (storedCommit, heldBytes, unsavedDrafts) = (header.commit, 0, [])
            for var entry in entries[.uncommitted] {
                entry.isDurable = true
                setEntry(entry.id, entry)
            }
        }
        let done = commit
        commit = Commit()
        deleteMedia(done.releasedMedia)
        if done.addsMedia { trimMedia() }
        onCommit?(done)
        monitor.signal()
    }

    func report(_ error: any Error) -> RoostError {
        let error = RoostError(error, otherwise: .storage)
        if error.code == .storage || error.code == .storeCorrupt { fault = error }
        return error
    }

    /// Changes a conversation, which is created if necessary.
    func update(_ id: String, _ change: (inout ConversationRecord) throws -> Void) rethrows {
        if conversations[id] == nil { lastConversationKey += 1 }
        var conv = conversations[id] ?? ConversationRecord(key: lastConversationKey, id: id)
        try change(&conv)
        set(id, conv)
    }

    private func set(_ id: String, _ conv: ConversationRecord?) {
        let old = conversations[id]
        if undo?.keys.contains(id) == false { undo?.updateValue(old, forKey: id) }
        if conv?.peer != old?.peer { (peers, commit.changesPeers) = (nil, true) }
        evictableBytes += (conv?.evictableBytes ?? 0) - (old?.evictableBytes ?? 0)
        conversations[id] = conv
        dueIDs.insert(id)
        commit.conversations.insert(id)
    }

    func setDraft(_ draft: SavedDraft?, in id: String) {
        update(id) { $0.draft = draft }
        unsavedDrafts.insert(id)
    }

    /// Marks the conversations stale that were read after the position, when no node vouches for them.
    func doubtNewerRows() {
        for id in conversations.filter({ $0.value.applied > header.applied }).keys { update(id) { $0.isStale = true } }
    }

    /// Records that a conversation was viewed, for the eviction order. The next commit saves the time.
    func touch(_ id: String?) {
        if let id, conversations[id] != nil { update(id) { $0.openedAt = now } }
    }

    func deleteConversation(_ id: String) throws {
        guard var conv = conversations[id] else { return }
        try deleteMessages(in: &conv, from: 0, to: .unbounded)
        invalidate(&conv)
        try database.delete(Space.conversations, from: conv.key, to: conv.key)
        commit.releasedMedia.formUnion(conv.media.keys)
        set(id, nil)
    }

    func conversation(of chat: Chat) -> String? {
        switch chat {
        case .conversation(let id): return id
        case .user(let user):
            if peers == nil {
                peers = Dictionary(conversations.values.compactMap { conv in conv.peer.map { (Array($0.utf8), conv.id) } }) { $1 }
            }
            return peers?[Array(user.utf8)]
        }
    }

    func entry(_ id: String) -> Outgoing? { entries[id: id] }

    func save(_ entry: Outgoing) throws {
        try database.put(Space.outbox, entry.key, entry.json)
        setEntry(entry.id, entry)
    }

    func updateEntry(_ id: String, _ change: (inout Outgoing) -> Void) throws {
        guard var entry = entry(id) else { return }
        change(&entry)
        try save(entry)
    }

    func removeEntry(_ id: String, confirmedBy response: JSON? = nil) throws {
        guard let key = entry(id)?.key else { return }
        setEntry(id, nil)
        try database.delete(Space.outbox, from: key, to: key)
        commit.confirmed[id] = response
    }

    private func setEntry(_ id: String, _ entry: Outgoing?) {
        if !commit.entries.keys.contains(id) { commit.entries.updateValue(entries[id: id], forKey: id) }
        entries[id: id] = entry
    }
}
