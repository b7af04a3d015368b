/// Merges the server's conversation summaries and profiles into the stored conversations (rows). See "Reading rows" in docs/clients.md.
extension Store {
    /// Stores a summary. `ceiling` bounds the row's rank, to preserve the list order of an older node that reports no activity times.
    func take(_ summary: Conversation, applied: Int, ceiling: Int = .unbounded) throws {
        try update(summary.id) { row in
            if row.summary?.retention != summary.retention, row.bytes > 0 { row.purgeAt = 0 }
            let news = row.summary == nil ? summary.last?.atMs ?? now : summary.tail > row.tail ? summary.last?.atMs ?? 0 : 0
            row.rank = summary.json.get("active_at_ms") ?? min(max(row.rank, news), ceiling - 1)
            (row.summary, row.peer, row.applied, row.isStale) = (summary, summary.peer, applied, false)
            row.refreshes += 1
            row.keptTo = try max(min(row.keptTo, summary.tail), keptTo(in: row, by: summary))
            row.reviewAt = reviewTime(of: summary, in: row)
            if !row.hasReads { row.reads = [:] }
            try alignMessages(in: &row, with: summary)
            if row.keptTo > 0 { try countKept(in: &row, beyond: summary) }
            takeProfiles(in: &row)
        }
    }

    /// The `seq` up to which this device may have the only copies, since `until_delivered` retention deletes the server's.
    func keptTo(in row: Row, by summary: Conversation) throws -> Int {
        if summary.retention == .untilDelivered { return .unbounded }
        guard let released: Int = summary.json.get("delivered_to") else { return 0 }
        return try messages(in: row, to: released, limit: 1).last?.seq ?? 0
    }

    /// Stores `freshProfiles` in the rows that need them.
    func saveProfiles() throws {
        let outdated = rows.values.filter { row in
            (row.summary?.people ?? []).contains { user in freshProfiles[user].map { $0 != row.profiles[user] } ?? false }
                || row.lacksProfiles
        }
        guard !outdated.isEmpty else { return }
        try transaction {
            for row in outdated { update(row.id) { takeProfiles(in: &$0) } }
        }
    }

    func takeProfiles(in row: inout Row) {
        let (people, old) = (row.summary?.people ?? [], row.profiles)
        row.profiles = [:]
        for user in people { row.profiles[user] = freshProfiles[user] ?? old[user] }
        row.lacksProfiles = people.contains { row.profiles[$0] == nil }
    }

    private func reviewTime(of summary: Conversation, in row: Row) -> Int {
        if summary.json.has("active_at_ms") { return summary.json.get("stale_at_ms") ?? .unbounded }
        // An older node does not report when the summary becomes stale, so estimate that.
        let poll = summary.unread > 0 && row.ttlMs != nil ? now + 60_000 : .unbounded
        return min(poll, summary.last.map(row.expiry) ?? .unbounded, summary.mutedUntilMs ?? .unbounded)
    }

    private func alignMessages(in row: inout Row, with summary: Conversation) throws {
        try deleteMessages(in: &row, from: 1, to: summary.clearedTo)
        if row.hasGap { try deleteMessages(in: &row, from: row.keptTo + 1, to: row.from - 1) }
        row.hasGap = false
        // The server shows nothing after `last`, and no page will cover that range.
        let end = min(summary.tail, max(summary.last?.seq ?? 0, row.keptTo))
        if try messages(in: row, from: end + 1, limit: .max).contains(where: { $0.thread != nil }) { outdate(&row) }
        try deleteMessages(in: &row, from: end + 1, to: .unbounded)
        if let last = summary.last { try put(last, in: &row) }
        row.from = min(row.from, summary.last?.seq ?? 0)
    }

    /// Corrects the unread counts and the last message for the messages that the server deleted on delivery and no longer counts.
    private func countKept(in row: inout Row, beyond summary: Conversation) throws {
        let now = now
        var (unread, mentions, end) = (0, 0, Int.unbounded)
        var last: Message?
        while last == nil || end > summary.read, let batch = try messages(in: row, to: end, limit: 200).nonEmpty {
            end = batch[0].seq - 1
            for message in batch.reversed() where row.expiry(of: message) > now {
                let counts = message.system ? message.notify : !user.isSame(as: message.sender)
                let isUnread = counts && !message.silent && message.seq > summary.read
                if isUnread || last == nil { row.reviewAt = min(row.reviewAt, row.expiry(of: message)) }
                if isUnread { unread += 1 }
                if isUnread, message.mentions.contains(where: user.isSame) { mentions += 1 }
                last = last ?? message
            }
        }
        row.summary?.json.merge(["unread": max(summary.unread, unread), "mentions": max(summary.mentions, mentions), "last": last])
    }
}

extension Conversation {
    /// The users whose names the conversation list shows for this entry.
    var people: [String] { [peer, last?.sender].compactMap { $0?.nonEmpty } }

    mutating func markRead(to seq: Int) {
        json.merge(["read": max(read, min(seq, tail)), "marked_unread": false])
        if seq >= tail { json.merge(["unread": 0, "mentions": 0]) }
    }
}
