import Foundation

#if canImport(SQLite3)
import SQLite3
#else
import CSQLite
#endif

/// Checksummed JSON records in SQLite, addressed by a numbered key space and an integer key. It holds a file lock until it is closed.
final class Database {
    private var handle: OpaquePointer?
    private var statements: [String: OpaquePointer] = [:]

    /// Without a file, the records stay in memory.
    init(_ file: URL?, create: Bool) throws {
        try check(sqlite3_open_v2(file?.path ?? ":memory:", &handle, SQLITE_OPEN_READWRITE | (create ? SQLITE_OPEN_CREATE : 0), nil))
        // With exclusive locking, the write-ahead log needs no shared memory.
        for setting in ["locking_mode=EXCLUSIVE", "synchronous=FULL", "fullfsync=ON", "secure_delete=ON", "journal_size_limit=4194304"] {
            try run("PRAGMA \(setting)")
        }
        guard create else { return }
        try run("PRAGMA auto_vacuum=FULL")
        try run("CREATE TABLE records (space INTEGER, key INTEGER, value BLOB, checksum INTEGER, PRIMARY KEY (space, key)) WITHOUT ROWID")
    }

    deinit { close() }

    func close() {
        for statement in statements.values { sqlite3_finalize(statement) }
        sqlite3_close(handle)
        statements = [:]
        handle = nil
    }

    /// Creates a file with its first record atomically, so that a file without one is known to be corrupt.
    static func create(_ file: URL, first: JSON) throws {
        let temporary = file.suffixed(".new")
        try remove(temporary)
        try remove(file)
        try Disk.open(temporary, O_WRONLY | O_CREAT).close()
        let database = try Database(temporary, create: true)
        try database.put(0, 0, first)
        try database.run("PRAGMA journal_mode=WAL")
        database.close()
        try Disk.move(temporary, to: file)
    }

    static func remove(_ file: URL) throws {
        for suffix in ["", "-wal", "-shm", "-journal"] { try Disk.remove(file.suffixed(suffix)) }
    }

    func transaction(_ body: () throws -> Void) throws {
        do {
            try run("BEGIN")
            try body()
            try run("COMMIT")
        } catch {
            // After some errors, SQLite has rolled back already.
            try? run("ROLLBACK")
            throw error
        }
    }

    func read(_ space: Int, from: Int = 0, to: Int = .max, limit: Int = -1, descending: Bool = false) throws -> [(key: Int, value: JSON)] {
        var records: [(Int, JSON)] = []
        let sql = "SELECT key, value, checksum \(Self.range) ORDER BY key \(descending ? "DESC" : "ASC") LIMIT ?"
        try run(sql, [space, from, to, limit]) { row in
            let key = Int(sqlite3_column_int64(row, 0))
            let start = sqlite3_column_blob(row, 1)?.assumingMemoryBound(to: UInt8.self)
            let bytes = UnsafeBufferPointer(start: start, count: Int(sqlite3_column_bytes(row, 1)))
            guard checksum(space, key, bytes) == sqlite3_column_int64(row, 2), let value = try? JSON(parsing: bytes) else {
                throw RoostError(.storeCorrupt, "record \(key) of space \(space) is damaged")
            }
            records.append((key, value))
        }
        return records
    }

    /// Returns the record's size.
    @discardableResult func put(_ space: Int, _ key: Int, _ value: JSON) throws -> Int {
        let bytes = value.encoded
        try run("REPLACE INTO records VALUES (?1, ?2, ?4, ?3)", [space, key, checksum(space, key, bytes)], blob: bytes)
        return bytes.count
    }

    /// Returns the size of the deleted records.
    @discardableResult func delete(_ space: Int, from: Int, to: Int) throws -> Int {
        var size = 0
        try run("SELECT sum(length(value)) \(Self.range)", [space, from, to]) { size = Int(sqlite3_column_int64($0, 0)) }
        if size > 0 { try run("DELETE \(Self.range)", [space, from, to]) }
        return size
    }

    private static let range = "FROM records WHERE space = ? AND key BETWEEN ? AND ?"

    private func checksum(_ space: Int, _ key: Int, _ bytes: some Sequence<UInt8>) -> Int {
        Int(crc32(bytes, continuing: crc32("\(space) \(key) ".utf8)))
    }

    private func run(_ sql: String, _ numbers: [Int] = [], blob: [UInt8] = [], onRow: (OpaquePointer?) throws -> Void = { _ in }) throws {
        var statement = statements[sql]
        if statement == nil {
            let code = sqlite3_prepare_v2(handle, sql, -1, &statement, nil)
            // The statements are valid, so a generic error means that the table is missing or damaged.
            try check(code == SQLITE_ERROR ? SQLITE_CORRUPT : code)
            statements[sql] = statement
        }
        for (index, number) in numbers.enumerated() { try check(sqlite3_bind_int64(statement, Int32(index + 1), Int64(number))) }
        try blob.withUnsafeBytes { blob in
            defer {
                sqlite3_reset(statement)
                sqlite3_clear_bindings(statement)
            }
            if !blob.isEmpty { try check(sqlite3_bind_blob(statement, Int32(numbers.count + 1), blob.baseAddress, Int32(blob.count), nil)) }
            while try check(sqlite3_step(statement)) == SQLITE_ROW { try onRow(statement) }
        }
    }

    @discardableResult private func check(_ code: Int32) throws -> Int32 {
        if code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE { return code }
        throw RoostError(
            code == SQLITE_CORRUPT || code == SQLITE_NOTADB ? .storeCorrupt : .storage, String(cString: sqlite3_errmsg(handle)))
    }
}
