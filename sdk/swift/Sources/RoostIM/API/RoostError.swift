import Foundation

/// A failure in the server or in the client.
public struct RoostError: LocalizedError, Hashable, CustomStringConvertible {
    /// One of the server's error codes, or of those in docs/mobile.md. It can be compared with a string literal.
    public struct Code: Hashable, Sendable, ExpressibleByStringLiteral {
        public let rawValue: String

        public init(stringLiteral value: String) { rawValue = value }

        public static let alreadyExists: Code = "already_exists"
        public static let badFrame: Code = "bad_frame"
        public static let badRequest: Code = "bad_request"
        public static let blocked: Code = "blocked"
        public static let closed: Code = "closed"
        public static let connectionLost: Code = "connection_lost"
        public static let discarded: Code = "discarded"
        public static let forbidden: Code = "forbidden"
        public static let handedOver: Code = "handed_over"
        public static let notAMember: Code = "not_a_member"
        public static let notFound: Code = "not_found"
        public static let outboxFull: Code = "outbox_full"
        public static let replaced: Code = "replaced"
        public static let restored: Code = "restored"
        public static let signedOut: Code = "signed_out"
        public static let storage: Code = "storage"
        public static let storeCorrupt: Code = "store_corrupt"
        public static let storeLocked: Code = "store_locked"
        public static let storeTooNew: Code = "store_too_new"
        public static let storeWrongUser: Code = "store_wrong_user"
        public static let timeout: Code = "timeout"
        public static let tokenFailed: Code = "token_failed"
        public static let tooLarge: Code = "too_large"
        public static let unauthorized: Code = "unauthorized"
        public static let unconfirmed: Code = "unconfirmed"
        public static let unknownDevice: Code = "unknown_device"
    }

    public let code: Code
    public let message: String
    /// The exact cause, such as `muted`, if the node names one.
    public private(set) var reason: String?
    /// The reason's values.
    public private(set) var values: JSON?
    let isRetryable: Bool
    /// The delay that the node or a proxy asked for, as in slow mode.
    public internal(set) var retryAfterMs = 0

    public var description: String { "\(code.rawValue): \(message)" }
    public var errorDescription: String? { description }

    /// Whether the request's target does not exist or is not visible to the user.
    var isNotFound: Bool { code == .notAMember || code == .notFound }

    /// The limit that a write must wait for, if this refusal names one.
    var limit: String? {
        if code == "rate_limited" { return values?.get("limit") }
        return isRetryable || retryAfterMs <= 0 ? nil : code == .forbidden ? "slow_ms" : code.rawValue
    }

    init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
        isRetryable = code == .connectionLost || code == .tokenFailed
    }

    init(_ error: any Error, otherwise code: Code) {
        self = error as? RoostError ?? RoostError(code, "\(error)")
        if let refusal = error as? WebSocketRefusal { retryAfterMs = delayMs(retryAfter: refusal.retryAfter) }
    }

    static let closed = RoostError(.closed, "the client is closed")
    static let backgroundTimeEnded = RoostError(.timeout, "the system's time for background work has ended")
    static let restored = RoostError(.restored, "the cluster was restored from a backup, so this may name another message or group")
}

extension RoostError: JSONConvertible {
    public init?(json: JSON) {
        guard let name: String = json.get("code") else { return nil }
        code = Code(stringLiteral: name)
        message = json.get("message") ?? ""
        isRetryable = json.flag("retry")
        retryAfterMs = json.get("retry_after_ms") ?? 0
        reason = json.get("reason")
        values = json.get("values")
    }

    public var json: JSON { ["code": code.rawValue, "message": message, "reason": reason, "values": values] }
}
