import Foundation

/// The files that make up one store. All have the database's path as their prefix.
struct StoreFiles {
    private static let logoutSuffix = ".roost-logout"

    let database: URL

    var folder: URL { database.deletingLastPathComponent() }
    var outbox: URL { database.suffixed(".files") }
    var media: URL { database.suffixed(".media") }
    var corrupt: URL { database.suffixed(".corrupt") }
    /// Whether a logout has begun.
    var isLoggedOut: Bool { access(logoutMark.path, F_OK) == 0 }

    /// An empty file, so that it needs no free space.
    private var logoutMark: URL { database.suffixed(Self.logoutSuffix) }

    func markLoggedOut() throws {
        try Disk.open(logoutMark, O_WRONLY | O_CREAT).close()
        try Disk.sync(folder)
    }

    func erase() throws {
        for path in [database.suffixed(".compact"), database.suffixed(".new"), corrupt, database] { try Database.remove(path) }
        for path in [outbox, media, logoutMark] { try Disk.remove(path) }
    }

    /// Erases the stores in a folder whose logout was interrupted, unless a client holds them.
    @RoostActor static func eraseLoggedOut(in folder: URL) {
        for mark in Disk.list(folder) where mark.path.hasSuffix(logoutSuffix) {
            let files = StoreFiles(database: URL(fileURLWithPath: String(mark.path.dropLast(logoutSuffix.count)), isDirectory: false))
            let lock = StoreLock(store: files.database)
            guard (try? lock.tryLockIfFree()) == true else { continue }
            if files.isLoggedOut { try? files.erase() }
            lock.release()
        }
    }
}
