import Foundation

/// The state of the connection.
public enum Status: Hashable, Sendable {
    /// The client keeps trying. The error is that of its last attempt.
    case connecting(RoostError?)
    case online(node: URL)
    /// The client is in the background, with no connection and no file lock.
    case suspended
    /// The same device connected elsewhere. `foreground()` connects again.
    case replaced
    case closed
}

/// An event from the server. Later versions may add cases, so give a `switch` a `default`.
public enum Event: Hashable, Sendable {
    case received(conversation: String, Message)
    case edited(conversation: String, Message)
    case recalled(conversation: String, seq: Int)
    case reacted(conversation: String, Reacted)
    case read(conversation: String, ReadMarker)
    case member(conversation: String, user: String, MemberChange)
    case changed(conversation: String)
    case relation(Relation)
    case signal(Signal)
}

/// A conversation, or the direct conversation with a user, which may not exist yet.
public enum Chat: Hashable, Sendable {
    case conversation(String)
    case user(String)

    var fields: JSON {
        switch self {
        case .conversation(let id): ["conversation": id]
        case .user(let id): ["to": id]
        }
    }
}

/// How long a conversation keeps its messages.
public enum Retention: Hashable, JSONConvertible {
    case forever
    case untilDelivered
    case ttl(Duration)
    /// A value from a later version.
    case unknown

    public init?(json: JSON) {
        switch json {
        case .null, .string("forever"): self = .forever
        case .string("until_delivered"): self = .untilDelivered
        default: self = json.get("ttl_ms", as: Int.self).map { .ttl(.milliseconds($0)) } ?? .unknown
        }
    }

    public var json: JSON {
        switch self {
        case .forever: .string("forever")
        case .untilDelivered: .string("until_delivered")
        case .ttl(let duration): ["ttl_ms": duration.ms]
        case .unknown: .string("unknown")
        }
    }
}

/// What a chat screen shows.
public struct Timeline: Equatable, Sendable {
    /// The conversation's ID, while the client knows the conversation.
    public internal(set) var conversation: String?
    /// Oldest first.
    public internal(set) var messages: [Message] = []
    /// The unsent messages, to be shown after `messages`.
    public var pending: [Outgoing] { unsent.array }
    /// The other members' read positions, in a conversation of up to 20.
    public internal(set) var reads: [String: Int] = [:]
    public internal(set) var hasOlder = false
    public internal(set) var hasNewer = false
    /// Whether messages still have to be fetched from a node.
    public internal(set) var isLoading = false
    var unsent = EntryList()

    public init() {}
}

extension Conversation: Identifiable {}

extension Message: Identifiable {
    /// Unique within its conversation.
    public var id: Int { seq }
    public var date: Date { Date(ms: atMs) }
    /// The body, whether or not it is text.
    public var bytes: Data { json.bodyBytes }
}

extension Terms {
    public init(
        write: Who? = nil, add: Who? = nil, change: Who? = nil, history: Past? = nil, join: Joining? = nil, remove: Who? = nil,
        recall: Who? = nil, edit: Who? = nil, react: Who? = nil, pin: Who? = nil, attach: Who? = nil, delete: Who? = nil,
        slowMs: Int? = nil, mentionAll: Who? = nil, listed: Bool? = nil, archived: Bool? = nil, notices: Bool? = nil,
        quietThreads: Bool? = nil
    ) {
        json = [
            "write": write, "add": add, "change": change, "history": history, "join": join, "remove": remove, "recall": recall,
            "edit": edit, "react": react, "pin": pin, "attach": attach, "delete": delete, "slow_ms": slowMs, "mention_all": mentionAll,
            "listed": listed, "archived": archived, "notices": notices, "quiet_threads": quietThreads,
        ]
    }
}

extension JSON {
    var bodyBytes: Data { self.get("body_base64", as: String.self).flatMap { Data(base64Encoded: $0) } ?? Data((get("body") ?? "").utf8) }
}
