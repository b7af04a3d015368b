import Foundation

/// File operations, which fail with `storage`.
enum Disk {
    static func attempt<Value>(_ operation: () throws -> Value) throws -> Value {
        do { return try operation() } catch { throw RoostError(error, otherwise: .storage) }
    }

    static func lastError(_ file: URL) -> RoostError {
        let reason = String(cString: strerror(errno))
        return RoostError(.storage, "\(file.path): \(reason)")
    }

    /// Whether a file is known not to exist. Any other error yields false.
    static func isMissing(_ file: URL) -> Bool { access(file.path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR) }

    static func open(_ file: URL, _ flags: Int32 = O_RDONLY) throws -> FileHandle {
        FileHandle(fileDescriptor: try descriptor(file, flags), closeOnDealloc: true)
    }

    static func size(of file: URL) throws -> Int {
        let values = try attempt { try URL(fileURLWithPath: file.path).resolvingSymlinksInPath().resourceValues(forKeys: sizeKeys) }
        guard values.isRegularFile == true, let size = values.fileSize else { throw RoostError(.storage, "\(file.path) is not a file") }
        return size
    }

    static func list(_ folder: URL) -> [URL] {
        ((try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []).sorted().map { folder.appendingPathComponent($0) }
    }

    static func createFolder(_ folder: URL) throws {
        guard isMissing(folder) else { return }
        try attempt { try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true) }
        try sync(folder.deletingLastPathComponent())
    }

    static func remove(_ file: URL) throws {
        if !isMissing(file) { try attempt { try FileManager.default.removeItem(at: file) } }
    }

    static func sync(_ file: URL) throws {
        try attempt { try open(file).synchronize() }
    }

    /// Replaces the target atomically and durably.
    static func move(_ source: URL, to target: URL) throws {
        try sync(source)
        guard rename(source.path, target.path) == 0 else { throw lastError(target) }
        try sync(target.deletingLastPathComponent())
    }

    /// Copies durably, on another thread.
    static func copy(_ source: URL, to target: URL) async throws {
        try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
            DispatchQueue.global().async {
                continuation.resume(
                    with: Result {
                        try createFolder(target.deletingLastPathComponent())
                        try attempt { try FileManager.default.copyItem(at: source.resolvingSymlinksInPath(), to: target) }
                        try sync(target)
                        try sync(target.deletingLastPathComponent())
                    })
            }
        }
    }

    private static var sizeKeys: Set<URLResourceKey> { [.isRegularFileKey, .fileSizeKey] }
}

private func descriptor(_ file: URL, _ flags: Int32) throws -> Int32 {
    let descriptor = open(file.path, flags | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw Disk.lastError(file) }
    return descriptor
}

/// The extension of a file's name, with its dot, if it is safe in a path. Media players need it.
func fileExtension(of name: String) -> String {
    let parts = name.split(separator: ".", omittingEmptySubsequences: false)
    guard parts.count > 1, let last = parts.last, (1...16).contains(last.utf8.count) else { return "" }
    return last.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) } ? ".\(last)" : ""
}

extension URL {
    func suffixed(_ suffix: String) -> URL { URL(fileURLWithPath: path + suffix, isDirectory: false) }
}
