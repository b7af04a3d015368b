import Foundation

/// A file in the media cache.
struct CachedFile: JSONConvertible {
    /// The messages that it was cached for.
    var seqs: [Int] = []
    /// The time of its last use. Reading a file's own times would need a privacy manifest.
    var usedAt = 0

    var json: JSON { ["seqs": seqs, "used_at": usedAt] }
}

extension CachedFile {
    init?(json: JSON) { self.init(seqs: json.get("seqs") ?? [], usedAt: json.get("used_at") ?? 0) }
}

extension Attachment {
    /// The name of this file, or of its thumbnail, in the media cache.
    func cacheName(thumbnail: Bool) -> String { thumbnail ? "t-\(id.percentEncoded)" : "f-\(id.percentEncoded)\(fileExtension(of: name))" }
}

/// Makes the senders' profiles and the media cache follow the stored messages. See "The offline cache" in docs/clients.md.
extension Store {
    private static let senderSearch = 200

    func mediaFile(_ name: String) -> URL { files.media.appendingPathComponent(name) }

    /// Puts the outbox's copies into the media cache, as far as possible. Links leave them to an entry whose removal is not durable yet.
    func cacheCopies(of entry: Outgoing, sentAs message: Message, in conv: inout ConversationRecord) {
        for (local, id) in zip(entry.localFiles, entry.fileIDs) {
            guard let file = message.files.first(where: { $0.id == id }), (try? Disk.createFolder(files.media)) != nil else { continue }
            for (copy, isThumbnail) in zip(local.withThumbnails, [false, true]) {
                let name = file.cacheName(thumbnail: isThumbnail)
                _ = link(copy.url.path, mediaFile(name).path)
                conv.keepMedia(name, for: message)
                commit.addsMedia = true
            }
        }
    }

    /// Drops the senders and files whose last message was in one of the ranges, and is gone. Another page may have stored it again.
    func releaseDeleted(_ ranges: [ClosedRange<Int>], in conv: inout ConversationRecord) throws {
        func isAffected(_ seq: Int) -> Bool { ranges.contains { $0.contains(seq) } }
        for (name, cached) in conv.media {
            let seqs = try cached.seqs.filter { seq in
                guard isAffected(seq) else { return true }
                let files = try message(seq, in: conv)?.files ?? []
                return files.contains { $0.cacheName(thumbnail: false) == name || $0.cacheName(thumbnail: true) == name }
            }
            conv.media[name] = seqs.isEmpty ? nil : CachedFile(seqs: seqs, usedAt: cached.usedAt)
            if seqs.isEmpty { commit.releasedMedia.insert(name) }
        }
        let lost = try conv.senders.filter { try isAffected($0.value) && message($0.value, in: conv)?.sender != $0.key }
        guard let newest = lost.values.max() else { return }
        for user in lost.keys { conv.senders[user] = nil }
        for message in try messages(in: conv, to: newest, limit: Self.senderSearch) { conv.addSender(of: message) }
    }

    /// Deletes those of the files that no message has any more.
    func deleteMedia(_ names: Set<String>) {
        guard !names.isEmpty else { return }
        for name in names.subtracting(conversations.values.flatMap(\.media.keys)) { try? Disk.remove(mediaFile(name)) }
    }

    func deleteUnusedMedia(sparingDownloads: Bool) {
        deleteMedia(Set(Disk.list(files.media).map(\.lastPathComponent).filter { !sparingDownloads || !$0.hasSuffix(".part") }))
    }

    /// Deletes the least recently used files until the rest fits, but never the most recent one.
    func trimMedia() {
        let usedAt = Dictionary(conversations.values.flatMap { $0.media.map { ($0.key, $0.value.usedAt) } }, uniquingKeysWith: max)
        let cached = Disk.list(files.media).compactMap { file in
            usedAt[file.lastPathComponent].map { (file: file, usedAt: $0, size: (try? Disk.size(of: file)) ?? 0) }
        }
        var total = cached.reduce(0) { $0 + $1.size }
        for one in cached.sorted(by: { $0.usedAt < $1.usedAt }).dropLast() where total > mediaBytes {
            try? Disk.remove(one.file)
            total -= one.size
        }
    }
}

extension ConversationRecord {
    private static let maxSenders = 64

    mutating func addSender(of message: Message) {
        let sender = message.sender
        guard !sender.isEmpty, message.seq > senders[sender] ?? 0 else { return }
        senders[sender] = message.seq
        if senders.count > Self.maxSenders, let oldest = senders.min(by: { $0.value < $1.value }) { senders[oldest.key] = nil }
    }

    mutating func keepMedia(_ name: String, for message: Message) {
        let seqs = media[name]?.seqs ?? []
        media[name] = CachedFile(seqs: seqs.contains(message.seq) ? seqs : seqs + [message.seq], usedAt: wallClockMs())
        // The message may be only in a timeline.
        purgeAt = min(purgeAt, expiry(of: message))
    }
}
