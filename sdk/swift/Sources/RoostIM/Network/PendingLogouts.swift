import Foundation

/// Persists and retries the logouts that no node has confirmed, such as those made offline. Each is a file with a logout key, which can
/// remove its device without a token. See "Logout" in docs/clients.md.
@RoostActor final class PendingLogouts {
    private let http: HTTP
    /// The signed-in user's store, if there is one.
    private let store: Store?
    private let folder: URL
    private let flushLock = KeyedMutex()
    private var retries: Task<Void, Never>?
    /// The delay that a node or a proxy last asked for.
    private(set) var retryAfterMs = 0

    init(http: HTTP, folder: URL, store: Store?) {
        self.http = http
        self.store = store
        self.folder = folder.appendingPathComponent("roost-logouts")
    }

    func record(_ key: String) throws {
        guard !pending.contains(where: { $0.key == key }) else { return }
        let record: JSON = [
            "version": 1, "key": key, "user": store?.user, "device": store?.header.device, "nodes": http.nodes.map(\.absoluteString),
        ]
        let file = folder.appendingPathComponent("\(wallClockMs())-\(randomID()).json")
        try Disk.createFolder(folder)
        try Disk.attempt { try Data(record.encoded).write(to: file, options: .atomic) }
        try Disk.sync(file)
        try Disk.sync(folder)
        for old in Disk.list(folder).filter({ $0.path != file.path }).dropLast(31) { try? Disk.remove(old) }
    }

    /// Starts sending the pending logouts, except that of the current login, with backoff.
    func start() {
        stop()
        retries = Task {
            var failures = 3
            while !Task.isCancelled, !(await flush()) {
                await http.pause(ms: max(retryAfterMs, backoffMs(failures, limit: 3_600_000)))
                failures += 1
            }
        }
    }

    func stop() { retries?.cancel() }

    /// Tries each pending logout once, except that of the current login. Returns whether all succeeded.
    @discardableResult func flush() async -> Bool {
        let result = try? await flushLock.run("") {
            var isComplete = true
            for logout in pending.reversed() where logout.key != store?.header.logoutKey {
                if !(await send(logout.key, recordedNodes: logout.nodes)) { isComplete = false }
            }
            return isComplete
        }
        return result ?? false
    }

    /// Sends a logout key, and returns whether a node confirmed the device's removal.
    func send(_ key: String, recordedNodes: [String] = []) async -> Bool {
        let configured = http.preferredNodes.map(\.absoluteString)
        for node in configured + recordedNodes.filter({ !configured.contains($0) }) where !Task.isCancelled {
            let response = try? await withTimeout(ms: 4_000) { try await self.http.post("\(node)/v1/logout", token: nil, ["key": key]) }
            retryAfterMs = response?.error.retryAfterMs ?? 0
            // A captive portal also responds with 200, but not with JSON.
            guard let response, response.status == 200, response.json != .null else { continue }
            removeRecord(key)
            return true
        }
        return false
    }

    /// Sends a pending logout of this device ID before connecting. Sent later, it would end the new login.
    func logOutPreviousLogin() async {
        guard store?.header.logoutKey == nil, pending.contains(where: \.isOwn) else { return }
        _ = try? await withTimeout(ms: 5_000) { await self.flush() }
    }

    /// Cancels a logout of this device that is still pending.
    func reclaim(on connection: Connection) async throws {
        guard let key = store?.header.logoutKey, pending.contains(where: { $0.key == key }) else { return }
        _ = try await connection.retrying("set_push")
        removeRecord(key)
    }

    private func removeRecord(_ key: String) {
        for logout in pending where logout.key == key { try? Disk.remove(logout.file) }
    }

    private var pending: [(file: URL, key: String, isOwn: Bool, nodes: [String])] {
        Disk.list(folder).compactMap { file in
            guard let json = try? JSON(parsing: String(contentsOf: file, encoding: .utf8)), let key: String = json.get("key") else {
                return nil
            }
            let isOwn = store.map { $0.user.isSame(as: json.get("user")) && $0.header.device.isSame(as: json.get("device")) }
            return (file, key, isOwn ?? false, json.get("nodes") ?? [])
        }
    }
}
