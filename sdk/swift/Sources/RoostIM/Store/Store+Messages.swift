/// Reads and writes the cached messages of a conversation. Writes need a transaction.
extension Store {
    /// The oldest or newest messages of a range, oldest first.
    func messages(in conv: ConversationRecord, from: Int = 0, to: Int = .unbounded, limit: Int, newest: Bool = true) throws -> [Message] {
        do {
            let found = try database.read(conv.key, from: from, to: to, limit: limit, descending: newest).map {
                Message(unchecked: $0.value)
            }
            return newest ? found.reversed() : found
        } catch {
            throw report(error)
        }
    }

    func message(_ seq: Int, in conv: ConversationRecord) throws -> Message? { try messages(in: conv, from: seq, to: seq, limit: 1).first }

    /// Stores a message, and removes the outbox entry that it came from.
    func put(_ message: Message, in conv: inout ConversationRecord) throws {
        if !entries.isEmpty, user.isSame(as: message.sender), let entry = entry(message.clientId) {
            if case .user(let peer) = entry.chat, conv.peer == nil { conv.peer = peer }
            if message.seq > conv.clearedTo { cacheCopies(of: entry, sentAs: message, in: &conv) }
            try removeEntry(entry.id, confirmedBy: message.confirmation(in: conv.id))
        }
        guard message.seq > conv.clearedTo else { return }
        try write(message, in: &conv)
        commit.messages[conv.id, default: []].append(.put(message))
    }

    /// Changes a message wherever it is: in the database, in the summary and in timelines.
    func modify(_ seq: Int, in conv: inout ConversationRecord, _ change: @escaping (inout Message) -> Void) throws {
        if var message = try message(seq, in: conv) {
            change(&message)
            try write(message, in: &conv)
            if conv.summary?.last?.seq == seq { conv.summary?.json["last"] = message.json }
        }
        commit.messages[conv.id, default: []].append(.modify(seq: seq, change))
    }

    func deleteMessages(in conv: inout ConversationRecord, from: Int, to: Int) throws {
        guard from <= to else { return }
        try deleteRecords(in: &conv, from: from, to: to)
        commit.messages[conv.id, default: []].append(.delete(from: from, to: to))
    }

    /// Deletes messages from the database, but not from timelines. Returns their size.
    @discardableResult func deleteRecords(in conv: inout ConversationRecord, from: Int, to: Int) throws -> Int {
        guard from <= to else { return 0 }
        let size = try database.delete(conv.key, from: from, to: to)
        conv.bytes -= size
        if size > 0 || !conv.media.isEmpty { commit.deleted[conv.id, default: []].append(from...to) }
        return size
    }

    /// Deletes a recalled or expired message. If it may be a reply, its thread's `reply_count` must be read again.
    func removeMessage(_ seq: Int, mayBeReply: Bool, in conv: inout ConversationRecord) throws {
        try deleteMessages(in: &conv, from: seq, to: seq)
        if mayBeReply { invalidate(&conv, below: seq) }
        guard conv.summary?.last?.seq == seq else { return }
        let newest = try messages(in: conv, limit: 1).last
        conv.summary?.json["last"] = newest?.json ?? .null
        conv.isStale = true
    }

    /// Marks the messages below `seq` as outdated, so that they are fetched again.
    func invalidate(_ conv: inout ConversationRecord, below seq: Int = .unbounded) {
        conv.validFrom = max(conv.validFrom, seq)
        commit.messages[conv.id, default: []].append(.invalidate(below: seq))
    }

    /// Stores the history page just below the conversation's `validFrom`, which extends the range of complete, current messages.
    func merge(_ page: HistoryPage, in conv: inout ConversationRecord) throws {
        try deleteMessages(in: &conv, from: max(page.start, conv.retainedUpTo + 1), to: conv.validFrom - 1)
        for message in page.messages { try put(message, in: &conv) }
        conv.validFrom = page.start
    }

    private func write(_ message: Message, in conv: inout ConversationRecord) throws {
        let seq = message.seq
        conv.bytes -= try database.delete(conv.key, from: seq, to: seq)
        let size = try database.put(conv.key, seq, message.json)
        conv.bytes += size
        if seq <= conv.retainedUpTo { heldBytes += size }
        conv.addSender(of: message)
        conv.purgeAt = min(conv.purgeAt, conv.expiry(of: message))
    }
}

extension HistoryPage {
    /// The lowest `seq` that a page of older messages covers.
    var start: Int { more ? messages.first?.seq ?? 0 : 0 }
}

extension Message {
    /// Reconstructs the response to this message's `send`.
    func confirmation(in conversation: String) -> JSON { ["conversation": conversation, "seq": seq, "at_ms": atMs, "duplicate": false] }

    mutating func setReaction(_ text: String, count: Int, mine: Bool?) {
        var all = reactions
        let index = all.firstIndex { text.isSame(as: $0.text) } ?? all.count
        if index == all.count { all.append(Reaction(unchecked: ["text": text])) }
        all[index].json.merge(["count": count, "mine": mine])
        json["reactions"] = all.filter { $0.count > 0 }.json
    }
}
