import Foundation

/// Resumable uploads and downloads.
@RoostActor final class Transfers {
    private let http: HTTP
    /// Serializes downloads to the same target, which would share a partial file.
    private static let targetLocks = KeyedMutex()
    /// Half of the time for which a signed URL is valid at least.
    private static let urlReuseMs = 300_000
    private let urlLocks = KeyedMutex()
    /// The signed URLs without their node, by request.
    private var urls: [JSON: (path: String, untilMs: Int)] = [:]

    init(_ http: HTTP) { self.http = http }

    /// Uploads a file after its thumbnail, and reports the file's bytes so far.
    func upload(_ file: LocalFile, clientID: String, progress: @RoostActor (Int, Int) -> Void) async throws -> Attachment {
        let size = try Disk.size(of: file.url)
        let source = try Disk.open(file.url)
        var metadata = file.metadata
        metadata["client_id"] = clientID.json
        if let thumbnail = file.thumbnail {
            let id = "\(String(decoding: clientID.utf8.prefix(48), as: UTF8.self))-\(crc32(clientID.utf8))"
            metadata["thumbnail"] = try await upload(thumbnail, clientID: id) { _, _ in }.id.json
        }
        var (id, offset, isResumed, chunkSize) = ("", 0, false, ChunkSize())
        repeat {
            try await http.retrying { node, token in
                if !isResumed { (id, offset) = try await create(metadata, size: size, at: node, token: token) }
                guard offset < size else { return }
                isResumed = false
                let body = try source.bytes(at: offset, count: min(chunkSize.begin(), size - offset))
                let headers = ["Tus-Resumable": "1.0.0", "Upload-Offset": "\(offset)", "Content-Type": "application/offset+octet-stream"]
                let response = try await http.send("PATCH", "\(node)/v1/uploads/\(id)", token: token, headers: headers, body: body)
                if response.status == 409 || response.status == 413 && chunkSize.limit(below: body.count) {
                    throw RoostError(.connectionLost, response.error.message)
                }
                offset = try response.checked().uploadOffset()
                isResumed = true
                chunkSize.succeed()
            }
            progress(offset, size)
        } while offset < size
        metadata.merge(["id": id, "size": size, "thumbnail": file.thumbnail != nil, "client_id": JSON.null])
        return Attachment(unchecked: metadata)
    }

    func download(_ file: RemoteFile, thumbnail: Bool, to target: URL, progress: @escaping @RoostActor (Int, Int) -> Void) async throws {
        try checkID(file.id)
        let query = file.fields.fields.filter { $0.key != "id" }.map { "&\($0.key)=\($0.value.plainText.percentEncoded)" }
        let path = "/v1/files/\(file.id.percentEncoded)?thumbnail=\(thumbnail)\(query.joined())"
        let name = "\(file.id.percentEncoded)-\(crc32(target.lastPathComponent.utf8))\(thumbnail ? "-thumbnail" : "").part"
        let partial = target.deletingLastPathComponent().appendingPathComponent(name)
        try await Self.targetLocks.run(target.path) {
            do {
                try await fetch(path, into: Disk.open(partial, O_WRONLY | O_CREAT | O_APPEND), progress: progress)
                try Disk.move(partial, to: target)
            } catch let error as RoostError where error.code != .closed {
                try? Disk.remove(partial)
                throw error
            }
        }
    }

    func url(of file: RemoteFile, thumbnail: Bool) async throws -> URL {
        var fields = file.fields
        fields["thumbnail"] = thumbnail.json
        return try await urlLocks.run(file.id) {
            if let known = urls[fields], known.untilMs > monotonicMs() { return try parseURL("\(http.preferredNodes[0])\(known.path)") }
            return try await http.retrying { node, token in
                let now = monotonicMs()
                let response = try await http.post("\(node)/v1/file-urls", token: token, ["files": [fields]]).checked()
                guard let path = response.json.get("urls", as: [String].self)?.first else { throw RoostError(.notFound, "file not found") }
                urls = urls.filter { $0.value.untilMs > now }
                urls[fields] = (path, now + Self.urlReuseMs)
                return try parseURL("\(node)\(path)")
            }
        }
    }

    private func create(_ metadata: JSON, size: Int, at node: URL, token: String) async throws -> (String, Int) {
        let pairs = metadata.fields.map { "\($0.key) \(Data($0.value.plainText.utf8).base64EncodedString())" }
        let headers = ["Tus-Resumable": "1.0.0", "Upload-Length": "\(size)", "Upload-Metadata": pairs.sorted().joined(separator: ",")]
        let response = try await http.send("POST", "\(node)/v1/uploads", token: token, headers: headers).checked()
        guard let id = response.header("Location")?.split(separator: "/").last else { throw RoostError(.connectionLost, "no Location") }
        return (String(id), try response.uploadOffset())
    }

    private func fetch(_ path: String, into file: FileHandle, progress: @escaping @RoostActor (Int, Int) -> Void) async throws {
        var offset = Int(try Disk.attempt { try file.seekToEnd() })
        try await http.retrying { node, token in
            var isFirstChunk = true
            let headers = ["Range": "bytes=\(offset)-", "Accept-Encoding": "identity"]
            let response = try await http.send("GET", "\(node)\(path)", token: token, headers: headers) { chunk in
                // A proxy may ignore the range.
                if isFirstChunk, chunk.status == 200 { offset = 0 }
                if isFirstChunk { try Disk.attempt { try file.truncate(atOffset: UInt64(offset)) } }
                try Disk.attempt { try file.write(contentsOf: chunk.body) }
                (offset, isFirstChunk) = (offset + chunk.body.count, false)
                progress(offset, chunk.fileSize ?? offset)
            }
            if response.status != 416 { try response.checked() }
            guard let size = response.fileSize, size != offset else { return }
            if offset > size { offset = 0 }
            throw RoostError(.connectionLost, "the download is incomplete")
        }
    }
}

/// Adapts a chunk to take about a second, and halves it after a failure.
private struct ChunkSize {
    private static let minBytes = 16 << 10
    private var maxBytes = 4 << 20
    private var bytes = 64 << 10
    private var startedMs: Int?

    mutating func begin() -> Int {
        bytes = max(Self.minBytes, min(startedMs == nil ? bytes : bytes / 2, maxBytes))
        startedMs = monotonicMs()
        return bytes
    }

    mutating func succeed() {
        let elapsed = monotonicMs() - (startedMs ?? 0)
        if elapsed < 700 { bytes *= 2 } else if elapsed > 4_000 { bytes /= 2 }
        startedMs = nil
    }

    /// Lowers the maximum after a chunk was refused as too large. Returns whether a smaller chunk is possible.
    mutating func limit(below refused: Int) -> Bool {
        maxBytes = refused / 2
        return refused > Self.minBytes
    }
}

extension HTTP.Response {
    fileprivate var fileSize: Int? {
        header(status == 200 ? "Content-Length" : "Content-Range")?.split(separator: "/").last.flatMap { Int($0) }
    }

    fileprivate func uploadOffset() throws -> Int {
        guard let offset = Int(header("Upload-Offset") ?? ""), offset >= 0 else { throw RoostError(.connectionLost, "no Upload-Offset") }
        return offset
    }
}

extension FileHandle {
    fileprivate func bytes(at offset: Int, count: Int) throws -> Data {
        try Disk.attempt {
            try seek(toOffset: UInt64(offset))
            guard let data = try read(upToCount: count)?.nonEmpty else { throw RoostError(.storage, "the file shrank during its upload") }
            return data
        }
    }
}

extension JSON {
    fileprivate var plainText: String { String(json: self) ?? text }
}

extension String {
    var percentEncoded: String { addingPercentEncoding(withAllowedCharacters: .alphanumerics.union(["-"])) ?? "" }
}
