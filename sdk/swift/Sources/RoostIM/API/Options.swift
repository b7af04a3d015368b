import Foundation

#if canImport(FoundationNetworking)
import FoundationNetworking
#endif

extension Roost {
    /// The optional settings of a client.
    public struct Options: Sendable {
        /// Whether the client starts as if `background()` had been called.
        public var inBackground: Bool
        /// The device ID of a new store. By default it is random.
        public var device: String?
        /// The size of the stored messages at which old ones are evicted.
        public var cacheBytes: Int
        /// The size of the files that `media` keeps.
        public var mediaBytes = 64 << 20
        /// The session for all requests. App Transport Security limits what its delegate can trust: see the README.
        public var session = defaultSession
        /// Replaces `URLSessionWebSocket`. It gets a `ws:` or `wss:` URL.
        public var socket: (@Sendable (URL) -> any WebSocket)?
        /// Requests background execution time. Only iOS provides that, so tests replace it.
        package var expiringActivity = BackgroundTime.system

        public init(inBackground: Bool = false, device: String? = nil, cacheBytes: Int = 8 << 20) {
            self.inBackground = inBackground
            self.device = device
            self.cacheBytes = cacheBytes
        }
    }
}
