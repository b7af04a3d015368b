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

/// Applies queue items to the store. If an item's effect cannot be derived locally, the conversation's record is marked stale, to be
/// fetched again. See "Applying items" in docs/clients.md.
extension Store {
    /// Applies the items that follow the position, and returns their events.
    func apply(items: [JSON], onExpired: () -> Void) throws -> [Event] {
        try items.compactMap { item in
            guard item.get("seq") == after + 1 else { throw RoostError(.badFrame, "the items have a gap after \(after)") }
            header.after = after + 1
            let event = try Event(item: item)
            if let event { try apply(event) } else if item.get("kind") == "expired" { onExpired() }
            return event
        }
    }

    func apply(_ event: Event) throws {
        switch event {
        case .received(let id, let message):
            try update(id) { try receive(message, in: &$0) }
        case .edited(let id, let message):
            try update(id) { conv in
                if message.seq >= conv.validFrom { try put(message, in: &conv) }
                try modify(message.seq, in: &conv) { $0 = message }
                conv.isStale = true
            }
        case .recalled(let id, let seq):
            try update(id) { conv in
                try removeMessage(seq, mayBeReply: message(seq, in: conv).map { $0.thread != nil } ?? true, in: &conv)
                conv.isStale = true
            }
        case .reacted(let id, let reaction):
            let mine = user.isSame(as: reaction.user) ? reaction.on : nil
            try update(id) { conv in
                try modify(reaction.seq, in: &conv) { $0.setReaction(reaction.text, count: reaction.count, mine: mine) }
                if conv.summary?.last?.seq == reaction.seq { conv.isStale = true }
            }
        case .read(let id, let marker) where user.isSame(as: marker.user):
            update(id) { $0.isStale = true }
        case .read(let id, let marker):
            if conversations[id] != nil { update(id) { $0.advanceReadPosition(of: marker.user, to: marker.seq) } }
        case .member(let id, let member, let change):
            let hasLeft = change == .left || change == .removed
            if hasLeft, user.isSame(as: member) { return try deleteConversation(id) }
            update(id) { conv in
                if hasLeft { conv.reads[member] = nil }
                conv.isStale = true
            }
        case .changed(let id):
            update(id) { conv in
                invalidate(&conv)
                conv.isStale = true
            }
        case .relation, .signal: break
        }
    }

    /// Applies a previously skipped item, but only to a stored message that the server may have deleted on delivery.
    func replay(_ event: Event) throws {
        let target: (id: String, seq: Int)
        switch event {
        case .edited(let id, let message): target = (id, message.seq)
        case .recalled(let id, let seq): target = (id, seq)
        case .reacted(let id, let reaction): target = (id, reaction.seq)
        default: return
        }
        if let conv = conversations[target.id], target.seq <= conv.retainedUpTo, try message(target.seq, in: conv) != nil {
            try apply(event)
        }
    }

    private func receive(_ message: Message, in conv: inout ConversationRecord) throws {
        let (seq, thread, isOwn) = (message.seq, message.thread, user.isSame(as: message.sender))
        try put(message, in: &conv)
        conv.validFrom = min(conv.validFrom, seq)
        if seq > conv.tail { conv.sortKey = max(conv.sortKey, message.atMs) }
        if let thread {
            try modify(thread, in: &conv) { root in
                if seq > root.lastReply ?? 0 { root.json.merge(["last_reply": seq, "reply_count": root.replyCount + 1]) }
            }
        }
        if !isOwn, !message.system, conv.reads[message.sender] ?? 0 == seq - 1 {
            conv.advanceReadPosition(of: message.sender, to: seq)
        }
        guard var summary = conv.summary, seq == summary.tail + 1, !message.silent, !message.system else {
            conv.isStale = true
            return
        }
        summary.json["tail"] = seq.json
        summary.json["last"] = message.json
        summary.json["hidden"] = .null
        summary.json["active_at_ms"] = conv.sortKey.json
        if isOwn {
            if summary.read == seq - 1, !summary.markedUnread { summary.markRead(to: seq) } else { conv.isStale = true }
        } else {
            summary.json["unread"] = .int(summary.unread + 1)
            if message.mentionAll || message.mentions.contains(where: user.isSame) { summary.json["mentions"] = .int(summary.mentions + 1) }
        }
        conv.summary = summary
        conv.refreshAt = min(conv.refreshAt, conv.expiry(of: message))
    }
}

extension ConversationRecord {
    fileprivate mutating func advanceReadPosition(of user: String, to seq: Int) {
        if hasReceipts { reads[user] = max(reads[user] ?? 0, seq) }
    }
}
