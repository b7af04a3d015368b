import Foundation

#if canImport(FoundationNetworking)
import FoundationNetworking
#endif

/// One WebSocket: matches responses to requests, buffers the items pushed from the user's delivery queue, and detects a dead node.
@RoostActor final class Connection {
    let node: URL
    /// The pushed batches of items that `Session` has not applied yet.
    var inbox: [JSON] = []
    var onPush: (@RoostActor (JSON) -> Void)?
    /// Extra time added to the inactivity timeout on a slow link.
    var timeoutExtensionMs = 0
    /// What the node was last told about the application.
    var isInBackground = false
    private(set) var ended: RoostError?
    /// The time that the node last reported.
    private(set) var nodeTime = 0
    private(set) var ageMs = 0
    private(set) var hasSent = false
    private(set) var hasReceived = false
    private(set) var hasTimedOut = false

    private let socket: any WebSocket
    private let store: Store
    private let outgoing = AsyncStream.makeStream(of: String.self)
    private var pending: [Int: (promise: Promise<JSON>, bytes: Int, operation: String)] = [:]
    private var lastID = 0
    private var silenceMs = 0
    private var pingAtMs = 10_000
    private var probeUntilMs: Int?
    private var extensionUntilMs = 2_000
    private var unavailableCount = 0

    init(node: URL, options: Roost.Options, store: Store) throws {
        let url = try parseURL("ws\(node.absoluteString.dropFirst("http".count))/v1/ws")
        self.node = node
        socket = options.socket?(url) ?? URLSessionWebSocket(options.session.webSocketTask(with: url, protocols: ["roost.v1.json"]))
        self.store = store
        Task { await write() }
        Task { await read() }
    }

    var isIdle: Bool { pending.isEmpty && inbox.isEmpty }
    var canResetExtension: Bool { pending.isEmpty && ageMs >= extensionUntilMs }

    /// Sends a request without waiting.
    @discardableResult func start(_ operation: String, _ fields: JSON = [:]) -> Promise<JSON> {
        let promise = Promise<JSON>()
        guard ended == nil else {
            promise.fail(lostError)
            return promise
        }
        lastID += 1
        let text = (["id": lastID, operation: fields] as JSON).text
        if pending.isEmpty { silenceMs = 0 }
        if operation == "ping" { pingAtMs = ageMs + 10_000 }
        pending[lastID] = (promise, text.utf8.count, operation)
        outgoing.continuation.yield(text)
        return promise
    }

    /// Awaits a request's outcome. Throws if the connection has ended meanwhile, so that callers can rely on the store being open.
    func finish(_ request: Promise<JSON>) async throws -> JSON {
        _ = try? await request.value()
        try check()
        return try await request.value()
    }

    func request(_ operation: String, _ fields: JSON = [:]) async throws -> JSON { try await finish(start(operation, fields)) }

    /// Like `finish`, but returns `nil` on a permanent error. For optional reads that a policy may refuse.
    func optionalResponse(_ request: Promise<JSON>) async throws -> JSON? {
        do { return try await finish(request) } catch let error as RoostError where !error.isRetryable { return nil }
    }

    /// Retries a request after retryable errors, as long as this connection lasts and `shouldRetry` agrees.
    /// With `throwsAtLimit`, the caller waits for the user's limits.
    func retrying(_ operation: String, _ fields: JSON = [:], throwsAtLimit: Bool = false, shouldRetry: @RoostActor () -> Bool = { true })
        async throws -> JSON
    {
        var failures = 0
        while true {
            do {
                return try await request(operation, fields)
            } catch let error as RoostError where error.isRetryable && ended == nil {
                if throwsAtLimit, error.limit != nil { throw error }
                let delay = max(error.retryAfterMs, backoffMs(failures, limit: 5_000))
                try? await withTimeout(ms: delay) { try await self.store.monitor.wait { self.ended != nil } }
                try check()
                guard shouldRetry() else { throw error }
                failures += 1
            }
        }
    }

    /// The position of the queue's newest item.
    func tail(linearizable: Bool = false) async throws -> Int {
        try await retrying("pull", ["after": store.after, "limit": 1, "linearizable": linearizable]).require("tail")
    }

    func check() throws {
        try Task.checkCancellation()
        if ended != nil { throw lostError }
    }

    func end(_ reason: any Error) {
        guard ended == nil else { return }
        ended = RoostError(reason, otherwise: .connectionLost)
        socket.cancel()
        outgoing.continuation.finish()
        for request in pending.values { request.promise.fail(lostError) }
        pending = [:]
        store.monitor.signal()
    }

    /// Ends the connection unless something arrives within two seconds.
    func probe() {
        probeUntilMs = probeUntilMs ?? ageMs + 2_000
        start("ping")
    }

    func tick(elapsedMs: Int) {
        guard ended == nil, hasReceived else { return }
        ageMs += elapsedMs
        if !pending.isEmpty { silenceMs += tickMs }
        if silenceMs == 1_000 || ageMs >= pingAtMs { start("ping") }
        let limit = 3_000 + pending.values.reduce(0) { $0 + $1.bytes } / 3
        if silenceMs > limit { extensionUntilMs = ageMs + 60_000 }
        hasTimedOut = probeUntilMs == nil && silenceMs > limit + timeoutExtensionMs
        if hasTimedOut || ageMs > probeUntilMs ?? .max { end(RoostError(.connectionLost, "the node does not respond")) }
    }

    private var lostError: RoostError { RoostError(.connectionLost, "the connection has ended") }

    private func write() async {
        do {
            for await text in outgoing.stream where ended == nil {
                try await socket.send(text)
                hasSent = true
            }
        } catch {
            // Wait briefly, since the read task may still receive the node's reason for closing.
            try? await sleep(ms: tickMs)
            end(error)
        }
    }

    private func read() async {
        do {
            while ended == nil {
                let text = try await socket.receive()
                if ended == nil { try handle(JSON(parsing: text)) }
            }
        } catch {
            end(error)
        }
    }

    private func handle(_ frame: JSON) throws {
        (silenceMs, probeUntilMs, hasReceived) = (0, nil, true)
        if let id: Int = frame.get("id") { return try handleResponse(frame, id: id) }
        if let reason: RoostError = frame.get("closing") { throw reason }
        if frame.has("items") { inbox.append(frame["items"]) } else { onPush?(frame) }
        store.monitor.signal()
    }

    private func handleResponse(_ frame: JSON, id: Int) throws {
        guard let request = pending[id] else { return }
        let isPing = request.operation == "ping"
        if let error: RoostError = frame.get("error") {
            store.log.add("\(request.operation): \(error.code.rawValue)")
            unavailableCount = error.code == "not_available" || error.code == "deadline_exceeded" ? unavailableCount + 1 : 0
            let isConnect = id == 1
            if isConnect || isPing || error.code == .unauthorized || unavailableCount >= 3 { throw error }
            request.promise.fail(error)
        } else {
            let ok: JSON = try frame.require("ok")
            if !isPing { unavailableCount = 0 }
            if !isPing, request.operation != "ack" { store.log.add("\(request.operation): ok") }
            if let time: Int = ok.get("server_time_ms") { (nodeTime, store.header.clockOffset) = (time, time - wallClockMs()) }
            request.promise.succeed(ok)
        }
        pending[id] = nil
    }
}
