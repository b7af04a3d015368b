/// Merges the server's conversation summaries and profiles into the stored conversations. See "Reading rows" in docs/clients.md.
extension Store {
    func merge(_ summary: Conversation, applied: Int) throws {
        try update(summary.id) { conv in
            if conv.summary?.retention != summary.retention, conv.bytes > 0 { conv.purgeAt = 0 }
            conv.sortKey = summary.json.get("active_at_ms") ?? conv.sortKey
            (conv.summary, conv.applied, conv.isStale) = (summary, applied, false)
            conv.peer = summary.terms?.managed == true ? nil : summary.peer
            conv.refreshCount += 1
            conv.retainedUpTo = try max(min(conv.retainedUpTo, summary.tail), retainedUpTo(in: conv, by: summary))
            conv.refreshAt = summary.json.get("stale_at_ms") ?? .unbounded
            if !conv.hasReceipts { conv.reads = [:] }
            try alignMessages(in: &conv, with: summary)
            if conv.retainedUpTo > 0 { try recountUnread(in: &conv, beyond: summary) }
        }
    }

    /// The `seq` up to which this device may have the only copies, since `until_delivered` retention deletes the server's.
    func retainedUpTo(in conv: ConversationRecord, by summary: Conversation) throws -> Int {
        if summary.retention == .untilDelivered { return .unbounded }
        guard let deletedUpTo: Int = summary.json.get("delivered_to") else { return 0 }
        return try messages(in: conv, to: deletedUpTo, limit: 1).last?.seq ?? 0
    }

    /// Stores `freshProfiles` in the conversations that need them.
    func saveProfiles() throws {
        let outdated = conversations.values.filter { $0.needsProfiles || hasOutdatedProfiles($0) }.map(\.id)
        guard !outdated.isEmpty else { return }
        try transaction { commit.conversations.formUnion(outdated) }
    }

    func hasOutdatedProfiles(_ conv: ConversationRecord) -> Bool {
        conv.profiles.contains { user, stored in freshProfiles[user].map { $0 != stored } ?? false }
    }

    /// Each commit does this for the conversations that it saves.
    func mergeProfiles(in conv: inout ConversationRecord) {
        let (users, old) = (conv.namedUsers, conv.profiles)
        conv.profiles = [:]
        for user in users { conv.profiles[user] = freshProfiles[user] ?? old[user] }
        conv.needsProfiles = users.contains { conv.profiles[$0] == nil }
    }

    private func alignMessages(in conv: inout ConversationRecord, with summary: Conversation) throws {
        try deleteMessages(in: &conv, from: 1, to: summary.clearedTo)
        if conv.hasGap { try deleteMessages(in: &conv, from: conv.retainedUpTo + 1, to: conv.validFrom - 1) }
        conv.hasGap = false
        // The server shows nothing after `last`, and no page will cover that range.
        let end = min(summary.tail, max(summary.last?.seq ?? 0, conv.retainedUpTo))
        if try messages(in: conv, from: end + 1, limit: .max).contains(where: { $0.thread != nil }) { invalidate(&conv) }
        try deleteMessages(in: &conv, from: end + 1, to: .unbounded)
        if let last = summary.last { try put(last, in: &conv) }
        conv.validFrom = min(conv.validFrom, summary.last?.seq ?? 0)
    }

    /// Corrects the unread counts and the last message for the messages that the server deleted on delivery and no longer counts.
    private func recountUnread(in conv: inout ConversationRecord, beyond summary: Conversation) throws {
        let now = now
        var (unread, mentions, end) = (0, 0, Int.unbounded)
        var last: Message?
        while last == nil || end > summary.read, let batch = try messages(in: conv, to: end, limit: 200).nonEmpty {
            end = batch[0].seq - 1
            for message in batch.reversed() where conv.expiry(of: message) > now {
                let isCountable = message.system ? message.notify : !user.isSame(as: message.sender)
                let isUnread = isCountable && !message.silent && message.seq > summary.read
                if isUnread || last == nil { conv.refreshAt = min(conv.refreshAt, conv.expiry(of: message)) }
                if isUnread { unread += 1 }
                if isUnread, message.mentionAll || message.mentions.contains(where: user.isSame) { mentions += 1 }
                last = last ?? message
            }
        }
        conv.summary?.json.merge(["unread": max(summary.unread, unread), "mentions": max(summary.mentions, mentions), "last": last])
    }
}

extension Conversation {
    /// The users whose names the conversation list shows for this entry.
    var displayedUsers: [String] { [peer, last?.sender].compactMap { $0?.nonEmpty } }

    mutating func markRead(to seq: Int) {
        json.merge(["read": max(read, min(seq, tail)), "marked_unread": false])
        if seq >= tail { json.merge(["unread": 0, "mentions": 0]) }
    }
}
