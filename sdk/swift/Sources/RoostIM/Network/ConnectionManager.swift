import Foundation

@RoostActor protocol ConnectionManagerDelegate: AnyObject, Sendable {
    var isInBackground: Bool { get }
    func willConnect() async
    /// Runs a session on a new connection. `connected` is the response to `connect`. Returning causes an immediate reconnect.
    func serve(_ connection: Connection, connected: JSON) async throws
}

/// The reconnect loop: keeps one connection to some node, with failover and backoff. See "Connecting" in docs/clients.md.
@RoostActor final class ConnectionManager {
    static let maxBacklog = 1_000

    weak var delegate: (any ConnectionManagerDelegate)?
    var lastError: RoostError?
    /// Whether the store has caught up, and its list has been current, on this connection.
    var isCurrent = false
    private(set) var isReplaced = false

    private let nodes: [URL]
    private let tokens: Tokens
    private let store: Store
    private let options: Roost.Options
    private var task: Task<Void, Never>?
    private var connection: Connection?
    private var isReady = false
    private var index: Int
    private var failures = 0
    /// How many `connect`s of this device may still arrive late, and replace the connection.
    private var abandonedConnects = 0
    /// The age of the pending attempt, and whether it began on an earlier network.
    private var attemptMs: Int?
    private var isAttemptOutdated = false
    private var timeoutExtensionMs = 0

    init(nodes: [URL], tokens: Tokens, store: Store, options: Roost.Options) {
        self.nodes = nodes
        self.tokens = tokens
        self.store = store
        self.options = options
        index = .random(in: nodes.indices)
    }

    /// The connection, once the stored queue position has been resumed on it.
    var online: Connection? { isReady && connection?.ended == nil ? connection : nil }

    func start() {
        if task == nil, !isReplaced { task = Task { await run() } }
    }

    func stop() {
        task?.cancel()
        (task, attemptMs) = (nil, nil)
        connection?.end(RoostError(.connectionLost, "the client disconnected"))
    }

    func setReady() {
        (isReady, lastError) = (true, nil)
        store.monitor.signal()
    }

    func fail(_ error: RoostError) {
        lastError = error
        connection?.end(error)
    }

    /// Handles a possible network change: resets the backoff, and probes the open connection.
    func wake() {
        (failures, timeoutExtensionMs, isReplaced) = (0, 0, false)
        isAttemptOutdated = true
        guard attemptMs == nil else { return }
        if let connection, connection.ended == nil { connection.probe() } else { stop() }
    }

    /// Tells the node if the application has entered or left the background.
    func reportBackground() {
        guard let online, let isOn = delegate?.isInBackground, isOn != online.isInBackground else { return }
        online.isInBackground = isOn
        online.start("ping", ["background": isOn])
    }

    func expectLateConnect() { abandonedConnects = min(abandonedConnects + 1, 16) }

    func tick(elapsedMs: Int, hasBacklog: Bool) {
        attemptMs? += tickMs
        // Give an attempt at least a second, since a network monitor also fires when it starts.
        if isAttemptOutdated, attemptMs ?? 0 > 1_000 {
            stop()
            tokens.abandonPending()
        }
        if !hasBacklog, online?.canResetExtension == true { timeoutExtensionMs = 0 }
        connection?.timeoutExtensionMs = timeoutExtensionMs
        connection?.tick(elapsedMs: elapsedMs)
    }

    /// Runs an operation when online, and retries it on the next connection if this one is lost.
    func withConnection<Value: Sendable>(_ operation: @RoostActor (Connection) async throws -> Value) async throws -> Value {
        while true {
            try await store.monitor.wait { self.online != nil || self.isReplaced }
            guard let online else { throw RoostError(.replaced, "the same device connected elsewhere") }
            do { return try await operation(online) } catch let error as RoostError where error.code == .connectionLost {}
        }
    }

    private func run() async {
        var reconnects = 0
        while !Task.isCancelled {
            do {
                try await attempt()
                reconnects = isReady ? 0 : reconnects + 1
                if reconnects > 2 { try await sleep(ms: backoffMs(reconnects)) }
            } catch {
                guard !Task.isCancelled else { return }
                let error = RoostError(error, otherwise: .connectionLost)
                (lastError, attemptMs) = (error, nil)
                store.monitor.signal()
                if error.code == .replaced {
                    isReplaced = abandonedConnects == 0
                    if isReplaced { return stop() }
                    abandonedConnects -= 1
                }
                index = (index + 1) % nodes.count
                failures += 1
                try? await sleep(ms: max(error.retryAfterMs, failures % nodes.count == 0 ? backoffMs(failures / nodes.count) : 0))
            }
        }
    }

    private func attempt() async throws {
        (attemptMs, isAttemptOutdated) = (0, false)
        try store.checkMemory()
        await delegate?.willConnect()
        let token = try await tokens.get()
        try Task.checkCancellation()
        let connection = try Connection(node: nodes[index], options: options, store: store)
        connection.isInBackground = delegate?.isInBackground ?? false
        (self.connection, isReady, isCurrent) = (connection, false, false)
        let request = connection.start("connect", connectFields(token: token, isInBackground: connection.isInBackground))
        do {
            let timeout = 3_000 << min(failures / nodes.count, 3)
            let connected = try await withTimeout(ms: timeout, code: .connectionLost) { try await request.value() }
            try connection.check()
            attemptMs = nil
            try store.checkUser(of: connected)
            try await delegate?.serve(connection, connected: connected)
            connection.end(RoostError(.connectionLost, "the client reconnects"))
        } catch {
            connection.end(error)
            if connection.hasSent, !connection.hasReceived { expectLateConnect() }
            if connection.hasTimedOut { timeoutExtensionMs = [6_000, 40_000].first { $0 > timeoutExtensionMs } ?? 400_000 }
            if connection.ageMs >= 5_000 { failures = 0 }
            if connection.ended?.code == .unauthorized { tokens.reject(token) }
            throw connection.ended ?? error
        }
    }

    private func connectFields(token: String, isInBackground: Bool) -> JSON {
        var fields = store.header.connectFields(token: token)
        fields.merge(["logout_key": true, "background": isInBackground, "window": 0])
        if store.header.after != nil { fields.merge(["window": 1_024, "max_backlog": Self.maxBacklog, "changes": true]) }
        return fields
    }
}
