import Foundation

/// Transfers are retried at all nodes until their task is cancelled. `progress` gets the bytes so far, and the size.
extension Roost {
    /// Uploads a file outside the outbox, such as a profile's picture. Repeat it with its `clientId` to resume after a restart.
    public func upload(_ file: LocalFile, clientId: String? = nil, progress: (@Sendable (Int, Int) -> Void)? = nil) async throws
        -> Attachment
    {
        try await engine.transfers.upload(file, clientID: clientId ?? randomID()) { progress?($0, $1) }
    }

    /// Replaces `target` once the file is complete. After a cancellation or a restart, the same call continues a `.part` file beside it.
    public func download(_ file: RemoteFile, to target: URL, thumbnail: Bool = false, progress: (@Sendable (Int, Int) -> Void)? = nil)
        async throws
    {
        try await engine.transfers.download(file, thumbnail: thumbnail, to: target) { progress?($0, $1) }
    }

    /// A URL for `AsyncImage` or a player. It needs no token, and is valid for at least ten minutes.
    public func url(of file: RemoteFile, thumbnail: Bool = false) async throws -> URL {
        try await engine.transfers.url(of: file, thumbnail: thumbnail)
    }
}
