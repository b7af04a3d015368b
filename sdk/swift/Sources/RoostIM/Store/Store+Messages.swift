/// Reads and writes the cached messages of a conversation (row). Writes need a transaction.
extension Store {
    /// The oldest or newest messages of a range, oldest first.
    func messages(in row: Row, from: Int = 0, to: Int = .unbounded, limit: Int, newest: Bool = true) throws -> [Message] {
        do {
            let found = try database.read(row.key, from: from, to: to, limit: limit, descending: newest).map {
                Message(unchecked: $0.value)
            }
            return newest ? found.reversed() : found
        } catch {
            throw report(error)
        }
    }

    func message(_ seq: Int, in row: Row) throws -> Message? { try messages(in: row, from: seq, to: seq, limit: 1).first }

    /// Stores a message, and removes the outbox entry that it came from.
    func put(_ message: Message, in row: inout Row) throws {
        if !entries.isEmpty, user.isSame(as: message.sender), let entry = entry(message.clientId) {
            if case .user(let peer) = entry.chat, row.peer == nil { row.peer = peer }
            try removeEntry(entry.id, confirmedBy: message.confirmation(in: row.id))
        }
        guard message.seq > row.clearedTo else { return }
        try write(message, in: &row)
        commit.messages[row.id, default: []].append(.put(message))
    }

    /// Changes a message wherever it is: in the database, in the summary and in timelines.
    func modify(_ seq: Int, in row: inout Row, _ change: @escaping (inout Message) -> Void) throws {
        if var message = try message(seq, in: row) {
            change(&message)
            try write(message, in: &row)
            if row.summary?.last?.seq == seq { row.summary?.json["last"] = message.json }
        }
        commit.messages[row.id, default: []].append(.modify(seq: seq, change))
    }

    func deleteMessages(in row: inout Row, from: Int, to: Int) throws {
        guard from <= to else { return }
        row.bytes -= try database.delete(row.key, from: from, to: to)
        commit.messages[row.id, default: []].append(.delete(from: from, to: to))
    }

    /// Deletes a recalled or expired message. If it may be a reply, its thread's `reply_count` must be read again.
    func withdraw(_ seq: Int, mayBeReply: Bool, in row: inout Row) throws {
        try deleteMessages(in: &row, from: seq, to: seq)
        if mayBeReply { outdate(&row, below: seq) }
        guard row.summary?.last?.seq == seq else { return }
        let newest = try messages(in: row, limit: 1).last
        row.summary?.json["last"] = newest?.json ?? .null
        row.isStale = true
    }

    /// Marks the messages below `seq` as outdated, so that they are fetched again.
    func outdate(_ row: inout Row, below seq: Int = .unbounded) {
        row.from = max(row.from, seq)
        commit.messages[row.id, default: []].append(.outdate(below: seq))
    }

    /// Stores the history page just below the row's `from`, which extends the range of complete, current messages.
    func take(_ page: HistoryPage, in row: inout Row) throws {
        try deleteMessages(in: &row, from: max(page.start, row.keptTo + 1), to: row.from - 1)
        for message in page.messages { try put(message, in: &row) }
        row.from = page.start
    }

    private func write(_ message: Message, in row: inout Row) throws {
        let seq = message.seq
        row.bytes -= try database.delete(row.key, from: seq, to: seq)
        row.bytes += try database.put(row.key, seq, message.json)
        row.purgeAt = min(row.purgeAt, row.expiry(of: message))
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
