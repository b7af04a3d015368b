import Foundation

/// The store's records. If the file refuses a commit, that and all later ones are held in memory, where reads see them, until `flush`
/// succeeds. See "A failing store" in docs/clients.md.
final class Database {
    /// The changes that the file lacks.
    struct Held {
        fileprivate let records: Table
        /// By key space, the ranges that were deleted from the file, in order and disjoint.
        fileprivate var deleted: [Int: [ClosedRange<Int>]] = [:]
    }

    private enum Change {
        case put(space: Int, key: Int, [UInt8])
        case delete(space: Int, ClosedRange<Int>)
    }

    var held: Held?
    private var table: Table?
    /// What the running transaction has written to the file.
    private var journal: [Change] = []

    /// Without a file, the records stay in memory.
    init(_ file: URL?) throws { table = try Table(file, create: file == nil) }

    /// A substitute for a file that cannot be opened, which holds every change.
    init() throws { held = Held(records: try Table(nil, create: true)) }

    func close() { table?.close() }

    // MARK: Files

    /// Creates a file with its first record atomically, so that a file without one is known to be corrupt.
    static func create(_ file: URL, first: JSON) throws {
        try remove(file)
        try build(file, beside: file) { try $0.put(Space.header, 0, first.encoded) }
    }

    static func remove(_ file: URL) throws {
        for suffix in ["", "-wal", "-shm", "-journal"] { try Disk.remove(file.suffixed(suffix)) }
    }

    /// Replaces a closed file with its compacted copy, if there is one. The copy has its own name until the old log is gone.
    static func finishCompaction(of file: URL) throws {
        guard !Disk.isMissing(file.suffixed(".compact")) else { return }
        try Disk.remove(file.suffixed("-wal"))
        try Disk.move(file.suffixed(".compact"), to: file)
    }

    private static func build(_ target: URL, beside file: URL, fill: (Table) throws -> Void) throws {
        let temporary = file.suffixed(".new")
        try remove(temporary)
        defer { try? remove(temporary) }
        try Disk.open(temporary, O_WRONLY | O_CREAT).close()
        let table = try Table(temporary, create: true)
        try table.transaction { try fill(table) }
        try table.run("PRAGMA journal_mode=WAL")
        table.close()
        try Disk.move(temporary, to: target)
    }

    // MARK: Records

    func transaction(_ body: () throws -> Void) throws {
        let deleted = held?.deleted ?? [:]
        defer { journal = [] }
        do {
            try (held?.records ?? table)?.run("BEGIN")
            try body()
            if held == nil { try writeOrHold { try table?.run("COMMIT") } }
            try held?.records.run("COMMIT")
        } catch {
            (held?.records ?? table)?.rollBack()
            held?.deleted = deleted
            throw error
        }
    }

    func read(_ space: Int, from: Int = 0, to: Int = .unbounded, limit: Int = .max, descending: Bool = false) throws
        -> [(key: Int, value: JSON)]
    {
        guard from <= to else { return [] }
        let ranges = undeleted(space, from...to)
        var records: [(key: Int, value: JSON)] = []
        for range in descending ? ranges.reversed() : ranges where records.count < limit {
            records += try table?.read(space, range, limit: limit - records.count, descending: descending) ?? []
        }
        guard let newer = try held?.records.read(space, from...to, limit: limit, descending: descending).nonEmpty else { return records }
        let replaced = Set(newer.map(\.key))
        records = records.filter { !replaced.contains($0.key) } + newer
        return Array(records.sorted { descending ? $0.key > $1.key : $0.key < $1.key }.prefix(limit))
    }

    /// Returns the record's size.
    @discardableResult func put(_ space: Int, _ key: Int, _ value: JSON) throws -> Int {
        let bytes = value.encoded
        try apply(.put(space: space, key: key, bytes))
        return bytes.count
    }

    /// Returns the size of the deleted records.
    @discardableResult func delete(_ space: Int, from: Int, to: Int) throws -> Int {
        guard from <= to else { return 0 }
        let size = try undeleted(space, from...to).reduce(held?.records.size(space, from...to) ?? 0) {
            try $0 + (table?.size(space, $1) ?? 0)
        }
        if size > 0 { try apply(.delete(space: space, from...to)) }
        return size
    }

    // MARK: Recovery

    /// Commits the held changes, if the file takes them.
    func flush() throws {
        guard let held, let table else { return }
        // The write-ahead log may be what fills the disk.
        _ = try succeeds { try table.run("PRAGMA wal_checkpoint(TRUNCATE)") }
        let isStored = try succeeds {
            try table.transaction {
                for (space, ranges) in held.deleted { for range in ranges { try table.delete(space, range) } }
                try held.records.scan(table.put)
            }
        }
        if isStored { self.held = nil }
    }

    /// Writes all records to a new file, if there is room. Deleting from the old one needs space too, which its log may never regain.
    /// After an error, this database is unusable.
    func compact(_ file: URL) throws {
        guard let held, let table else { return }
        let isCopied = try succeeds {
            try Self.build(file.suffixed(".compact"), beside: file) { copy in
                try table.scan { space, key, bytes in
                    if held.deleted[space]?.contains(where: { $0.contains(key) }) != true { try copy.put(space, key, bytes) }
                }
                try held.records.scan(copy.put)
            }
        }
        guard isCopied else { return try Disk.remove(file.suffixed(".compact")) }
        table.close()
        try Self.finishCompaction(of: file)
        (self.table, self.held) = (try Table(file, create: false), nil)
    }

    private func succeeds(_ write: () throws -> Void) throws -> Bool {
        do { try write() } catch let error as RoostError where error.code == .storage { return false }
        return true
    }

    /// If the write fails, continues the running transaction in memory.
    private func writeOrHold(_ write: () throws -> Void) throws {
        guard try !succeeds(write) else { return }
        table?.rollBack()
        held = Held(records: try Table(nil, create: true))
        try held?.records.run("BEGIN")
        for change in journal { try apply(change) }
    }

    private func apply(_ change: Change) throws {
        guard let records = held?.records else {
            journal.append(change)
            return try writeOrHold { try write(change, to: table) }
        }
        try write(change, to: records)
        guard case .delete(let space, let range) = change else { return }
        let old = held?.deleted[space] ?? []
        let overlapping = old.filter(range.overlaps)
        let merged = min(range.lowerBound, overlapping.first?.lowerBound ?? .max)...max(range.upperBound, overlapping.last?.upperBound ?? 0)
        held?.deleted[space] = old.filter { $0.upperBound < range.lowerBound } + [merged] + old.filter { $0.lowerBound > range.upperBound }
    }

    private func write(_ change: Change, to table: Table?) throws {
        switch change {
        case .put(let space, let key, let bytes): try table?.put(space, key, bytes)
        case .delete(let space, let range): try table?.delete(space, range)
        }
    }

    /// The parts of a range in which the file's records still count, in order.
    private func undeleted(_ space: Int, _ range: ClosedRange<Int>) -> [ClosedRange<Int>] {
        var (parts, start) = ([ClosedRange<Int>](), range.lowerBound)
        for deleted in held?.deleted[space] ?? [] where deleted.overlaps(range) {
            if start < deleted.lowerBound { parts.append(start...deleted.lowerBound - 1) }
            start = deleted.upperBound + 1
        }
        return start <= range.upperBound ? parts + [start...range.upperBound] : parts
    }
}
