import Foundation

/// A message that `Roost.receive` got.
public struct ReceivedMessage: Hashable, Sendable {
    public let conversation: String
    public let message: Message
}

/// The operations that need no open client.
extension Roost {
    /// For a notification service extension: stores what has arrived, and returns the new messages from other users. It loads no list,
    /// uploads nothing and suppresses no notification. It returns nothing if the device is far behind. See `open` for the parameters.
    ///
    /// It throws `signedOut` without a store, `storeLocked` while the app is in the foreground, and `timeout`.
    @discardableResult public static func receive(
        nodes: [String], user: String, store: URL, options: Options = Options(), timeout: Duration = .seconds(4),
        token: @escaping @Sendable () async throws -> String
    ) async throws -> [ReceivedMessage] {
        let (nodes, store) = try prepare(nodes: nodes, user: user, store: store, options: options)
        return try await InboxFetcher(nodes: nodes, store: store, tokens: Tokens(token), options: options, timeoutMs: timeout.ms).run()
    }

    /// Completes the logouts of the stores in `folder`, at `nodes` or at those that each had, and returns whether none is left. Every open
    /// client does this, so call it only while nobody is signed in.
    @discardableResult public static func finishLogouts(in folder: URL, nodes: [String] = [], options: Options = Options()) async throws
        -> Bool
    {
        guard folder.isFileURL else { throw RoostError(.badRequest, "`folder` must be a file URL") }
        let tokens = Tokens { throw RoostError(.signedOut, "nobody is signed in") }
        let http = HTTP(nodes: try nodes.map(parseNode), tokens: tokens, session: options.session, monitor: Monitor())
        StoreFiles.eraseLoggedOut(in: folder)
        return await PendingLogouts(http: http, folder: folder, store: nil).flush()
    }
}
