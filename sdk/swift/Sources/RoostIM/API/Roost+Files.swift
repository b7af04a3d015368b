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

    /// A message's file at `index`, or its thumbnail, from the media cache. If it is not there, this downloads it. The message must be
    /// stored or in an open timeline. Open the file at once, and do not change it: the cache may delete it later.
    public func media(of seq: Int, in conversation: String, index: Int = 0, thumbnail: Bool = false) async throws -> URL {
        try await engine.media.file(index, of: seq, in: conversation, thumbnail: thumbnail)
    }

    /// A URL for `AsyncImage` or a player. It needs no token, stays the same for five minutes, and is valid for at least five more.
    public func url(of file: RemoteFile, thumbnail: Bool = false) async throws -> URL {
        try await engine.transfers.url(of: file, thumbnail: thumbnail)
    }
}
