import Foundation

#if canImport(FoundationNetworking)
import FoundationNetworking
#endif

/// A WebSocket for text messages, which starts to connect when it is created. It must answer pings.
/// The client runs at most one `send` and one `receive` at a time, and both wait for the handshake.
public protocol WebSocket: Sendable {
    func send(_ text: String) async throws
    /// Returns one whole message. Throws once the connection has ended, or for a message above 4 MiB.
    func receive() async throws -> String
    /// Ends the connection at once, and fails the calls that wait.
    func cancel()
}

/// What a socket's `receive` throws if the handshake got an HTTP error, so that the client can wait as long as a proxy asks.
public struct WebSocketRefusal: Error {
    public let status: Int
    /// The `Retry-After` header.
    public let retryAfter: String?

    public init(status: Int, retryAfter: String?) {
        self.status = status
        self.retryAfter = retryAfter
    }
}

/// The default socket.
public struct URLSessionWebSocket: WebSocket {
    private let task: URLSessionWebSocketTask

    /// Takes a task that has not been started.
    public init(_ task: URLSessionWebSocketTask) {
        self.task = task
        task.maximumMessageSize = 4 << 20
        task.resume()
    }

    public func send(_ text: String) async throws { try await task.send(.string(text)) }

    public func receive() async throws -> String {
        do {
            guard case .string(let text) = try await task.receive() else { throw RoostError(.badFrame, "the node sent a binary message") }
            return text
        } catch {
            guard let response = task.response as? HTTPURLResponse, response.statusCode >= 400 else { throw error }
            throw WebSocketRefusal(status: response.statusCode, retryAfter: response.value(forHTTPHeaderField: "Retry-After"))
        }
    }

    public func cancel() { task.cancel() }
}
