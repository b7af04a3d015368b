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
        guard case .string(let text) = try await task.receive() else { throw RoostError(.badFrame, "the node sent a binary message") }
        return text
    }

    public func cancel() { task.cancel() }
}
