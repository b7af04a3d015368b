import Foundation

/// A message to send.
public struct Draft: Hashable, Sendable {
    public var body: String
    /// A binary body, which replaces `body`.
    public var bytes: Data?
    public var contentType: String?
    /// Files to upload. `send` copies them, so the originals may be deleted once it has returned.
    public var localFiles: [LocalFile]
    /// Files that are uploaded already, or forwarded from other messages.
    public var files: [RemoteFile] = []
    public var replyTo: Int?
    public var thread: Int?
    public var mentions: [String]
    public var mentionAll = false
    public var data: [String: String] = [:]
    /// A silent message causes no notification, and does not count as unread.
    public var isSilent = false
    /// A streaming message grows with `append` until an `edit` completes it.
    public var isStreaming = false
    public var ttl: Duration?

    public init(_ body: String = "", localFiles: [LocalFile] = [], replyTo: Int? = nil, thread: Int? = nil, mentions: [String] = []) {
        self.body = body
        self.localFiles = localFiles
        self.replyTo = replyTo
        self.thread = thread
        self.mentions = mentions
    }

    var fields: JSON {
        let files: [JSON] = files.map { $0.fields.has("seq") ? $0.fields : $0.id.json }
        var fields: JSON = [
            "content_type": contentType, "files": files.nonEmpty, "reply_to": replyTo, "thread": thread, "mentions": mentions.nonEmpty,
            "data": data.nonEmpty, "ttl_ms": ttl?.ms, "silent": isSilent, "streaming": isStreaming, "keep_unread": thread != nil,
            "mention_all": mentionAll,
        ]
        if let bytes { fields["body_base64"] = bytes.base64EncodedString().json } else { fields["body"] = body.json }
        return .object(fields.fields.filter { $0.value != .bool(false) })
    }
}

/// A file on this device.
public struct LocalFile: Hashable, Sendable {
    public var url: URL
    public var name: String
    public var contentType: String
    /// Set both `width` and `height`, or neither.
    public var width: Int?
    public var height: Int?
    public var duration: Duration?
    /// A preview image.
    public var thumbnail: LocalFile? {
        get { thumbnails.first }
        set { thumbnails = newValue.map { [$0] } ?? [] }
    }

    // An array of at most one, since a struct cannot contain its own type directly.
    private var thumbnails: [LocalFile] = []

    public init(_ url: URL, contentType: String = "application/octet-stream", name: String? = nil) {
        self.url = url
        self.contentType = contentType
        self.name = name ?? url.lastPathComponent
    }

    var metadata: JSON { ["name": name, "content_type": contentType, "width": width, "height": height, "duration_ms": duration?.ms] }

    var withThumbnails: [LocalFile] { [self] + thumbnails.flatMap(\.withThumbnails) }
}

/// A file on the server, with the message, conversation or profile through which the user may access it.
public struct RemoteFile: Hashable, Sendable {
    public let id: String
    let fields: JSON

    /// For an attachment, pass `conversation` and `seq`. For a picture, pass its `conversation` or `profile`. An unsent upload needs only
    /// its ID.
    public init(_ id: String, conversation: String? = nil, seq: Int? = nil, profile: String? = nil) {
        self.id = id
        fields = ["id": id, "conversation": conversation, "seq": seq, "profile": profile]
    }
}
