import Foundation

#if canImport(FoundationNetworking)
import FoundationNetworking
#endif

func parseURL(_ text: String) throws -> URL {
    guard let url = URL(string: text), url.host?.isEmpty == false else { throw RoostError(.badRequest, "invalid URL: \(text)") }
    return url
}

/// The HTTP URL of a node, without a final slash.
func parseNode(_ address: String) throws -> URL {
    let parts = address.components(separatedBy: "://")
    let schemes = ["http": "http", "ws": "http", "https": "https", "wss": "https"]
    guard let scheme = parts.count == 1 ? "http" : schemes[parts[0].lowercased()], var rest = parts.last else {
        throw RoostError(.badRequest, "invalid node address: \(address)")
    }
    for suffix in ["/", "/v1/ws"] where rest.hasSuffix(suffix) { rest.removeLast(suffix.count) }
    return try parseURL("\(scheme)://\(rest)")
}

/// The delay of a `Retry-After` header, which has seconds or a date. It is at most an hour.
func delayMs(retryAfter header: String?) -> Int {
    guard let text = header?.trimmingCharacters(in: .whitespaces) else { return 0 }
    if let seconds = Int(text) { return max(0, min(seconds, 3_600)) * 1_000 }
    let format = DateFormatter()
    (format.locale, format.dateFormat) = (Locale(identifier: "en_US_POSIX"), "EEE, dd MMM yyyy HH:mm:ss zzz")
    return max(0, min((format.date(from: text)?.ms ?? 0) - wallClockMs(), 3_600_000))
}

/// An HTTP client with retries and failover between nodes.
@RoostActor final class HTTP {
    struct Response {
        let head: HTTPURLResponse
        var body = Data()

        var status: Int { head.statusCode }
        var json: JSON { (try? JSON(parsing: String(decoding: body, as: UTF8.self))) ?? .null }

        /// The error in the body. A proxy's response has none, so the error is then derived from the status.
        var error: RoostError {
            let codes: [Int: RoostError.Code] = [401: .unauthorized, 403: .forbidden, 404: .notFound, 413: .tooLarge]
            let isTemporary = status >= 500 || status == 408 || status == 429
            var error =
                json.get("error") ?? RoostError(isTemporary ? .connectionLost : codes[status] ?? .badRequest, "HTTP status \(status)")
            if error.retryAfterMs == 0 { error.retryAfterMs = delayMs(retryAfter: header("Retry-After")) }
            return error
        }

        func header(_ name: String) -> String? { head.value(forHTTPHeaderField: name) }

        @discardableResult func checked() throws -> Response {
            guard (200..<300).contains(status) else { throw error }
            return self
        }
    }

    let nodes: [URL]
    private let tokens: Tokens
    private let session: URLSession
    private let monitor: Monitor
    private var running: [URLSessionDataTask: Receiver] = [:]
    private var index: Int
    private var networkChanges = 0

    init(nodes: [URL], tokens: Tokens, session: URLSession, monitor: Monitor) {
        self.nodes = nodes
        self.tokens = tokens
        self.session = session
        self.monitor = monitor
        index = nodes.indices.randomElement() ?? 0
    }

    /// The nodes in the order in which to try them.
    var preferredNodes: [URL] { Array(nodes[index...] + nodes[..<index]) }

    /// Makes requests begin with the connected node. Those that hang at another one move there.
    func prefer(_ node: URL) {
        guard let connected = nodes.firstIndex(of: node), connected != index else { return }
        index = connected
        failStalledRequests()
    }

    /// With `sink`, the body of a successful response goes there as it arrives.
    func send(
        _ method: String, _ url: String, token: String?, headers: [String: String], body: Data? = nil,
        sink: (@RoostActor (Response) throws -> Void)? = nil
    ) async throws -> Response {
        try Task.checkCancellation()
        var request = URLRequest(url: try parseURL(url), cachePolicy: .reloadIgnoringLocalCacheData, timeoutInterval: 30)
        request.httpMethod = method
        request.httpBody = body
        for (name, value) in headers { request.setValue(value, forHTTPHeaderField: name) }
        if let token { request.setValue("Bearer \(token)", forHTTPHeaderField: "Authorization") }
        let (task, receiver) = (session.dataTask(with: request), Receiver())
        task.delegate = receiver
        running[task] = receiver
        defer { if running.removeValue(forKey: task) != nil { task.cancel() } }
        task.resume()
        var received = Data()
        for try await chunk in receiver.chunks.stream {
            receiver.count += chunk.count
            if let sink, let head = task.response as? HTTPURLResponse, head.statusCode < 300 {
                try sink(Response(head: head, body: chunk))
            } else {
                received += chunk
                try checkSize("response", received.count, 4 << 20)
            }
        }
        try Task.checkCancellation()
        running[task] = nil
        guard let head = task.response as? HTTPURLResponse else { throw RoostError(.connectionLost, "no response") }
        return Response(head: head, body: received)
    }

    func post(_ url: String, token: String?, _ json: JSON) async throws -> Response {
        try await send("POST", url, token: token, headers: ["Content-Type": "application/json"], body: Data(json.encoded))
    }

    /// Retries an operation with the next node and a valid token, until it succeeds or fails permanently.
    func retrying<Value: Sendable>(_ operation: @RoostActor (URL, String) async throws -> Value) async throws -> Value {
        var failures = 0
        while true {
            let (nodeIndex, changesBefore) = (index, networkChanges)
            var token = ""
            do {
                try monitor.check()
                token = try await tokens.get()
                try monitor.check()
                return try await operation(nodes[nodeIndex], token)
            } catch let error as RoostError where error.isRetryable || error.code == .unauthorized {
                if error.code == .unauthorized { tokens.reject(token) }
                if index == nodeIndex { index = (nodeIndex + 1) % nodes.count }
                await pause(ms: max(error.retryAfterMs, backoffMs(failures / nodes.count)), since: changesBefore)
                failures = networkChanges == changesBefore ? failures + 1 : 0
            }
        }
    }

    /// Waits, unless the network changes.
    func pause(ms: Int, since: Int? = nil) async {
        let before = since ?? networkChanges
        try? await withTimeout(ms: ms) { try await self.monitor.wait { self.networkChanges != before } }
    }

    /// The network may have changed.
    func wake() {
        networkChanges += 1
        // Later requests then use new connections.
        session.flush { @Sendable in }
        failStalledRequests()
    }

    /// Fails the requests that make no progress in two seconds.
    private func failStalledRequests() {
        for (task, receiver) in running {
            Task {
                // Wait before measuring, since bytes buffered before the change do not count as progress.
                try await sleep(ms: 500)
                let before = (task.countOfBytesSent, receiver.count)
                try await sleep(ms: 1_500)
                if (task.countOfBytesSent, receiver.count) == before { receiver.end(RoostError(.connectionLost, "no progress")) }
            }
        }
    }

    func cancelAll() {
        for receiver in running.values { receiver.end(.closed) }
    }
}

/// A response's body as a stream. Authentication challenges still go to the session's delegate.
private final class Receiver: NSObject, URLSessionDataDelegate, Sendable {
    let chunks = AsyncThrowingStream.makeStream(of: Data.self)
    @RoostActor var count = 0

    func end(_ error: RoostError?) { chunks.continuation.finish(throwing: error) }

    func urlSession(_ session: URLSession, dataTask: URLSessionDataTask, didReceive data: Data) { chunks.continuation.yield(data) }

    func urlSession(_ session: URLSession, task: URLSessionTask, didCompleteWithError error: (any Error)?) {
        end(error.map { RoostError(.connectionLost, $0.localizedDescription) })
    }
}
