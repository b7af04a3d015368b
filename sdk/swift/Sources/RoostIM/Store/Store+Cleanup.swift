/// Deletes expired messages, and evicts cached ones. Both skip conversations with a stale summary, whose retention may have changed.
extension Store {
    /// Deletes expired messages by a node's clock, since the device's may be wrong.
    func purge(nodeTime: Int) throws {
        let due = due.filter { !$0.isStale && $0.purgeAt <= nodeTime }
        guard !due.isEmpty else { return }
        try transaction {
            for conv in due { try update(conv.id) { try purge(&$0, nodeTime: nodeTime) } }
        }
    }

    /// If the cache exceeds `limit`, trims it to `target`, least recently opened conversations first. It spares the messages
    /// from each `seq` in `onScreen` up, and those up to `retainedUpTo`, which may exist only on this device.
    func evict(above limit: Int, downTo target: Int, onScreen: [String: Int]) throws {
        guard evictableBytes > limit else { return }
        func state(_ conv: ConversationRecord) -> [Int?] { [conv.bytes, onScreen[conv.id]] }
        let candidates = conversations.values.filter { !$0.isStale && $0.retainedUpTo != .unbounded && $0.lastEvictionState != state($0) }
        let order = candidates.sorted { ($0.openedAt, $0.sortKey) < ($1.openedAt, $1.sortKey) }.map(\.id)
        guard !order.isEmpty else { return }
        try transaction {
            for keepCount in [pageSize, 1] {
                for id in order where evictableBytes > target {
                    try update(id) { conv in
                        let oldest = min(try messages(in: conv, limit: keepCount).first?.seq ?? 0, conv.tail, onScreen[id] ?? .max)
                        let freed = try deleteRecords(in: &conv, from: conv.retainedUpTo + 1, to: oldest - 1)
                        if freed > 0 { conv.validFrom = max(conv.validFrom, oldest) }
                        if keepCount == 1 { conv.lastEvictionState = state(conv) }
                    }
                }
            }
        }
    }

    private func purge(_ conv: inout ConversationRecord, nodeTime: Int) throws {
        var (next, remaining, after) = (Int.unbounded, 0, 0)
        while let batch = try messages(in: conv, from: after + 1, limit: 200, newest: false).nonEmpty {
            for message in batch {
                after = message.seq
                let expiry = conv.expiry(of: message)
                if expiry <= nodeTime, after < conv.validFrom, after != conv.summary?.last?.seq {
                    // This copy is outdated. A window may have a current one with a later expiry, and purges its own.
                    try deleteRecords(in: &conv, from: after, to: after)
                    if message.thread != nil { invalidate(&conv, below: after) }
                } else if expiry <= nodeTime {
                    try removeMessage(after, mayBeReply: message.thread != nil, in: &conv)
                } else {
                    next = min(next, expiry)
                    remaining += 1
                }
            }
        }
        // A cached file's message may have been only in a timeline.
        if !conv.media.isEmpty { commit.deleted[conv.id, default: []].append(0 ... .unbounded) }
        conv.purgeAt = max(next, nodeTime + 10 * remaining)
    }
}
