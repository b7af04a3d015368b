import Foundation

#if canImport(SQLite3)
import SQLite3
#else
import CSQLite
#endif

/// Checksummed JSON records in SQLite, addressed by a numbered key space and an integer key. It holds a file lock until it is closed.
final class Table {
    private var handle: OpaquePointer?
    private var statements: [String: OpaquePointer] = [:]

    /// Without a file, the records stay in memory.
    init(_ file: URL?, create: Bool) throws {
        try check(sqlite3_open_v2(file?.path ?? ":memory:", &handle, SQLITE_OPEN_READWRITE | (create ? SQLITE_OPEN_CREATE : 0), nil))
        // With exclusive locking, the write-ahead log needs no shared memory. The last two keep a full disk from failing a read.
        let settings = [
            "locking_mode=EXCLUSIVE", "synchronous=FULL", "fullfsync=ON", "secure_delete=ON", "journal_size_limit=4194304",
            "cache_spill=OFF", "temp_store=MEMORY",
        ]
        for setting in settings { try run("PRAGMA \(setting)") }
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

    func transaction(_ body: () throws -> Void) throws {
        do {
            try run("BEGIN")
            try body()
            try run("COMMIT")
        } catch {
            rollBack()
            throw error
        }
    }

    /// After some errors, SQLite has rolled back already.
    func rollBack() { try? run("ROLLBACK") }

    func read(_ space: Int, _ keys: ClosedRange<Int>, limit: Int, descending: Bool) throws -> [(key: Int, value: JSON)] {
        var records: [(Int, JSON)] = []
        let order = "ORDER BY key \(descending ? "DESC" : "ASC") LIMIT ?"
        try select("\(Self.range) \(order)", [space, keys.lowerBound, keys.upperBound, limit]) { _, key, bytes in
            guard let value = try? JSON(parsing: bytes) else { throw damaged(space, key) }
            records.append((key, value))
        }
        return records
    }

    /// Passes the space, key and bytes of every record.
    func scan(_ body: (Int, Int, [UInt8]) throws -> Void) throws { try select("FROM records", []) { try body($0, $1, Array($2)) } }

    func size(_ space: Int, _ keys: ClosedRange<Int>) throws -> Int {
        var size = 0
        try run("SELECT sum(length(value)) \(Self.range)", [space, keys.lowerBound, keys.upperBound]) {
            size = Int(sqlite3_column_int64($0, 0))
        }
        return size
    }

    func put(_ space: Int, _ key: Int, _ bytes: [UInt8]) throws {
        try run("REPLACE INTO records VALUES (?1, ?2, ?4, ?3)", [space, key, checksum(space, key, bytes)], blob: bytes)
    }

    func delete(_ space: Int, _ keys: ClosedRange<Int>) throws {
        try run("DELETE \(Self.range)", [space, keys.lowerBound, keys.upperBound])
    }

    private func select(_ clauses: String, _ numbers: [Int], onRecord: (Int, Int, UnsafeBufferPointer<UInt8>) throws -> Void) throws {
        try run("SELECT space, key, value, checksum \(clauses)", numbers) { row in
            let (space, key) = (Int(sqlite3_column_int64(row, 0)), Int(sqlite3_column_int64(row, 1)))
            let start = sqlite3_column_blob(row, 2)?.assumingMemoryBound(to: UInt8.self)
            let bytes = UnsafeBufferPointer(start: start, count: Int(sqlite3_column_bytes(row, 2)))
            guard checksum(space, key, bytes) == sqlite3_column_int64(row, 3) else { throw damaged(space, key) }
            try onRecord(space, key, bytes)
        }
    }

    private func damaged(_ space: Int, _ key: Int) -> RoostError { RoostError(.storeCorrupt, "record \(key) of space \(space) is damaged") }

    private static let range = "FROM records WHERE space = ? AND key BETWEEN ? AND ?"

    private func checksum(_ space: Int, _ key: Int, _ bytes: some Sequence<UInt8>) -> Int {
        Int(crc32(bytes, continuing: crc32("\(space) \(key) ".utf8)))
    }

    func run(_ sql: String, _ numbers: [Int] = [], blob: [UInt8] = [], onRow: (OpaquePointer?) throws -> Void = { _ in }) throws {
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
