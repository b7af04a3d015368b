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
    var changesOutbox = false
    /// Whether the store was reloaded or replaced, so that everything may have changed.
    var isReload = false
}

/// The client's local state. It mirrors the sync metadata (`header`), the outbox (`entries`) and `conversations` in memory, and
/// its transactions keep them consistent with the database. Messages are read on demand.
@RoostActor final class Store {
    /// The database's path, and the prefix of all auxiliary files. An in-memory store gets a path in the temporary folder.
    let file: URL
    let isInMemory: Bool
    let monitor = Monitor()
    let loss = Live<RoostError?>(nil)
    var header: Header
    private(set) var entries: [Outgoing] = []
    private(set) var conversations: [String: ConversationRecord] = [:]
    /// The profiles that the current connection has reported.
    var freshProfiles: [String: Profile] = [:]
    /// The changes of the running transaction.
    var commit = Commit()
    var onCommit: (@RoostActor (Commit) -> Void)?
    /// A failure that the client has yet to handle.
    var fault: RoostError?
    private(set) var isOpen = false
    private var opened: Database?
    private var lastConversationKey = Space.conversations
    private var peers: [[UInt8]: String]?

    init(file: URL?, user: String, device: String) {
        self.file = file?.resolvingSymlinksInPath() ?? FileManager.default.temporaryDirectory.appendingPathComponent("roost-\(randomID())")
        isInMemory = file == nil
        header = Header(user: user, device: device)
    }

    var user: String { header.user }
    var after: Int { header.after ?? 0 }
    var now: Int { wallClockMs() + header.clockOffset }
    var retainsMessages: Bool { conversations.values.contains { $0.retainedUpTo > 0 } }
    var filesFolder: URL { file.suffixed(".files") }

    var database: Database {
        get throws {
            guard isOpen, let opened else { throw RoostError(.storeLocked, "the store was released") }
            return opened
        }
    }

    // MARK: Opening and closing

    /// Opens and loads the database. The caller must hold the store's lock.
    func open() throws {
        isOpen = true
        do {
            if isInMemory {
                if opened == nil { opened = try Database(nil, create: true) }
                return
            }
            if Disk.isMissing(file) {
                guard Disk.isMissing(corruptFile) else { return try replace(after: RoostError(.storeCorrupt, "its replacement failed")) }
                guard header.commit < 0 else { throw RoostError(.closed, "another client has logged out") }
                try create()
            }
            opened = try Database(file, create: false)
            try load()
        } catch let error as RoostError where error.code == .storeCorrupt || error.code == .badFrame {
            try replace(after: error)
        }
    }

    func close() {
        isOpen = false
        guard !isInMemory else { return }
        opened?.close()
        opened = nil
    }

    /// Sets a corrupt file aside. The new one gets the device and the outbox, if those were readable.
    func replace(after error: RoostError) throws {
        opened?.close()
        opened = nil
        if !Disk.isMissing(file) { try Disk.move(file, to: corruptFile) }
        let lost = "Unsent messages, read positions and until_delivered messages may be lost"
        loss.set(RoostError(.storeCorrupt, "the store was corrupt (\(error.message)), and is now \(corruptFile.path). \(lost)"))
        header = Header(user: user, device: header.device, logoutKey: header.logoutKey, clockOffset: header.clockOffset)
        try create()
        opened = try Database(file, create: false)
        try transaction {
            conversations = [:]
            peers = nil
            for entry in entries { try save(entry) }
            commit.isReload = true
        }
    }

    /// Closes the store, and empties the views.
    func unload() {
        close()
        (opened, entries, conversations, peers) = (nil, [], [:], nil)
        onCommit?(Commit(isReload: true))
    }

    func erase() throws {
        unload()
        for path in [corruptFile, file.suffixed(".new"), file] { try Database.remove(path) }
        try Disk.remove(filesFolder)
    }

    private var corruptFile: URL { file.suffixed(".corrupt") }

    private func create() throws {
        var first = header
        first.commit = .random(in: 0 ... .unbounded)
        try Database.create(file, first: first.json)
    }

    private func load() throws {
        let stored = try Header(database.read(Space.header).first?.value ?? .null)
        guard user.isSame(as: stored.user) else { throw RoostError(.storeWrongUser, "the store belongs to \(stored.user), not \(user)") }
        guard stored.commit != header.commit else { return }
        (header.device, header.logoutKey) = (stored.device, stored.logoutKey)
        entries = try database.read(Space.outbox).map { try Outgoing(key: $0.key, $0.value, folder: filesFolder) }
        let list = try database.read(Space.conversations).map { try ConversationRecord(key: $0.key, $0.value) }
        guard entries.count + list.count == stored.records else { throw RoostError(.storeCorrupt, "records are missing") }
        conversations = Dictionary(list.map { ($0.id, $0) }) { $1 }
        (header, peers, lastConversationKey) = (stored, nil, list.last?.key ?? Space.conversations)
        onCommit?(Commit(isReload: true))
    }

    // MARK: Transactions

    /// Runs `body` atomically. On failure, the in-memory state is rolled back too.
    func transaction(_ body: () throws -> Void) throws {
        let database = try database
        let before = (header, entries, conversations)
        defer { commit = Commit() }
        do {
            try database.transaction {
                try body()
                for id in commit.conversations {
                    if let conv = conversations[id] { try database.put(Space.conversations, conv.key, conv.json) }
                }
                header.commit = .random(in: 0 ... .unbounded)
                header.records = entries.count + conversations.count
                try database.put(Space.header, 0, header.json)
            }
        } catch {
            (header, entries, conversations) = before
            peers = nil
            throw report(error)
        }
        onCommit?(commit)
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
        let peer = conv.peer
        try change(&conv)
        if conv.peer != peer { peers = nil }
        conversations[id] = conv
        commit.conversations.insert(id)
    }

    /// Records that a conversation was viewed, for the eviction order. The next commit saves the time.
    func touch(_ id: String?) {
        if let id, conversations[id] != nil { update(id) { $0.openedAt = now } }
    }

    func deleteConversation(_ id: String) throws {
        guard var conv = conversations.removeValue(forKey: id) else { return }
        try deleteMessages(in: &conv, from: 0, to: .unbounded)
        invalidate(&conv)
        try database.delete(Space.conversations, from: conv.key, to: conv.key)
        commit.conversations.insert(id)
        peers = nil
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

    func entry(_ id: String) -> Outgoing? { entries.first { $0.id == id } }

    func save(_ entry: Outgoing) throws {
        try database.put(Space.outbox, entry.key, entry.json)
        if let index = entries.firstIndex(where: { $0.key == entry.key }) { entries[index] = entry } else { entries.append(entry) }
        commit.changesOutbox = true
    }

    func updateEntry(_ id: String, _ change: (inout Outgoing) -> Void) throws {
        guard var entry = entry(id) else { return }
        change(&entry)
        try save(entry)
    }

    func removeEntry(_ id: String, confirmedBy response: JSON? = nil) throws {
        guard let index = entries.firstIndex(where: { $0.id == id }) else { return }
        let key = entries.remove(at: index).key
        try database.delete(Space.outbox, from: key, to: key)
        commit.confirmed[id] = response
        commit.changesOutbox = true
    }
}
