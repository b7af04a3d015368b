import Foundation

/// What a commit did to a conversation's messages, for the timelines that hold them in memory.
enum MessageChange {
    case put(Message)
    case modify(seq: Int, (inout Message) -> Void)
    case delete(from: Int, to: Int)
    case outdate(below: Int)
}

/// What a commit changed.
struct Commit {
    var rows: Set<String> = []
    var messages: [String: [MessageChange]] = [:]
    /// The outbox entries that succeeded, with their responses.
    var confirmed: [String: JSON] = [:]
    var changesOutbox = false
    /// Whether the store was reloaded or replaced, so that everything may have changed.
    var isReload = false
}

/// The client's local state. It mirrors the sync metadata (`header`), the outbox (`entries`) and the conversations (`rows`) in memory, and
/// its transactions keep them consistent with the database. Messages are read on demand.
@RoostActor final class Store {
    /// The database's path, and the prefix of all auxiliary files. An in-memory store gets a path in the temporary folder.
    let file: URL
    let isInMemory: Bool
    let monitor = Monitor()
    let loss = Live<RoostError?>(nil)
    var header: Header
    private(set) var entries: [Outgoing] = []
    private(set) var rows: [String: Row] = [:]
    /// The profiles that the current connection has reported.
    var freshProfiles: [String: Profile] = [:]
    /// The changes of the running transaction.
    var commit = Commit()
    var onCommit: (@RoostActor (Commit) -> Void)?
    /// A failure that the client has yet to handle.
    var fault: RoostError?
    private(set) var isOpen = false
    private var opened: Database?
    private var lastRowKey = Space.rows
    private var peers: [[UInt8]: String]?

    init(file: URL?, user: String, device: String) {
        self.file = file?.resolvingSymlinksInPath() ?? FileManager.default.temporaryDirectory.appendingPathComponent("roost-\(randomID())")
        isInMemory = file == nil
        header = Header(user: user, device: device)
    }

    var user: String { header.user }
    var after: Int { header.after ?? 0 }
    var now: Int { wallClockMs() + header.clockOffset }
    var keepsMessages: Bool { rows.values.contains { $0.keptTo > 0 } }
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
            rows = [:]
            peers = nil
            for entry in entries { try save(entry) }
            commit.isReload = true
        }
    }

    /// Closes the store, and empties the views.
    func forget() {
        close()
        (opened, entries, rows, peers) = (nil, [], [:], nil)
        onCommit?(Commit(isReload: true))
    }

    func erase() throws {
        forget()
        for one in [corruptFile, file.suffixed(".new"), file] { try Database.remove(one) }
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
        let list = try database.read(Space.rows).map { try Row(key: $0.key, $0.value) }
        guard entries.count + list.count == stored.records else { throw RoostError(.storeCorrupt, "records are missing") }
        rows = Dictionary(list.map { ($0.id, $0) }) { $1 }
        (header, peers, lastRowKey) = (stored, nil, list.last?.key ?? Space.rows)
        onCommit?(Commit(isReload: true))
    }

    // MARK: Transactions

    /// Runs `body` atomically. On failure, the in-memory state is rolled back too.
    func transaction(_ body: () throws -> Void) throws {
        let database = try database
        let before = (header, entries, rows)
        defer { commit = Commit() }
        do {
            try database.transaction {
                try body()
                for id in commit.rows {
                    if let row = rows[id] { try database.put(Space.rows, row.key, row.json) }
                }
                header.commit = .random(in: 0 ... .unbounded)
                header.records = entries.count + rows.count
                try database.put(Space.header, 0, header.json)
            }
        } catch {
            (header, entries, rows) = before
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

    /// Changes a row, which is created if necessary.
    func update(_ id: String, _ change: (inout Row) throws -> Void) rethrows {
        if rows[id] == nil { lastRowKey += 1 }
        var row = rows[id] ?? Row(key: lastRowKey, id: id)
        let peer = row.peer
        try change(&row)
        if row.peer != peer { peers = nil }
        rows[id] = row
        commit.rows.insert(id)
    }

    /// Records that a conversation was viewed, for the eviction order. The next commit saves the time.
    func touch(_ id: String?) {
        if let id, rows[id] != nil { update(id) { $0.openedAt = now } }
    }

    func deleteRow(_ id: String) throws {
        guard var row = rows.removeValue(forKey: id) else { return }
        try deleteMessages(in: &row, from: 0, to: .unbounded)
        outdate(&row)
        try database.delete(Space.rows, from: row.key, to: row.key)
        commit.rows.insert(id)
        peers = nil
    }

    func conversation(of chat: Chat) -> String? {
        switch chat {
        case .conversation(let id): return id
        case .user(let user):
            if peers == nil { peers = Dictionary(rows.values.compactMap { row in row.peer.map { (Array($0.utf8), row.id) } }) { $1 } }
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
