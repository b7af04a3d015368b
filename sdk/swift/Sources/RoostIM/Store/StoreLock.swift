import Foundation

/// Gives one client at a time, such as the app or an extension, access to a store. It uses `flock`, which also excludes clients in the same
/// process, and is released when the process exits.
@RoostActor final class StoreLock {
    private let lockFile: URL
    /// Locked while the holder is in the foreground.
    private let foregroundFile: URL
    /// Exists while another client requests a handover. It is a marker and not a lock, since iOS may suspend that client.
    private let requestFile: URL
    private var held: FileHandle?
    private var foreground: FileHandle?

    init(store: URL) {
        lockFile = store.suffixed(".lock")
        foregroundFile = store.suffixed(".foreground")
        requestFile = store.suffixed(".wanted")
    }

    var isRequested: Bool { !Disk.isMissing(requestFile) }

    /// Takes the lock, or asks its holder for it and returns false.
    func tryLock(requestHandover: Bool) throws -> Bool {
        guard requestHandover || !isRequested else { return false }
        if try tryLockIfFree() {
            withdrawRequest()
            return true
        }
        guard requestHandover else { return false }
        guard let probe = try lock(foregroundFile, LOCK_SH) else {
            withdrawRequest()
            throw RoostError(.storeLocked, "another client uses the store in the foreground")
        }
        try? probe.close()
        try? Disk.open(requestFile, O_WRONLY | O_CREAT).close()
        return false
    }

    func tryLockIfFree() throws -> Bool {
        held = try lock(lockFile, LOCK_EX)
        return held != nil
    }

    func withdrawRequest() { try? Disk.remove(requestFile) }

    /// Advertises whether the holder is in the foreground. Call it repeatedly, since another client's probe can make locking fail.
    func setForeground(_ isOn: Bool) {
        guard isOn != (foreground != nil) else { return }
        try? foreground?.close()
        foreground = isOn ? try? lock(foregroundFile, LOCK_EX) : nil
    }

    func release() {
        setForeground(false)
        try? held?.close()
        held = nil
    }

    func removeFiles() {
        for file in [requestFile, foregroundFile, lockFile] { try? Disk.remove(file) }
    }

    private func lock(_ file: URL, _ kind: Int32) throws -> FileHandle? {
        let handle = try Disk.open(file, O_RDWR | O_CREAT)
        if flock(handle.fileDescriptor, kind | LOCK_NB) == 0 { return handle }
        defer { try? handle.close() }
        guard errno == EWOULDBLOCK else { throw Disk.lastError(file) }
        return nil
    }
}
