extension Event {
    /// Parses an item of the user's delivery queue. Returns `nil` for `expired` and unknown kinds.
    init?(item: JSON) throws {
        func id() throws -> String { try item.require("conversation") }
        switch item.get("kind") ?? "" {
        case "message": self = try .received(conversation: id(), item.require("message"))
        case "edit": self = try .edited(conversation: id(), item.require("message"))
        case "recall": self = try .recalled(conversation: id(), seq: item["message"].require("seq"))
        case "reaction": self = try .reacted(conversation: id(), item.require("reaction"))
        case "read": self = try .read(conversation: id(), item.require("read"))
        case "member": self = try .member(conversation: id(), user: item.require("user"), item.require("change"))
        case "conversation": self = try .changed(conversation: id())
        case "relation": self = try .relation(item.require("relation"))
        default: return nil
        }
    }
}

/// Applies queue items to the store. If an item's effect cannot be derived locally, the conversation's row is marked stale, to be fetched
/// again. See "Applying items" in docs/clients.md.
extension Store {
    func apply(_ event: Event) throws {
        switch event {
        case .received(let id, let message):
            try update(id) { try receive(message, in: &$0) }
        case .edited(let id, let message):
            try update(id) { row in
                if message.seq >= row.from { try put(message, in: &row) }
                try modify(message.seq, in: &row) { $0 = message }
                row.isStale = true
            }
        case .recalled(let id, let seq):
            try update(id) { row in
                try withdraw(seq, mayBeReply: message(seq, in: row).map { $0.thread != nil } ?? true, in: &row)
                row.isStale = true
            }
        case .reacted(let id, let reaction):
            let mine = user.isSame(as: reaction.user) ? reaction.on : nil
            try update(id) { row in
                try modify(reaction.seq, in: &row) { $0.setReaction(reaction.text, count: reaction.count, mine: mine) }
                if row.summary?.last?.seq == reaction.seq { row.isStale = true }
            }
        case .read(let id, let marker) where user.isSame(as: marker.user):
            update(id) { $0.isStale = true }
        case .read(let id, let marker):
            if rows[id] != nil { update(id) { $0.raiseRead(of: marker.user, to: marker.seq) } }
        case .member(let id, let member, let change):
            let isGone = change == .left || change == .removed
            if isGone, user.isSame(as: member) { return try deleteRow(id) }
            update(id) { row in
                if isGone { row.reads[member] = nil }
                row.isStale = true
            }
        case .changed(let id):
            update(id) { row in
                outdate(&row)
                row.isStale = true
            }
        case .relation, .signal: break
        }
    }

    /// Applies a previously skipped item, but only to a stored message that the server may have deleted on delivery.
    func replay(_ event: Event) throws {
        let place: (id: String, seq: Int)
        switch event {
        case .edited(let id, let message): place = (id, message.seq)
        case .recalled(let id, let seq): place = (id, seq)
        case .reacted(let id, let reaction): place = (id, reaction.seq)
        default: return
        }
        if let row = rows[place.id], place.seq <= row.keptTo, try message(place.seq, in: row) != nil { try apply(event) }
    }

    private func receive(_ message: Message, in row: inout Row) throws {
        let (seq, thread, isOwn) = (message.seq, message.thread, user.isSame(as: message.sender))
        try put(message, in: &row)
        row.from = min(row.from, seq)
        if seq > row.tail { row.rank = max(row.rank, message.atMs) }
        if let thread {
            try modify(thread, in: &row) { root in
                if seq > root.lastReply ?? 0 { root.json.merge(["last_reply": seq, "reply_count": root.replyCount + 1]) }
            }
        } else if !isOwn, !message.system {
            row.raiseRead(of: message.sender, to: seq)
        }
        guard var summary = row.summary, seq == summary.tail + 1, !message.silent, !message.system, !isOwn || thread == nil else {
            row.isStale = true
            return
        }
        summary.json["tail"] = seq.json
        summary.json["last"] = message.json
        summary.json["hidden"] = .null
        summary.json["active_at_ms"] = row.rank.json
        if isOwn {
            summary.markRead(to: seq)
        } else {
            summary.json["unread"] = .int(summary.unread + 1)
            if message.mentions.contains(where: user.isSame) { summary.json["mentions"] = .int(summary.mentions + 1) }
        }
        row.summary = summary
        row.reviewAt = min(row.reviewAt, row.expiry(of: message))
        if row.profiles[message.sender] == nil { takeProfiles(in: &row) }
    }
}

extension Row {
    fileprivate mutating func raiseRead(of user: String, to seq: Int) {
        if hasReads { reads[user] = max(reads[user] ?? 0, seq) }
    }
}
