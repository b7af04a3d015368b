import Foundation

// The records of the local store. "The store" in docs/clients.md explains every field.

enum Space {
    static let header = 0
    static let outbox = 1
    static let conversations = 2
    static let inbox = Int.unbounded
}

/// The device's identity and sync state. `after` is the last applied item of the user's delivery queue.
struct Header {
    static let version = 1

    let user: String
    var device: String
    var logoutKey: String?
    var limits = Limits(unchecked: [:])
    var clockOffset = 0
    var isListStale = true
    /// Whether items were skipped, and a conversation may still be unknown.
    var hasSkipped = false
    var replayAfter: Int?
    var ownerSince: Int?
    var after: Int?
    var mark: String?
    var applied = 0
    /// The mark that covers the cached rows and pages, which may be newer than the position.
    var cacheMark: String?
    var cacheApplied = 0
    /// A random number that each commit replaces, so that a client can detect another client's writes.
    var commit = -1
    /// The number of outbox entries and conversations, since no checksum covers a missing record.
    var records = 0

    var json: JSON {
        [
            "version": Self.version, "user": user, "device": device, "logout_key": logoutKey, "limits": limits, "clock_offset": clockOffset,
            "list_stale": isListStale, "replay_after": replayAfter, "after": after, "mark": mark, "applied": applied, "commit": commit,
            "records": records, "skipped": hasSkipped, "owner_since": ownerSince, "cache_mark": cacheMark,
            "cache_applied": cacheApplied,
        ]
    }

    /// Stores the resume token of a push, or of the response to `connect`.
    mutating func updateResumeToken(from frame: JSON) {
        mark = frame.get("mark")
        applied = frame.get("applied") ?? applied
    }

    /// Takes the mark of a response whose rows or messages enter the cache, so that a restore that loses them is noticed.
    mutating func cover(_ response: JSON) {
        let (mark, applied): (String?, Int) = (response.get("mark"), response.get("applied") ?? 0)
        if mark == nil || applied >= cacheApplied { (cacheMark, cacheApplied) = (mark, mark == nil ? 0 : applied) }
    }

    /// The fields of `connect` that identify the device and what it has.
    func connectFields(token: String) -> JSON {
        var fields: JSON = ["token": token, "device": ["id": device, "kind": "app"]]
        if let after { fields.merge(["after": after, "mark": mark, "applied": applied, "cache_mark": cacheMark]) }
        return fields
    }
}

extension Header {
    /// Reads a store's header, and refuses a newer store or another user's.
    init(in database: Database, user expected: String) throws {
        let json = try database.read(Space.header).first?.value ?? .null
        let version: Int = try json.require("version")
        guard version <= Self.version else {
            throw RoostError(.storeTooNew, "the store has version \(version), and this SDK reads up to \(Self.version)")
        }
        try self.init(
            user: json.require("user"), device: json.require("device"), logoutKey: json.get("logout_key"), limits: json.require("limits"),
            clockOffset: json.require("clock_offset"), isListStale: json.flag("list_stale"), hasSkipped: json.flag("skipped"),
            replayAfter: json.get("replay_after"), ownerSince: json.get("owner_since"),
            after: json.get("after"), mark: json.get("mark"), applied: json.require("applied"), cacheMark: json.get("cache_mark"),
            cacheApplied: json.get("cache_applied") ?? 0, commit: json.require("commit"), records: json.require("records"))
        guard expected.isSame(as: user) else { throw RoostError(.storeWrongUser, "the store belongs to \(user), not \(expected)") }
    }
}

/// A cached conversation (a "row" in docs/clients.md): the server's summary, and the state of its cached messages, which are stored in the
/// key space `key`.
///
/// Messages from `validFrom` up are complete and current. Those up to `retainedUpTo` may exist only on this device, since `until_delivered`
/// retention deletes the server's copy. `sortKey` orders the list. `refreshAt` and `purgeAt` are when expiry next changes the summary and
/// the messages.
/// `validFrom`, `retainedUpTo`, `sortKey` and `refreshAt` are stored as `from`, `kept_to`, `rank` and `review_at`.
struct ConversationRecord {
    static let maxReceiptMembers = 20

    let key: Int
    let id: String
    var summary: Conversation?
    /// The user whose own direct conversation this is, where a send to that user goes. A pair's keyed conversations have none.
    var peer: String?
    var profiles: [String: Profile] = [:]
    var reads: [String: Int] = [:]
    var hasGap = false
    var bytes = 0
    var openedAt = 0
    var isStale = true
    var applied = 0
    var validFrom = Int.unbounded
    var retainedUpTo = 0
    var sortKey = 0
    var pendingReadSeq = 0
    var refreshAt = Int.unbounded
    var purgeAt = Int.unbounded
    var needsProfiles = false
    /// The most recent senders of the stored messages, each with its newest `seq`.
    var senders: [String: Int] = [:]
    var draft: SavedDraft?
    /// Its files in the media cache, by name.
    var media: [String: CachedFile] = [:]
    /// In memory only: the number of times the summary was fetched.
    var refreshCount = 0
    /// In memory only: the state in which eviction found nothing more to delete.
    var lastEvictionState: [Int?] = []

    var tail: Int { summary?.tail ?? 0 }
    var clearedTo: Int { summary?.clearedTo ?? 0 }
    var ttlMs: Int? { summary?.json["retention"].get("ttl_ms") }
    var hasReceipts: Bool { summary?.memberCount ?? 0 <= Self.maxReceiptMembers }
    /// Whether an acknowledgement could let the server delete `until_delivered` messages that this device has not fetched.
    var needsBackfill: Bool { retainedUpTo == .unbounded && validFrom > 1 }
    /// Whether the sync loop has something to do for it, apart from expiry.
    var needsWork: Bool { isStale || hasGap || pendingReadSeq > 0 || needsBackfill || needsProfiles }
    var evictableBytes: Int { retainedUpTo == .unbounded ? 0 : bytes }
    /// The users whose profiles are stored with it.
    var namedUsers: [String] { (summary?.displayedUsers ?? []) + senders.keys }

    func expiry(of message: Message) -> Int {
        var messageExpiry = message.expiresAtMs ?? .unbounded
        if retainedUpTo > 0, message.seq <= retainedUpTo, messageExpiry == message.atMs + 30 * dayMs { messageExpiry = .unbounded }
        return min(messageExpiry, ttlMs.map { message.atMs + $0 } ?? .unbounded)
    }

    var json: JSON {
        [
            "id": id, "summary": summary, "peer": peer, "profiles": profiles, "reads": reads, "gap": hasGap, "bytes": bytes,
            "opened_at": openedAt, "stale": isStale, "applied": applied, "from": validFrom, "kept_to": retainedUpTo, "rank": sortKey,
            "unsent_read": pendingReadSeq, "review_at": refreshAt, "purge_at": purgeAt, "lacks_profiles": needsProfiles,
            "senders": senders.nonEmpty, "draft": draft, "media": media.nonEmpty,
        ]
    }
}

extension ConversationRecord {
    init(key: Int, _ json: JSON) throws {
        try self.init(
            key: key, id: json.require("id"), summary: json.get("summary"), peer: json.get("peer"), profiles: json.require("profiles"),
            reads: json.require("reads"), hasGap: json.flag("gap"), bytes: json.require("bytes"), openedAt: json.require("opened_at"),
            isStale: json.flag("stale"), applied: json.require("applied"), validFrom: json.require("from"),
            retainedUpTo: json.require("kept_to"),
            sortKey: json.require("rank"), pendingReadSeq: json.require("unsent_read"), refreshAt: json.require("review_at"),
            purgeAt: json.require("purge_at"), needsProfiles: json.flag("lacks_profiles"), senders: json.get("senders") ?? [:],
            draft: json.get("draft"), media: json.get("media") ?? [:])
        if summary?.terms?.managed == true { peer = nil }
    }
}

extension Outgoing {
    init(key: Int, _ json: JSON, folder: URL) throws {
        guard let operation = Operation(rawValue: try json.require("operation")) else { throw RoostError(.badFrame, "unknown operation") }
        let fields = json["fields"]
        try self.init(
            id: fields.require("client_id"), operation: operation,
            chat: fields.get("to").map(Chat.user) ?? .conversation(fields.require("conversation")), fields: fields,
            localFiles: json.require("local_files", as: [JSON].self).map { try LocalFile(record: $0, folder: folder) },
            error: json.get("error"), key: key, atMs: json.require("at_ms"), fileBytes: json.require("file_bytes"),
            firstAttemptMs: json.get("tried_ms"), fileIDs: json.require("file_ids"))
    }

    var json: JSON {
        [
            "operation": operation.rawValue, "fields": fields, "local_files": localFiles.map(\.record), "error": error, "at_ms": atMs,
            "file_bytes": fileBytes, "tried_ms": firstAttemptMs, "file_ids": fileIDs,
        ]
    }
}

// A record has no absolute path, since iOS moves an app's container.
extension LocalFile {
    fileprivate init(record: JSON, folder: URL) throws {
        let url = folder.appendingPathComponent(try record.require("copy"))
        try self.init(url, contentType: record.require("content_type"), name: record.get("name"))
        width = record.get("width")
        height = record.get("height")
        duration = record.get("duration_ms", as: Int.self).map { .milliseconds($0) }
        thumbnail = try record.get("thumbnail").map { try LocalFile(record: $0, folder: folder) }
    }

    fileprivate var record: JSON {
        var record = metadata
        record.merge(["copy": url.lastPathComponent, "thumbnail": thumbnail?.record])
        return record
    }
}
