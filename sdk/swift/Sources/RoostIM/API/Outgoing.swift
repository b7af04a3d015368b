import Foundation

/// A pending write in the outbox, the durable queue of sends, edits, recalls, reactions and leaves.
public struct Outgoing: Identifiable, Equatable, Sendable {
    public enum Operation: String, Sendable {
        case send, edit, recall, react, leave
    }

    /// The `clientId` that a sent message will have.
    public let id: String
    public let operation: Operation
    public let chat: Chat
    /// The request, in the protocol's field names.
    public internal(set) var fields: JSON
    /// The outbox's copies, which exist as long as this entry.
    public let localFiles: [LocalFile]
    /// Why the write failed. A failed entry stays until `retry` or `discard`.
    public internal(set) var error: RoostError?
    /// False while it is only in memory, since the store fails.
    public internal(set) var isDurable = true

    public var body: String? { fields.get("body") }
    /// The message that an edit, recall or reaction refers to.
    public var seq: Int? { fields.get("seq") }
    /// Whether this edit failed because the message had changed. `retry` then overwrites the version that the device has now.
    public var isConflict: Bool { operation == .edit && error?.code == .alreadyExists }
    /// Why it waits, if a node has refused it for now. It can be discarded meanwhile.
    public var limited: LimitWait? { error == nil ? lastLimit : nil }
    public var date: Date { Date(ms: atMs) }

    var key: Int
    let atMs: Int
    let fileBytes: Int
    var firstAttemptMs: Int?
    /// The IDs of `localFiles`, once all are uploaded.
    var fileIDs: [String] = []
    /// The limit that refused the last attempt. It is not persisted.
    var lastLimit: LimitWait?

    var withdraws: Bool { operation == .recall || operation == .leave }
}

/// A wait for a limit.
public struct LimitWait: Equatable, Sendable {
    /// One of the user's limits, such as `user_bytes_per_day`, or the conversation's `slow_ms`.
    public let limit: String
    let untilMs: Int

    /// When the entry will be sent.
    public var until: Date { Date(ms: untilMs) }
}

/// A message that the outbox has accepted. It is sent even if nobody waits.
public struct Receipt: Sendable {
    /// The ID of its outbox entry.
    public let id: String
    let response: Promise<JSON>

    /// Waits until the server has stored the message, or throws the server's error.
    @discardableResult public func sent() async throws -> Sent { try await response.value().decoded() }
}
